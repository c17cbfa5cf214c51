"""Datagrams through the link proxy: by Toxiproxy's API, and as the link of a node, end to end, before a real name
server that is hurt and looked at."""

import json
import socket
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import httpx
import pytest
from dns import message, rrset

from chaosboard import ports
from engine import drivers, faults
from engine.drivers.link import Link
from engine.errors import BadInput, EngineError, Refused
from engine.experiment import Experiment
from engine.judge.result import Result
from engine.probes.dns import Dns
from engine.run import runner
from engine.target import Node, Target
from tests.engine.probes.test_probes import look
from tests.support.harness.deadline import DEADLINE, until
from tests.support.harness.patience import bear_stalls
from tests.support.network.proxies import Proxy


def answer_to(query: bytes) -> bytes:
    asked = message.from_wire(query)
    answer = message.make_response(asked)
    answer.answer.append(rrset.from_text(asked.question[0].name, 1, "IN", "A", "127.0.0.9"))
    return answer.to_wire()


@pytest.fixture
def name_server() -> Iterator[int]:
    """A name server that knows every name. It returns datagrams that begin with `echo` unchanged."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.bind(("127.0.0.1", 0))
        server.settimeout(0.2)
        ended = threading.Event()

        def serve() -> None:
            while not ended.is_set():
                with suppress(TimeoutError):
                    data, client = server.recvfrom(65536)
                    server.sendto(data if data.startswith(b"echo") else answer_to(data), client)

        thread = threading.Thread(target=serve)
        thread.start()
        yield server.getsockname()[1]
        ended.set()
        thread.join()


@pytest.fixture
def api(proxy: Proxy, name_server: int) -> Iterator[httpx.Client]:
    with httpx.Client(base_url=f"http://{proxy.api}", trust_env=False, verify=False) as api:
        body = {
            "name": "it",
            "protocol": "udp",
            "upstream": f"127.0.0.1:{name_server}",
            "listen": "127.0.0.1:0",
        }
        assert api.post("/proxies", json=body).json()["protocol"] == "udp"
        yield api
        api.delete("/proxies/it")


@contextmanager
def client(api: httpx.Client) -> Iterator[socket.socket]:
    host, _, port = api.get("/proxies/it").json()["listen"].rpartition(":")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        sender.connect((host, int(port)))
        sender.settimeout(5)
        yield sender


def add(api: httpx.Client, type: str, **attributes: Any) -> None:
    body = {"type": type, "name": type, "stream": "upstream", "attributes": attributes}
    assert api.post("/proxies/it/toxics", json=body).status_code == 200


def ask(sender: socket.socket, data: bytes = b"hello") -> bytes:
    sender.send(b"echo" + data)
    return sender.recv(65536).removeprefix(b"echo")


def test_each_client_gets_its_own_answers_whole(api: httpx.Client) -> None:
    with client(api) as first, client(api) as second:
        assert ask(first, b"x" * 20_000) == b"x" * 20_000
        assert ask(second, b"two") == b"two"
        assert ask(first, b"one") == b"one"


def test_latency_delays_datagrams(api: httpx.Client) -> None:
    add(api, "latency", latency=100)
    with client(api) as sender:
        start = time.monotonic()
        assert ask(sender) == b"hello"
        assert time.monotonic() - start >= 0.1


@pytest.mark.parametrize(("type", "attributes"), [("cut", {}), ("timeout", {}), ("loss", {"share": 1.0})])
def test_what_is_cut_off_is_lost(api: httpx.Client, type: str, attributes: dict[str, Any]) -> None:
    with client(api) as sender:
        ask(sender)
        add(api, type, **attributes)
        sender.settimeout(0.3)
        with pytest.raises(TimeoutError):
            ask(sender, b"lost")
        sender.settimeout(5)
        api.delete(f"/proxies/it/toxics/{type}")
        assert ask(sender, b"passes") == b"passes"


def test_bandwidth_passes_datagrams_whole(api: httpx.Client) -> None:
    add(api, "bandwidth", rate=100)
    with client(api) as sender:
        start = time.monotonic()
        assert ask(sender, b"x" * 10_000) == b"x" * 10_000
        assert time.monotonic() - start >= 0.1


def test_a_disabled_proxy_takes_no_datagrams(api: httpx.Client) -> None:
    with client(api) as sender:
        ask(sender)
        api.post("/proxies/it", json={"enabled": False})
        with pytest.raises(ConnectionRefusedError):
            ask(sender)
        api.post("/proxies/it", json={"enabled": True})
        until(lambda: ask(sender) == b"hello")


@pytest.fixture
def node(proxy: Proxy, name_server: int, monkeypatch: pytest.MonkeyPatch) -> Node:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(proxy.folder))
    bear_stalls(monkeypatch.setattr)
    return Node("one", f"127.0.0.1:{ports.choose(1)[0]}", upstream=f"udp://127.0.0.1:{name_server}")


def perform(folder: Path, node: Node, **fault: Any) -> Result:
    experiment = Experiment.from_dict(
        {
            "name": "the link is hurt",
            "targets": [{"name": "names", "kind": "dns", "nodes": [node.to_dict()]}],
            "steady_state": [
                {"probe": "dns", "every": "200ms", "timeout": "4s", "tolerance": {"availability": ">= 10%"}}
            ],
            "baseline": "1s",
            "faults": [{"at": "0s", "for": "5s", **fault}],
            "recovery": {"timeout": "60s", "stable": "3s"},
        }
    )
    return runner.run(
        experiment,
        experiment.targets[0],
        directory=folder / next(iter(fault)),
        state=folder,
        emit=lambda events: None,
        stop=lambda: "",
        run_id=next(iter(fault)),
    )


@pytest.mark.systems
def test_a_delayed_name_server_is_as_much_slower_as_was_said(proxy: Proxy, node: Node) -> None:
    result = perform(proxy.folder, node, latency={"nodes": ["one"], "delay": "100ms"})
    _, during, after = result.phases_measured
    assert result.verdict == "held", result.headline
    assert during.p50 >= 0.2
    assert after.p50 < 0.2
    assert result.clean


@pytest.mark.systems
def test_a_name_server_that_is_cut_off_is_an_outage_that_ends_with_it(proxy: Proxy, node: Node) -> None:
    result = perform(proxy.folder, node, partition={"nodes": ["one"]})
    assert result.verdict == "held", result.headline
    assert result.phases_measured[1].availability < 0.5
    assert "the fault is gone from the link" in result.clean_text


def sent_through(node: Node, count: int, different: int) -> list[int]:
    """The numbers that come back, in the order in which they come: `different` ones, and those that follow at once."""
    numbers: list[int] = []
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        sender.connect((node.host, node.port))
        for number in range(count):
            sender.send(b"echo%d" % number)
            if number % 20 == 19:
                time.sleep(0.005)  # less at once than a socket holds
        with suppress(TimeoutError):
            while True:
                sender.settimeout(DEADLINE if len(set(numbers)) < different else 0.5)
                numbers.append(int(sender.recv(100)[4:]))
    return numbers


@pytest.mark.parametrize(
    ("name", "params", "least", "most"),
    [
        ("loss", {"share": 0.5}, 3, 40),
        ("duplicate", {"share": 0.5}, 120, 240),
        ("reorder", {"share": 0.3, "delay": 0.05}, 80, 80),
    ],
)
def test_datagrams_are_lost_doubled_or_overtaken(
    node: Node, name: str, params: dict[str, Any], least: int, most: int
) -> None:
    """The share applies each way: 0.5 of 0.5 is a quarter, and 1.5 times 1.5 is 2.25."""
    fault: Any = faults.REGISTRY.get(name)(**params)
    driver = drivers.driver_for(node, fault.needs)[1]
    fault.inject(driver, node, fault.capture(driver, node), "mark", time.time() + 60)
    numbers = sent_through(node, 80, least if name == "loss" else 80)
    if name != "loss":
        assert set(numbers) == set(range(80))
    assert (numbers != sorted(numbers)) is (name == "reorder")
    assert least <= len(numbers) <= most
    fault.heal(driver, node, {}, "mark")
    assert fault.read_back(driver, node, {}, "mark").gone is True
    assert sent_through(node, 50, 50) == list(range(50))


@pytest.mark.parametrize("name", ["reset", "slow-close", "limit-data", "slicer", "http-abort", "grpc-abort"])
def test_what_only_connections_can_suffer_is_refused(node: Node, name: str) -> None:
    fault: Any = faults.REGISTRY.get(name)()
    with pytest.raises(Refused, match="uses UDP"):
        fault.capture(Link(), node)


@pytest.mark.parametrize("name", ["duplicate", "reorder"])
def test_what_only_datagrams_can_suffer_is_refused_too(name: str) -> None:
    fault: Any = faults.REGISTRY.get(name)()
    with pytest.raises(Refused, match="uses TCP"):
        fault.capture(Link(), Node("one", "127.0.0.1:1", upstream="127.0.0.1:2"))


def test_an_address_that_is_taken_is_refused(node: Node) -> None:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as other:
        other.bind((node.host, node.port))
        with pytest.raises(Refused, match="address already in use"):
            Link().prepare(node)


def test_a_link_is_of_one_protocol_and_opened_again_as_it_was(node: Node, proxy: Proxy) -> None:
    Link().prepare(node)
    with pytest.raises(EngineError, match="is a link of udp already"):
        proxy.order("open", node.address, upstream="127.0.0.1:1")
    assert proxy.order("hello", "")["links"][node.address] == node.upstream
    assert json.loads((proxy.folder / "links.json").read_text())[node.address] == node.upstream


def test_only_an_upstream_says_udp() -> None:
    good = Target.from_dict({"name": "x", "nodes": [{"address": "a:1", "upstream": "udp://a:2"}]})
    assert (good.nodes[0].protocol, good.nodes[0].own_address) == ("udp", "a:2")
    with pytest.raises(BadInput):
        Target.from_dict({"name": "x", "nodes": [{"address": "udp://a:1"}]})


async def test_the_probe_tells_an_answer_from_one_that_finds_nothing(name_server: int) -> None:
    where = f"127.0.0.1:{name_server}"
    assert (await look(Dns(name="a.test", good="found"), where)).ok
    assert (await look(Dns(name="a.test", type="NS"), where)).ok


def test_a_link_of_udp_ends_with_its_lease(node: Node) -> None:
    fault: Any = faults.REGISTRY.get("partition")()
    fault.inject(Link(), node, fault.capture(Link(), node), "mark", time.time() + 0.2)
    until(lambda: fault.read_back(Link(), node, {}, "mark").gone)
    assert sent_through(node, 5, 5) == list(range(5))
