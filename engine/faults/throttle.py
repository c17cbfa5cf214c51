from collections.abc import Sequence
from dataclasses import asdict, dataclass
from typing import Any, ClassVar, Protocol, runtime_checkable

from engine.drivers import Driver
from engine.errors import Refused
from engine.faults import Fault, FaultTrait, Part, Wording
from engine.formats import units
from engine.formats.text import count, join, seconds
from engine.host.reserves import about
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Captured, Effect, Limit, Metered, ReadBack, Usage

DEFAULT_CPU = 0.1  # processors
ROUNDING = 0.005  # processors by which a quota may differ from the one that was set
FULL = 0.9  # of a memory limit, from which on it counts as reached


@runtime_checkable
class _ChecksLimits(Protocol):
    """A driver that can set only some limits, and tells before the run."""

    def why_not_limit(self, cpu: float | None, memory: int | None) -> str: ...


@dataclass(frozen=True)
class Throttle(Fault):
    """Limit CPU or memory of the node, as with a low container limit.

    Docker can't remove a limit, so a container on a remote engine or without root must already have one.
    """

    title = "CPU or memory limit"
    wording = Wording(of_nodes="throttled")
    traits = FaultTrait.EXHAUSTS_MEMORY | FaultTrait.SLOWS

    cpu: float | None = param(
        None,
        help="CPU limit in cores, for example 0.1. If neither limit is set, the default is 0.1.",
        least=0.01,
    )
    memory: float | None = param(
        None,
        unit="size",
        help="Memory limit. Above this limit, memory is swapped or the kernel kills the process.",
        least=2**20,
    )

    breaks: ClassVar[Part] = "Resources"
    measures: ClassVar[str] = "time throttled, and memory used of the limit"
    needs: ClassVar[type] = Limit
    continuous: ClassVar[bool] = True

    def __post_init__(self) -> None:
        if self.cpu is None and self.memory is None:
            object.__setattr__(self, "cpu", DEFAULT_CPU)

    def line(self, nodes: Sequence[str]) -> str:
        parts = [] if self.cpu is None else [f"{self.cpu:g} {'processor' if self.cpu == 1 else 'processors'}"]
        parts += [] if self.memory is None else [f"{units.show(self.memory, 'size')} of memory"]
        return f"throttle {join(nodes)} to {join(parts)}"

    def why_not_inject(self, driver: Driver, node: Node) -> str:
        why = super().why_not_inject(driver, node) or self._why_not_risk(driver, node)
        if why or not isinstance(driver, _ChecksLimits):
            return why
        return driver.why_not_limit(self.cpu, None if self.memory is None else int(self.memory))

    def _why_not_risk(self, driver: Driver, node: Node) -> str:
        why = "" if self.memory is None else driver.why_not_restart(node)
        return why and f"A memory limit can kill {node.name}. {why}"

    def capture(self, driver: Any, node: Node) -> Captured:
        if why := self._why_not_risk(driver, node):
            raise Refused(why)
        captured: Captured = driver.capture_limits(node)
        before = driver.usage(captured, "") if isinstance(driver, Metered) else None
        return {**captured, "usage": asdict(before or Usage())}

    def capture_among(self, driver: Any, node: Node, peers: Sequence[Node]) -> Captured:
        """Records the limits. For a memory limit, also records how to restart a node that it kills."""
        captured = self.capture(driver, node)
        if self.memory is not None:
            life = driver.capture(node)
            captured["life"] = life | driver.capture_followers(node, peers, life)
        return captured

    def inject(self, driver: Limit, node: Node, captured: Captured, mark: str, until: float) -> None:
        driver.limit(captured, mark, self.cpu, None if self.memory is None else int(self.memory))

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        """Measures how much the node was limited. A limit that it never reaches has tested nothing."""
        if not isinstance(driver, Metered):
            return super().effect(driver, node, captured, mark)
        now, life = driver.usage(captured, mark), self._check_process(driver, node, captured)
        if not life.untouched and self.memory is not None:
            ended = f"ended under the limit of {about(self.memory)}"
            if not life.gone or (now and self._is_limited(now)):
                return Effect(True, ended)
            return Effect(False, f"{ended} and was restarted without it", ended=True)
        before = Usage(**captured.get("usage", {}))
        if now is None or not self._is_limited(now) or self._is_limited(before):
            return Effect(False)
        figures = [] if self.cpu is None else [_describe_cpu_usage(self.cpu, before, now)]
        figures += [] if self.memory is None else [_describe_memory_usage(now.memory or 0, before, now)]
        return Effect(True, join([text for text, _ in figures]), any(reached for _, reached in figures))

    def _check_process(self, driver: Any, node: Node, captured: Captured) -> ReadBack:
        life: ReadBack = (
            driver.running(node, captured["life"]) if "life" in captured else ReadBack(True, "", True)
        )
        return life

    def _is_limited(self, now: Usage) -> bool:
        cpu = self.cpu is None or (now.cpu is not None and now.cpu <= self.cpu + ROUNDING)
        return cpu and (self.memory is None or (now.memory is not None and now.memory <= self.memory))

    def heal(self, driver: Limit, node: Node, captured: Captured, mark: str) -> None:
        driver.unlimit(captured, mark)

    def read_back(self, driver: Limit, node: Node, captured: Captured, mark: str) -> ReadBack:
        return driver.unlimited(captured, mark)


def _describe_cpu_usage(limit: float, before: Usage, now: Usage) -> tuple[str, bool]:
    """Returns a text on the CPU throttling, and whether the node has reached the limit."""
    waited = now.throttled - (before.throttled if now.throttled >= before.throttled else 0)  # else restarted
    if waited <= 0:
        return f"never reached the limit of {limit:g} processors", False
    return f"throttled for {seconds(waited)} at {limit:g} processors", True


def _describe_memory_usage(limit: int, before: Usage, now: Usage) -> tuple[str, bool]:
    """Returns a text on the memory used, and whether the node has reached the limit."""
    hits, kills = now.hits - before.hits, now.kills - before.kills
    text = f"used {about(now.used)} of {about(limit)}"
    if kills > 0:
        return f"{text}, with {count(kills, 'OOM kill')}", True
    if hits > 0:
        return f"{text}, and hit the limit {count(hits, 'time')}", True
    return text, max(before.used, now.used) >= FULL * limit
