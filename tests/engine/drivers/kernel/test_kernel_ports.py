"""The kernel driver: cuts of single ports, and what a sender hears of them."""

import errno
import os
import socket
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from engine import drivers, undo
from engine.errors import Refused
from engine.experiment import Experiment
from engine.experiment.plan import problems_of
from engine.faults.partition import Partition
from engine.host.network import networks
from engine.target import Node, Target
from engine.target.capabilities import Filter
from tests.support.harness.deadline import until
from tests.support.network.kernel_nodes import inject
from tests.support.network.networks import Network, Space, reaches, tables

SERVE = """
import select, socket
servers = [socket.create_server(("", port)) for port in (2379, 2380)]
kept = []
while True:
    kept += [one.accept() for one in select.select(servers, [], [])[0]]
"""


@pytest.fixture(scope="module")
def members(net: Network) -> Target:
    """A server of each at 2379, where clients come, and 2380, where the others do."""
    started = [net.start(space, sys.executable, "-c", SERVE) for space in net.spaces]
    until(
        lambda: all(networks.listening_ports([server.pid], server.pid) == [2379, 2380] for server in started)
    )
    nodes = [
        Node(space.name, f"{space.address}:2379", control="process", control_params={"pid": server.pid})
        for space, server in zip(net.spaces, started, strict=True)
    ]
    return Target("members", tuple(nodes))


@pytest.fixture(autouse=True)
def healed(state: Path) -> Iterator[None]:
    yield
    undo.heal_all(state)


def opens(sender: Space, receiver: Space, port: int) -> str:
    """ "yes", or how a connection failed: "silence" or the name of an error."""
    try:
        address = (receiver.address, port)
        networks.inside(sender.path, lambda: socket.create_connection(address, 0.3)).close()
    except TimeoutError:
        return "silence"
    except OSError as error:
        return errno.errorcode[error.errno or 0]
    return "yes"


def test_members_are_parted_at_one_port_and_reach_each_other_at_the_other(
    net: Network, members: Target, state: Path
) -> None:
    n1, n2, n3 = net.spaces
    fault = Partition(links=["n1 <-> n2"], ports=["2380"])
    assert fault.announced(members) == "block n1 ↔ n2 at port 2380"
    inject(state, members, fault)
    assert [opens(n2, n1, 2380), opens(n1, n2, 2380)] == ["silence", "silence"]
    ways = [(n2, n1, 2379), (n1, n2, 2379), (n3, n1, 2380), (n2, n3, 2380), (net.hub, n1, 2380)]
    assert [opens(*way) for way in ways] == ["yes"] * len(ways)
    assert reaches(n2, n1)
    assert "tcp dport 2380" in tables(n1)
    assert [record.text for record in undo.heal_all(state)] == ["the firewall rules are removed"] * 2
    assert [opens(n2, n1, 2380), opens(n1, n2, 2380)] == ["yes", "yes"]
    assert [tables(space) for space in net.spaces] == ["", "", ""]


def test_clients_are_cut_from_one_port_and_members_are_not(
    net: Network, members: Target, state: Path
) -> None:
    n1, n2, _ = net.spaces
    inject(state, members, Partition(nodes=["n1"], ports=["2379"]))
    assert [opens(net.hub, n1, 2379), opens(net.hub, n1, 2380)] == ["silence", "yes"]
    assert [opens(n2, n1, 2379), opens(net.hub, n2, 2379)] == ["yes", "yes"]


def test_one_way_of_one_port_is_one_way(net: Network, members: Target, state: Path) -> None:
    n1, n2, _ = net.spaces
    inject(state, members, Partition(links=["n1 -> n2"], ports=["2380"]))
    assert not reaches(n1, n2, 2380, within=0.1)
    assert reaches(n2, n1, 2380)
    assert reaches(n1, n2, 2381)


@pytest.mark.parametrize(
    ("answer", "heard", "raised"),
    [
        ("silence", "silence", TimeoutError),
        ("reset", "ECONNREFUSED", ConnectionResetError),
        ("unreachable", "EHOSTUNREACH", TimeoutError),
    ],
)
def test_a_sender_hears_what_was_asked(
    answer: str, heard: str, raised: type[Exception], net: Network, members: Target, state: Path
) -> None:
    n1, n2, _ = net.spaces
    mouth = networks.inside(n2.path, lambda: socket.create_connection((n1.address, 2380), 5))
    with mouth:
        inject(state, members, Partition(links=["n1 <-> n2"], ports=["2380"], answer=answer))
        assert [opens(n2, n1, 2380), opens(n1, n2, 2380)] == [heard, heard]
        mouth.settimeout(0.3)
        mouth.send(b"?")
        with pytest.raises(raised):
            mouth.recv(1)
    assert opens(n2, n1, 2379) == "yes"


def test_a_whole_link_is_answered_too(net: Network, members: Target, state: Path) -> None:
    n1, n2, n3 = net.spaces
    inject(state, members, Partition(links=["n1 <-> n2"], answer="reset"))
    assert [opens(n2, n1, 2379), opens(n1, n2, 2380), opens(n3, n1, 2379)] == [
        "ECONNREFUSED",
        "ECONNREFUSED",
        "yes",
    ]


@pytest.mark.parametrize(
    ("fault", "why"),
    [
        (
            Partition(nodes=["n1"], ports=["2390"]),
            "n1 does not listen on port 2390, so nothing would be blocked. It listens on",
        ),
        (Partition(links=["n1 <-> n2"], ports=["2380", "2390"]), "n. does not listen on port 2390"),
    ],
)
def test_a_port_at_which_nobody_is_is_refused_before_anything_is_cut(
    fault: Partition, why: str, net: Network, members: Target, state: Path
) -> None:
    with pytest.raises(Refused, match=why):
        fault.rehearse(members)
    with pytest.raises(Refused, match=why):
        inject(state, members, fault)
    assert undo.records(state) == []
    assert [tables(space) for space in net.spaces] == ["", "", ""]


def test_a_port_that_keeps_the_host_reachable_is_refused(net: Network, members: Target, state: Path) -> None:
    environ = {**os.environ, "CHAOSBOARD_PART": "broker"}
    part = net.start(
        net.spaces[0], sys.executable, "-c", SERVE.replace("(2379, 2380)", "(6379,)"), env=environ
    )
    until(lambda: networks.listening_ports([part.pid], part.pid) == [6379])
    try:
        with pytest.raises(
            Refused,
            match="Port 6379 keeps this host or chaosboard reachable, so chaosboard won't inject faults into it",
        ):
            inject(state, members, Partition(nodes=["n1"], ports=["6379"]))
    finally:
        part.kill()
        part.wait()


def test_a_link_proxy_and_a_driver_without_processes_refuse_ports_in_words() -> None:
    lonely = Target("links", (Node("n1", "127.0.0.1:1", upstream="127.0.0.1:2"),))
    assert drivers.why_not_supported(lonely.nodes[0], Partition().required()) == ""
    why = drivers.why_not_supported(lonely.nodes[0], Filter)
    assert why.startswith(
        "Can't block single ports of n1, or reject its traffic: that needs firewall rules on its host"
    )
    document = {
        "name": "x",
        "target": "links",
        "targets": [lonely.to_dict()],
        "steady_state": [{"probe": {"tcp": {}}, "every": "1s", "tolerance": {"availability": ">= 1%"}}],
        "faults": [{"at": "0s", "for": "1s", "partition": {"nodes": "all", "answer": "reset"}}],
    }
    assert why in [problem.message for problem in problems_of(Experiment.from_dict(document), lonely)]


def test_what_is_no_port_is_said() -> None:
    with pytest.raises(ValueError, match="'ssh' is not a port"):
        Partition(ports=["22", "ssh"])
    assert Partition(ports=["2380, 2379"]).packets()["ports"] == [2379, 2380]
    with suppress(ValueError):
        Partition(answer="reset", ports=["0"])
        pytest.fail("port 0 is none")
