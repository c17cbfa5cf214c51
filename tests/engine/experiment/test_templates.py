"""Templates on every system of the lab, laid out but not started."""

import re
import subprocess
import sys
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import pytest

from engine.errors import Refused
from engine.experiment import Experiment
from engine.experiment.documents import ExperimentDocument
from engine.experiment.plan import plan
from engine.experiment.templates import Template, templates
from engine.experiment.templates.data_directory import (
    DATA,
    data_directory,
    lacks_data_directory,
    with_data_directory,
)
from engine.experiment.templates.promises import Aim, Promise
from engine.host.clocks import clock_patch, faketime, time_spaces
from engine.host.storage import mounts
from engine.lab.cluster import Cluster
from engine.lab.systems import REGISTRY
from engine.target import Target
from tests.engine.lab.test_systems import need
from tests.support.servers.addresses import Victim, victim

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
        if not target.nodes[0].control:  # a third party's service
            continue
        assert len(made) >= (8 if len(target.nodes) > 2 and target.kind != "tcp" else 3)
        for experiment in made.values():
            assert plan(experiment, target).steps
            assert experiment.target == target.name


def service(kind: str = "http", nodes: int = 2, name: str = "api", **node: object) -> Target:
    node = node or {"driver": {"process": {"port": 1}}}
    members = [{"name": f"n{i}", "address": f"127.0.0.1:{i + 1}", **node} for i in range(nodes)]
    return Target.from_dict({"name": name, "kind": kind, "nodes": members})


ORDER = {
    "name": "order",
    "steps": [{"post": "/orders", "json": {"ref": "{mark}"}}],
    "effects": [{"name": "stored", "get": "/orders", "find": "[].ref"}],
}
PROMISES = [(template, promise) for template in templates() for promise in template.promises]


def test_all_that_a_template_calls_good_is_a_promise_with_an_expectation() -> None:
    for template in templates():
        assert template.promises, template.name
    with pytest.raises(ValueError, match="has no expectation"):
        Template.from_dict("x", {"title": "x", "good": [{"text": "No request fails."}]})


@pytest.mark.parametrize(("template", "promise"), PROMISES, ids=[promise.text for _, promise in PROMISES])
def test_a_promise_is_one_statement_whose_figures_are_limits_of_the_experiment(
    template: Template, promise: Promise, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert re.fullmatch(r"[^.,;]+\.", promise.text)
    limits = " ".join(map(str, {**promise.expect, **promise.dependents}.values()))
    assert set(re.findall(r"\b\d+", promise.text)) <= set(re.findall(r"\d+", limits))
    monkeypatch.setattr("engine.experiment.templates.problems_of", lambda *_: [])  # whatever the drivers
    monkeypatch.setattr(mounts, "why_not_mount", lambda: "")
    kinds = ("http", "redis", "postgres", "etcd", "worker")
    services = [replace(service(kind, nodes), journeys=(ORDER,)) for kind in kinds for nodes in (1, 3)]
    on_calls = (
        [Aim(replace(services[0], optional=("db",)), called=[service(name="db")])] if template.calls else []
    )
    documents = []
    for aim in filter(promise.is_made, [*map(Aim, services), *on_calls]):
        with suppress(Refused):
            documents.append((template.aimed(aim), aim.called))
            assert promise.text in template.good_of(aim)
    assert documents
    for document, called in documents:
        assert promise.expect.items() <= document["expect"].items()
        of_dependents = document["watch"][0] if promise.dependents and not called else document
        assert promise.dependents.items() <= of_dependents["expect"].items()
        assert "lost_writes" not in promise.expect or document["workload"]


def test_a_template_uses_the_first_faults_that_the_drivers_can_inject() -> None:
    assert "reset" in fit("flaky-link", service(upstream="127.0.0.1:9"))["faults"][0]


@pytest.mark.parametrize(
    ("name", "target", "dependents", "missing"),
    [
        ("cache-gone", service("redis"), [], "This template needs a service that depends on api."),
        ("backend-fails", service(), [], "This template needs a service that depends on api."),
        (
            "backend-fails",
            service(),
            [service("tcp", name="lb")],
            "The health checks of lb only open a connection, so they can't show the impact of this fault.",
        ),
        ("node-paused", service(nodes=1), [service(name="web")], "Needs 2 nodes."),
        (
            "clock-jumps",
            service("tcp"),
            [],
            "The health checks of api only open a connection, so they can't show the impact of this fault.",
        ),
        ("leader-fails", service("ceph-mon"), [], "This template needs a workload to find lost writes"),
        ("database-crashes", replace(service("redis"), max_down=0.5), [], "would hit 2 of 2 nodes"),
        ("slow-database", service("postgres", driver={"memory": {}}), [service(name="web")], "a proxy"),
    ],
)
def test_a_template_that_could_not_test_its_question_says_what_is_missing(
    name: str, target: Target, dependents: list[Target], missing: str
) -> None:
    with pytest.raises(Refused, match=missing):
        fit(name, target, dependents)


@pytest.mark.parametrize("name", ["dns-gone", "full-disk"])
def test_a_template_that_mounts_needs_root_on_the_host_of_the_node(
    name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(mounts, "why_not_mount", lambda: "no CAP_SYS_ADMIN")
    with pytest.raises(Refused, match="Needs root"):
        fit(name, service())
    assert fit(name, service(driver={"ssh": {"host": "127.0.0.1", "local": {"process": {"port": 1}}}}))


def test_a_cluster_and_a_single_backend_need_no_dependent() -> None:
    assert fit("node-paused", service("etcd", 3), [])["expect"] == {"recover_within": "10s"}
    assert "watch" not in fit("backend-fails", service(nodes=1), [])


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

    monkeypatch.setattr(faketime, "find_library", refuse)
    monkeypatch.setattr(time_spaces, "refuse_impossible_offset", refuse)
    monkeypatch.setattr(clock_patch, "refuse_unpatchable", refuse)
    node = {"address": victim.address, "driver": {"process": {"pid": victim.pid}}}
    target = Target.from_dict({"name": "api", "kind": "http", "nodes": [node]})
    (template,) = (template for template in templates() if template.name == "clock-jumps")
    assert template.fitted(target)
    with pytest.raises(Refused, match="written in Go"):
        template.fitted(target, rehearse=True)


def fit(name: str, target: Target, dependents: list[Target] | None = None) -> ExperimentDocument:
    (template,) = (template for template in templates() if template.name == name)
    return template.fitted(target, dependents=dependents)


@pytest.mark.slow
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


@pytest.mark.slow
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


@pytest.mark.slow
def test_the_data_directory_of_postgres_is_more_than_the_part_that_it_has_open(tmp_path: Path) -> None:
    (tmp_path / "pg_wal").mkdir()
    script = "import sys; file = open('pg_wal/1', 'w'); print(flush=True); sys.stdin.read()"
    with subprocess.Popen(
        [sys.executable, "-c", script], cwd=tmp_path, stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as child:
        assert child.stdout
        child.stdout.readline()
        (node,) = service("postgres", 1, driver={"process": {"pid": child.pid}}).nodes
        assert data_directory(node) == str(tmp_path)
