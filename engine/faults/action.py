import contextlib
import json
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from engine import state
from engine.drivers import Driver
from engine.errors import EngineError
from engine.faults import Fault, FaultTrait, Part
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.host import actor
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Act, ActionCall, Captured, Effect, ReadBack

NAME = re.compile(r"[A-Za-z_]\w*(\.[A-Za-z_]\w*)+")


@dataclass(frozen=True, kw_only=True)
class Action(Fault):
    """Call an action of a Chaos Toolkit extension, and its rollback when the fault ends."""

    title = "Chaos Toolkit action"
    traits = FaultTrait.MAY_END_NODE

    action: str = param(
        privilege="function",
        help="Function that injects the fault. Example: chaosaws.ec2.actions.stop_instance",
    )
    rollback: str = param(
        privilege="function", help="Function that rolls it back. Must be safe to call twice."
    )
    arguments: Json = param(
        {}, help="Arguments of the action. ${node}, ${address}, ${host} and ${port} stand for the node."
    )
    rollback_arguments: Json = param({}, help="Arguments of the rollback.")
    verify: str = param(
        "",
        privilege="function",
        help=(
            "Function that verifies the rollback. "
            "Without it, the rollback stays unverified, which blocks further faults on the node."
        ),
    )
    verify_arguments: Json = param({}, help="Arguments of the verification.")
    tolerance: str = param(
        "true", help="Expected result of the verification, as a Chaos Toolkit tolerance in JSON."
    )

    breaks: ClassVar[Part] = "Custom"
    needs: ClassVar[type] = Act
    measures: ClassVar[str] = "whether the verify function, if there is one, is outside its tolerance"
    sample_interval: ClassVar[float] = 5.0  # each sample starts a process, and may call the API of a cloud

    def __post_init__(self) -> None:
        for name in ("action", "rollback", "verify"):
            value = getattr(self, name)
            if value and not NAME.fullmatch(value):
                raise ValueError(f"{name}: {value!r} is not a function; write it as module.function")
        for name in ("action", "rollback"):
            if not getattr(self, name):
                raise ValueError(f"{name} is missing: every fault needs an action and a rollback")

    def line(self, nodes: Sequence[str]) -> str:
        return f"{self.action} on {join(nodes)}"

    def capture(self, driver: Act, node: Node) -> Captured:
        verifying = [_call(self.verify, self.verify_arguments)] if self.verify else []
        return driver.capture_act(node, [self._action_call(), self._rollback_call(), *verifying])

    def inject(self, driver: Act, node: Node, captured: Captured, mark: str, until: float) -> None:
        driver.call(captured, self._action_call(), mark)

    def measures_effect(self, driver: Driver, node: Node) -> bool:
        return bool(self.verify)

    def effect(self, driver: Act, node: Node, captured: Captured, mark: str) -> Effect:
        """Calls `verify`. A result within the tolerance means unknown, since `verify` may miss the fault."""
        within, returned = driver.look(
            captured, _call(self.verify, self.verify_arguments), self._parse_tolerance()
        )
        return Effect(None) if within else Effect(True, f"made {self.verify} return {returned!r}")

    def is_tested(self, lasted: float, planned: float) -> bool:
        """Accepts any duration, since an action such as a reboot may be over at once."""
        return lasted > 0

    def heal(self, driver: Act, node: Node, captured: Captured, mark: str) -> None:
        """Ends a running action and calls the rollback. Without `verify`, a successful one is not repeated."""
        actor.end(mark)
        done = state.root() / "undo" / "rolled-back" / mark
        if self.verify or not done.exists():
            driver.call(captured, self._rollback_call())
            with contextlib.suppress(OSError):  # on a full disk it may be called again
                state.write_quickly(done, self.rollback)

    def read_back(self, driver: Act, node: Node, captured: Captured, mark: str) -> ReadBack:
        if left := actor.describe_processes(mark):
            return ReadBack(False, f"{self.action} still runs: {join(left)}")
        if not self.verify:
            raise EngineError(
                f"{self.rollback} was called, but there is no verify function to confirm that it worked."
            )
        within, returned = driver.look(
            captured, _call(self.verify, self.verify_arguments), self._parse_tolerance()
        )
        return ReadBack(within, f"{self.verify} returned {returned!r}")

    def _action_call(self) -> ActionCall:
        return _call(self.action, self.arguments)

    def _rollback_call(self) -> ActionCall:
        return _call(self.rollback, self.rollback_arguments)

    def _parse_tolerance(self) -> Any:
        try:
            return json.loads(self.tolerance)
        except (ValueError, RecursionError):
            return self.tolerance  # a plain text


def _call(function: str, arguments: Json) -> ActionCall:
    return {"function": function, "arguments": arguments}
