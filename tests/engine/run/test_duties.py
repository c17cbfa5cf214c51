"""Faults that select their node by a duty, such as the coordinator of a consumer group."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from engine import kinds
from engine.errors import Refused
from engine.experiment import Experiment
from engine.faults.kill import Kill
from engine.inspection import duties
from engine.judge.result import Result
from engine.records.events import Event
from engine.run.commands.run_command import perform
from engine.target import Node, Target
from tests.support.harness.patience import bear_stalls
from tests.support.runs.wardens import end_warden
from tests.support.servers.addresses import state as state
from tests.support.targets.victims import Web

KAFKA = Target("bus", (Node("n1", "a:1"), Node("n2", "b:1")), "kafka")


@pytest.fixture
def holders(monkeypatch: pytest.MonkeyPatch) -> dict[str, str]:
    known = {"coordinator:billing": "n1", "leader:big-orders-0": "n2", "leader:big-orders-1": ""}
    monkeypatch.setattr(duties, "holders", lambda service, timeout=None: known)
    return known


def test_duties_become_names_and_other_words_stay(holders: dict[str, str]) -> None:
    words = ["leader:big-orders-0", "leader", "coordinator:billing"]
    assert duties.resolve_selectors(words, KAFKA) == ["n2", "leader", "n1"]
    named_alike = replace(KAFKA, nodes=(Node("coordinator", "a:1"),))
    assert duties.resolve_selectors(["coordinator"], named_alike) == ["coordinator"]


@pytest.mark.parametrize(
    ("word", "error"),
    [
        ("coordinator:biling", "coordinator of group biling in bus. Choose from: coordinator:billing."),
        ("coordinator", "the group coordinator in bus. Choose from: coordinator:billing."),
        ("leader:big-orders-1", "leader of partition big-orders-1 in bus. Check that its node is up"),
    ],
)
def test_a_duty_without_a_node_is_refused(holders: dict[str, str], word: str, error: str) -> None:
    with pytest.raises(Refused, match=error):
        duties.resolve_selectors([word], KAFKA)


def test_a_plan_names_the_duty_and_refuses_one_that_the_service_lacks() -> None:
    fault = Kill(nodes=["coordinator:billing"])
    assert fault.max_nodes(KAFKA) == 1
    assert "the coordinator of group billing" in fault.announced(KAFKA)
    with pytest.raises(Refused, match="There is no node called"):
        fault.max_nodes(replace(KAFKA, kind="redis"))
    with pytest.raises(Refused, match="coordinator:GROUP, leader:TOPIC-0"):
        Kill(nodes=["leader:orders"]).max_nodes(KAFKA)


@pytest.fixture
def service(
    tmp_path_factory: pytest.TempPathFactory, state: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[dict[str, object]]:
    """Two web servers, which have Kafka's duties."""
    bear_stalls(monkeypatch.setattr)
    monkeypatch.setattr(type(kinds.facts_of("http")), "duties", kinds.facts_of("kafka").duties)
    servers = {name: Web(tmp_path_factory.mktemp(name)) for name in ("n1", "n2")}
    nodes = [
        {**server.service()["nodes"][0], "name": name, "address": f"127.0.0.1:{server.port}", "upstream": ""}
        for name, server in servers.items()
    ]
    yield {"name": "bus", "kind": "http", "nodes": nodes}
    end_warden(state)
    for server in servers.values():
        server.close()


@pytest.mark.systems
def test_a_run_hits_the_node_that_has_the_duty_when_the_fault_begins(
    service: dict[str, object], state: Path, holders: dict[str, str]
) -> None:
    def move_duty(events: list[Event]) -> None:
        if any(event.kind == "phase" and event.data["phase"] == "baseline" for event in events):
            holders["coordinator:billing"] = "n2"

    def run(word: str) -> Result:
        document = {
            "name": "duties",
            "targets": [service],
            "steady_state": [{"probe": "tcp"}],
            "baseline": "1s",
            "faults": [{"for": "200ms", "pause": {"nodes": word}}],
            "recovery": {"stable": "300ms"},
        }
        experiment = Experiment.from_dict(document)
        return perform(experiment, experiment.targets[0], state, move_duty)[0]

    assert [fault.nodes for fault in run("coordinator:billing").faults] == [("n2",)]
    assert run("coordinator:mail").headline.startswith("Not started: Can't find the coordinator of group")
