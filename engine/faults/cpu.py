import os
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

import psutil

from engine.errors import EngineError, Refused
from engine.faults import Fault, FaultTrait, Part, Wording
from engine.faults.shared.container import WITHIN, container_groups
from engine.formats import units
from engine.formats.text import join, seconds
from engine.host import actor
from engine.host.control_groups import cgroups
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Captured, Contained, Effect, Either, Needs, ReadBack
from engine.target.capabilities import Host as IsHere

POLL_INTERVAL = 0.05  # seconds
CYCLE = 0.1  # seconds; a partial load works and rests once in each
START_TIMEOUT = 0.2  # seconds in which a program that does not work ends
# Keeps one core busy for a share of each cycle. It does not import the engine, which would load the core fully at first.
_BURN = """
import sys, time
load, cycle = map(float, sys.argv[1:])
while True:
    began, worked = time.monotonic(), time.process_time()
    while time.process_time() - worked < load * cycle:
        pass
    time.sleep(max(0.0, cycle - (time.monotonic() - began)))  # rests for the remainder of the cycle
"""


@dataclass(frozen=True)
class Cpu(Fault):
    """Put CPU load on the node's host. In a container, the load stays within the container's limits."""

    title = "CPU load"
    wording = Wording(of_nodes="short of CPU")
    traits = FaultTrait.SLOWS

    load: float = param(1.0, unit="share", help="Load of each core.", least=0.01, most=1.0)
    workers: int | None = param(None, help="Number of cores to load. Default: all.", least=1)

    breaks: ClassVar[Part] = "Resources"
    setup: ClassVar[float] = 30.0
    needs: ClassVar[Needs] = Either((IsHere, Contained))
    measures: ClassVar[str] = "processor time taken"
    continuous: ClassVar[bool] = True
    ends_by_record: ClassVar[bool] = True

    def line(self, nodes: Sequence[str]) -> str:
        which = "the processors" if self.workers is None else f"{self.workers} of the processors"
        return f"load {which} on the host of {join(nodes)} at {units.show(self.load, 'share')}"

    def capture_beside(
        self, driver: Any, node: Node, peers: Sequence[Node], others: Sequence[tuple[str, Captured]]
    ) -> Captured:
        """Records the planned load. Raises Refused if it and other faults' loads exceed the host's processors."""
        here, host = _processors(), os.uname().nodename
        loaded = float(sum(captured.get("load", 0) for _, captured in others))
        if self._workers() > here:
            raise Refused(f"{host} has {here} processors, not {self.workers}.", "Use fewer cores.")
        load = self.load * self._workers()
        if loaded and loaded + load > here:
            raise Refused(
                f"Another fault already loads {loaded:g} of the {here} processors of {host}, which "
                f"leaves no room for {load:g} more.",
                "Wait for the rollback, or reduce the load.",
            )
        return {"load": load, "groups": container_groups(driver, node)}

    def _workers(self) -> int:
        return self.workers or _processors()

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> str | None:
        actor.start(mark)
        return WITHIN if captured["groups"] else None

    def act(self, driver: Any, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        cgroups.join(captured["groups"])
        # The workers are direct children of the actor, so the kernel ends them with it.
        command = [sys.executable, "-S", "-c", _BURN, str(self.load), str(CYCLE)]
        at_work = [actor.spawn(command) for _ in range(self._workers())]
        _check_workers_started(at_work)
        actor.acting()
        while alive():
            time.sleep(POLL_INTERVAL)
            at_work = [child if child.poll() is None else actor.spawn(command) for child in at_work]

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        processes = actor.find_processes(mark)
        pids = {process.pid for process in processes}
        workers = [process for process in processes if process.ppid() in pids]  # not the actor itself
        taken = sum(sum(worker.cpu_times()[:2]) for worker in workers)
        return Effect(bool(processes), f"took {seconds(taken)} of processor time", taken > 0)

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        actor.end(mark)

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        if left := actor.describe_processes(mark):
            return ReadBack(False, f"the CPU load is still running: {join(left)}")
        return ReadBack(True, "nothing loads the processors any more")


def _processors() -> int:
    return psutil.cpu_count() or 1


def _check_workers_started(at_work: "list[subprocess.Popen[bytes]]") -> None:
    end = time.monotonic() + START_TIMEOUT
    while time.monotonic() < end:
        if failed := [child for child in at_work if child.poll() is not None]:
            raise EngineError(
                f"The process that generates the CPU load exited immediately: {failed[0].args!r}."
            )
        time.sleep(0.01)
