"""The kernel driver's tests: three nodes in namespaces of their own, hurt as a run hurts."""

import random
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from engine import undo
from engine.faults import REGISTRY, Fault
from engine.host.network import networks
from engine.target import Node, Target
from tests.support.harness.deadline import until
from tests.support.network.networks import Network, need_networks, network

SERVE = "import socket; s = socket.create_server(('', 80)); [s.accept() for _ in iter(int, 1)]"
UP_TO = 300.0  # seconds


@pytest.fixture(scope="module")
def net() -> Iterator[Network]:
    need_networks()
    with network(3) as started:
        yield started


@pytest.fixture(scope="module")
def three(net: Network) -> Target:
    """A server at port 80 of each."""
    victims = [net.start(space, sys.executable, "-c", SERVE) for space in net.spaces]
    until(lambda: all(networks.listening_ports([victim.pid], victim.pid) == [80] for victim in victims))
    nodes = [
        Node(space.name, f"{space.address}:80", control="process", control_params={"pid": victim.pid})
        for space, victim in zip(net.spaces, victims, strict=True)
    ]
    return Target("three", tuple(nodes))


@pytest.fixture
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    return tmp_path


def inject(state: Path, target: Target, fault: Fault) -> list[undo.UndoRecord]:
    """As a run does: aimed once, and a record for each piece."""
    name = REGISTRY.name_of(type(fault))
    records = [
        undo.prepare(state, "r", "f0", name, piece.fault, piece.node, UP_TO, peers=piece.peers)
        for piece in fault.aim(target, "n2", random.Random(0)).pieces
    ]
    return [undo.inject(state, record) for record in records]
