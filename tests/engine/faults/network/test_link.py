"""Latency and partition, end to end: a real server behind chaosboard's link, hurt and measured."""

import os
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import psutil
import pytest

from chaosboard import ports
from engine import faults
from engine.drivers import drivers_offering
from engine.drivers.link import Link
from engine.experiment import Experiment
from engine.faults.links.link_faults import LinkFault
from engine.faults.partition import Partition
from engine.host.processes import listeners
from engine.judge.result import Result
from engine.run import runner
from engine.target import Node
from tests.support.harness.deadline import DEADLINE, until
from tests.support.harness.patience import bear_stalls
from tests.support.network.proxies import Proxy, end_proxies, serve

pytestmark = pytest.mark.systems


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    bear_stalls(monkeypatch.setattr)
    yield tmp_path
    end_proxies(tmp_path)


@pytest.fixture
def upstream(tmp_path: Path) -> Iterator[int]:
    port = ports.choose(1)[0]
    command = [sys.executable, "-m", "http.server", str(port), "--bind", "127.0.0.1"]
    child = subprocess.Popen(command, cwd=tmp_path, stderr=subprocess.DEVNULL, env=os.environ)
    until(lambda: child.pid in listeners(port))
    yield port
    child.kill()
    child.wait()


def perform(folder: Path, upstream: int, timeout: str = "20s", lasts: str = "5s", **fault: Any) -> Result:
    node = {"name": "one", "address": f"127.0.0.1:{ports.choose(1)[0]}", "upstream": f"127.0.0.1:{upstream}"}
    experiment = Experiment.from_dict(
        {
            "name": "the link is hurt",
            "targets": [{"name": "web", "kind": "http", "nodes": [node]}],
            "steady_state": [
                {
                    "probe": "http",
                    "every": "200ms",
                    "timeout": timeout,
                    "tolerance": {"availability": ">= 10%"},
                }
            ],
            "baseline": "1s",
            "faults": [{"at": "0s", "for": lasts, **fault}],
            "recovery": {"timeout": "60s", "stable": "3s"},
        }
    )
    return runner.run(
        experiment,
        experiment.targets[0],
        directory=folder / "run",
        state=folder,
        emit=lambda events: None,
        stop=lambda: "",
        run_id="r1",
    )


def test_a_delayed_link_is_as_much_slower_as_was_said(folder: Path, upstream: int) -> None:
    result = perform(folder, upstream, latency={"nodes": ["one"], "delay": "100ms"})
    _, during, after = result.phases_measured
    assert result.verdict == "held", result.headline
    assert during.p50 >= 0.2  # each way
    assert after.p50 < 0.2
    assert result.clean


def test_a_cut_link_is_an_outage_that_ends_with_it(folder: Path, upstream: int) -> None:
    result = perform(folder, upstream, timeout="3s", lasts="8s", partition={"nodes": ["one"]})
    assert result.verdict == "held", result.headline
    assert result.phases_measured[1].availability < 0.5  # those that waited for the end of the cut were good
    (fault,) = result.faults
    assert 8 - 3 - 1 < result.recovery.worst_outage < fault.healed_at - fault.injected_at + 3
    assert "the fault is gone from the link" in result.clean_text


LINK_FAULTS = [
    name
    for name, cls in faults.REGISTRY
    if issubclass(cls, LinkFault) and "link" in drivers_offering(cls.needs)
]


@pytest.mark.parametrize("name", LINK_FAULTS)
def test_every_fault_on_a_link_is_taken_by_the_proxy_and_healed_twice(
    name: str, proxy: Proxy, monkeypatch: pytest.MonkeyPatch
) -> None:
    fault: Any = faults.REGISTRY.get(name)()
    monkeypatch.setenv("CHAOSBOARD_STATE", str(proxy.folder))
    address, upstream = (f"127.0.0.1:{port}" for port in ports.choose(2))
    if name in ("duplicate", "reorder"):
        upstream = f"udp://{upstream}"
    node = Node("one", address, upstream=upstream)
    captured = fault.capture(Link(), node)
    fault.inject(Link(), node, captured, "mark", time.time() + 60)
    assert fault.read_back(Link(), node, captured, "mark").gone is False
    for _ in range(2):
        fault.heal(Link(), node, captured, "mark")
        assert fault.read_back(Link(), node, captured, "mark").gone is True
    fault.inject(Link(), node, captured, "other", time.time() + 0.2)
    until(lambda: fault.read_back(Link(), node, captured, "other").gone)
    assert proxy.order("read", address) == {"marks": []}
    assert "one" in fault.line(["one"])


@pytest.mark.parametrize(("direction", "asked"), [("to-node", False), ("from-node", True)])
def test_a_one_way_cut_lets_the_other_way_pass(proxy: Proxy, direction: str, asked: bool) -> None:
    heard: list[bytes] = []

    def talk(connection: socket.socket) -> None:
        connection.sendall(b"welcome")
        while data := connection.recv(100):
            heard.append(data)
            connection.sendall(data)

    with serve(talk) as upstream, proxy.connect(upstream) as connection:
        assert connection.recv(7) == b"welcome"
        proxy.disturb(upstream, **Partition(direction=direction).how())
        connection.sendall(b"hello")
        connection.settimeout(0.3)
        with pytest.raises(TimeoutError):
            connection.recv(5)
        until(lambda: bool(heard) is asked)
        proxy.clear(upstream)
        connection.settimeout(DEADLINE)
        assert connection.recv(5) == b"hello"


def test_a_proxy_that_hangs_is_not_taken_for_one_that_is_gone(
    folder: Path, upstream: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = Node("one", f"127.0.0.1:{ports.choose(1)[0]}", upstream=f"127.0.0.1:{upstream}")
    Link().prepare(node)
    Link().disturb(node, "mark", {"cut": True}, time.time() + 60)
    [proxy] = (
        p
        for p in psutil.process_iter(["cmdline"])
        if {"engine.proxy.server", str(folder)} <= set(p.info["cmdline"] or [])
    )
    proxy.suspend()
    until(lambda: proxy.status() == psutil.STATUS_STOPPED)
    with monkeypatch.context() as impatient:
        impatient.setattr("engine.proxy.ANSWER_TIMEOUT", 0.3)
        assert Link().cleared(node, "mark").gone is None
    proxy.resume()
    assert Link().cleared(node, "mark").gone is False
    proxy.kill()
    proxy.wait(DEADLINE)
    assert Link().cleared(node, "mark").gone is True


def what_is_under_way(connection: socket.socket) -> bytes:
    """What still comes, because the kernel had it already, until nothing more does."""
    received = b""
    connection.settimeout(0.2)
    with suppress(TimeoutError):
        while piece := connection.recv(1 << 20):
            received += piece
    connection.settimeout(DEADLINE)
    return received


def test_a_black_hole_healed_on_a_live_connection_loses_no_byte(proxy: Proxy) -> None:
    """In the middle of a transfer in bulk, both ways at once, and three times."""

    def echo(connection: socket.socket) -> None:
        while data := connection.recv(1 << 20):
            connection.sendall(data)

    data = os.urandom(24 << 20)
    with serve(echo) as upstream, proxy.connect(upstream) as connection:
        sender = threading.Thread(
            target=lambda: (connection.sendall(data), connection.shutdown(socket.SHUT_WR))
        )
        sender.start()
        received = bytearray()
        for share in (1, 2, 3):
            while len(received) < share * len(data) // 4:
                received += connection.recv(1 << 20)
            proxy.disturb(upstream, cut=True)
            received += what_is_under_way(connection)
            proxy.clear(upstream)
        while piece := connection.recv(1 << 20):
            received += piece
        sender.join()
    assert received == data
