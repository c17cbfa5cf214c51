"""Watches whether the callers of a service bypass a network fault through a Unix socket."""

import threading
from collections.abc import Sequence

from engine.faults import Fault
from engine.faults.links import socket_calls
from engine.records.causes import Cause, Reason
from engine.target import Target

INTERVAL = 0.05  # seconds; some applications connect anew for each request


class SocketWatch:
    """Looks in a thread of its own, from now until `stop`, or until each caller was seen on a socket."""

    def __init__(self, fault: Fault, service: Target, others: Sequence[Target]) -> None:
        self._why_not_tested = ""
        self._stopped = threading.Event()
        threading.Thread(
            target=self._watch, args=(fault, service, others), name="sockets", daemon=True
        ).start()

    def stop(self) -> str:
        """Stops the watch. Returns why the fault has reached no caller, or ""."""
        self._stopped.set()
        return self._why_not_tested

    def _watch(self, fault: Fault, service: Target, others: Sequence[Target]) -> None:
        links = unseen = socket_calls.affected_links(fault, service, others)
        if not links or not all(link.may_use_socket for link in links):
            return
        while not self._stopped.wait(INTERVAL):
            if not (unseen := [link for link in unseen if not link.uses_socket()]):
                self._why_not_tested = Reason(links[0].text, Cause.NO_HITS)
                return
