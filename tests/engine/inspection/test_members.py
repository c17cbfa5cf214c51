"""One address finds a whole cluster. The slower systems are tested in the files that start them."""

from contextlib import ExitStack
from pathlib import Path

import pytest
import yaml

from engine import inspection
from engine.__main__ import main
from engine.host.network import networks
from engine.host.network.ports import choose
from engine.host.processes import listeners
from engine.host.sockets.call_record import Connect, Listener, Record
from engine.inspection.dependencies import call_learning
from engine.inspection.endpoint import Endpoint
from engine.inspection.members import walk
from engine.inspection.members.local import Local
from engine.inspection.members.search import services_at
from engine.inspection.ports import protocols
from engine.stores.redis.probe import Redis
from engine.target import Node, Target
from tests.support.databases import postgres
from tests.support.databases.consul import consul, example
from tests.support.databases.kafka import caller
from tests.support.databases.logins import service, started
from tests.support.databases.members import behind_balancer, naming, whole_cluster
from tests.support.databases.sentinel import NAME, watched
from tests.support.harness.deadline import until

PASSWORD = "secret"


@pytest.fixture(autouse=True)
def patient(monkeypatch):
    monkeypatch.setattr(protocols, "SILENT_TURNS", 100)


@pytest.fixture
def remote(monkeypatch):
    """Hides the processes of this host, so that only the answers of the nodes count."""
    monkeypatch.setattr(Local, "read", lambda: Local([]))


@pytest.fixture(scope="module")
def redis(tmp_path_factory):
    with watched(tmp_path_factory.mktemp("sentinel"), down_after=60_000) as cluster:
        yield cluster


def ports(found):
    return sorted(node.port for node in found.service.nodes)


@pytest.mark.systems
def test_a_replica_names_the_servers_and_their_sentinels(redis, remote):
    sentinels, servers = inspection.read(f"redis://localhost:{redis.servers[2]}/1")
    assert (ports(servers), ports(sentinels)) == (sorted(redis.servers), sorted(redis.sentinels))
    assert (servers.service.connection.sentinel, sentinels.service.connection.sentinel) == ("", NAME)
    assert servers.election == "Sentinels elect the leader."
    assert servers.service.connection.url_hosts == [f"localhost:{redis.servers[2]}"]
    assert sentinels.service.connection.url_hosts == []
    assert (servers.service.depends_on, sentinels.service.depends_on) == ((sentinels.service.name,), ())


def called_store(port: int, *others: Target) -> Target | None:
    """Returns the store that is found behind a worker which calls only this port."""
    with caller([f"127.0.0.1:{port}"]) as app:
        home, pid = networks.inode_or_zero("self"), app.nodes[0].control_params["pid"]
        listener = Listener(sorted(listeners(port)), home, "127.0.0.1", port)
        record = Record((Connect([pid], home, "127.0.0.1", port),), (listener,))
        found = call_learning.learn(call_learning.Watch(app, others, record=record)).found
    return next((one.service for one in found if port in ports(one)), None)


def with_nodes(count: int, port: int) -> Target:
    """A busy machine lets a port answer too late."""
    return until(lambda: (store := called_store(port)) and len(store.nodes) == count and store)


@pytest.mark.systems
def test_a_called_redis_comes_with_its_replicas_unless_another_service_has_them(redis):
    store = with_nodes(len(redis.servers), redis.servers[0])
    assert all(node.control for node in store.nodes)
    replica = next(node for node in store.nodes if node.port != redis.servers[0])
    reader = Target("reader", (Node("n1", replica.address),), "redis")
    assert replica.address not in [node.address for node in called_store(redis.servers[0], reader).nodes]


@pytest.mark.systems
def test_a_called_postgres_comes_with_its_standby():
    with postgres.running_pair() as pair:
        store = with_nodes(2, pair.target.nodes[0].port)
        assert [node.port for node in store.nodes] == [node.port for node in pair.target.nodes]


@pytest.mark.systems
def test_init_writes_the_servers_of_a_sentinel_as_the_target(redis, tmp_path: Path, capsys):
    assert main(["init", f"127.0.0.1:{redis.sentinels[1]}", "-o", str(tmp_path / "app.yaml")]) == 0
    assert f"127.0.0.1:{redis.servers[0]} (primary)" in capsys.readouterr().out
    written = yaml.safe_load((tmp_path / "app.yaml").read_text())
    servers, sentinels = sorted(written["targets"], key=lambda one: one["name"] != written["target"])
    assert servers["depends_on"] == [sentinels["name"]]
    assert {node["driver"]["process"]["port"] for node in servers["nodes"]} == set(redis.servers)


@pytest.mark.systems
def test_an_open_sentinel_leads_to_the_chosen_primary_with_its_password_and_announced_name(tmp_path):
    first, second, port = choose(3)
    settings = (
        f"port {port}\nbind 127.0.0.1\nsentinel resolve-hostnames yes\nsentinel announce-hostnames yes\n"
    )
    settings += f"sentinel monitor a 127.0.0.1 {first} 1\nsentinel monitor b localhost {second} 1\n"
    (tmp_path / "sentinel.conf").write_text(f"{settings}sentinel auth-pass b {PASSWORD}\n")
    server = ["redis-server", "--port", str(second), "--bind", "127.0.0.1", "--requirepass", PASSWORD]

    def search(name):
        address = f"127.0.0.1:{port}"
        given = Endpoint("", address, "", kind="redis", connection={"password": PASSWORD, "sentinel": name})
        return services_at([given], "")

    with (
        started([*server, "--dir", str(tmp_path), "--save", ""], second),
        started(["redis-server", str(tmp_path / "sentinel.conf"), "--sentinel"], port),
    ):
        sentinels, servers = (one.service for one in search("b").services)
        assert not search("c").main.answers
    assert [(node.address, *node.aliases) for node in servers.nodes] == [
        (f"127.0.0.1:{second}", f"localhost:{second}")
    ]
    assert servers.depends_on == (sentinels.name,)
    assert (servers.connection.login(), servers.connection.port_only) == (("", PASSWORD), False)
    assert (sentinels.connection.login(), sentinels.connection.sentinel) == (("", ""), "b")


@pytest.mark.systems
@pytest.mark.parametrize("check", ["write", "role"])
async def test_a_sentinel_without_its_name_points_to_the_field(redis, check):
    session = Redis(check).session(Target.from_dict(service("redis", *redis.sentinels)).nodes[0])
    error = (await session.look()).error
    await session.close()
    assert (error.field, error.split()[-1]) == ("sentinel", NAME)


@pytest.mark.systems
def test_the_url_of_an_etcd_member_is_not_taken_for_a_web_server(etcd_cluster, remote):
    (found,) = inspection.read(f"http://{etcd_cluster.nodes[1].address}")
    assert (found.service.kind, len(found.roles), found.unreached) == ("etcd", 3, {})


@pytest.mark.systems
def test_etcd_behind_a_balancer_has_the_names_of_its_members(etcd_cluster):
    found = behind_balancer("etcd://{}", [node.address for node in etcd_cluster.nodes])
    assert {(n.name, n.address) for n in found.service.nodes} == {
        (n.name, n.address) for n in etcd_cluster.nodes
    }


@pytest.mark.systems
def test_consul_is_one_service_with_a_leader_and_without_dependencies(tmp_path: Path, monkeypatch):
    with consul(tmp_path) as document:
        url = f"http://{document['nodes'][1]['address']}"
        (found,) = whole_cluster(url, "leader", "follower", "follower").services
        assert found.service.connection == Target.from_dict(example()["targets"][0]).connection
        monkeypatch.setenv(
            "CHAOSBOARD_DISCOVERY_PORTS", ",".join(map(str, (*ports(found), *found.other_ports)))
        )
        monkeypatch.setattr(protocols, "SILENT_TURNS", 15)
        until(
            lambda: (
                [ports(one) for one in inspection.discover().services if "consul" in one.about]
                == [ports(found)]
            )
        )
        for node in document["nodes"]:
            with call_learning.watch_calls(Target.from_dict(document | {"nodes": [node]})) as watch:
                pass
            assert call_learning.learn(watch, ask=False).dependencies == ()


def test_a_forbidden_member_is_not_contacted_and_a_stranger_is_left_out(remote, monkeypatch):
    with naming() as own, naming(cluster="other") as stranger, naming(own.address, stranger.address) as first:
        monkeypatch.setenv("REDIS_URL", f"redis://{own.address}")
        (found,) = inspection.read(f"nats://app:secret@{first.address}")
    assert not own.received
    assert [node.address for node in found.service.nodes] == [first.address]
    assert "chaosboard's own" in found.unreached[own.address]
    assert "not in this cluster" in found.unreached[stranger.address]


def test_the_loopback_of_another_host_is_not_contacted(remote, monkeypatch):
    monkeypatch.setattr(walk, "is_local", lambda host: False)
    with naming() as here, naming(here.address) as far:
        (found,) = inspection.read(f"nats://{far.address}")
    assert not here.received
    assert found.unreached == {here.address: "a loopback address of another host"}


def test_the_number_of_members_is_limited(remote, monkeypatch):
    monkeypatch.setattr(walk, "MAX_HOSTS", 2)
    with ExitStack() as stack:
        others = [stack.enter_context(naming()) for _ in range(4)]
        first = stack.enter_context(naming(*(other.address for other in others)))
        found = inspection.discover_at(f"nats://{first.address}")
    assert [bool(other.received) for other in others] == [True, True, False, False]
    assert "The search stops" in found.problems[first.address]


@pytest.mark.parametrize("member", [None, ["a"], "", "a b:1", "x:99999", "u:p@x:1"])
def test_a_malformed_member_is_reported(remote, member):
    with naming(member) as first:
        found = inspection.discover_at(f"nats://{first.address}")
    assert [node.address for node in found.main.service.nodes] == [first.address]
    assert found.problems or found.main.unreached


def test_containers_are_found_by_the_names_in_their_own_project(monkeypatch):
    def container(project, name, server):
        own = f"{project}-{name}-1"
        details = {"driver": {"docker": {"container": own}}, "alias": f"{project}/{name}", "project": project}
        return Endpoint(name, server.address, own, own, "container", "nats", "nats", inside=4222, **details)

    with naming("n2:4222") as first, naming() as second, naming() as other:
        running = [
            container("blog", "n2", other),
            container("shop", "n1", first),
            container("shop", "n2", second),
        ]
        monkeypatch.setattr(Local, "read", lambda: Local(running))
        (found,) = inspection.read(first.address)
    assert {node.control_params["container"] for node in found.service.nodes} == {"shop-n1-1", "shop-n2-1"}
