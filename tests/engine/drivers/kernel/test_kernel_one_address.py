"""Partitions between processes that all listen on 127.0.0.1, in a network of their own."""

import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from engine import inspection, undo
from engine.experiment import Experiment
from engine.faults.partition import Partition
from engine.faults.pause import Pause
from engine.host import actor
from engine.run.injector import Injector
from engine.runtime.clock import now_ns
from engine.target import Node, Target
from tests.support.harness.deadline import until
from tests.support.harness.patience import bear_stalls
from tests.support.network.kernel_nodes import inject
from tests.support.network.networks import Network, need_networks, network, tables
from tests.support.runs.wardens import end_warden

pytestmark = pytest.mark.systems

# Evaluates each line of its input, and prints the result or the name of the error.
MEMBER = """
import socket, sys
server = socket.create_server((sys.argv[1], int(sys.argv[2])))
call = lambda port, timeout=60: socket.create_connection(("127.0.0.1", port), timeout)
for line in sys.stdin:
    try: print(eval(line), flush=True)
    except OSError as error: print(type(error).__name__, flush=True)
"""


class Member:
    def __init__(self, net: Network, host: str, port: int) -> None:
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 0}
        self.process = net.start(net.hub, sys.executable, "-c", MEMBER, host, str(port), **pipes)
        self.node = Node(
            f"n{port}", f"127.0.0.1:{port}", control="process", control_params={"pid": self.process.pid}
        )
        self.do("server")

    def do(self, code: str) -> str:
        self.process.stdin.write(f"{code}\n".encode())
        return self.process.stdout.readline().decode().strip()

    def reaches(self, port: int) -> bool:
        return self.do(f"bool(call({port}))") == "True"

    def is_cut_from(self, port: int) -> bool:
        return self.do(f"call({port}, 0.3)") == "TimeoutError"


@pytest.fixture
def host(state: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Network]:
    need_networks()
    bear_stalls(monkeypatch.setattr)
    with network(0) as net:
        yield net
        undo.heal_all(state)
        for process in net.started:
            process.communicate()


def test_peers_are_cut_off_and_clients_are_not_until_the_rollback_after_a_kill_of_the_actor(
    host: Network, state: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    one, two, three, client = (Member(host, "127.0.0.1" * (port % 2), port) for port in (1, 2, 3, 4))
    two.do("(stream := call(1, 0.3))")
    one.do("(stream := server.accept()[0])")
    target = Target("db", (one.node, two.node, three.node))
    [record] = inject(state, target, Partition(nodes=["n1"], between="peers"))
    assert all([one.is_cut_from(2), three.is_cut_from(1)])
    assert all([client.reaches(1), client.reaches(2), two.reaches(3), one.reaches(4)])
    assert undo.effect(record).holds
    assert undo.effect(record).hits

    one.do("stream.send(b'write')")
    one.process.kill()
    one.process.wait()
    assert two.do("stream.recv(5)") == "TimeoutError"

    [carrier] = actor.find_processes(record.id)
    carrier.kill()
    until(lambda: not undo.effect(record).holds)
    assert client.reaches(2)
    assert [healed.state for healed in undo.heal_all(state)] == ["clean"]
    assert tables(host.hub) == ""
    until(lambda: two.do("stream.recv(5)") == "b'write'")
    assert capfd.readouterr().err == ""


def test_gossip_between_peers_is_blocked_and_the_start_of_the_actor_is_left_out(
    host: Network, state: Path
) -> None:
    one, two, client = (Member(host, "127.0.0.1", port) for port in (1, 2, 3))
    for member, address in ((one, ("127.0.0.1", 11)), (two, ("", 12)), (client, ("", 13))):
        member.do(f"(gossip := socket.socket(type=socket.SOCK_DGRAM)).bind({address})")
    [record] = inject(state, Target("db", (one.node, two.node)), Partition(nodes=["n1"], between="peers"))
    two.do("gossip.sendto(b'peer', ('127.0.0.1', 11))")
    client.do("gossip.sendto(b'client', ('127.0.0.1', 11))")
    assert one.do("gossip.recv(9)") == "b'client'"
    assert record.text.seconds > 0


def test_one_direction_is_blocked_alone_and_the_rollback_ends_the_actor(host: Network, state: Path) -> None:
    one, two = (Member(host, "127.0.0.1", port) for port in (1, 2))
    two.do("(stream := call(1, 0.3))")
    one.do("(stream := server.accept()[0])")
    [record] = inject(state, Target("db", (one.node, two.node)), Partition(links=["n1 -> n2"]))
    for member in (two, one):
        member.do("stream.send(b'x')")
    assert [member.do("stream.recv(1)") for member in (two, one)] == ["TimeoutError", "b'x'"]
    undo.heal_all(state)
    assert not actor.describe_processes(record.id)
    assert one.reaches(2)


def test_a_slow_start_of_the_actor_takes_nothing_from_the_duration(
    host: Network, state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    target = Target("db", tuple(Member(host, "127.0.0.1", port).node for port in (1, 2, 3)))
    start, started = actor.start, []

    def start_slowly(mark: str) -> None:
        time.sleep(2)
        start(mark)
        started.append(now_ns())

    monkeypatch.setattr(actor, "start", start_slowly)
    faults = [{"for": "1m", "partition": {"topology": "one-alone n2"}}]
    document = {"name": "x", "target": "db", "steady_state": [{"probe": "tcp"}], "faults": faults}
    injector, began = (
        Injector(Experiment.from_dict(document), target, state, "r", lambda window: None),
        now_ns(),
    )
    try:
        until(lambda: injector.tick(began) or injector.active())
    finally:
        injector.heal_all()
        injector.close()
        end_warden(state)
    assert len(started) == 1
    assert injector.windows[0].ends >= started[0] + 60e9


def test_a_nested_fault_hits_the_cut_off_leader_after_an_election_and_its_rollback_can_reach_the_peers(
    host: Network, state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    one, two, three = (Member(host, "127.0.0.1", port) for port in (1, 2, 3))
    leaders, resume, rejoined = iter(["n1"]), Pause.heal, []

    def rejoin(*arguments: object) -> None:
        resume(*arguments)
        rejoined.append(one.reaches(2))

    monkeypatch.setattr(Pause, "heal", rejoin)
    monkeypatch.setattr(inspection, "locate", lambda target, ask_leader: (target, next(leaders, "n2")))
    faults = [
        {"for": "5m", "partition": {"nodes": "leader", "between": "peers"}},
        {"for": "200ms", "during": True, "pause": {"nodes": "leader"}},
    ]
    document = {"name": "x", "target": "db", "steady_state": [{"probe": "tcp"}], "faults": faults}
    experiment = Experiment.from_dict({**document, "recovery": {"after_each": True}})
    injector = Injector(
        experiment, Target("db", (one.node, two.node, three.node)), state, "r", lambda window: None
    )
    try:
        injector.release(began := now_ns())
        until(lambda: injector.tick(began) or all(window.state == "clean" for window in injector.windows))
    finally:
        injector.heal_all()
        injector.close()
        end_warden(state)
    assert [list(window.nodes) for window in injector.windows] == [["n1"], ["n1"]]
    assert rejoined == [True]
