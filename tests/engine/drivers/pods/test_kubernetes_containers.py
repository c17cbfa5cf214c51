"""Faults hit the application of a pod, not its sidecar: on the tests' own API server."""
# ruff: noqa: F811 - the fixtures are imported

from pathlib import Path
from typing import Any

import pytest

from engine import drivers, undo
from engine.drivers.ephemeral import Ephemeral
from engine.drivers.kubernetes import containers
from engine.drivers.kubernetes.driver import Kubernetes
from engine.errors import Refused
from engine.faults.cpu import Cpu
from engine.formats.json_object import Json
from engine.inspection.sources.kubernetes import Kubernetes as Source
from engine.target import Target
from engine.wire import agent
from tests.support.kubernetes.api import Server
from tests.support.kubernetes.cluster import Cluster
from tests.support.kubernetes.fixtures import NODE, cluster, in_target, params, server, state  # noqa: F401 - fixtures


def container(name: str, *ports: int) -> Json:
    return {"name": name, "ports": [{"containerPort": port} for port in ports]}


ISTIO = container("istio-proxy", 15090)
PROBED = {"name": "api", "readinessProbe": {"httpGet": {"port": 80}}}


@pytest.mark.parametrize(
    ("listed", "default", "expected"),
    [
        ([ISTIO, container("app")], "", "app"),
        ([container("linkerd-proxy", 4143, 4191), container("app")], "", "app"),
        ([container("cloud-sql-proxy"), container("redis-exporter"), container("redis")], "", "redis"),
        ([container("cache", 6379), container("app", 80)], "cache", "app"),
        ([container("cache"), PROBED], "", "api"),
        ([container("cache"), container("app")], "app", "app"),
        ([container("cache"), container("app")], "removed", "cache"),
        ([container("queue-proxy", 80), container("user-container", 8080)], "", "user-container"),
        ([container("shutdown-manager"), container("envoy", 80)], "", "envoy"),
        ([ISTIO, container("envoy")], "", "envoy"),
        ([ISTIO], "", "istio-proxy"),
    ],
)
def test_the_application_is_told_from_its_sidecars(listed: list[Json], default: str, expected: str) -> None:
    pod = {"metadata": {"annotations": {containers.DEFAULT: default}}, "spec": {"containers": listed}}
    assert containers.target_container(pod, port=80) == expected


def test_a_native_sidecar_is_hit_only_by_its_name() -> None:
    starters = [{"name": "migrate"}, {**container("proxy", 80), "restartPolicy": "Always"}]
    pod = {"metadata": {"name": "p"}, "spec": {"initContainers": starters, "containers": [container("app")]}}
    assert [containers.target_container(pod, named, 80) for named in ("", "proxy")] == ["app", "proxy"]
    with pytest.raises(Refused, match="has no container migrate, only app and proxy"):
        containers.target_container(pod, "migrate")


@pytest.fixture
def meshed(cluster: Cluster) -> None:
    """The pods of db have an injected proxy, a cache, and the application last."""
    listed = [ISTIO, container("cache"), container("server", 80)]
    for name in ("db-0", "db-1"):
        cluster.patch("pods", "shop", name, {"spec": {"containers": listed}})
        cluster.set_ready("shop", name, True)


@pytest.mark.usefixtures("meshed")
@pytest.mark.parametrize(("named", "expected"), [("", "server"), ("cache", "cache")])
def test_every_way_into_a_pod_takes_the_same_container(
    server: Server,
    params: dict[str, Any],
    state: Path,
    monkeypatch: pytest.MonkeyPatch,
    named: str,
    expected: str,
) -> None:
    def found(**way: Any) -> Any:
        pods = {"workload": "statefulset/db", "port": 80, "container": named, **params, **way}
        return drivers.find(
            Target.from_dict({"name": "db", "kind": "http", "selector": {"kubernetes": pods}})
        )

    node = found().nodes[0]
    driver: Any = drivers.control(node)
    driver.execute(driver.capture_exec(node), "m1", ["true"], [], 60)
    driver.matching(driver.capture(node), "worker")
    hit = [request.query["container"] for request in server.asked("EXEC", "db-0")]
    resource = {"kind": "PodChaos", "spec": {"action": "container-kill"}}
    hit += driver.capture_resource(node, resource)["spec"]["containerNames"]

    def post(host: str, message: Any, seconds: float) -> Any:
        hit.append(message["node"]["driver"]["pod"]["container"])
        return {"why": "It goes no further."}

    monkeypatch.setattr(agent, "_post", post)
    monkeypatch.setattr(agent, "_present", lambda: {"node-1"})
    listed = in_target(Kubernetes(pod="db-0", container=named, agent="node-1", **params))
    for node in (found(agents=True).nodes[0], listed, found(image="missing").nodes[0]):
        with pytest.raises(Refused, match=r"no further|ErrImagePull"):
            undo.prepare(state, "r", "f0", "cpu", Cpu(), node, 60)
    (added,) = server.cluster.get("pods", "shop", "db-0")["spec"]["ephemeralContainers"]
    assert [*hit, added["targetContainerName"]] == [expected] * 6


@pytest.mark.usefixtures("meshed")
def test_a_container_that_the_pod_lacks_is_refused_before_the_run(params: dict[str, Any]) -> None:
    why = Kubernetes(pod="db-0", container="sever", **params).why_not_inject(NODE)
    assert why == "The pod db-0 has no container sever, only istio-proxy, cache and server."


@pytest.mark.usefixtures("meshed")
def test_a_stored_fault_in_a_sidecar_is_rolled_back_there(cluster: Cluster, params: dict[str, Any]) -> None:
    ended = {"name": "chaosboard-1", "image": "chaosboard", "targetContainerName": "istio-proxy"}
    cluster.patch("pods", "shop", "db-0", {"spec": {"ephemeralContainers": [ended]}})
    stored = {"pod": {"pod": "db-0", "namespace": "shop", "container": ""}}
    with pytest.raises(Refused, match="ErrImagePull"):
        Ephemeral(stored, image="missing", kubeconfig=params["kubeconfig"]).connect()
    added = cluster.get("pods", "shop", "db-0")["spec"]["ephemeralContainers"]
    assert [one["targetContainerName"] for one in added] == ["istio-proxy"] * 2


@pytest.mark.usefixtures("meshed")
def test_the_port_of_an_injected_proxy_is_no_service(
    params: dict[str, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("KUBECONFIG", params["kubeconfig"])
    found = [endpoint for endpoint in Source().endpoints() if endpoint.service == "db"]
    assert {endpoint.address.rpartition(":")[2] for endpoint in found} == {"80"}
