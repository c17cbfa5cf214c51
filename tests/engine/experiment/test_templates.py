"""Templates on every system of the lab, laid out but not started."""

import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from engine.errors import Refused
from engine.experiment import Experiment
from engine.experiment.documents import ExperimentDocument
from engine.experiment.plan import plan
from engine.experiment.templates import DEPENDENCY, Template, templates
from engine.experiment.templates.data_directory import DATA, lacks_data_directory, with_data_directory
from engine.host import clock_patch, faketime, time_spaces
from engine.lab.cluster import Cluster
from engine.lab.systems import REGISTRY
from engine.target import Target
from tests.engine.lab.test_systems import need
from tests.support.addresses import Victim, victim

__all__ = ["victim"]

ISSUE = {
    "leader-fails", "node-paused", "bad-deploy", "slow-database", "flaky-link", "split-brain", "minority-lost",
    "majority-lost", "one-way-partition", "cache-gone", "backend-removed", "replica-lag", "full-disk",
    "memory-pressure", "cpu-starved", "clock-jumps", "dns-gone", "dependency-slow", "rolling-restart",
}  # fmt: skip


def services(system: str, folder: Path) -> list[Target]:
    """The services of a system of the lab."""
    need(REGISTRY.get(system).missing())
    cluster = Cluster(REGISTRY.get(system)(), folder)
    cluster.lay_out()
    return [Target.from_dict(document) for document in cluster.documents()]


def fitting(target: Target) -> dict[str, Experiment]:
    """The experiments that templates make for a service."""
    made = {}
    for template in templates():
        with suppress(Refused):
            made[template.name] = Experiment.from_dict(template.fitted(target))
    return made


def test_the_usual_failures_have_a_template_each_that_says_what_it_teaches() -> None:
    assert {template.name for template in templates()} >= ISSUE
    for template in templates():
        assert template.teaches
        assert template.good


@pytest.mark.systems
@pytest.mark.parametrize("system", REGISTRY.names())
def test_each_template_that_fits_a_system_of_the_lab_is_a_valid_experiment(
    system: str, tmp_path: Path
) -> None:
    for target in services(system, tmp_path):
        made = fitting(target)
        assert len(made) >= 8
        for experiment in made.values():
            assert plan(experiment, target).steps
            assert experiment.target == target.name


@pytest.mark.systems
def test_a_template_uses_the_first_faults_that_the_drivers_can_inject(tmp_path: Path) -> None:
    (postgres,) = services("postgres", tmp_path)
    by_process = fit("slow-database", postgres)["faults"][0]
    assert {"latency", "throttle"} & by_process.keys()


@pytest.mark.systems
def test_a_template_says_why_it_does_not_fit(tmp_path: Path) -> None:
    balancer, backends = services("http", tmp_path)
    with pytest.raises(Refused, match="Needs 2 nodes"):
        fit("backend-removed", balancer)
    with pytest.raises(Refused, match="with a leader"):
        fit("leader-fails", backends)


def test_a_template_says_before_a_run_what_a_program_refuses(
    victim: Victim, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(_: object) -> None:
        raise Refused("It is written in Go.")

    monkeypatch.setattr(faketime, "library", refuse)
    monkeypatch.setattr(time_spaces, "refuse", refuse)
    monkeypatch.setattr(clock_patch, "refuse", refuse)
    node = {"address": victim.address, "driver": {"process": {"pid": victim.pid}}}
    target = Target.from_dict({"name": "api", "kind": "http", "nodes": [node]})
    (template,) = (template for template in templates() if template.name == "clock-jumps")
    assert template.fitted(target)
    with pytest.raises(Refused, match="written in Go"):
        template.fitted(target, rehearse=True)


def fit(name: str, target: Target) -> ExperimentDocument:
    (template,) = (template for template in templates() if template.name == name)
    return template.fitted(target)


def test_the_disk_to_fill_is_the_one_that_a_node_writes_to(tmp_path: Path) -> None:
    script = "import sys; file = open(sys.argv[1], 'w'); print(flush=True); sys.stdin.read()"
    written = tmp_path / "data" / "table"
    written.parent.mkdir()
    with subprocess.Popen(
        [sys.executable, "-c", script, str(written)], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as child:
        assert child.stdin
        assert child.stdout
        child.stdout.readline()
        node = {"name": "n1", "address": "127.0.0.1:1", "driver": {"process": {"pid": child.pid}}}
        target = Target.from_dict({"name": "db", "kind": "tcp", "nodes": [node]})
        document: ExperimentDocument = {"faults": [{"for": "1s", "full-disk": {"directory": DATA}}]}
        filled = with_data_directory(document, target)["faults"][0]["full-disk"]
        child.stdin.close()
    assert filled == {"nodes": "n1", "directory": str(written.parent)}
    assert with_data_directory(document, target)["faults"][0]["full-disk"] == {}


def test_the_data_directory_of_a_redis_that_writes_nothing_is_the_one_it_works_in(tmp_path: Path) -> None:
    script = "import sys; print(flush=True); sys.stdin.read()"
    with subprocess.Popen(
        [sys.executable, "-c", script], cwd=tmp_path, stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as child:
        assert child.stdin
        assert child.stdout
        child.stdout.readline()
        node = {"name": "n1", "address": "127.0.0.1:1", "driver": {"process": {"pid": child.pid}}}
        document: ExperimentDocument = {"faults": [{"for": "1s", "full-disk": {"directory": DATA}}]}
        cache, api = (
            Target.from_dict({"name": kind, "kind": kind, "nodes": [node]}) for kind in ("redis", "http")
        )
        assert with_data_directory(document, cache)["faults"][0]["full-disk"]["directory"] == str(tmp_path)
        assert lacks_data_directory(document, api)
        child.stdin.close()


@pytest.mark.systems
def test_a_workload_is_left_out_where_no_client_can_run_it(tmp_path: Path) -> None:
    _, backends = services("http", tmp_path)
    template = Template.from_dict(
        "x",
        {
            "title": "x",
            "workload": {"set": {}},
            "faults": [{"for": "1s", "kill": {}}],
            "expect": {"recover_within": "5s", "lost_writes": 0},
        },
    )
    document = template.fitted(backends)
    assert "workload" not in document
    assert document["expect"] == {"recover_within": "5s"}


def test_only_what_a_service_depends_on_is_slowed_down_for_it() -> None:
    assert [t.name for t in templates() if t.aims_at == DEPENDENCY] == ["dependency-slow"]
