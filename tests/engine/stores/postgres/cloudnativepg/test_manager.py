"""CloudNativePG without its operator: a real PostgreSQL, the tests' API server, and stand-ins in network namespaces."""
# ruff: noqa: F811 - the fixtures are imported

import sys
import threading
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import psycopg
import pytest

from engine import undo
from engine.clients.application.route import Route, Source
from engine.errors import Refused
from engine.faults.partition import Partition
from engine.faults.transfer_leader import TransferLeader
from engine.inspection.dependencies.failover import known_failover
from engine.run.preparation.settings_record import read_server_settings
from engine.stores.postgres.application import Psycopg
from engine.target import Node, Target
from tests.engine.drivers.pods.test_kubernetes_rights import ROLES
from tests.support.databases.postgres import empty_database
from tests.support.faults.injections import injected, prepared
from tests.support.faults.injections import state as state
from tests.support.harness.deadline import until
from tests.support.kubernetes.api import Server
from tests.support.kubernetes.fixtures import params, server  # noqa: F401 - fixtures
from tests.support.network.managed_members import PROGRAM, Program
from tests.support.network.networks import HUB, need_networks, network, tables

pytestmark = pytest.mark.systems
PODS = ["pg-1", "pg-2", "pg-3"]
HEALTHY = {"phase": "Cluster in healthy state", "instancesStatus": {"healthy": PODS}}


@pytest.fixture(scope="module")
def port() -> Iterator[int]:
    """That of a server with the operator's mark, and a login without privileges."""
    with empty_database() as url, psycopg.connect(url, autocommit=True) as admin:
        admin.execute("CREATE ROLE app LOGIN")
        data = Path(admin.execute("SHOW data_directory").fetchall()[0][0])
        with (data / "postgresql.auto.conf").open("a") as file:
            file.write("cnpg.config_sha256 = 'c90bb579'\n")
        admin.execute("SELECT pg_reload_conf()")
        until(lambda: admin.execute("SELECT current_setting('cnpg.config_sha256', true)").fetchall()[0][0])
        yield admin.info.port


@pytest.fixture
def service(port: int, server: Server, params: dict[str, Any]) -> Target:
    """All three pods lead to the one server. The credentials have the chart's right to view."""
    status = HEALTHY | {"currentPrimary": "pg-1", "targetPrimary": "pg-1"}
    status["conditions"] = [{"type": "Ready", "status": "True"}, {"type": "Initialized", "status": "True"}]
    made = server.cluster.create(
        "clusters", "shop", {"metadata": {"name": "pg"}, "spec": {}, "status": status}
    )
    owner = {key: made[key] for key in ("apiVersion", "kind")} | made["metadata"] | {"controller": True}
    nodes = []
    for number, pod in enumerate(PODS, 1):
        server.cluster.add_pod(pod, ownerReferences=[owner])
        driver = {"kubernetes": {"pod": pod, **params}}
        nodes.append({"name": f"n{number}", "address": f"127.0.0.{number}:{port}", "driver": driver})
    server.granted = set(ROLES["view"])
    connection = {"user": "app", "database": "board"}
    found = Target.from_dict({"name": "pg", "kind": "postgres", "connection": connection, "nodes": nodes})
    return replace(found, nodes=tuple(replace(node, address=f"127.0.0.1:{port}") for node in found.nodes))


def change(server: Server, **parts: Any) -> None:
    server.cluster.patch("clusters", "shop", "pg", parts)


def status_of(server: Server) -> dict[str, Any]:
    return dict(server.cluster.get("clusters", "shop", "pg")["status"])


def timeouts(service: Target) -> list[float]:
    return [known_failover(service, is_cut_off=case).seconds for case in (False, True)]


def test_a_run_stores_the_settings_of_the_resource(service: Target, server: Server) -> None:
    def stored() -> dict[str, str]:
        return {row.name: row.value for row in read_server_settings(service)}

    before = stored()
    assert (before["setup"], before["smartShutdownTimeout"]) == ("CloudNativePG", "180")
    change(server, spec={"postgresql": {"synchronous": {"method": "any", "number": 1}}})
    assert stored().items() ^ before.items() == {("postgresql.synchronous", value) for value in ("", "any 1")}

    server.denied = {("get", "clusters")}
    assert "smartShutdownTimeout" not in stored()


def test_the_timeouts_follow_the_resource_and_cover_what_was_measured(
    service: Target, server: Server
) -> None:
    crash, cut = usual = timeouts(service)
    assert (crash > 80, cut > 220) == (True, True)

    change(server, spec={"failoverDelay": 20, "livenessProbeTimeout": 60, "smartShutdownTimeout": 280})
    assert timeouts(service) == [crash + 20, cut + 20 + 30 + 100]
    change(server, spec={"stopDelay": 30})  # the operator then skips the smart shutdown
    assert timeouts(service)[1] < cut

    server.denied = {("get", "clusters")}
    assert timeouts(service) == usual


def test_a_switchover_names_the_new_primary_in_the_status(
    service: Target, server: Server, state: Path
) -> None:
    asked = []

    def operate() -> None:
        for former in ("pg-1", "pg-3"):
            until(lambda former=former: status_of(server)["targetPrimary"] != former)
            asked.append(status_of(server))
            change(server, status=HEALTHY | {"currentPrimary": asked[-1]["targetPrimary"]})

    server.granted = ROLES["view"] | ROLES["switchover"]
    operator = threading.Thread(target=operate, daemon=True)
    operator.start()
    switch = injected(state, service, "n1", "transfer-leader", to="n3", back=True)
    assert switch.effect().text == "made pg-3 the leader"
    assert switch.roll_back().text == "pg-1 is the leader"
    operator.join()
    assert [(each["targetPrimary"], each["phase"]) for each in asked] == [
        (pod, "Switchover in progress") for pod in ("pg-3", "pg-1")
    ]
    assert [each["status"] for each in asked[0]["conditions"]] == ["False", "True"]
    assert ROLES["switchover"] <= server.used


def test_a_switchover_without_its_right_is_refused_in_the_plan(service: Target) -> None:
    with pytest.raises(Refused, match="patch clusters/status"):
        TransferLeader().rehearse(service)


@pytest.mark.parametrize(
    ("parts", "why"),
    [
        ({"status": {"phase": "Failing over"}}, "does not report pg as healthy"),
        ({"status": {"instancesStatus": {"healthy": ["pg-1", "pg-3"]}}}, "not a healthy replica"),
        ({"metadata": {"annotations": {"cnpg.io/fencedInstances": '["pg-2"]'}}}, "not a healthy replica"),
        ({"metadata": {"annotations": {"cnpg.io/fencedInstances": '["*"]'}}}, "has no replica"),
    ],
)
def test_a_switchover_needs_a_healthy_replica(
    service: Target, server: Server, state: Path, parts: dict[str, Any], why: str
) -> None:
    server.granted = None
    change(server, **parts)
    with pytest.raises(Refused, match=why):
        prepared(state, service, "n1", "transfer-leader", to="n2")


def test_the_plan_of_a_partition_names_the_api_server_and_not_patroni(service: Target) -> None:
    line = Partition(topology="leader-alone").announced(service)
    assert ("Kubernetes API server" in line, "Patroni" in line) == (True, False)


def test_stuck_clients_of_a_service_get_no_advice_for_a_balancer(service: Target) -> None:
    library = Psycopg(service)
    route = Route(("pg-rw:5432",), service.connection, Source.ENTRY)
    assert "balancer" not in library.advice_for_kept(route) + library.advice_for_new(route)


@pytest.mark.parametrize("manager", ["cloudnativepg", "patroni"])
def test_a_primary_is_cut_off_from_the_api_server_and_the_operator(
    state: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, manager: str
) -> None:
    need_networks()
    (tmp_path / "manager").symlink_to(Path(sys.executable).resolve())
    (tmp_path / "patroni.yml").write_text("kubernetes:\n  use_endpoints: true\n")
    for name in ("instance", "patroni.py"):
        (tmp_path / name).write_text(PROGRAM)
    is_operator = manager == "cloudnativepg"
    argv = (
        str(tmp_path / "manager"),
        *(("instance", "run") if is_operator else ("patroni.py", "patroni.yml")),
    )
    with network(5) as net:
        own, *others = net.spaces
        replica, operator, api, endpoint = (Program(net, space, 443, 5432, 6443) for space in others)
        _, _, api_host, endpoint_host = (space.address for space in others)
        kubelet = Program(net, net.hub, 443)  # its host also stands for clients, and for the backups
        with monkeypatch.context() as pod:
            pod.setenv("KUBERNETES_SERVICE_HOST", api_host)
            pod.setenv("KUBERNETES_SERVICE_PORT", "443")
            primary = Program(net, own, 5432, 8000, argv=argv, cwd=tmp_path)
        primary.connect(6443, endpoint_host)  # as where the network plug-in translates the Service's address
        operator.connect(8000, own.address)
        kubelet.do(f"(probes := [socket.create_connection(({own.address!r}, 8000)) for _ in range(2)])")
        (tmp_path / "pid").write_text(str(primary.process.pid))
        driver = {"pid_file": str(tmp_path / "pid")}
        nodes = (
            Node("pg-1", f"{own.address}:5432", control="process", control_params=driver),
            Node("pg-2", f"{others[0].address}:5432"),
        )
        cut = injected(state, Target("pg", nodes), "pg-1", "partition", between="peers", coordinator="cut")

        assert primary.is_cut_from(443, api_host)
        assert primary.is_cut_from(6443, endpoint_host)
        assert replica.is_cut_from(5432, own.address)
        assert not is_operator or operator.is_cut_from(8000, own.address)
        assert all([kubelet.reaches(8000, own.address), kubelet.reaches(5432, own.address)])
        assert all([operator.reaches(5432, own.address), primary.reaches(443, HUB)])
        assert undo.effect(cut.record).holds

        cut.roll_back()
        assert (operator.reaches(8000, own.address), tables(own)) == (True, "")
        for program in (replica, operator, api, endpoint, kubelet, primary):
            program.process.kill()
            program.process.communicate()
