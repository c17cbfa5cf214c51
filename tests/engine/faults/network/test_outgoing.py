"""`to` on link and request faults: how it is read and planned, and calls that pass a link."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from engine import faults, undo
from engine.drivers.docker.reach import internal_addresses
from engine.drivers.kubernetes import services as cluster_services
from engine.errors import BadInput, Refused
from engine.experiment import Experiment, destinations
from engine.experiment.plan import plan
from engine.faults.links.link_faults import LinkFault
from engine.host.network import networks, nft
from engine.inspection import doctor
from engine.parameters import build
from engine.target import Node, Target
from engine.target.destination import Destination
from tests.support.faults.injections import injected, prepared, state  # noqa: F401 - a fixture
from tests.support.harness.deadline import until
from tests.support.network.proxies import Proxy, running
from tests.support.programs.callers import callee, caller

API = {
    "name": "api",
    "nodes": [{"name": "api1", "address": "127.0.0.1:1", "driver": {"process": {"pid": 2}}}],
}
DB = {"name": "db", "nodes": [{"address": "127.0.0.1:2", "upstream": "127.0.0.1:3", "aliases": ["db:5432"]}]}
LINK_FAULTS = [name for name, cls in faults.REGISTRY if issubclass(cls, LinkFault)]


def experiment(kind: str, *services: Any, **params: object) -> Experiment:
    document = {"name": "calls", "steady_state": [{"probe": "tcp"}], "faults": [{"for": "1s", kind: params}]}
    return Experiment.from_dict({**document, "targets": [API, *services]})


@pytest.mark.parametrize("kind", LINK_FAULTS)
def test_the_plan_names_caller_and_destination(kind: str) -> None:
    read = experiment(kind, DB, nodes="api1", to="db")
    (step,) = plan(read, read.targets[0]).steps
    assert "from api1 to db" in step.line or "between api1 and db" in step.line
    assert step.measured
    assert not step.cuts
    assert Experiment.from_dict(read.to_dict()) == read


def test_a_service_stands_for_all_its_addresses() -> None:
    (step,) = destinations.bind_services(experiment("latency", DB, to="db")).faults
    assert step.fault_with_addresses().destination == Destination(
        "db", ("127.0.0.1:2", "127.0.0.1:3", "db:5432")
    )


def test_an_unknown_service_is_a_problem_until_it_is_given() -> None:
    read = experiment("latency", to="db")
    with pytest.raises(BadInput, match=r"faults.0.latency.to: Unknown service 'db'"):
        plan(read, read.targets[0])
    assert plan(destinations.bind_services(read, [Target.from_dict(DB)]), read.targets[0]).steps


@pytest.mark.parametrize(
    ("kind", "params", "error"),
    [
        ("latency", {"to": "https://pay.example.test"}, "Write its host and port"),
        ("latency", {"to": "db:70000"}, "write host:port"),
        ("latency", {"to": "::1:80"}, "without brackets"),
        ("latency", {"to": "db", "between": "peers"}, "Remove one of them"),
        ("partition", {"to": "db", "topology": "halves"}, "Remove topology"),
        ("partition", {"to": "db", "ports": "80"}, "Remove topology, links and ports"),
    ],
)
def test_a_wrong_destination_names_the_remedy(kind: str, params: dict[str, str], error: str) -> None:
    with pytest.raises(BadInput, match=error):
        build(faults.REGISTRY.get(kind), params)


def test_a_service_without_an_address_is_refused() -> None:
    (step,) = experiment("latency", to="mailer").faults
    with pytest.raises(Refused, match="Can't inject faults into calls to mailer: it has no address"):
        replace(step, destination=Target("mailer", (Node("w1", ""),))).fault_with_addresses()


@pytest.fixture
def proxy(state: Path) -> Iterator[Proxy]:  # noqa: F811
    with running(state) as started:
        yield started


def test_on_a_link_only_the_calls_of_the_node_are_hit(proxy: Proxy) -> None:
    with callee() as server, caller() as api, caller() as other:
        link = proxy.link(server.port)
        assert api.call(link, pooled="kept")["status"] == 200
        fault = injected(proxy.folder, Target("api", (api.node,)), "api1", "http-abort", to=link)
        assert api.call(link, pooled="kept")["status"] == 503
        assert api.call(link)["status"] == 503
        assert other.call(link)["status"] == 200
        assert fault.effect().text == "hit 2 requests"
        assert undo.read_back(fault.record).gone is False
        assert fault.roll_back().text == f"calls from api1 to {link} are undisturbed"
        assert api.call(link)["status"] == 200


def test_on_a_link_blocked_answers_let_the_request_arrive(proxy: Proxy) -> None:
    with callee() as server, caller() as api:
        link = proxy.link(server.port)
        target = Target("api", (api.node,))
        fault = injected(proxy.folder, target, "api1", "partition", to=link, direction="to-node")
        api.begin(link)
        until(lambda: server.clients and fault.effect().hits)
        fault.roll_back()
        assert api.outcome()["status"] == 200


def test_without_root_and_link_the_refusal_offers_exec(
    state: Path,  # noqa: F811
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(networks, "refusal", lambda: Refused("Not root."))
    with (
        caller() as api,
        pytest.raises(Refused, match=r"Restart api1 with `.* exec --` in front of its command.$"),
    ):
        prepared(state, Target("api", (api.node,)), "api1", "latency", to="db (127.0.0.1:2)")
    assert undo.records(state) == []


def test_root_without_nftables_is_told_to_install_it(
    state: Path,  # noqa: F811
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(networks, "_missing_rights", lambda: None)
    monkeypatch.setattr(nft, "why_not_available", lambda: "libnftables is missing on this host.")
    with caller() as api, pytest.raises(Refused, match="Install the nftables package"):
        prepared(state, Target("api", (api.node,)), "api1", "latency", to="db (127.0.0.1:2)")


@pytest.mark.parametrize(
    ("kind", "params", "refused"),
    [
        ("http-abort", {"to": "pay.example.test:443"}, True),
        ("grpc-abort", {"to": "db"}, True),
        ("lose-response", {"to": "db", "path": "/charges"}, True),
        ("lose-response", {"to": "db"}, False),
        ("latency", {"to": "db"}, False),
        ("http-delay", {"to": "pay.example.test:80"}, False),
    ],
)
def test_faults_that_read_requests_need_consent_on_tls(
    kind: str, params: dict[str, str], refused: bool
) -> None:
    read = experiment(kind, {**DB, "connection": {"tls": True}}, **params)
    assert not destinations.destination_problems(read)  # the consent may come after the experiment is saved
    (step,) = destinations.bind_services(read).faults
    assert (step.uses_tls and "they use TLS" in step.fault_with_addresses().why_not_encrypted()) == refused


def test_a_pod_is_called_at_the_services_that_select_its_port() -> None:
    def service(ip: str, selector: Any, target: object) -> Any:
        return {
            "spec": {"clusterIPs": [ip], "selector": selector, "ports": [{"port": 80, "targetPort": target}]}
        }

    ports = [{"name": "sql", "containerPort": 5432}]
    pod = {"metadata": {"labels": {"app": "db", "zone": "a"}}, "spec": {"containers": [{"ports": ports}]}}
    services = [
        service("10.96.0.1", {"app": "db"}, 5432),
        service("fd00::2", {"app": "db"}, "sql"),
        service("10.96.0.3", {"app": "db"}, 9187),
        service("10.96.0.4", {"app": "web"}, 5432),
        service("10.96.0.5", None, 5432),
        service("None", {"app": "db"}, 5432),
    ]
    assert cluster_services.addresses(services, pod, 5432) == ["10.96.0.1:80", "[fd00::2]:80"]


def test_a_container_is_called_at_the_port_behind_the_published_one() -> None:
    container = {
        "Ports": [{"Type": "tcp", "PrivatePort": 5432, "PublicPort": 15432}],
        "NetworkSettings": {"Networks": {"shop": {"IPAddress": "172.20.0.3"}}},
    }
    assert internal_addresses(container, 15432) == ["172.20.0.3:5432"]


def test_doctor_says_that_the_kernel_needs_root(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(networks, "refusal", lambda: Refused("Run as root."))
    assert next(iter(doctor.examine_outgoing().values())) == "Run as root."
