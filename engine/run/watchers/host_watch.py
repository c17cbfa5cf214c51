"""Records when this host is overloaded during a run, so that the service is not blamed for it."""

import json
import threading
import time
from collections import deque
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path

import psutil

from engine import drivers
from engine.errors import EngineError
from engine.host.overload import Gauge, Overload, runnable, runnable_in
from engine.records.samples import OVERLOADS_FILE
from engine.target import Target

SAMPLE_INTERVAL = 0.1  # seconds
PERIOD = 2.0  # seconds over which the samples are averaged
RECENT = 5  # periods
PIDS_MAX_AGE = 10.0  # seconds
REMEDY = "Free up processors, or run chaosboard on another host."


class HostWatch(threading.Thread):
    def __init__(self, services: Sequence[Target], directory: Path) -> None:
        super().__init__(name="host", daemon=True)
        Gauge()  # raises for a bad setting, which the thread could not report
        self._nodes = [node for service in services for node in service.nodes]
        self._file = directory / OVERLOADS_FILE
        self._recent: deque[Overload | None] = deque(maxlen=RECENT)
        self._pids: list[int] = []
        self._pids_expire = 0.0  # monotonic seconds
        self._closed = threading.Event()

    @property
    def overload(self) -> str:
        """Returns the latest evidence if this host was overloaded for most of the last periods, or else ""."""
        recent = list(self._recent)
        found = [overload for overload in recent if overload]
        return found[-1].text if 2 * len(found) > len(recent) else ""

    def close(self) -> None:
        self._closed.set()
        if self.is_alive():
            self.join(PERIOD)

    def run(self) -> None:
        gauge, was_quiet = Gauge(), False
        while not self._closed.is_set():
            end = time.monotonic() + PERIOD
            while time.monotonic() < end and not self._closed.wait(SAMPLE_INTERVAL):
                gauge.sample()
            self._recent.append(overload := gauge.read())
            was_quiet = was_quiet or not overload
            if overload:
                # An overload that has lasted since before the run is not the work of a fault.
                line = json.dumps({**asdict(overload), "by_others": not was_quiet or self._is_by_others()})
                with suppress(OSError), self._file.open("a") as file:  # the run notices a full disk by itself
                    file.write(f"{line}\n")

    def _is_by_others(self) -> bool:
        """Returns whether most of this host's runnable threads belong to programs other than the run's services."""
        if time.monotonic() > self._pids_expire and not self._closed.is_set():
            self._pids, self._pids_expire = self._find_pids(), time.monotonic() + PIDS_MAX_AGE
        return bool(self._pids) and 2 * runnable_in(self._pids) < runnable()

    def _find_pids(self) -> list[int]:
        """Returns the pids of all nodes, or none if a running node's are unknown, since any process may be one."""
        pids: list[int] = []
        for node in self._nodes:
            with suppress(EngineError, psutil.Error):  # it is down
                life = driver.life(node, "") if (driver := drivers.control(node)) else None
                if life is None or (life.id and not life.pid):
                    return []
                if life.pid:
                    pids += [
                        life.pid,
                        *(child.pid for child in psutil.Process(life.pid).children(recursive=True)),
                    ]
        return pids
