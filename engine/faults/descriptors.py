import itertools
import os
import resource
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

from engine.errors import EngineError, Refused, Unreachable
from engine.faults import Fault, Part
from engine.formats.text import join
from engine.host.processes import current_family, describe, short
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Captured, Effect, Family, Host, Needs, ReadBack

MAX_ROUNDS = 3  # a process that forks meanwhile hands its limit down, so all are visited again
LIMITS_LINE = "Max open files"  # of /proc/PID/limits


@dataclass(frozen=True)
class Descriptors(Fault):
    """Limit open files and connections of the node ("too many open files")."""

    title = "Too many open files"

    spare: int = param(0, help="Number of files each process can still open.", least=0)

    breaks: ClassVar[Part] = "Resources"
    needs: ClassVar[Needs] = (Family, Host)
    measures: ClassVar[str] = "the limit of open files of each process"
    continuous: ClassVar[bool] = True

    def line(self, nodes: Sequence[str]) -> str:
        more = "no more files" if not self.spare else f"at most {self.spare} more files"
        return f"let {join(nodes)} open {more}"

    @classmethod
    def why_not_here(cls) -> str:
        return (
            "" if sys.platform == "linux" else "The limits of another process can only be changed on Linux."
        )

    def capture(self, driver: Any, node: Node) -> Captured:
        """Records each process's limits [soft, hard] and the low soft limit that it will get.

        The hard limit stays, since only root could raise it again.
        """
        family = driver.family(driver.capture(node))
        limits, low = {}, {}
        for pid in (process["pid"] for process in family):
            try:
                old = list(resource.prlimit(pid, resource.RLIMIT_NOFILE))
                resource.prlimit(pid, resource.RLIMIT_NOFILE, (old[0], old[1]))  # may it be changed?
                low[str(pid)], limits[str(pid)] = (
                    _limit_leaving_spare(_open_descriptors(pid), self.spare),
                    old,
                )
            except (FileNotFoundError, ProcessLookupError):
                continue
            except PermissionError:
                raise Refused(
                    f"Can't change the limits of {describe(pid)}: it belongs to another user.",
                    "Run chaosboard as that user, or as root with CAP_SYS_RESOURCE.",
                ) from None
        if not limits:
            raise Unreachable(f"The processes of {node.name} have ended, so their limits can't be changed.")
        return {"family": family, "limits": limits, "low": low}

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        for process in current_family(captured["family"]):
            old, low = (
                _captured_value(captured, "limits", process["pid"]),
                _captured_value(captured, "low", process["pid"]),
            )
            if old[0] == resource.RLIM_INFINITY or low < old[0]:
                _set_limits(process["pid"], [low, old[1]])

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        if not (lowered := _pids_with_low_limit(captured)) or not (limit := _read_limits(lowered[0])):
            return Effect(False, "limited no process")
        return Effect(True, f"limited pid {lowered[0]} to {limit[0]} open files")

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        """Restores the limit of open files, also for new processes that have inherited the low one."""
        for _ in range(MAX_ROUNDS):
            for pid in _pids_with_low_limit(captured):
                _set_limits(pid, _captured_value(captured, "limits", pid))

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        if lowered := _pids_with_low_limit(captured):
            return ReadBack(False, f"{short(lowered[0])} still has the low limit of open files")
        alive = current_family(captured["family"])
        if not alive:
            return ReadBack(True, "the processes whose limit was lowered have ended")
        limit = _read_limits(alive[0]["pid"])
        return ReadBack(True, f"{short(alive[0]['pid'])} may open {limit[0] if limit else '?'} files again")


def _pids_with_low_limit(captured: Captured) -> list[int]:
    lowered = []
    for process in current_family(captured["family"]):
        pid, now = process["pid"], _read_limits(process["pid"])
        ours = now and now[0] in map(str, captured["low"].values())
        if (
            now
            and now != _format_limits(_captured_value(captured, "limits", pid))
            and (ours or str(pid) in captured["limits"])
        ):
            lowered.append(pid)
    return lowered


def _captured_value(captured: Captured, what: str, pid: int) -> Any:
    """Returns the value that was captured for the pid. A newer process gets that of the main one."""
    return captured[what].get(str(pid), next(iter(captured[what].values())))


def _open_descriptors(pid: int) -> set[int]:
    return {int(number) for number in os.listdir(f"/proc/{pid}/fd")}


def _limit_leaving_spare(used: set[int], spare: int) -> int:
    """Returns the limit that leaves exactly `spare` descriptors free. A new file gets the lowest free one."""
    free = (number for number in itertools.count() if number not in used)
    return next(itertools.islice(free, spare, None))


def _set_limits(pid: int, limits: list[int]) -> None:
    try:
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (limits[0], limits[1]))
    except ProcessLookupError:
        return
    except (PermissionError, ValueError) as error:
        raise EngineError(f"The limit of open files of {describe(pid)} cannot be set: {error}.") from None


def _format_limits(limits: list[int]) -> list[str]:
    return ["unlimited" if value == resource.RLIM_INFINITY else str(value) for value in limits]


def _read_limits(pid: int) -> list[str]:
    """Returns the process's [soft, hard] limits of open files as text, or [] if it has ended."""
    try:
        text = Path(f"/proc/{pid}/limits").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return []
    line = next(line for line in text.splitlines() if line.startswith(LIMITS_LINE))
    return line.removeprefix(LIMITS_LINE).split()[:2]
