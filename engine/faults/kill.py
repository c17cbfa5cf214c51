import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from engine.drivers import Driver, RemoteDriver, control
from engine.errors import Refused
from engine.faults import Fault, FaultTrait, Wording
from engine.faults.shared import ending
from engine.formats.text import join
from engine.host import actor
from engine.host.processes import SIGNALS
from engine.parameters import param
from engine.target import Node, Target
from engine.target.capabilities import Captured, Crash, Delayed, Effect, Either, Needs, ReadBack
from engine.target.capabilities import KeepDown as CanKeepDown
from engine.target.capabilities import Kill as CanKill


@dataclass(frozen=True)
class Kill(Fault):
    """Kill the process with a signal and restart it when the fault ends. Keep a leader down to test a failover."""

    wording = Wording(of_nodes="killed", is_sudden=True)
    traits = FaultTrait.RESTARTS | FaultTrait.LEAVES_DOWN | FaultTrait.NO_ANSWER
    ending_verb = "kills"

    signal: str = param("KILL", help="Signal to send, for example KILL or TERM.")
    keep_down: bool = param(False, help="Prevent a restart by the supervisor until the fault ends.")

    asks: ClassVar[str] = "restart"
    needs: ClassVar[Needs] = CanKill
    measures: ClassVar[str] = "whether the process has ended"
    ends_by_record: ClassVar[bool] = True
    continuous: ClassVar[bool] = True

    def __post_init__(self) -> None:
        name = str(self.signal).upper().removeprefix("SIG")
        numbers = {str(int(value)): key for key, value in SIGNALS.items()}
        name = numbers.get(name, name)
        if name not in SIGNALS:
            raise ValueError(
                f"{self.signal!r} does not terminate a process; try KILL, TERM, INT, HUP or SEGV"
            )
        object.__setattr__(self, "signal", name)

    def required(self) -> Needs:
        return Either(((CanKill, CanKeepDown), (Crash, CanKeepDown))) if self.keep_down else CanKill

    @property
    def allows_restart(self) -> bool:
        return not self.keep_down

    def is_graceful(self, nodes: Sequence[Node]) -> bool:
        return self.signal == "TERM" or bool(self.amounts_to(nodes))

    def amounts_to(self, nodes: Sequence[Node]) -> str:
        ways = [(driver := control(node)) and driver.stops_instead(self.signal) for node in nodes]
        return "delete-pod" if ways and all(ways) else ""

    def question(self, duration: float) -> str:
        return "node-killed" if self.signal == "KILL" else self.asks

    def line(self, nodes: Sequence[str]) -> str:
        return f"kill {join(nodes)} (SIG{self.signal})"

    def line_on(self, names: Sequence[str], nodes: Sequence[Node]) -> str:
        ways = [driver.stops_instead(self.signal) for node in nodes if (driver := control(node))]
        if not any(ways):
            return self.line(names)
        how = join(sorted(set(filter(None, ways))))
        if all(ways):
            return f"stop {join(names)} gracefully ({how})"
        return f"kill or stop {join(names)} (SIG{self.signal}, or {how})"

    def why_not_inject(self, driver: Driver, node: Node) -> str:
        return super().why_not_inject(driver, node) or self._why_not_keep_down(driver, node)

    def rehearse(self, target: Target) -> None:
        """Raises Refused if the agent or ephemeral container that signals a pod can't enter it."""
        for node in self.candidates(target):
            own = control(node)
            for _, inside in own.others() if own else ():
                if isinstance(inside, RemoteDriver) and (why := inside.why_not_inject(node)):
                    raise Refused(f"Can't target {node.name}: {why}")

    def _why_not_keep_down(self, driver: Driver, node: Node) -> str:
        if self.keep_down and self.signal != "KILL" and driver.offers(Crash):
            return (
                f"A pod can be kept down only after SIGKILL, not after SIG{self.signal}. Leave out keep_down."
            )
        ask = getattr(driver, "why_not_keep_down", None)
        return str(ask(node)) if self.keep_down and ask else ""

    def capture(self, driver: Any, node: Node) -> Captured:
        if why := self._why_not_keep_down(driver, node):
            raise Refused(why)
        captured = {**super().capture(driver, node), "keep_down": self.keep_down}
        driver.prepare_signal(captured, self.signal)
        return captured

    def inject(self, driver: CanKill, node: Node, captured: Captured, mark: str, until: float) -> str | None:
        """Sends the signal. The actor that keeps the node down starts first only if a supervisor may be quick."""
        is_urgent, began, note = captured.get("supervised", True), time.monotonic(), None
        if self.keep_down and is_urgent:
            actor.start(mark)
            note = Delayed.by(time.monotonic() - began)
        driver.signal(captured, self.signal)
        if back_off := captured.get("back_off"):
            return str(back_off)
        if self.keep_down and not is_urgent:
            actor.start(mark)
        return note

    def starts_actor(self, driver: Driver) -> bool:
        return self.keep_down

    def act(self, driver: CanKeepDown, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        actor.acting()
        driver.keep_down(captured, alive)

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        verb = "stopped" if driver.stops_instead(self.signal) else "killed"
        return ending.measure_downtime(driver, node, captured, verb)

    def is_tested(self, lasted: float, planned: float) -> bool:
        """Accepts any duration, since a supervisor's restart is a recovery, unless `keep_down` is set."""
        return lasted > 0 and (not self.keep_down or super().is_tested(lasted, planned))

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        if self.keep_down:
            actor.end(mark)
            driver.let_restart(captured)
        driver.start(node, captured)

    def read_back(self, driver: CanKill, node: Node, captured: Captured, mark: str) -> ReadBack:
        if self.keep_down and (left := actor.describe_processes(mark)):
            return ReadBack(False, f"the process that keeps {node.name} down is still running: {join(left)}")
        return driver.works(node, captured)
