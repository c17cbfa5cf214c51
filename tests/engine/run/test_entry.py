"""A service with an entry address is measured where its clients connect, and its nodes are checked all the same."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from engine.clients.shared import client_choice
from engine.errors import BadInput
from engine.experiment import Experiment
from engine.experiment.plan import problems_of
from engine.journeys.sites import Sites
from engine.judge.availability.readings import node_readings, readings
from engine.judge.result import Result
from engine.records import samples
from engine.records.events import Event
from engine.records.samples import AT_ENTRY, Status
from engine.records.verdict import Verdict
from engine.run import runner
from engine.target import Target
from engine.workloads.set import Set
from tests.support.harness.deadline import until
from tests.support.harness.patience import bear_stalls
from tests.support.runs.wardens import end_warden
from tests.support.servers.key_value_server import KeyValueServer, key_value_server

NODES = [{"name": f"n{i}", "address": f"127.0.0.1:{i}"} for i in (1, 2)]


def service(entry: object = "127.0.0.1:5000", **more: Any) -> Target:
    return Target.from_dict({"name": "db", "kind": "postgres", "nodes": NODES, "entry": entry, **more})


def experiment(*states: dict[str, Any]) -> Experiment:
    return Experiment.from_dict({"name": "x", "target": "db", "steady_state": list(states)})


def test_clients_know_only_the_entry_address() -> None:
    target = service(connection={"user": "app", "tls": True})
    (node,) = target.for_clients().nodes
    assert (node.address, node.connection) == ("127.0.0.1:5000", target.connection)
    assert (
        Target.from_dict(target.to_dict()) == target != service("", connection={"user": "app", "tls": True})
    )
    assert "entry" not in service(None).to_dict()


@pytest.mark.parametrize(
    ("entry", "address", "tls", "path", "database"),
    [
        ("http://lb.test/up", "lb.test:80", False, "/up", "shop"),
        ("https://lb.test", "lb.test:443", True, "/health", "shop"),
        ("postgres://[::1]:6432/pooled", "[::1]:6432", True, "/health", "pooled"),
    ],
)
def test_a_url_says_what_differs_from_the_nodes(
    entry: str, address: str, tls: bool, path: str, database: str
) -> None:
    of_nodes = {"tls": True, "path": "/health", "database": "shop", "port": 8081}
    (node,) = service(entry, connection=of_nodes).for_clients().nodes
    there = node.connection
    assert (node.address, there.tls, there.path, there.database) == (address, tls, path, database)
    assert there.port is None


@pytest.mark.parametrize(
    ("entry", "why"),
    [
        ("haproxy", "write host:port"),
        (5000, "write host:port"),
        (["a:1", "b:1"], "Enter one address"),
        ("ftp://a:1", "ftp:// is not known"),
        ("postgres://app:hunter2@a:1", "contains a login"),
        ("postgres://a:1?password=hunter2", "contains a login"),
        ("app:hunter2@a:1", "contains @"),
        ("a" * 300 + ":1", "at most 255"),
    ],
)
def test_a_wrong_entry_address_is_refused_without_its_password(entry: object, why: str) -> None:
    with pytest.raises(BadInput, match=why) as refusal:
        service(entry)
    assert [problem.where for problem in refusal.value.problems] == ["target.entry"]
    assert "hunter2" not in str(refusal.value)


def test_the_first_probe_that_connects_checks_the_entry_address() -> None:
    command = {"probe": {"command": {"command": ["true"]}}}
    states = command, {"probe": "postgres"}, {"probe": "tcp"}, {"service": "web", "probe": "http"}
    web = Target.from_dict({"name": "web", "nodes": NODES, "entry": "127.0.0.1:80"})
    bound = experiment(*states).on(service()).watching([web])
    stored = Experiment.from_dict(bound.to_dict())
    assert [state.joins for state in stored.steady_state] == ["any", "entry", "any", "entry"]
    assert {state.joins for state in experiment(*states).on(service("")).steady_state} == {"any"}


def test_an_experiment_may_choose_another_probe() -> None:
    states = {"probe": "postgres", "entry": "no"}, {"probe": "tcp", "entry": "yes"}
    assert [state.joins for state in experiment(*states).on(service()).steady_state] == ["any", "entry"]
    (problem,) = problems_of(experiment(*states), service(""))
    assert problem.message.startswith("db has no entry address.")


def test_good_nodes_do_not_make_up_for_the_entry_address() -> None:
    rows = [(at, 1, 0, 0, Status.OK, 0) for at in (10, 20)]
    rows += [(10, 1, 0, AT_ENTRY, Status.CONNECTION, 0), (20, 5, 0, AT_ENTRY, Status.OK, 0)]
    checks = np.array(rows, samples.DTYPE)
    at_entry = readings(checks, 0, "entry")
    assert (at_entry.good.tolist(), at_entry.completed.tolist()) == ([False, True], [11, 25])
    assert node_readings(checks, 0).good.all()


@pytest.mark.parametrize("choice", [{"read_from": "replicas"}, {"placement": "pinned"}])
def test_a_workload_that_chooses_nodes_connects_to_them(choice: dict[str, Any]) -> None:
    assert client_choice.reached_by(Set(**choice), service()) == service("")


def test_journeys_go_to_the_entry_address() -> None:
    site = Sites([service("https://shop.test", kind="http")], 1).of_service("db")
    assert [tuple(endpoint.origin) for endpoint in site.endpoints] == [("https", "shop.test", 443)]


@pytest.fixture
def servers(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[tuple[KeyValueServer, KeyValueServer]]:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    bear_stalls(monkeypatch.setattr)
    with key_value_server() as node, key_value_server() as entry:
        yield node, entry
    end_warden(tmp_path)


def perform(folder: Path, node: KeyValueServer, entry: str, emit: Any, **parts: Any) -> Result:
    nodes = [{"name": "n1", "address": f"127.0.0.1:{node.server_port}"}]
    probe = {"probe": "http", "timeout": "30s"}
    document = {"name": "x", "target": "web", "steady_state": [probe], "baseline": "500ms", **parts}
    target = Target.from_dict({"name": "web", "kind": "http", "nodes": nodes, "entry": entry})
    where: dict[str, Any] = {"directory": folder / "run", "state": folder, "run_id": "r1"}
    return runner.run(Experiment.from_dict(document), target, emit=emit, stop=lambda: "", **where)


@pytest.mark.systems
def test_a_run_fails_if_only_the_entry_address_fails(
    tmp_path: Path, servers: tuple[KeyValueServer, KeyValueServer], monkeypatch: pytest.MonkeyPatch
) -> None:
    node, entry = servers
    reply, address, told = entry.reply, f"127.0.0.1:{entry.server_port}", list[str]()

    def break_entry(events: list[Event]) -> None:
        if any(event.data.get("phase") == "baseline" for event in events):
            monkeypatch.setattr(entry, "reply", lambda *r: refuse() if r[1] == "/" else reply(*r))

    def refuse() -> tuple[int, str]:
        told.append("no server")
        return 503, "no server"

    def emit(events: list[Event]) -> None:
        break_entry(events)
        if any(event.data.get("phase") == "recovery" for event in events):
            until(lambda: len(told) > 30)

    client = {"value": "items.0"}
    workload = {"register": {"rate": "10/s", "timeout": "30s", "client": client}}
    result = perform(
        tmp_path, node, address, emit, workload=workload, recovery={"timeout": "1s", "stable": "500ms"}
    )

    assert (result.verdict, result.recovery.entry) == (Verdict.VIOLATED, address), result.headline
    assert (result.causes[0].node, "503" in result.causes[0].error) == ("entry address", True)
    assert {request[:2] for request in node.requests} == {("GET", "/")}
    assert "PUT" in {request[0] for request in entry.requests}


@pytest.mark.systems
def test_a_run_does_not_start_without_its_entry_address(
    tmp_path: Path, servers: tuple[KeyValueServer, KeyValueServer], monkeypatch: pytest.MonkeyPatch
) -> None:
    node, entry = servers
    monkeypatch.setattr(runner, "REACH_TIMEOUT", 0)
    monkeypatch.setattr(entry, "reply", lambda *request: (503, ""))
    result = perform(tmp_path, node, f"127.0.0.1:{entry.server_port}", lambda events: None)
    assert not result.started
    assert result.ending_reason.startswith(
        f"The entry address of web fails: 127.0.0.1:{entry.server_port}: status 503"
    )
