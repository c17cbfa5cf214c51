"""The address and the calls of a balancer lead to one service for a real Patroni cluster."""

import os
from collections.abc import Iterator

import pytest

from engine.host.network import networks
from engine.host.processes import listeners
from engine.host.sockets.call_record import Connect, Listener, Record
from engine.inspection.dependencies import call_learning
from engine.stores.postgres.patroni import members
from engine.target import Node, Target
from tests.support.databases.members import on_other_hosts
from tests.support.databases.patroni import PASSWORD, PATRONI, Cluster, running_cluster
from tests.support.harness.deadline import until

pytestmark = pytest.mark.systems


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    if not PATRONI.find():
        assert os.environ.get("CI") != "true", PATRONI.remedy
        pytest.skip(f"there is no Patroni; {PATRONI.remedy}")
    with running_cluster() as running:
        yield running


@pytest.mark.parametrize("is_trusted", [True, False])
def test_the_balancer_leads_to_the_members_that_patroni_names(
    cluster: Cluster, monkeypatch, is_trusted: bool
) -> None:
    monkeypatch.setattr(members, "USUAL_PORT", cluster.members[0].api)
    entry, trust = (
        f"127.0.0.1:{cluster.balancer}",
        f"?sslrootcert={cluster.certificate}" if is_trusted else "",
    )
    found = on_other_hosts(f"postgresql://postgres:{PASSWORD}@{entry}/postgres{trust}", 3).main
    service = found.service
    assert (service.name, service.entry, service.connection.url_hosts) == ("orders", entry, [entry])
    assert {node.name: node.port for node in service.nodes} == {m.name: m.port for m in cluster.members}
    apis = sorted(f"https://127.0.0.1:{member.api}" for member in cluster.members)
    assert (service.connection.manager, service.connection.verify) == (apis if is_trusted else [], True)
    assert ("is not trusted" in found.advice) != is_trusted


def test_members_that_stay_hidden_are_reported(cluster: Cluster, monkeypatch) -> None:
    """The API is not at the usual port, and the standbys are not at the primary's port."""
    monkeypatch.setattr(members, "USUAL_PORT", cluster.etcd_peers)
    found = on_other_hosts(f"postgresql://postgres:{PASSWORD}@127.0.0.1:{cluster.balancer}/postgres", 1).main
    assert found.service.entry == f"127.0.0.1:{cluster.balancer}"
    assert found.advice == "Nodes are missing: found 1 of at least 3. Enter a URL that lists all hosts."


@pytest.mark.parametrize(("checked", "called"), [(3, 3), (1, 3), (0, 3), (3, 1)])
def test_the_api_of_patroni_belongs_to_its_cluster(cluster: Cluster, checked: int, called: int) -> None:
    """The balancer's configuration names the members that it has not called."""
    home, (balancer,) = networks.inode_or_zero("self"), listeners(cluster.balancer)
    servers, apis = [m.port for m in cluster.members], [m.api for m in cluster.members]
    record = Record(
        tuple(Connect([balancer], home, "127.0.0.1", port) for port in (*apis[:checked], *servers[:called])),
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
    again = call_learning.learn(
        call_learning.Watch(Target("proxy", (node,)), [learnt.found[0].service], record=record)
    )
    assert not again.found
