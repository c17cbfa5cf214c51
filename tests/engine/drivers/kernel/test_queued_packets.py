"""Latency without netem or a link, timed by real clients in network namespaces."""

import json
import random
import signal
import socket
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest

from engine import ROOT, faults, undo
from engine.host import actor
from engine.host.network import networks, nft
from engine.target import Node, Target
from engine.undo.store import LONGEST_LEASE
from tests.support.faults.far_faults import far_faults
from tests.support.harness.deadline import until
from tests.support.hosts.remote_end import HERE, FarEnd
from tests.support.network.networks import Network, Space, entering, need_networks, network
from tests.support.runs.wardens import end_warden, warden_processes
from tests.support.servers import time_server
from tests.support.servers.time_server import legs

pytestmark = [pytest.mark.systems, pytest.mark.timing]

DELAY = 0.1
ONE, TWO = 7001, 7002


@dataclass
class Hosts:
    """The nodes of `pair` share the loopback address of `shared`. The node of `single` has a network of its own."""

    net: Network
    shared: Space
    pair: Target
    single: Target

    def connect(
        self, host: str = "127.0.0.1", port: int = ONE, kind: int = socket.SOCK_STREAM
    ) -> socket.socket:
        family = socket.AF_INET6 if ":" in host else socket.AF_INET
        client = networks.inside(self.shared.path, lambda: socket.socket(family, kind))
        client.settimeout(10)
        client.connect((host, port))
        return client

    def new_call(self, host: str = "127.0.0.1", port: int = ONE) -> tuple[float, float]:
        with self.connect(host, port) as client:
            return legs(client)

    def peer_call(self) -> tuple[float, float]:
        """From the second node to the first."""
        with self.connect(port=TWO) as client:
            client.sendall(b"%d\n" % ONE)
            return tuple(json.loads(client.recv(100)))


@pytest.fixture(scope="module")
def hosts() -> Iterator[Hosts]:
    need_networks()
    with network(2) as net:

        def start(name: str, space: Space, host: str, port: int) -> Node:
            pid = net.start(space, sys.executable, "-I", time_server.__file__, str(port)).pid
            until(lambda: networks.listening_ports([pid], pid))
            return Node(name, f"{host}:{port}", "", "process", {"pid": pid})

        shared, own = net.spaces
        pair = start("n1", shared, "127.0.0.1", ONE), start("n2", shared, "127.0.0.1", TWO)
        yield Hosts(
            net, shared, Target("pair", pair), Target("single", (start("n1", own, own.address, ONE),))
        )


@contextmanager
def during(
    state: Path, target: Target, kind: str = "latency", **params: Any
) -> Iterator[list[undo.UndoRecord]]:
    fault = faults.REGISTRY.get(kind)(**{"nodes": ["n1"], **params})
    try:
        yield [
            undo.inject(
                state,
                undo.prepare(state, "r", "f0", kind, fault, p.node, 60, peers=p.peers, lease=LONGEST_LEASE),
            )
            for p in fault.aim(target, None, random.Random(0)).pieces
        ]
    finally:
        healed = undo.heal_all(state)
    assert {one.state for one in healed} == {"clean"}


def assert_delays(call: Callable[[], tuple[float, float]], expected: tuple[int, int]) -> None:
    """How often the request and the response get the delay. A busy host only adds time, so a slow call is repeated."""
    for _ in range(10):
        seen = tuple(int(leg / DELAY + 0.02) for leg in call())
        assert all(times >= least for times, least in zip(seen, expected, strict=True))
        if seen == expected:
            return
    pytest.fail(f"delayed {seen} times")


def test_all_nodes_delay_open_and_new_connections_of_both_ip_versions(hosts: Hosts, state: Path) -> None:
    with hosts.connect() as pooled, hosts.connect("::1", TWO) as pooled6:
        calls = [lambda: legs(pooled), lambda: legs(pooled6), hosts.new_call, lambda: hosts.new_call("::1")]
        with during(state, hosts.pair, nodes=["all"], delay=DELAY, direction="from-node") as records:
            assert [undo.effect(record).text for record in records] == ["hit 0 packets"] * 2
            for call in calls:
                assert_delays(call, (0, 1))
            assert all(effect.holds and effect.enough for effect in map(undo.effect, records))
        for call in calls:
            assert_delays(call, (0, 0))
    assert networks.inside(hosts.shared.path, nft.marks) == {}


@pytest.mark.parametrize(
    ("between", "direction", "of_client", "of_peer"),
    [
        ("clients", "both", (1, 1), (0, 0)),
        ("peers", "from-node", (0, 0), (0, 1)),
        ("all", "to-node", (1, 0), (1, 0)),
    ],
)
def test_clients_and_peers_at_one_address_are_told_apart(
    hosts: Hosts,
    state: Path,
    between: str,
    direction: str,
    of_client: tuple[int, int],
    of_peer: tuple[int, int],
) -> None:
    with during(state, hosts.pair, delay=DELAY, between=between, direction=direction):
        assert_delays(hosts.new_call, of_client)
        assert_delays(hosts.peer_call, of_peer)
        assert_delays(lambda: hosts.new_call(port=TWO), (0, 0))


def test_jitter_varies_the_delay_and_a_large_request_arrives(hosts: Hosts, state: Path) -> None:
    with hosts.connect() as client, during(state, hosts.pair, delay=0.02, jitter=0.015, direction="to-node"):
        assert 0.005 <= min(legs(client)[0] for _ in range(25)) < 0.02
        assert legs(client, padding=2 << 20)[0] < 5


def test_a_rollback_passes_on_what_is_held(hosts: Hosts, state: Path) -> None:
    """Nothing repeats a lost datagram."""
    with hosts.connect(kind=socket.SOCK_DGRAM) as one, hosts.connect(port=TWO, kind=socket.SOCK_DGRAM) as two:
        with during(state, hosts.pair, nodes=["all"], delay=60, direction="from-node") as records:
            for client in [one, two] * 20:
                client.send(b"\n")
            until(lambda: all((undo.effect(record).hits or 0) >= 20 for record in records), LONGEST_LEASE)
        assert all(client.recv(100) for client in [one, two] * 20)


def test_a_node_with_its_own_network_stays_slow_after_an_extension(hosts: Hosts, state: Path) -> None:
    (node,), fault = hosts.single.nodes, faults.REGISTRY.get("latency")(delay=DELAY, direction="to-node")
    record = undo.inject(
        state, undo.prepare(state, "r", "f0", "latency", fault, node, 60, lease=LONGEST_LEASE), 1.0
    )
    try:
        undo.renew(state, undo.extend(state, record, 60), LONGEST_LEASE)
        time.sleep(1.6)  # until the actor has checked its record after the first end
        assert_delays(lambda: hosts.new_call(node.host), (1, 0))
    finally:
        undo.heal_all(state)


def test_packets_are_duplicated_and_reordered_in_the_same_queue(hosts: Hosts, state: Path) -> None:
    with hosts.connect(kind=socket.SOCK_DGRAM) as client, during(state, hosts.pair, "duplicate", share=1.0):
        client.send(b"\n")
        assert len({client.recv(100) for _ in range(4)}) == 2
    with hosts.connect(kind=socket.SOCK_DGRAM) as client, during(state, hosts.pair, "reorder", share=0.5):
        for _ in range(60):
            client.send(b"\n")
        times = [float(client.recv(100)) for _ in range(60)]
        assert times != sorted(times)


def test_a_partition_blocks_each_address_at_which_the_node_listens(hosts: Hosts, state: Path) -> None:
    with hosts.connect("::1") as six, hosts.connect(hosts.shared.address) as outer:
        with during(state, hosts.pair, "partition"):
            for client in (six, outer):
                client.settimeout(0.1)
                with pytest.raises(TimeoutError):
                    legs(client)
            assert_delays(lambda: hosts.new_call("::1", TWO), (0, 0))
        assert_delays(lambda: hosts.new_call("::1"), (0, 0))


def test_an_address_alone_is_delayed_unless_chaosboard_depends_on_it(
    hosts: Hosts, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (node,) = hosts.single.nodes
    monkeypatch.setenv("REDIS_URL", f"redis://127.0.0.1:{TWO}")
    with (
        closing(FarEnd(tmp_path, entering(hosts.shared.path, *HERE))) as far,
        far_faults(far, replace(node, control="").to_dict()) as there,
    ):
        with there.during("latency", delay=f"{DELAY}s"):
            assert_delays(lambda: hosts.new_call(node.host), (1, 1))
            assert_delays(hosts.new_call, (0, 0))
        for store in (hosts.pair.nodes[1], replace(hosts.pair.nodes[1], control="")):
            assert "chaosboard" in far.prepare("own", "latency", dict(store.to_dict()))["error"]
    end_warden(tmp_path)


@pytest.mark.parametrize("to_actor", [signal.SIGKILL, signal.SIGSTOP], ids=lambda number: number.name)
def test_the_delay_ends_when_runner_and_warden_are_killed(
    hosts: Hosts, state: Path, tmp_path: Path, to_actor: signal.Signals
) -> None:
    experiment = {
        "name": "slow",
        "target": "pair",
        "targets": [hosts.pair.to_dict()],
        "steady_state": [{"probe": "tcp", "every": "100ms", "tolerance": {"availability": ">= 50%"}}],
        "baseline": "200ms",
        "faults": [{"at": "0s", "for": "10m", "latency": {"nodes": "n1", "delay": f"{DELAY}s"}}],
    }
    (file := tmp_path / "slow.yaml").write_text(json.dumps(experiment))
    engine = sys.executable, "-m", "engine"
    with hosts.connect() as pooled:
        runner = hosts.net.start(hosts.shared, *engine, "run", str(file), "--state", str(state), cwd=ROOT)
        (record,) = until(lambda: [record for record in undo.records(state) if record.state == "active"])
        assert_delays(lambda: legs(pooled), (1, 1))
        (process,) = actor.find_processes(record.id)
        runner.kill()
        for warden in warden_processes(state):
            warden.kill()
        process.send_signal(to_actor)

        def is_fast() -> bool:
            with hosts.connect() as client, suppress(TimeoutError):
                client.settimeout(DELAY)
                return sum(legs(client)) < DELAY
            return False

        until(is_fast, 15)  # before the watchdog kills a stopped actor
        assert_delays(lambda: legs(pooled), (0, 0))
    assert not warden_processes(state)
    assert [healed.state for healed in undo.heal_all(state)] == ["clean"]
    assert (networks.inside(hosts.shared.path, nft.marks), actor.describe_processes(record.id)) == ({}, [])
