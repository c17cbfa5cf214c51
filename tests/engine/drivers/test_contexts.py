"""A fault and its rollback reach the Docker engine or Kubernetes cluster on which the service was found."""
# ruff: noqa: F811 - the fixtures are imported

import base64
import json
import ssl
from argparse import Namespace

import pytest
import trustme

from engine import drivers, experiment, faults, inspection, undo
from engine.drivers.kubernetes import contexts
from engine.drivers.shared import backends
from engine.errors import EngineError
from engine.inspection import discovery
from engine.inspection.sources import containers, kubernetes
from engine.run.commands import run_command
from engine.runtime import in_run
from engine.target import Node, Target
from tests.support.harness.patience import bear_stalls
from tests.support.hosts.contexts import CONTAINER, clusters, engines, fake_engine  # noqa: F401
from tests.support.kubernetes.fixtures import marked, state  # noqa: F401

JOBS = {"namespace": "shop", "workload": "deployment/jobs"}


def worker(driver, **params):
    return Target("jobs", (Node("one", "", control=driver, control_params=params),), "worker")


def found_container():
    return discovery.of_endpoints(list(containers.Containers().endpoints()), ask=False)[0].service


def found_pod():
    return worker("kubernetes", **next(iter(kubernetes.Kubernetes().endpoints())).driver["kubernetes"])


def inject(state, service, kind):
    node = drivers.find(service).nodes[0]
    return undo.inject(state, undo.prepare(state, "run", "f0", kind, faults.REGISTRY.get(kind)(), node, 600))


def dry_run(service, folder):
    document = {"name": "test", "targets": [service.to_dict()], "faults": [{"for": "1s", "kill": {}}]}
    document["steady_state"] = [{"probe": "worker"}]
    (file := folder / "test.yaml").write_text(json.dumps(document))
    run_command.run(Namespace(file=file, services=None, dry_run=True))


@pytest.mark.parametrize("switch", ["use", "DOCKER_CONTEXT", "DOCKER_HOST"])
def test_a_discovered_container_stays_on_its_engine(engines, state, monkeypatch, switch):
    service = found_container()
    if switch == "use":
        engines.use("live")
    else:
        monkeypatch.setenv(switch, "live" if switch == "DOCKER_CONTEXT" else engines.live.url)
    inject(state, service, "pause")
    assert (engines.dev.actions, engines.live.actions) == (["pause"], [])


def test_a_service_of_a_compose_file_stays_on_its_engine(engines, state, tmp_path):
    (file := tmp_path / "compose.yaml").write_text("name: shop\nservices: {worker: {image: shop}}")
    (found,) = inspection.read_files(file, environment={}).services
    engines.use("live")
    inject(state, Target.from_dict(discovery.as_worker(found.document())), "pause")
    assert (engines.dev.actions, engines.live.actions) == (["pause"], [])


def test_a_file_uses_the_context_that_it_names_or_else_the_current_one(engines, tmp_path, capsys):
    engines.use("live")
    dry_run(worker("docker", container=CONTAINER), tmp_path)
    assert f"Docker engine of jobs: {engines.live.url} (current context live)" in capsys.readouterr().out
    dry_run(worker("docker", container=CONTAINER, context="dev"), tmp_path)
    assert f"Docker engine of jobs: {engines.dev.url} (context dev)" in capsys.readouterr().out


@pytest.mark.parametrize("damage", ["removed", "garbled", "no address", "settings cut off"])
def test_an_unusable_current_context_does_not_lead_to_the_local_engine(engines, state, damage):
    {
        "removed": lambda: engines.remove("dev"),
        "garbled": lambda: engines.file("dev").write_text("{"),
        "no address": lambda: engines.point("dev", ""),
        "settings cut off": lambda: (engines.settings / "config.json").write_text('{"currentContext": "de'),
    }[damage]()
    with pytest.raises(EngineError, match="Docker context"):
        inject(state, worker("docker", container=CONTAINER), "pause")
    assert engines.live.actions == []


@pytest.mark.slow
@pytest.mark.parametrize("is_removed", [False, True])
@pytest.mark.parametrize(("pair", "find"), [("engines", found_container), ("clusters", found_pod)])
def test_a_changed_context_is_refused(request, state, tmp_path, pair, find, is_removed):
    both, service = request.getfixturevalue(pair), find()
    both.use("live")
    both.remove("dev") if is_removed else both.point("dev", both.live.url)
    for attempt in (lambda: dry_run(service, tmp_path), lambda: inject(state, service, "kill")):
        with pytest.raises(EngineError, match=r"context “dev”.*update the service"):
            attempt()


@pytest.mark.parametrize("by_variable", [False, True])
def test_an_ssh_address_leads_to_the_ssh_driver(engines, monkeypatch, by_variable):
    engines.point("dev", "ssh://me@127.0.0.1:1")
    if by_variable:
        monkeypatch.setenv("DOCKER_HOST", "ssh://me@127.0.0.1:1")
    with pytest.raises(EngineError, match="Use the ssh driver"):
        found_container()


def test_a_context_that_skips_verification_uses_tls(engines, monkeypatch, tmp_path):
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    trustme.CA().issue_cert("other.test").configure_cert(tls)
    trustme.CA().cert_pem.write_to_path(tmp_path / "company.pem")
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", str(tmp_path / "company.pem"))
    with fake_engine(tls) as engine:
        engines.point("dev", engine.url, SkipTLSVerify=True)
        assert found_container().name == "worker"


def test_a_container_is_rolled_back_after_its_context_has_changed(engines, state):
    record = inject(state, found_container(), "pause")
    engines.point("dev", engines.live.url)
    assert undo.heal(state, record.id).state == "clean"
    assert (engines.dev.actions, engines.live.actions) == (["pause", "unpause"], [])


@pytest.mark.systems
def test_a_run_stays_on_the_engine_on_which_it_began(engines, docker_engine, state, monkeypatch):
    bear_stalls(monkeypatch.setattr)
    container = docker_engine.run(CONTAINER)
    engines.point("dev", docker_engine.url)
    service, frozen = worker("docker", container=CONTAINER), []
    document = {"name": "test", "targets": [service.to_dict()], "faults": [{"for": "1s", "pause": {}}]}
    document |= {"steady_state": [{"probe": "worker"}], "baseline": "1s", "recovery": {"stable": "1s"}}

    def switch(events):
        engines.use("live")
        frozen.extend(event for event in events if event.data.get("state") == "active")

    result, folder = run_command.perform(experiment.Experiment.from_dict(document), service, state, switch)
    assert frozen
    assert engines.live.actions == []
    assert not docker_engine.frozen(container.id)
    assert docker_engine.url not in json.dumps(result.to_dict()) + (folder / "events.jsonl").read_text()


def test_a_discovered_pod_stays_in_its_cluster(clusters, state, tmp_path, capsys):
    service = found_pod()
    clusters.use("live")
    inject(state, service, "isolate")
    assert marked(clusters.dev.cluster)
    assert not marked(clusters.live.cluster)
    dry_run(service, tmp_path)
    assert f"Kubernetes cluster of jobs: {clusters.dev.url} (context dev)" in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize("change", ["use", "rename", "variable", "replace during the run"])
def test_the_rollback_reaches_the_cluster_of_the_fault(clusters, state, monkeypatch, tmp_path, change):
    monkeypatch.setattr(in_run, "is_running", lambda: change == "replace during the run")
    record = inject(state, worker("kubernetes", **JOBS), "isolate")
    if change == "use":
        clusters.use("live")
    elif change == "variable":
        monkeypatch.setenv("KUBECONFIG", clusters.live.kubeconfig(tmp_path / "other"))
    else:
        clusters.point("dev", clusters.live.url)
    if change == "rename":
        clusters.point("old", clusters.dev.url)
    assert undo.heal(state, record.id).state == "clean"
    assert not marked(clusters.dev.cluster)


def test_a_rollback_without_a_way_to_its_cluster_stays_open(clusters, state):
    record = inject(state, worker("kubernetes", **JOBS), "isolate")
    clusters.point("dev", clusters.live.url)
    assert undo.heal(state, record.id).state != "clean"
    clusters.point("dev", clusters.dev.url)
    assert undo.heal(state, record.id).state == "clean"


def test_another_cluster_at_the_same_address_is_known_by_its_authority(clusters, tmp_path):
    def trust(*authorities):
        bundle = base64.b64encode(b"".join(one.cert_pem.bytes() for one in authorities)).decode()
        clusters.point("dev", clusters.dev.url, **{"certificate-authority-data": bundle})

    first, second = trustme.CA(), trustme.CA()
    trust(first)
    service = found_pod()
    trust(second, first)  # as during a rotation
    dry_run(service, tmp_path)
    trust(second)
    with pytest.raises(EngineError, match="another cluster"):
        dry_run(service, tmp_path)


def test_a_service_from_inside_a_cluster_is_refused_in_any_other(clusters, monkeypatch, tmp_path):
    monkeypatch.setattr(contexts, "ACCOUNT", tmp_path)
    (tmp_path / "token").write_text("of the account")
    trustme.CA().cert_pem.write_to_path(tmp_path / "ca.crt")
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "::1")
    monkeypatch.setenv("KUBERNETES_SERVICE_PORT", "1")
    service = backends.pin_service(worker("kubernetes", **JOBS))
    assert backends.describe_backends([service]) == ["Kubernetes cluster of jobs: https://[::1]:1"]
    assert backends.why_changed(service) == ""
    trustme.CA().cert_pem.write_to_path(tmp_path / "ca.crt")
    assert "update the service" in backends.why_changed(service)
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST")
    assert "update the service" in backends.why_changed(service)


@pytest.mark.slow
@pytest.mark.parametrize("text", ["{", "[1]", "contexts: 3", "", "contexts: [{name: dev}]"])
def test_a_damaged_kubeconfig_file_is_refused(clusters, state, text):
    service = found_pod()
    clusters.file.write_text(text)
    with pytest.raises(EngineError, match="context “dev”"):
        inject(state, service, "isolate")


@pytest.mark.parametrize(
    ("pair", "service", "url"),
    [
        ("engines", worker("docker", container=CONTAINER), "tcp://127.0.0.77:1"),
        ("engines", worker("docker", container=CONTAINER), "unix:///missing/127.0.0.77"),
        ("clusters", worker("kubernetes", **JOBS), "https://127.0.0.77:1"),
    ],
)
def test_errors_in_a_run_leave_out_the_address_since_reports_are_shared(request, pair, service, url):
    request.getfixturevalue(pair).point("dev", url)
    driver = drivers.control(node := service.nodes[0])
    assert url in driver.why_not_inject(node)
    with in_run.mark_running():
        assert "127.0.0.77" not in driver.why_not_inject(node)
