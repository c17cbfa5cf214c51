"""Captures each fault once before the baseline, so that a mistake in it is refused before anything is measured."""

import time
from collections.abc import Callable

from engine import undo
from engine.drivers import RemoteDriver, driver_for
from engine.errors import NotYet
from engine.faults import NodeFault
from engine.run.injector import Injector
from engine.target.capabilities import Network, Redirect

MAX_WAIT = 10.0  # seconds for the workload to create what a fault needs
INTERVAL = 0.2  # seconds
# These faults may change roles, members or files, and with that what a later fault finds.
RESHAPING = ("Cluster", "Kubernetes", "Custom")


def rehearse(injector: Injector, baseline: float, meanwhile: Callable[[], None]) -> None:
    """Reads the state that each fault needs without injecting it, and raises what the injection would.

    The workload must be running, and the leaders must be noted.
    """
    windows = sorted(injector.windows, key=lambda window: window.start)
    rehearsed = set()
    for window in windows:
        is_reshaping = window.step.fault.breaks in RESHAPING
        if id(window.step) not in rehearsed and (window is windows[0] or not is_reshaping):
            rehearsed.add(id(window.step))
            end = time.monotonic() + min(baseline + window.start, MAX_WAIT)
            for piece in injector.preview(window).pieces:
                _capture_by(end, piece, meanwhile)
        if is_reshaping:
            return


def _capture_by(end: float, piece: NodeFault, meanwhile: Callable[[], None]) -> None:
    """Reads the state that a fault needs on one node, and retries until `end` if that is not there yet.

    It skips remote hosts, which need an undo record for that, and links, which the run has opened.
    """
    _, driver = driver_for(piece.node, piece.fault.required())
    if piece.fault.destination or isinstance(driver, RemoteDriver | Network | Redirect):
        return
    while True:
        meanwhile()
        try:
            undo.capture(piece.fault, driver, piece.node, piece.peers)
            return
        except NotYet:
            if time.monotonic() > end:
                raise
        time.sleep(INTERVAL)
