"""A network fault is the same on each kernel. `python -m bench.guest` has the kernels that this host is not."""

import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from engine import drivers, undo
from engine.drivers.shared.kernel_rules import Place, rules
from engine.faults.corrupt import Corrupt
from engine.faults.latency import Latency
from engine.faults.reorder import Reorder
from engine.host.network import networks, nft, packet_queue, shaping
from engine.lab.switch.effect import read
from engine.target import Node, Target
from tests.engine.drivers.kernel.test_queued_packets import during
from tests.support.harness.deadline import until
from tests.support.network.networks import need_networks, network

PORT = 7003
SIZE = 300_000
SENDS = f"""
import socket, subprocess
subprocess.run(["ip", "link", "set", "lo", "up"])
server = socket.create_server(("", {PORT}))
while True:
    with server.accept()[0] as client:
        try:
            client.sendall(b"x" * int(client.recv(20)))
        except (OSError, ValueError):
            pass
"""


def service(pid: int) -> Target:
    until(lambda: networks.listening_ports([pid], pid))
    return Target("web", (Node("n1", f"127.0.0.1:{PORT}", "", "process", {"pid": pid}),))


def fetch(target: Target, size: int, timeout: float = 30) -> tuple[bytes, float]:
    """Over the loopback device of the node's network."""
    place = f"/proc/{target.nodes[0].control_params['pid']}/ns/net"
    with networks.inside(place, lambda: socket.create_connection(("127.0.0.1", PORT), timeout)) as client:
        began = time.monotonic()
        client.sendall(b"%d" % size)
        return client.makefile("rb").read(), time.monotonic() - began


@pytest.fixture
def shared(monkeypatch: pytest.MonkeyPatch) -> Iterator[Target]:
    """A process in a network that counts as its host's."""
    need_networks()
    monkeypatch.setattr(networks, "is_host_namespace", lambda namespace: True)
    with network(1) as net:
        yield service(net.start(net.spaces[0], sys.executable, "-c", SENDS).pid)


@pytest.fixture
def rootless() -> Iterator[Target]:
    """A network of another user namespace, as that of a rootless container."""
    need_networks()
    with subprocess.Popen(["unshare", "-Urn", sys.executable, "-c", SENDS]) as server:
        try:
            yield service(server.pid)
        finally:
            server.kill()


@pytest.mark.systems
def test_the_bandwidth_over_loopback_is_no_higher_than_asked(shared: Target, state: Path) -> None:
    with during(state, shared, "bandwidth", rate=200_000.0) as [record]:
        data, took = fetch(shared, SIZE)
        effect = undo.effect(record)
    assert len(data) == SIZE
    assert took > 1.4
    assert (effect.enough, effect.mechanism) == (True, "packet queue")


@pytest.mark.systems
def test_the_clients_of_a_process_read_corrupted_data(shared: Target, state: Path) -> None:
    with during(state, shared, "corrupt", share=0.5):
        changed = until(lambda: len(data := fetch(shared, 1000)[0]) == 1000 and data.replace(b"x", b""))
    assert [(byte ^ ord("x")).bit_count() for byte in changed] == [1]
    assert fetch(shared, 1000)[0] == b"x" * 1000


@pytest.mark.systems
def test_clients_that_a_rootless_engine_forwards_over_loopback_are_hit(rootless: Target, state: Path) -> None:
    with during(state, rootless, delay=0.1):
        assert fetch(rootless, 1)[1] >= 0.2
    with during(state, rootless, "partition"), pytest.raises(TimeoutError):
        fetch(rootless, 1, 0.3)
    assert fetch(rootless, 1)[0] == b"x"


@pytest.mark.parametrize(
    ("fault", "with_queue", "without"),
    [(Latency(), "redirect", "kernel"), (Corrupt(), "redirect", "redirect")],
)
def test_netem_is_chosen_only_where_nothing_else_injects_the_same_fault(
    fault: Latency | Corrupt, with_queue: str, without: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(networks, "refusal", lambda: None)
    monkeypatch.setattr(shaping, "kinds", lambda: {"htb", "netem"})
    monkeypatch.setattr(shaping, "can_shape", lambda: True)
    node = Node("web", "10.0.0.2:80", "", "docker", {"container": "web"})
    for has_queue, driver in ((True, with_queue), (False, without)):
        monkeypatch.setattr(packet_queue, "available", lambda has_queue=has_queue: has_queue)
        assert drivers.driver_for(node, fault.required())[0] == driver


def test_netem_and_the_lab_hold_back_the_share_of_reorder_for_its_delay() -> None:
    how = Reorder(share=0.2, delay=0.05).packets()
    options = shaping._netem_options(how)
    assert (options["delay"], options["prob_reorder"]) == (50_000, 80)
    now = time.monotonic_ns() + 10**10
    [(due, _)] = read({**how, "reorder": 1.0}).carrier()(now, bytes(60))
    assert due - now == 50_000_000


@pytest.mark.systems
@pytest.mark.parametrize("share", [0.0, 1e-9, 0.2, 0.9999999999, 1.0])
def test_each_share_of_loss_makes_rules_that_need_no_numgen(share: float) -> None:
    need_networks()
    tables = rules(Place((), (), (), (), shared=False), {"loss": share}, 1)
    assert "numgen" not in tables["inet"]
    with network(1) as net:
        networks.inside(net.spaces[0].path, lambda: nft.make("trial", tables))
        assert networks.inside(net.spaces[0].path, lambda: nft.read("trial"))
