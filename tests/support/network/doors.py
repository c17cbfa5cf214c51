"""Whether the members of a lab reach each other only through the link proxy."""

import itertools
from contextlib import suppress
from typing import Any

import psutil

from engine import inspection, undo
from engine.faults.kill import Kill
from engine.lab.cluster import Cluster
from engine.target import Target
from tests.support.harness.deadline import until


def direct(cluster: Cluster) -> set[tuple[str, str]]:
    """The pairs of members of which one has a connection to the other that passes no link proxy."""
    ends: dict[str, set[Any]] = {}
    for server in cluster.servers:
        if server.doors:
            connections = ends.setdefault(server.name, set())
            for process in (main := psutil.Process(server.pid), *main.children(recursive=True)):
                with suppress(psutil.NoSuchProcess):  # one that saves data, for example, ends soon
                    connections |= {(c.laddr, c.raddr) for c in process.net_connections("tcp") if c.raddr}
    return {
        (first, second)
        for first, second in itertools.combinations(ends, 2)
        if any((remote, local) in ends[second] for local, remote in ends[first])
    }


def assert_only_doors_are_used(cluster: Cluster, *, elects: bool = False) -> None:
    """Also after a member was killed and started again. With `elects` that is the leader, and another one takes over."""
    assert len({server.name for server in cluster.servers if server.doors}) >= 3
    assert direct(cluster) == set()
    target = Target.from_dict(cluster.document())
    node = target.node(str(until(lambda: inspection.leader(target))) if elects else cluster.nodes[-1].name)
    record = undo.inject(cluster.state, undo.prepare(cluster.state, "r", "f", "kill", Kill(), node, 600))
    if elects:
        until(lambda: inspection.leader(target, 4.0) not in (None, node.name))
    assert undo.heal(cluster.state, record.id).state == "clean"
    until(cluster.ready)
    assert direct(cluster) == set()
