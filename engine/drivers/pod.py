"""A container of a pod, as the agent on its Kubernetes node sees it: its processes and control groups.

The kubelet keeps a link `POD_NAMESPACE_CONTAINER-ID.log` for each container, whatever runtime it uses. So no right in
the cluster and no socket of the runtime is needed.
"""

import os
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from glob import escape
from pathlib import Path
from typing import ClassVar

import psutil

from engine import state
from engine.drivers import Driver
from engine.drivers.kubernetes.containers import sidecars_last
from engine.drivers.kubernetes.pods import why_not_namespace
from engine.drivers.shared.processes import wait_until
from engine.errors import EngineError, Refused, Unreachable
from engine.host import footprints, processes
from engine.host.control_groups import cgroups, hierarchies
from engine.host.processes import Identity
from engine.host.ptrace import suspension, traced
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Captured, ReadBack

LINKS = Path("/var/log/containers")
RESTARTED = "Kubernetes restarted its container"


@dataclass(frozen=True)
class Pod(Driver):
    """A container of a Kubernetes pod on the host of an agent."""

    pod: str = param(help="Name of the pod.")
    namespace: str = param("default", help="Namespace of the pod.")
    container: str = param(
        "", help="Container in the pod. Default: the first container that is not a known sidecar."
    )
    chosen: ClassVar[bool] = False

    def why_not_inject(self, node: Node) -> str:
        try:
            self._main()
        except EngineError as error:
            return str(error)
        return ""

    def victim(self, node: Node) -> str:
        try:
            return f"{processes.describe(self._main())} in pod {self.pod}"
        except EngineError:
            return ""

    def footprint(self, node: Node) -> footprints.Footprint:
        return footprints.of_processes([self._main()])

    def pids(self, node: Node) -> list[int]:
        return [process["pid"] for process in processes.tree(self._main())]

    def capture(self, node: Node) -> Captured:
        # The node's address may be that of a Service, at which other pods answer.
        return {"main": processes.identity(self._main()), "may_answer_when_down": True}

    def family(self, captured: Captured) -> list[Identity]:
        main: Identity = captured["main"]
        if processes.status(main) == "gone":
            raise Unreachable(f"The container in pod {self.pod} has just exited.", "Try again.")
        return processes.tree(main["pid"])

    def groups(self, captured: Captured) -> list[str]:
        (main, *_) = self.family(captured)
        groups = (hierarchies.group_directory(main["pid"], name) for name in cgroups.OF_CONTAINERS)
        if not (seen := sorted({str(group) for group in groups if group})):
            raise Refused(
                f"The control groups of pod {self.pod} can't be seen.",
                "Run the agent as a privileged container.",
            )
        return seen

    def crash(self, signal: str) -> None:
        """Signals the first process of the container, whose kubelet starts it again."""
        main = self._main()
        if main == 1 and signal == "KILL":  # as an ephemeral container sees it
            traced.kill(main)
        else:
            processes.send(processes.identity(main), processes.SIGNALS[signal])

    # Pause, and `kill` with `keep_down`. An actor holds the container, and the fault ends with that actor.

    def freeze(self, captured: Captured, alive: Callable[[], bool]) -> None:
        suspension.freeze(captured["main"], alive)

    def pause(self, captured: Captured) -> None:
        if not wait_until(lambda: suspension.is_held(captured["main"]), traced.STOP_TIMEOUT):
            raise EngineError(
                f"Can't stop the container in pod {self.pod}.",
                "Check that its Kubernetes node allows ptrace, and that no debugger is attached.",
            )

    def unpause(self, captured: Captured) -> None:
        """Does nothing: the kernel resumed the processes when the actor ended."""

    def unpaused(self, captured: Captured) -> ReadBack:
        """Verifies that the container is no longer held stopped."""
        if suspension.is_held(captured["main"]):
            return ReadBack(False, f"the container in pod {self.pod} is stopped")
        if processes.status(captured["main"]) == "gone":
            return ReadBack(True, RESTARTED, replaced=True)
        return ReadBack(True, f"the container in pod {self.pod} runs", untouched=True)

    def keep_down(self, captured: Captured, alive: Callable[[], bool]) -> None:
        suspension.crash(captured["main"], alive)

    def prepare_signal(self, captured: Captured, signal: str) -> None:
        suspension.refuse_crash(captured["main"])

    def signal(self, captured: Captured, signal: str) -> None:
        self.pause(captured)

    def let_restart(self, captured: Captured) -> None:
        """Does nothing: the kernel killed the container when the actor ended."""

    def start(self, node: Node, captured: Captured) -> None:
        """Does nothing: the kubelet starts the container."""

    def works(self, node: Node, captured: Captured) -> ReadBack:
        """Verifies only that the container is no longer held. The run's host waits for the pod to be ready."""
        return self.unpaused(captured)

    def _main(self) -> int:
        """Returns the pid of the container's first process. Raises Unreachable if it does not run here."""
        if why := why_not_namespace(self.namespace):
            raise Refused(why)
        for id in self._candidate_container_ids():
            started: dict[int, int] = {}
            for pid in pids_in(id):
                with suppress(Unreachable):  # the process of a probe may just have ended
                    started[pid] = processes.identity(pid)["started"]
            if started:
                return min(started, key=started.__getitem__)
        raise Unreachable(
            f"No container of pod {self.pod} runs on this host.",
            "Check whether the pod moved to another Kubernetes node.",
        )

    def _candidate_container_ids(self) -> list[str]:
        """Returns the ids of the pod's containers that may be the target, including ended ones."""
        if id := os.environ.get(state.CONTAINER):
            return [id]
        if not LINKS.is_dir():
            raise Refused(f"This host has no {LINKS}.", "Run the agent as in deploy/kubernetes-agents.yaml.")
        start = f"{self.pod}_{self.namespace}_"
        links = sorted(link.stem.removeprefix(start) for link in LINKS.glob(f"{escape(start)}*.log"))
        found = sorted((link.rpartition("-") for link in links), key=lambda link: sidecars_last(link[0]))
        if self.container:
            return [id for name, _, id in found if name == self.container]
        return [id for name, _, id in found if sidecars_last(name) == sidecars_last(found[0][0])]


def pids_in(id: str) -> list[int]:
    return [pid for pid in psutil.pids() if _is_inside(pid, id)]


def _is_inside(pid: int, id: str) -> bool:
    """Returns whether the process runs in the container. CRI-O's monitor `conmon` does not count."""
    try:
        groups = Path(f"/proc/{pid}/cgroup").read_text()
    except OSError:
        return False
    return id in groups and f"conmon-{id}" not in groups
