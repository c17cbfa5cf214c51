"""A partition blocks every connection of a node and of its manager until its end, or the run says what got through."""

import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from engine import undo
from engine.experiment import Experiment
from engine.faults.partition import Partition
from engine.faults.shared import leaks
from engine.host import actor
from engine.host.network import networks, nft
from engine.records.causes import cause_of
from engine.run.injection.sampler import Sampler
from engine.run.injection.window import FaultWindow
from engine.run.injector import Injector
from engine.runtime.clock import now_ns
from engine.stores.postgres.patroni import processes as patroni
from engine.target import Node, Target
from engine.target.capabilities import Effect
from tests.support.faults.injections import Injection, injected
from tests.support.faults.injections import state as state
from tests.support.harness.deadline import until
from tests.support.harness.patience import bear_stalls
from tests.support.hosts.remote_end import FarEnd
from tests.support.network.managed_members import Member, Program
from tests.support.network.networks import HUB, Network, Space, need_networks, network, tables
from tests.support.runs.wardens import end_warden

pytestmark = pytest.mark.systems
ETCD, OTHER_ETCD = 2379, 22379
CUT = {"between": "peers", "coordinator": "cut"}


@pytest.fixture
def net(state: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Network]:
    need_networks()
    bear_stalls(monkeypatch.setattr)
    with network(2) as started:
        yield started
        undo.heal_all(state)
        for process in started.started:
            process.kill()
            process.communicate()


@pytest.fixture
def etcd(net: Network) -> Program:
    return Program(net, net.hub, ETCD, OTHER_ETCD)


@pytest.fixture
def members(net: Network, etcd: Program, tmp_path: Path) -> list[Member]:
    """Two members at 127.0.0.1. The manager of the first is connected to etcd."""
    both = [Member(net, net.hub, tmp_path, number) for number in (1, 2)]
    both[0].manager.connect(ETCD)
    return both


def service(*members: Member) -> Target:
    return Target("db", tuple(member.node for member in members))


def flush(space: Space, mark: str, *chains: str) -> None:
    orders = "\n".join(f"flush chain inet {nft.table_of(mark)} {chain}" for chain in chains)
    networks.inside(space.path, lambda: nft.order(orders))


def leak_of(cut: Injection) -> str:
    effect = undo.effect(cut.record)
    return "" if effect.enough or effect.hits is not None else effect.text


def test_a_manager_stays_blocked_when_it_reconnects_and_when_its_server_is_down(
    net: Network, state: Path, etcd: Program, members: list[Member]
) -> None:
    one, two = members
    cut = injected(state, service(one, two), "pg1", "partition", **CUT)
    one.manager.do("kept.close()")
    time.sleep(1.2)  # the actor looks for the node's processes twice
    assert one.manager.is_cut_from(ETCD)
    assert one.manager.is_cut_from(ETCD, "::1")
    assert one.manager.is_cut_from(OTHER_ETCD)
    assert one.manager.is_cut_from(two.api)
    assert two.manager.is_cut_from(one.api)
    child = f"import socket; socket.create_connection(('127.0.0.1', {two.port}), 0.3)"
    assert one.manager.do(f"subprocess.run([sys.executable, '-c', {child!r}], stderr=-3).returncode") == "1"
    assert all([one.manager.reaches(one.port), two.manager.reaches(ETCD), etcd.reaches(one.api)])

    one.server.kill()
    time.sleep(1.2)  # it looks twice more, and now finds no server
    assert one.manager.is_cut_from(ETCD)
    one.manager.kill()
    one.start_manager()
    assert one.manager.is_cut_from(ETCD)
    assert (undo.effect(cut.record).holds, leak_of(cut)) == (True, "")

    cut.roll_back()
    assert (one.manager.reaches(ETCD), tables(net.hub)) == (True, "")


def test_a_manager_keeps_the_members_on_its_side(
    net: Network, state: Path, members: list[Member], tmp_path: Path
) -> None:
    one, two = members
    near = Member(net, net.hub, tmp_path, 3)
    injected(state, service(one, two), "pg1", "partition", **CUT)
    assert all([one.manager.reaches(near.api), one.manager.is_cut_from(two.api)])


def test_a_node_that_is_cut_off_from_all_calls_neither_peers_nor_its_coordinator(
    state: Path, etcd: Program, members: list[Member]
) -> None:
    one, two = members
    injected(state, service(one, two), "pg1", "partition", between="all", coordinator="cut")
    assert all([one.server.is_cut_from(two.port), one.manager.is_cut_from(ETCD), etcd.is_cut_from(one.port)])
    assert etcd.reaches(two.port)


def test_a_restarted_node_is_blocked_before_its_driver_finds_it(state: Path, members: list[Member]) -> None:
    one, two = members
    injected(state, service(one, two), "pg1", "partition", **CUT)
    one.server.kill()
    one.start_server(is_announced=False)
    assert one.server.is_cut_from(two.port)


def test_one_short_call_of_a_node_that_was_not_recognized_is_a_leak(
    state: Path, members: list[Member]
) -> None:
    one, two = members
    cut = injected(state, service(one, two), "pg1", "partition", **CUT)
    one.server.kill()
    one.start_server("--other", is_announced=False)
    assert one.server.reaches(two.port)
    one.announce()
    assert until(lambda: leak_of(cut)) == "pg1 still reached another node"


def test_one_short_call_that_gets_past_the_rules_is_a_leak(
    net: Network, state: Path, members: list[Member]
) -> None:
    one, two = members
    cut = injected(state, service(one, two), "pg1", "partition", **CUT)
    flush(net.hub, cut.record.id, "listed")
    assert one.manager.reaches(ETCD)
    assert until(lambda: leak_of(cut)) == "pg1 still reached its coordinator"


def test_the_calls_of_a_manager_are_blocked_although_it_is_not_connected_at_first(
    net: Network, state: Path, etcd: Program, tmp_path: Path
) -> None:
    one = Member(net, net.hub, tmp_path, 1, f"etcd3:\n  hosts: 127.0.0.1:{ETCD}")
    cut = injected(state, service(one), "pg1", "partition", to=f"127.0.0.1:{ETCD}")
    assert one.manager.is_cut_from(ETCD)
    flush(net.hub, cut.record.id, "opens", "hurt")
    one.manager.connect(ETCD)
    assert (
        until(lambda: one.manager.do("ask(kept)") and leak_of(cut)) == f"pg1 still reached 127.0.0.1:{ETCD}"
    )


@pytest.fixture
def apart(net: Network, etcd: Program, tmp_path: Path) -> list[Member]:
    """Two members with a network each. No manager is connected to etcd."""
    store = f"etcd: {{host: '{HUB}:{ETCD}'}}"
    return [Member(net, space, tmp_path, n, store, space.address) for n, space in enumerate(net.spaces, 1)]


def test_in_a_network_of_its_own_an_unknown_coordinator_and_a_peer_are_named(
    net: Network, state: Path, apart: list[Member]
) -> None:
    one, two = apart
    cut = injected(state, service(one, two), "pg1", "partition", **CUT)
    assert one.manager.is_cut_from(ETCD, HUB)
    one.manager.connect(OTHER_ETCD, HUB)
    leak = until(lambda: one.manager.do("ask(kept)") and leak_of(cut))
    assert leak == f"pg1 still reached its coordinator at {HUB}:{OTHER_ETCD}"
    cut.roll_back()

    cut = injected(state, service(one, two), "pg1", "partition", between="peers")
    flush(net.spaces[0], cut.record.id, "arrives", "leaves")
    two.server.connect(one.port, net.spaces[0].address)
    assert until(lambda: two.server.do("ask(kept)") and leak_of(cut)) == "pg2 still reached pg1"


def test_on_a_host_of_its_own_the_managers_port_and_a_coordinator_on_ipv6_are_blocked(
    net: Network, state: Path, apart: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    one, two = apart
    monkeypatch.setattr(networks, "is_host_namespace", lambda namespace: True)
    Program(net, net.spaces[0], ETCD)
    peer = Node(two.node.name, two.node.address)
    injected(state, Target("db", (one.node, peer)), "pg1", "partition", **CUT)
    assert all(
        [two.manager.is_cut_from(one.api, net.spaces[0].address), one.manager.is_cut_from(ETCD, "::1")]
    )


@pytest.mark.parametrize(
    ("store", "found"),
    [
        ("etcd:\n # host: x:1\n hosts:\n - a:2379\n\n - '[::1]:22379'\n password: b:12", ["[::1]:22379", "a:2379"]),
        ('"consul": {"url":"http://user:1234@c.example:8500","token":"d:4"}', ["c.example:8500"]),
        ("zookeeper:\n  hosts: [a:2181, b:99999]\nrestapi:\n  host: c:5", ["a:2181"]),
    ],
)  # fmt: skip
def test_the_settings_of_patroni_name_its_coordinators(
    net: Network, tmp_path: Path, store: str, found: list[str]
) -> None:
    assert patroni.coordinators([Member(net, net.hub, tmp_path, 1, store).server.process.pid]) == found


class Running:
    """The injector of a run with one long partition of pg1."""

    def __init__(self, state: Path, target: Target) -> None:
        faults = [{"for": "10m", "partition": {"nodes": "pg1", **CUT}}]
        document = {"name": "x", "target": "db", "steady_state": [{"probe": "tcp"}], "faults": faults}
        self._state, self._began = state, now_ns()
        self._injector = Injector(Experiment.from_dict(document), target, state, "r", lambda window: None)
        self.window: FaultWindow = self._injector.windows[0]

    def __enter__(self) -> "Running":
        until(lambda: self._injector.tick(self._began) or self._injector.active())
        until(lambda: self.window.effect)
        return self

    def __exit__(self, *error: object) -> None:
        self.window.end_now()
        self._injector.heal_all()
        self._injector.close()
        end_warden(self._state)


def test_a_run_remembers_a_leak_that_has_ended(
    net: Network, state: Path, apart: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    one, two = apart
    monkeypatch.setattr(leaks, "SETTLING", 0.0)
    with Running(state, service(one, two)) as run:
        one.manager.connect(OTHER_ETCD, HUB)
        until(lambda: one.manager.do("ask(kept)") and "still reached" in run.window.effect)
        one.manager.do("kept.close()")
    assert run.window.untested == f"pg1 still reached its coordinator at {HUB}:{OTHER_ETCD}"
    assert cause_of(run.window.untested) == "leaked"


def test_a_leak_on_another_host_is_remembered_although_that_host_forgets_it(
    apart: list[Member], tmp_path: Path
) -> None:
    one, two = apart
    far, asking = FarEnd(tmp_path / "far"), threading.Lock()
    record = {"id": "a1", "run": "r", "step": "f0", "fault": "partition", "params": CUT, "seconds": 600}
    peers = [{"name": two.node.name, "address": two.node.address}]

    def measure() -> Effect:
        with asking:
            far.ask("renew", id="a1")
            return Effect(**far.ask("effect", id="a1")["effect"])

    far.ask("prepare", record=record, node={"kind": "", **one.node.to_dict()}, peers=peers)
    far.ask("inject", id="a1")
    sampler = Sampler(Partition(), "pg1", 600, measure)
    try:
        one.manager.connect(OTHER_ETCD, HUB)
        until(lambda: one.manager.do("ask(kept)") and "still reached" in sampler.text)
        one.manager.do("kept.close()")
        until(lambda: sampler.text.startswith("hit"))
    finally:
        sampler.stop()
        with asking:
            far.ask("heal", id="a1")
            far.close()
        end_warden(far.state)
    assert sampler.why_leaked(now_ns(), 600) == f"pg1 still reached its coordinator at {HUB}:{OTHER_ETCD}"


def test_a_partition_whose_actor_is_killed_has_leaked_however_late(
    net: Network, state: Path, members: list[Member]
) -> None:
    with Running(state, service(*members)) as run:
        assert members[0].manager.is_cut_from(ETCD)
        actor.find_processes(run.window.records[0].id)[0].kill()
        until(lambda: run.window.samplers[0].ended_after)
    assert (run.window.untested[:11], cause_of(run.window.untested)) == ("ended after", "leaked")
    assert (members[0].manager.reaches(ETCD), tables(net.hub)) == (True, "")


def test_a_node_that_comes_back_in_a_new_network_has_escaped(state: Path, tmp_path: Path) -> None:
    need_networks()
    serve = "import socket, time; server = socket.create_server(('', 80)); print(flush=True); time.sleep(600)"

    def container() -> "subprocess.Popen[bytes]":
        enter = [
            "unshare",
            "--net",
            "sh",
            "-c",
            'ip addr add 10.77.0.1 dev lo && ip link set lo up && exec "$@"',
            "sh",
        ]
        process = subprocess.Popen([*enter, sys.executable, "-c", serve], stdout=subprocess.PIPE)
        assert process.stdout
        process.stdout.readline()
        (tmp_path / "pid").write_text(str(process.pid))
        return process

    node = Node("n1", "10.77.0.1:80", control="process", control_params={"pid_file": str(tmp_path / "pid")})
    with container() as first:
        try:
            cut = injected(
                state, Target("db", (node, Node("n2", "10.77.0.2:80"))), "n1", "partition", between="peers"
            )
        finally:
            first.kill()
    assert undo.effect(cut.record).holds
    with container() as second:
        effect = undo.effect(cut.record)
        second.kill()
    assert (effect.holds, effect.leaked) == (False, True)
    cut.roll_back()
