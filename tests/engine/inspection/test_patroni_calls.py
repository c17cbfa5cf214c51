"""The calls of a balancer to a real Patroni cluster lead to one service, whichever of its checks were seen."""

import os
from collections.abc import Iterator

import pytest

from engine.host import networks
from engine.host._sockets.call_record import Connect, Listener, Record
from engine.host.processes import listeners
from engine.inspection._dependencies import call_learning
from engine.target import Node, Target
from tests.support.databases.patroni import PATRONI, Cluster, running_cluster
from tests.support.harness.deadline import until

pytestmark = pytest.mark.systems


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    if not PATRONI.find():
        assert os.environ.get("CI") != "true", PATRONI.remedy
        pytest.skip(f"there is no Patroni; {PATRONI.remedy}")
    with running_cluster() as running:
        yield running


@pytest.mark.parametrize("checked", [3, 1, 0])
def test_the_api_of_patroni_belongs_to_its_cluster(cluster: Cluster, checked: int) -> None:
    home, (balancer,) = networks.home("self"), listeners(cluster.balancer)
    servers, apis = [m.port for m in cluster.members], [m.api for m in cluster.members]
    record = Record(
        tuple(Connect([balancer], home, "127.0.0.1", port) for port in (*apis[:checked], *servers)),
        tuple(Listener(sorted(listeners(port)), home, "127.0.0.1", port) for port in (*apis, *servers)),
    )
    node = Node("n1", f"127.0.0.1:{cluster.balancer}", control="process", control_params={"pid": balancer})

    def learn() -> call_learning.Learnt | None:
        """A busy machine lets a port answer too late."""
        learnt = call_learning.learn(call_learning.Watch(Target("proxy", (node,)), (), record=record))
        return learnt if [each.name for each in learnt.dependencies] == ["orders"] else None

    learnt = until(learn)
    assert learnt.dependencies[0].address == f"127.0.0.1:{servers[0]}"
    assert {node.port for node in learnt.found[0].service.nodes} == set(servers)
