"""The search for the primary, among nodes whose answers are scripted."""

import asyncio

from engine.records.calls import Place
from engine.stores.mongodb import connections as mongodb_members
from engine.stores.mongodb.protocol import Hello
from engine.target import Target


async def test_a_silent_node_does_not_hide_an_election(monkeypatch):
    nodes = [{"name": f"n{port}", "address": f"127.0.0.1:{port}"} for port in (1, 2)]
    members = mongodb_members.Members(Target.from_dict({"name": "db", "kind": "mongodb", "nodes": nodes}))
    roles = iter(["secondary", "secondary", "primary"])

    async def role(wire):
        return Hello(next(roles)) if wire.port == 2 else await asyncio.Future()

    monkeypatch.setattr(mongodb_members, "_ask_role", role)
    monkeypatch.setattr(mongodb_members, "FIND_TIMEOUT", 20.0)
    members.enter()
    try:
        assert await members.pick("primary", Place(2, 0, "failover")) == (1, Hello("primary"))
    finally:
        await members.leave()
