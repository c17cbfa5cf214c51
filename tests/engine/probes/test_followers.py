"""Real servers report which kind of follower they are, and recover by the rules of that kind."""

import json
import os
import signal
import subprocess
import urllib.request
from contextlib import contextmanager, suppress

import pytest
import redis
from pymongo.errors import PyMongoError

from chaosboard import ports
from engine.inspection import checks, follower_kinds
from engine.records.calls import Call, DataSpec
from engine.stores.etcd import members as etcd_membership
from engine.stores.etcd.client import Etcd as EtcdClient
from engine.stores.etcd.lab import ETCD, Etcd
from engine.stores.mongodb.lab import Mongodb
from engine.target import Target
from engine.target.followers import Follower
from engine.target.followers import FollowerKind as Kind
from tests.engine.lab.test_systems import need
from tests.support.databases import mysql, postgres, valkey
from tests.support.databases.mongodb import direct
from tests.support.databases.systems import running
from tests.support.harness.deadline import until


def service(kind: str, *addresses: str) -> Target:
    nodes = [{"name": f"n{number}", "address": address} for number, address in enumerate(addresses, 1)]
    return Target.from_dict({"name": "db", "kind": kind, "nodes": nodes})


def kinds(target: Target, leader: str) -> list[Kind]:
    return [follower.kind for follower in follower_kinds.followers_of(target, leader).values()]


def test_a_redis_replica_with_priority_0():
    server = valkey.Server()
    server.start()
    try:
        target = service("redis", "127.0.0.1:1", f"127.0.0.1:{server.port}", "127.0.0.1:2")
        with redis.Redis(port=server.port) as client:
            client.replicaof("127.0.0.1", "1")
            assert kinds(target, "n1") == [Kind.ORDINARY, Kind.UNKNOWN]
            client.config_set("replica-priority", 0)
        assert kinds(target, "n1") == [Kind.PRIORITY_ZERO, Kind.UNKNOWN]
    finally:
        server.kill()


@pytest.mark.systems
def test_a_postgres_standby_that_is_synchronous_or_delayed():
    with postgres.running_pair() as pair:
        leader, standby = pair.roles()

        def configure(name: str, setting: str) -> None:
            pair.order(name, f"ALTER SYSTEM SET {setting}", "SELECT pg_reload_conf()")

        name = pair.ask(leader, "SELECT application_name FROM pg_stat_replication")
        configure(leader, f"synchronous_standby_names = '\"{name}\"'")
        until(lambda: kinds(pair.target, leader) == [Kind.SYNCHRONOUS])
        configure(leader, "synchronous_standby_names = ''")
        configure(standby, "recovery_min_apply_delay = '1h'")
        until(lambda: kinds(pair.target, leader) == [Kind.DELAYED])
        assert follower_kinds.delayed_followers(pair.target)[standby].delay == 3600

        pair.order(leader, "CREATE TABLE late ()")
        written = pair.ask(leader, "SELECT pg_current_wal_lsn()::text")
        until(lambda: pair.ask(standby, f"SELECT pg_last_wal_receive_lsn() >= '{written}'"))
        # After a start, too, the standby waits for its delay without a receiver.
        os.kill(pair.ask(standby, "SELECT pid FROM pg_stat_wal_receiver"), signal.SIGTERM)
        until(lambda: not pair.streams(standby))
        assert {node.name: node.role for node in checks.check(pair.target).nodes}[standby] == "follower"


@pytest.mark.systems
def test_a_mariadb_replica_that_is_semi_synchronous_or_delayed(tmp_path):
    with mysql.running_pair("mariadb", tmp_path) as pair:
        pair.form()
        target = pair.target(mysql.ROOT)
        source, replica = (node.name for node in target.nodes)
        change = "STOP SLAVE; SET GLOBAL rpl_semi_sync_slave_enabled = {}; CHANGE MASTER TO MASTER_DELAY = {}; START SLAVE"
        mysql.sql(pair.replica, change.format("OFF", 600))
        assert follower_kinds.followers_of(target, source) == {replica: Follower(Kind.DELAYED, delay=600)}
        mysql.sql(pair.replica, change.format("ON", 0))
        until(lambda: kinds(target, source) == [Kind.SYNCHRONOUS])


@pytest.mark.systems
def test_the_members_of_a_mongodb_replica_set(tmp_path):
    system = Mongodb(arbiter=True)
    need(system.missing())
    with contextmanager(running)(system, tmp_path) as cluster:
        target = service("mongodb", *(f"{node.host}:{node.port}" for node in cluster.nodes))
        assert follower_kinds.resolve_selectors(["quorum", "follower:arbiter"], target, "n1") == [
            "n1",
            "n2",
            "n3",
        ]

        def reconfigure(**options: object) -> bool:
            with suppress(PyMongoError), direct(target.nodes[0].address) as client:
                config = client.admin.command("replSetGetConfig")["config"]
                config["members"][1] |= options
                return bool(client.admin.command("replSetReconfig", config, force=True))
            return False

        for options, expected in [
            ({"priority": 0}, Follower(Kind.PRIORITY_ZERO)),
            ({"hidden": True}, Follower(Kind.HIDDEN)),
            ({"votes": 0}, Follower(Kind.NON_VOTING, votes=False)),
            ({"secondaryDelaySecs": 600}, Follower(Kind.DELAYED, votes=False, delay=600)),
        ]:
            until(lambda options=options: reconfigure(**options))
            until(lambda expected=expected: follower_kinds.followers_of(target, "n1")["n2"] == expected)


@pytest.fixture
def with_learner(tmp_path):
    """An etcd of one voter and one learner."""
    system = Etcd(nodes=1)
    need(system.missing())
    with contextmanager(running)(system, tmp_path) as cluster:
        voter = f"{cluster.nodes[0].host}:{cluster.nodes[0].port}"
        client, peer = (f"http://127.0.0.1:{port}" for port in ports.choose(2))
        request = json.dumps({"peerURLs": [peer], "isLearner": True}).encode()
        with urllib.request.urlopen(f"http://{voter}/v3/cluster/member/add", request) as answer:
            members = json.load(answer)["members"]
        options = {
            "name": "learner",
            "listen-client-urls": client,
            "advertise-client-urls": client,
            "listen-peer-urls": peer,
            "initial-advertise-peer-urls": peer,
            "initial-cluster-state": "existing",
            "initial-cluster": ",".join(f"{m.get('name', 'learner')}={m['peerURLs'][0]}" for m in members),
        }
        argv = [ETCD.get(), *(f"--{name}={value}" for name, value in options.items())]
        with subprocess.Popen(argv, cwd=tmp_path, stderr=subprocess.DEVNULL) as learner:
            try:
                target = service("etcd", client.removeprefix("http://"), voter)
                until(lambda: kinds(target, "n2") == [Kind.LEARNER])
                assert not checks.unreachable(target, with_faults=False)
                yield target
            finally:
                learner.kill()


@pytest.mark.systems
async def test_an_etcd_learner_is_named_and_gets_no_operations(with_learner):
    assert (await etcd_membership.read(with_learner.nodes[0])).role == "learner"
    dataset = EtcdClient().open(with_learner, DataSpec("register", "test", placement="rotate"))
    await dataset.prepare()
    async with dataset.session(0) as session:
        for value in range(3):
            await session.call(Call("write", value, "key"))
            assert session.asked == "n2"
