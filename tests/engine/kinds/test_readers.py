"""The facts of kinds where they are used: in URLs, in discovery and in advice, also for kinds of other packages."""

import socketserver
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from pathlib import Path
from threading import Thread

import pytest

from engine import kinds, probes
from engine.assessment.advice.next_steps import list_next_steps
from engine.drivers.shared import former_leaders
from engine.errors import BadInput, Refused
from engine.formats.json_object import Json
from engine.inspection.configuration.programs import kind_at, kind_of
from engine.inspection.discovery import common_selector, described
from engine.inspection.endpoint import Endpoint
from engine.inspection.grouping.clusters import services_of
from engine.inspection.ports import protocols
from engine.inspection.ports.protocols import Spoken
from engine.judge.result import Result
from engine.records.verdict import Judgement, Verdict
from engine.runtime import extras, plugins
from engine.target import Target
from engine.target.connection import Connection, from_url
from tests.support.harness.deadline import DEADLINE
from tests.support.harness.plugins import package

ACME = r"""
from dataclasses import dataclass
from engine.kinds import Extra, Kind, Knock, Remedy, Scheme
from engine.probes import GOOD, Probe, Session

class Store(Kind):
    aliases = ("old-store",)
    schemes = {"store": Scheme(7001), "redis": Scheme(1)}
    options = ("zone",)
    extra = Extra("Store", "no_such_client", "no-such-client")
    ports = (7001,)
    greeting = rb"STORE 1"
    knock = Knock(b"who?", rb"store")
    front_page = rb'realm="Store"'
    meshed = True
    advice = {"anomaly": Remedy("Lock rows.", "locks=on")}

class Fork(Kind):
    ports = (7001,)
    greeting = rb"STORE 2"

class Plain(Session):
    async def look(self): return GOOD
    async def cluster(self): return "one"
    async def close(self): ...

@dataclass(frozen=True)
class Bare(Probe):
    programs = ("bared",)
    ports = (7002,)
    def session(self, node): return Plain()
"""
Serve = Callable[..., str]


class Server(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 64


@pytest.fixture
def acme(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    entries = "store = acme:Store\nfork = acme:Fork\nmisspelled = misspelled:Misspelled"
    package(tmp_path, "acme", ACME, kinds=entries, probes="bare = acme:Bare")
    (tmp_path / "misspelled.py").write_text("from engine.kinds import Kind\nclass Misspelled(Kind): port = 1")
    monkeypatch.syspath_prepend(tmp_path)
    for registry in (kinds.REGISTRY, probes.REGISTRY):
        monkeypatch.setattr(registry.foreign, "_loaded", {})
        monkeypatch.setattr(registry.foreign, "_skipped", {})
    plugins.look_again()
    yield
    plugins.look_again()
    sys.modules.pop("acme", None)


@pytest.fixture
def serve(monkeypatch: pytest.MonkeyPatch) -> Iterator[Serve]:
    """Starts a server that greets, or answers a message by its start, and then hangs up. No answer comes too late."""
    for limit in ("DEADLINE", "ANSWER_TIMEOUT", "KNOCK_TIMEOUT"):
        monkeypatch.setattr(protocols, limit, DEADLINE)
    monkeypatch.setattr(protocols, "SILENT_TURNS", DEADLINE / protocols.TURN)
    monkeypatch.setattr("engine.inspection.ports.admin_pages.TIMEOUT", DEADLINE)

    def start(greeting: bytes = b"", to: bytes = b"", answer: bytes = b"") -> str:
        class Handler(socketserver.BaseRequestHandler):
            def handle(self) -> None:
                with suppress(OSError):
                    self.request.sendall(greeting or answer * self.request.recv(4096).startswith(to))

        if greeting:
            monkeypatch.setattr(protocols, "GREETING_TIMEOUT", DEADLINE)
        server = stack.enter_context(Server(("127.0.0.1", 0), Handler))
        Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        stack.callback(server.shutdown)
        return f"127.0.0.1:{server.server_address[1]}"

    with ExitStack() as stack:
        yield start


def service(*nodes: dict[str, object], **more: object) -> Target:
    return Target.from_dict({"name": "db", "nodes": list(nodes), **more})


def discovered(address: str, guess: str = "") -> str:
    (found,) = described([Endpoint("db", address, "db", kind=guess)], "test")
    return found.service.kind


def test_a_url_with_several_hosts_is_a_node_for_each() -> None:
    found = service({"name": "pg", "address": "postgres://app:a,b@one,[::1]:5433/shop?application_name=x,y"})
    assert [(node.name, node.address) for node in found.nodes] == [
        ("pg-1", "one:5432"),
        ("pg-2", "[::1]:5433"),
    ]
    assert (found.kind, found.connection.login()) == ("postgres", ("app", "a,b"))
    assert (found.connection.database, found.connection.options) == ("shop", {"application_name": "x,y"})


@pytest.mark.parametrize(
    ("nodes", "message"),
    [
        ([{"address": "redis://a,b"}, {"address": "c:1"}], "must be the only entry"),
        ([{"address": "redis://a,b", "driver": {"process": {"pid": 2}}}], "can't have a driver"),
        ([{"address": "redis://" + ",".join(["a"] * 51)}], "more than 50 hosts"),
        ([{"address": "redis://:secret@a,"}], "needs a host and a port"),
    ],
)
def test_several_hosts_are_refused_where_they_are_unclear(
    nodes: list[dict[str, object]], message: str
) -> None:
    with pytest.raises(BadInput, match=message) as refused:
        service(*nodes)
    assert "secret" not in str(refused.value)


def test_where_one_address_is_needed_several_hosts_are_refused() -> None:
    with pytest.raises(ValueError, match="several hosts"):
        from_url("redis://a,b")


@pytest.mark.parametrize(("written", "kind"), [("valkey", "redis"), ("ceph_mon", "ceph-mon"), ("odd", "odd")])
def test_an_alias_is_read_as_its_kind(written: str, kind: str) -> None:
    assert service({"address": "a:1"}, kind=written).kind == kind


def test_a_ceph_monitor_is_known_by_its_greeting(serve: Serve) -> None:
    assert discovered(serve(b"ceph v2\n")) == "ceph-mon"


@pytest.mark.usefixtures("acme")
class TestKindOfAnotherPackage:
    def test_it_is_a_type_with_urls_options_and_an_extra(self) -> None:
        assert from_url("store://a?zone=b&pool=2") == ("store", "a:7001", {"options": {"zone": "b"}})
        assert Connection(options={"zone": "b"}).options
        assert service({"address": "a:1"}, kind="old-store").kind == "store"
        assert "store" in probes.kinds()
        assert "no-such-client" in extras.why_not_installed("store")

    def test_a_built_in_scheme_is_kept_and_runs_none_of_its_code(self) -> None:
        assert service({"address": "redis://a"}).nodes[0].address == "a:6379"
        assert "acme" not in sys.modules

    def test_a_misspelled_fact_is_named(self) -> None:
        (skipped,) = kinds.REGISTRY.foreign.skipped()
        assert "port is not a fact of a kind" in skipped.why
        assert "ports" in skipped.why

    def test_a_probe_without_a_kind_is_still_a_type_that_is_discovered(self) -> None:
        assert (kind_of(["/bin/bared"]), kind_at(7002), kinds.facts_of("bare")) == (
            "bare",
            "bare",
            kinds.Kind(),
        )
        assert "bare" in probes.kinds()

    def test_it_is_found_by_its_knock(self, serve: Serve) -> None:
        assert discovered(serve(to=b"who?", answer=b"store")) == "store"

    def test_it_is_found_by_its_front_page_behind_a_login(self, serve: Serve) -> None:
        page = b'HTTP/1.1 401 No\r\nWWW-Authenticate: Basic realm="%s"\r\nContent-Length: 0\r\n\r\n'
        assert discovered(serve(to=b"GET", answer=page % b"Store")) == "store"
        assert discovered(serve(to=b"GET", answer=page % b"Shop")) == "http"

    def test_a_greeting_corrects_the_guess_between_kinds_with_one_port(self, serve: Serve) -> None:
        assert discovered(serve(b"STORE 2"), guess="store") == "fork"

    def test_nodes_that_name_one_cluster_are_one_service(self, serve: Serve) -> None:
        nodes = [Endpoint("db", serve(), group, group, kind="bare") for group in ("source", "arbiter")]
        assert [len(found.service.nodes) for found in described(nodes, "test")] == [2]

    @pytest.mark.parametrize(
        ("first", "second", "together"),
        [
            ({"group": "g", "cluster": "a"}, {"group": "g", "cluster": "b"}, False),
            ({"cluster": "a", "project": "p"}, {"cluster": "a", "project": "q"}, False),
            ({"cluster": "a"}, {"cluster": "a", "program": "proxy"}, False),
            ({"group": "g", "cluster": "a"}, {"group": "g", "well": False}, True),
            ({"group": "g", "cluster": "a"}, {"group": "g"}, False),
            ({}, {}, False),
            ({}, {"calls": {"n0:1"}}, True),
            ({"cluster": "a"}, {"calls": {"n0:1"}}, True),
            ({"cluster": "a"}, {"cluster": "b", "calls": {"n0:1"}}, False),
            ({}, {"calls": {"n0:1"}, "balances": True}, False),
            ({"kind": "fork"}, {"kind": "fork", "calls": {"n0:1"}}, False),
        ],
    )
    def test_which_nodes_belong_together(self, first: Json, second: Json, together: bool) -> None:
        nodes = {}
        for i, given in enumerate((first, second)):
            facts = {"group": f"g{i}", "kind": "store", **given}
            spoken = Spoken(facts["kind"], well=facts.pop("well", True), cluster=facts.pop("cluster", ""))
            nodes[facts["group"], f"n{i}"] = [(Endpoint("db", f"n{i}:1", **facts), spoken)]
        assert len(set(services_of(nodes).values())) == (1 if together else 2)

    @pytest.mark.parametrize(("finding", "settings"), [("G-single", ["locks=on"]), ("lost", [])])
    def test_its_advice_names_its_setting(self, finding: str, settings: list[str]) -> None:
        check = Judgement("bank", Verdict.VIOLATED, "", findings=[{"kind": finding}])
        assert [
            tip.code for tip in list_next_steps(Result(checks=[check]), "store", ()) if tip.code
        ] == settings


def test_joined_nodes_keep_no_selector_that_finds_only_some() -> None:
    def node(name: str, port: int) -> Endpoint:
        return Endpoint(
            name, "", name, selector={"docker": {"project": "p", "service": [name], "port": port}}
        )

    assert common_selector([node("a", 1), node("b", 1)])["docker"]["service"] == ["a", "b"]
    assert common_selector([node("a", 1), node("b", 2)]) == {}


def test_a_former_leader_of_an_uninstalled_kind_stays_down() -> None:
    with pytest.raises(Refused, match="service type gone is unknown"):
        former_leaders.safe_start_command({"led": {"kind": "gone", "followers": {"a:1": "n2"}}}, ["server"])
