import contextlib
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

import psutil

from engine.errors import EngineError, NotYet, Refused
from engine.faults import Fault, FaultTrait
from engine.formats.text import join
from engine.host import processes
from engine.host.processes import SIGNALS, Identity
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Captured, Contained, Effect, Either, Needs, ReadBack, Restart, Shell


@dataclass(frozen=True, kw_only=True)
class KillProcess(Fault):
    """Kill a process within a container, such as a worker.

    If nothing in the container has started it again when the fault ends, the container is restarted, or its pod replaced.
    In a pod, the container must have `sh` and `tr`.
    """

    title = "Kill inside a container"
    traits = FaultTrait.MAY_END_NODE | FaultTrait.INTERRUPTS_JOBS

    process: str = param(help="Part of the command line of the process, for example gunicorn: worker.")
    signal: str = param(
        "KILL", help="Signal to send.", choices=("KILL", "TERM", "INT", "HUP", "QUIT", "SEGV")
    )
    grace: float = param(10.0, unit="duration", help="How long a restart waits before it sends SIGKILL.")

    needs: ClassVar[Needs] = Either(((Contained, Restart), (Shell, Restart)))
    measures: ClassVar[str] = "whether the processes have ended"
    ends_by_record: ClassVar[bool] = True

    def line(self, nodes: Sequence[str]) -> str:
        return f"kill “{self.process}” within {join(nodes)} (SIG{self.signal})"

    def capture(self, driver: Any, node: Node) -> Captured:
        captured = driver.capture(node)
        is_main, victims = self._find_matches(driver, captured)
        if not victims:
            if is_main:
                raise Refused(
                    f"“{self.process}” is the main process of {node.name}, and this fault only kills other processes.",
                    "Use the fault `kill` instead.",
                )
            raise NotYet(
                f"No process “{self.process}” runs in {node.name}.",
                "List the processes with `ps` in the container.",
            )
        return {**captured, "victims": victims}

    def _find_matches(self, driver: Any, captured: Captured) -> tuple[bool, list[Any]]:
        """Returns whether the container's main process matches, and the other processes that match."""
        if isinstance(driver, Shell):
            pids = driver.matching(captured, self.process) or []
            return 1 in pids, [pid for pid in pids if pid != 1]
        main, *others = driver.family(captured)
        return self._matches_command_line(main), [
            process for process in others if self._matches_command_line(process)
        ]

    def _matches_command_line(self, process: Identity) -> bool:
        with contextlib.suppress(psutil.Error):
            return self.process in " ".join(psutil.Process(process["pid"]).cmdline())
        return False

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        if isinstance(driver, Shell):
            driver.signal_within(captured, captured["victims"], self.signal)
            return
        for process in captured["victims"]:
            processes.send(process, SIGNALS[self.signal])

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        victims = captured["victims"]
        if isinstance(driver, Shell):
            ended = len(set(victims) - set(driver.matching(captured, self.process) or []))
        else:
            ended = sum(processes.status(process) == "gone" for process in victims)
        return Effect(
            ended > 0, f"ended {ended} of {len(victims)} {'process' if len(victims) == 1 else 'processes'}"
        )

    def is_tested(self, lasted: float, planned: float) -> bool:
        """Accepts any duration, since a process may take its time to end."""
        return lasted > 0

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        """Restarts the container if the process is not back, but only once, since its start may be slow."""
        if not self._is_process_running(driver, captured) and (
            isinstance(driver, Shell) or driver.running(node, captured).untouched
        ):
            driver.stop(captured, self.grace)
        driver.start(node, captured)

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        state: ReadBack = driver.running(node, captured)
        if state.gone and not self._is_process_running(driver, captured):
            return ReadBack(False, f"“{self.process}” does not run in {node.name}")
        return ReadBack(state.gone, f"“{self.process}” runs again; {state.text}") if state.gone else state

    def _is_process_running(self, driver: Any, captured: Captured) -> bool:
        """Returns whether a matching process runs in the container. A replaced pod counts as having one."""
        with contextlib.suppress(EngineError):  # the container has ended
            if isinstance(driver, Shell):
                return driver.matching(captured, self.process) not in ([], [1])
            return bool(self._find_matches(driver, captured)[1])
        return False
