"""What needs no server: URLs, roles, the meaning of errors, and the text of effects."""

import asyncio
import re
import struct
from typing import Any

import bson
import pytest
from pymongo import errors

from engine import kinds
from engine.assessment.plans import planning
from engine.clients import Failed, Unknown
from engine.errors import BadInput, Refused
from engine.experiment import journeys
from engine.formats.json_object import Json
from engine.parameters import build
from engine.probes import View
from engine.records.calls import Call, DataSpec
from engine.records.samples import Status
from engine.stores.mongodb.client import Mongodb as Client
from engine.stores.mongodb.connections import _nodes_for_preference
from engine.stores.mongodb.operations import outcome
from engine.stores.mongodb.probe import Mongodb as Probe
from engine.stores.mongodb.protocol import Hello, message
from engine.target import Node, Target
from engine.target.connection import Connection, from_url
from tests.support.servers.tcp_server import serving

SET = {"setName": "rs0", "hosts": ["a:1", "b:1"], "arbiters": ["c:1"], "primary": "a:1"}
PRIMARY = {
    **SET,
    "me": "a:1",
    "isWritablePrimary": True,
    "electionId": bson.ObjectId("7fffffff0000000000000003"),
}
SECONDARY = {**SET, "me": "b:1", "secondary": True}
ARBITER = {**SET, "me": "c:1", "arbiterOnly": True}
HIDDEN = {**SECONDARY, "me": "d:1", "hidden": True}
MONGOS = {"isWritablePrimary": True, "msg": "isdbgrid"}


def member(hello: dict[str, Any], *, old: bool = False) -> Any:
    """A server that gives this answer to every command. An `old` one does not know `hello`."""

    async def handler(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while head := await reader.read(4):
            command = bson.decode((await reader.readexactly(int.from_bytes(head, "little") - 4))[17:])
            unknown = {"ok": 0, "code": 59, "errmsg": "no such command"}
            body = bson.encode(unknown if old and "hello" in command else {**hello, "ok": 1})
            writer.write(struct.pack("<iiiiIB", 21 + len(body), 7, 1, 2013, 0, 0) + body)

    return serving(handler)


@pytest.mark.parametrize(
    ("hello", "status", "view"),
    [
        (PRIMARY, Status.OK, View("a:1", "a:1", 3)),
        (SECONDARY, Status.STANDBY, View("b:1", "a:1")),
        (ARBITER, Status.STANDBY, View("c:1", "a:1")),
        (HIDDEN, Status.STANDBY, View("d:1", "a:1")),
        ({**SECONDARY, "primary": "b:1"}, Status.STANDBY, View("b:1", None)),  # elected, and catching up
        ({**SET, "me": "b:1"}, Status.BAD, View("b:1", "a:1")),  # rolling back
    ],
)
@pytest.mark.parametrize("old", [False, True])
async def test_each_member_has_its_role_and_the_name_of_its_set(hello, status, view, old) -> None:
    async with member(hello, old=old) as port:
        session = Probe().session(Node("n1", f"127.0.0.1:{port}"))
        assert (await session.look()).status is status
        assert (await session.view(), await session.cluster()) == (view, "rs0 a:1 b:1 c:1")
        await session.close()


async def test_a_mongos_takes_writes_and_is_no_leader() -> None:
    async with member(MONGOS) as port:
        session = Probe().session(Node("n1", f"127.0.0.1:{port}"))
        assert (await session.look()).ok
        assert ((await session.view()).leader, await session.cluster()) == (None, "")
        await session.close()


@pytest.mark.slow
@pytest.mark.parametrize("hello", [MONGOS, PRIMARY], ids=["routers", "replica set"])
async def test_an_assessment_of_routers_expects_no_leader_and_lists_the_shards_as_not_tested(
    hello: Json,
) -> None:
    async with member(hello) as first, member(hello) as second:
        nodes = (Node("n1", f"127.0.0.1:{first}"), Node("n2", f"127.0.0.1:{second}"))
        target = Target("orders", nodes, "mongodb")
        plan = await asyncio.to_thread(planning.plan, target, [target])
    reason = "The shards and config servers behind orders get no faults."
    assert (reason in [gap.reason for gap in plan.not_tested]) == (hello is MONGOS)
    assert plan.store.has_leader == (hello is PRIMARY)
    between_nodes = {"leader-partition", "leader-slow"}  # which are gaps here, for lack of a driver
    assert between_nodes.isdisjoint(gap.question for gap in plan.not_tested) == (hello is MONGOS)


async def test_a_member_of_another_replica_set_fails_its_check() -> None:
    async with member(PRIMARY) as port:
        node = Node("n1", f"127.0.0.1:{port}", connection=Connection(options={"replicaSet": "rs1"}))
        assert (await Probe().session(node).look()).error == "it is in the replica set rs0, not in rs1"


async def test_a_workload_names_the_primary_that_the_service_lacks() -> None:
    async with member(SECONDARY) as port:
        target = Target("it", (Node("n1", f"127.0.0.1:{port}"),), "mongodb")
        async with Client().open(target, DataSpec("set", "t")).session(0) as session:
            with pytest.raises(Failed, match="the primary a:1 is not a node of the service"):
                await session.call(Call("add", 1))


def test_reads_go_where_a_driver_sends_them() -> None:
    newer = {**PRIMARY, "electionId": bson.ObjectId("7fffffff0000000000000004")}
    hellos = dict(enumerate(map(Hello.of, (PRIMARY, SECONDARY, ARBITER, HIDDEN, newer))))
    assert [_nodes_for_preference(hellos, mode) for mode in ("primary", "secondary", "nearest")] == [
        [4],
        [1],
        [4, 1],
    ]
    assert _nodes_for_preference({1: hellos[1]}, "primary") == []
    assert _nodes_for_preference({1: hellos[1]}, "primaryPreferred") == [1]
    assert _nodes_for_preference({0: Hello.of(MONGOS), 1: Hello.of(MONGOS)}, "secondary") == [0, 1]


def reply(code: int, **more: Any) -> dict[str, Any]:
    return {"ok": 0, "code": code, "errmsg": "no", **more}


@pytest.mark.parametrize(
    ("error", "sent", "meaning"),
    [
        (errors.ServerSelectionTimeoutError("no"), 0, Failed),
        (errors.AutoReconnect("no"), 0, Failed),
        (errors.AutoReconnect("no"), 1, Unknown),
        (errors.ServerSelectionTimeoutError("no"), 1, Unknown),  # of the second attempt to commit
        (errors.NotPrimaryError("no", reply(10107)), 1, Failed),
        (errors.NotPrimaryError("no", reply(10107)), 2, Unknown),
        (errors.NotPrimaryError("no", reply(11602)), 1, Unknown),
        (errors.WriteConcernError("no", 10107, reply(10107)), 1, Unknown),
        (errors.OperationFailure("no", 251, reply(251)), 1, Failed),
        (errors.OperationFailure("no", 251, reply(251, writeConcernError={"code": 64})), 1, Unknown),
        (errors.OperationFailure("no", 8, reply(8)), 1, Unknown),
    ],
)
def test_only_a_write_that_was_not_sent_or_was_rejected_has_failed(error, sent, meaning) -> None:
    found = outcome(error, sent)
    assert (type(found), str(found)) == (meaning, "no")


def test_a_url_gives_the_connection() -> None:
    query = "replicaSet=rs0&authsource=users&w=1&TLS=true&tlsInsecure=true&tlsCAFile=/ca.pem&maxPoolSize=5"
    assert from_url(f"mongodb://app:p%40ss@db/shop?{query}") == (
        "mongodb",
        "db:27017",
        {
            "user": "app",
            "password": "p@ss",
            "database": "shop",
            "tls": True,
            "verify": False,
            "ca": "/ca.pem",
            "options": {"replicaSet": "rs0", "authSource": "users", "w": "1"},
        },
    )
    assert from_url("mongodb://db:1/?ssl=false")[2] == {}


def test_each_host_of_a_url_is_a_node() -> None:
    target = Target.from_dict(
        {"name": "db", "nodes": [{"address": "mongodb://a,b:2,[::1]:3/?replicaSet=rs0"}]}
    )
    assert (target.kind, [node.address for node in target.nodes]) == (
        "mongodb",
        ["a:27017", "b:2", "[::1]:3"],
    )


@pytest.mark.parametrize(
    ("url", "why"),
    [
        ("mongodb+srv://cluster.example.org/", "List the members"),
        ("mongodb://db/?tls=yes", "neither true nor false"),
        ("mongodb://db/?tlsCRLFile=/x", "tlsCRLFile is not read"),
    ],
)
def test_a_url_that_can_not_be_followed_is_refused(url: str, why: str) -> None:
    with pytest.raises(ValueError, match=why):
        from_url(url)


def test_the_client_has_the_concerns_of_the_url_unless_it_has_its_own() -> None:
    def documents(own: dict[str, Any], **options: str) -> Any:
        target = Target("it", (Node("n1", "127.0.0.1:1"),), "mongodb", connection=Connection(options=options))
        return build(Client, own).open(target, DataSpec("set", "t")).documents

    assert documents({}).write_concern == {"w": None, "j": None}
    assert documents({}, w="1", journal="true").write_concern == {"w": 1, "j": True}
    assert documents({"w": "majority", "journal": False}, w="1", journal="true").write_concern == {
        "w": "majority",
        "j": False,
    }
    assert documents({}, readPreference="secondary").read_preference == "secondary"
    for options in ({"w": "0"}, {"readPreference": "any"}, {"readConcernLevel": "strong"}):
        with pytest.raises(Refused):
            documents({}, **options)
    with pytest.raises(BadInput, match="acknowledges no write"):
        build(Client, {"w": 0})


def test_the_knock_is_a_command_that_changes_nothing() -> None:
    assert kinds.facts_of("mongodb").knock.message == message({"isMaster": 1})


def journey(query: str) -> dict[str, Any]:
    steps = [{"post": "/orders", "json": {"ref": "{mark}"}}]
    return {
        "name": "order",
        "steps": steps,
        "effects": [{"name": "stored", "service": "db", "mongodb": query}],
    }


def test_an_effect_keeps_its_query() -> None:
    query = 'orders {"ref": {"$regex": "^{prefix}"}}'
    assert journeys.read(journey(query)).to_dict()["effects"][0]["mongodb"] == query


@pytest.mark.parametrize(
    ("query", "why"),
    [
        ('orders [{"$out": "copy"}]', "Remove the stage $out"),
        ('orders [{"$match": {}}, {"$merge": "copy"}]', "Remove the stage $merge"),
        ("db.orders.find({})", "Write a collection"),
        ("orders {state: paid}", "filter in JSON"),
        ("orders 7", "filter in JSON"),
    ],
)
def test_an_effect_only_reads(query: str, why: str) -> None:
    with pytest.raises(BadInput, match=re.escape(why)):
        journeys.read(journey(query))
