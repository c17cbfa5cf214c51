"""How a lost zone or host is read, resolved and planned."""

import json
import random
from pathlib import Path

import pytest

from engine.__main__ import main
from engine.errors import BadInput
from engine.experiment import Experiment, losses, plan
from engine.experiment.names import Renaming
from engine.formats.json_object import Json
from engine.records.causes import Cause, cause_of


def service(name: str, *zones: str, **more: object) -> Json:
    nodes = [
        {
            "name": f"{name}{i}",
            "address": f"127.0.0.1:{7000 + i}",
            "zone": zone,
            "host": f"h{i}",
            "driver": {"process": {"pid_file": f"/run/{name}{i}.pid"}},
        }
        for i, zone in enumerate(zones, 1)
    ]
    return {"name": name, "nodes": nodes, **more}


SERVICES = [service("web", ""), service("api", "a", "b"), service("db", "a", "a", "b"), service("cache", "c")]


def experiment(*faults: Json, targets: list[Json] = SERVICES, **more: object) -> Experiment:
    listed = [{"for": "10s", **fault} for fault in faults]
    document = {"name": "loss", "targets": targets, "steady_state": [{"probe": "tcp"}], "faults": listed}
    return Experiment.from_dict(document | more)


def lines(of: Experiment) -> list[str]:
    return [step.line for step in plan.plan(of, of.targets[0]).steps]


def test_a_zone_is_lost_in_each_service_that_has_a_node_there() -> None:
    assert lines(experiment({"lose": {"zone": "a"}})) == [
        "lose zone a: kill api1 (SIGKILL) in api",
        "lose zone a: kill db1 and db2 (SIGKILL) in db",
    ]
    assert lines(experiment({"lose": {"host": "h3"}})) == ["lose host h3: kill db3 (SIGKILL) in db"]
    assert len(lines(experiment({"lose": {"zone": "a", "services": "db"}}))) == 1


def test_the_document_of_a_run_gives_the_same_steps_again() -> None:
    twice = {"lose": {"zone": "a"}}, {"at": "20s", "lose": {"zone": "a"}}, {"at": "40s", "pause": {}}
    written = experiment(*twice)
    resolved = written.with_lost_services(written.targets)
    document = resolved.to_document()
    assert [fault.get("lose") for fault in document["faults"]] == [
        *[{"zone": "a", "services": ["api", "db"]}] * 2,
        None,
    ]
    assert Experiment.from_dict(document).faults == resolved.faults
    parts = losses.split_entries(document["faults"], "web")
    assert [(part.get("service", ""), list(part)[-1]) for part in parts] == [
        (step.service, step.kind) for step in resolved.faults
    ]
    assert all(step.fault.keep_down for step in resolved.faults[:4])


def test_in_turns_a_loss_is_one_turn() -> None:
    written = experiment({"lose": {"zone": "a"}}, {"pause": {}}, recovery={"after_each": True})
    resolved = written.with_lost_services(written.targets)
    assert [step.at for step in resolved.faults] == [0, 0, 15]
    assert resolved.duration == written.duration


def test_an_unknown_zone_is_refused_with_those_that_exist() -> None:
    with pytest.raises(BadInput, match=r"faults.0.lose.zone: No node is in zone d. Choose from: a, b, c\."):
        lines(experiment({"lose": {"zone": "d"}}))


def test_the_plan_names_a_node_that_cannot_be_controlled_at_its_entry() -> None:
    managed = {"name": "queue", "nodes": [{"name": "q1", "address": "127.0.0.1:7100", "zone": "b"}]}
    faults = {"lose": {"zone": "a"}}, {"at": "20s", "lose": {"zone": "b"}}
    why = "faults.1.lose: Can't lose zone b in queue: chaosboard knows only the address of q1"
    with pytest.raises(BadInput, match=why):
        lines(experiment(*faults, targets=[*SERVICES, managed]))


def test_the_plan_says_which_links_a_cut_blocks_and_which_driver_cannot_cut() -> None:
    cut = {"lose": {"zone": "a", "by": "cut"}}
    simulated = {
        "name": "queue",
        "nodes": [{"name": "q1", "address": "q:1", "zone": "a", "driver": "memory"}],
    }
    with pytest.raises(BadInput, match="Can't lose zone a in queue: The memory driver can't cut q1 off"):
        lines(experiment(cut, targets=[simulated]))
    written = experiment(cut)
    step = written.with_lost_services(written.targets).faults[1]
    links = step.fault.aim(written.targets[2], None, random.Random(0)).links
    assert {pair for pair in links if pair[0] == "db1"} == {("db1", "clients"), ("db1", "db3")}


def test_the_blast_radius_counts_in_each_service() -> None:
    written = experiment({"lose": {"zone": "a"}}, targets=[each | {"max_down": "50%"} for each in SERVICES])
    (problem,) = plan.problems_of(written, written.targets[0])
    assert "2 of 3 nodes of db" in problem.message
    assert cause_of(problem.message) is Cause.BLAST_RADIUS


def test_the_plan_names_the_nodes_without_a_zone() -> None:
    written = experiment({"lose": {"zone": "a"}})
    resolved = written.with_lost_services(written.targets)
    assert plan.notes(resolved, written.targets[0]) == ["Nodes without a zone get no fault: web1."]


@pytest.mark.parametrize(
    ("fault", "why"),
    [
        ({"lose": {}}, "Enter either a zone or a host"),
        ({"lose": {"zone": "a", "host": "h1"}}, "Enter either a zone or a host"),
        ({"lose": {"zone": "a, b"}}, "Enter the name of one zone"),
        ({"lose": {"zone": "a", "nodes": "one"}}, "unknown parameter"),
        ({"lose": {"zone": "a", "services": ["shop"]}}, "'shop' is not described"),
        ({"lose": {"zone": "a"}, "service": "db"}, "Remove `service`"),
        ({"lose": {"zone": "a"}, "moments": "2 of 1s"}, "can't repeat"),
        ({"lose": {"zone": "a"}, "during": True}, "Use `at` to make the faults overlap"),
    ],
)
def test_bad_input(fault: Json, why: str) -> None:
    with pytest.raises(BadInput, match=why):
        experiment(fault)


@pytest.mark.parametrize(("before", "after"), [(["api", "db"], ["api", "pg"]), ("api, db", "api, pg")])
def test_its_services_follow_a_rename(before: object, after: object) -> None:
    renaming = Renaming(lambda name: {"db": "pg"}.get(name, name), lambda _, node: node)
    renamed = renaming.apply({"faults": [{"lose": {"zone": "db", "services": before}}]})
    assert renamed["faults"] == [{"lose": {"zone": "db", "services": after}}]


def test_a_dry_run_names_each_part(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (file := tmp_path / "run.yaml").write_text(json.dumps(experiment({"lose": {"zone": "a"}}).to_document()))
    assert main(["run", str(file), "--dry-run", "--state", str(tmp_path)]) == 0
    printed = capsys.readouterr().out
    assert "Nodes without a zone get no fault: web1." in printed
    assert "lose zone a: kill db1 and db2 (SIGKILL) in db, rolled back at 20.0 s" in printed
