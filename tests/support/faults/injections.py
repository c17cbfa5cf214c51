"""One fault on one node of a service, injected and rolled back by hand."""

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from engine import undo
from engine.faults import REGISTRY, other_nodes
from engine.parameters import build
from engine.target import Target
from engine.target.capabilities import Effect
from tests.support.faults.heartbeat import heartbeat

DURATION = 600.0  # seconds


@dataclass
class Injection:
    state: Path
    record: undo.UndoRecord

    def inject(self) -> "Injection":
        self.record = undo.inject(self.state, self.record)
        return self

    def effect(self) -> Effect:
        fault, driver, node = undo.parts(self.record)
        return fault.effect(driver, node, self.record.captured, self.record.id)

    def try_roll_back(self) -> undo.Healed:
        """One attempt, which does not wait for the node."""
        healed = undo.heal(self.state, self.record.id, patience=0)
        assert healed
        return healed

    def roll_back(self) -> undo.Healed:
        """Asserts that the rollback is verified."""
        healed = undo.heal_and_wait(self.state, self.record.id)
        assert healed
        assert healed.state == "clean", healed.text
        return healed


def prepared(state: Path, target: Target, node: str, kind: str, **params: object) -> Injection:
    """The fault with its undo record, not injected yet."""
    fault, peers = build(REGISTRY.get(kind), params), other_nodes(target, [node])
    record = undo.prepare(state, "r", "f0", kind, fault, target.node(node), DURATION, peers=peers, lease=15)
    return Injection(state, record)


def injected(state: Path, target: Target, node: str, kind: str, **params: object) -> Injection:
    return prepared(state, target, node, kind, **params).inject()


def one_process(port: int, **driver: object) -> Target:
    """A service with the node `one`, which the process driver finds by its port unless `driver` says otherwise."""
    node = {"name": "one", "address": f"127.0.0.1:{port}", "driver": {"process": driver or {"port": port}}}
    return Target.from_dict({"name": "web", "nodes": [node]})


@pytest.fixture
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """A state directory whose faults last until they are rolled back."""
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path / "state"))
    with heartbeat(tmp_path / "state"):
        yield tmp_path / "state"
