"""Consul is an HTTP service. Its servers get the requests that find the leader and use the key-value store."""

from engine.formats.json_object import Json
from engine.probes.membership import Membership, pages
from engine.target import Node
from engine.target.reported_addresses import address_of

CONNECTION: Json = {
    "path": "/v1/status/leader",
    "leader": {"request": "GET /v1/agent/self", "when": "Stats.consul.leader", "term": "Stats.raft.term"},
    "requests": {
        "write": "PUT /v1/kv/{key}",
        "read": "GET /v1/kv/{key}?consistent",
        "value": "0.Value",
        "encoding": "base64",
        "version": "0.ModifyIndex",
        "cas": "PUT /v1/kv/{key}?cas={version}",
        "list": "GET /v1/kv/{prefix}?keys&consistent",
        "local_read": "GET /v1/kv/{key}?stale",
        "local_list": "GET /v1/kv/{prefix}?keys&stale",
        "remove": "DELETE /v1/kv/{prefix}?recurse",
    },
}


async def read(node: Node) -> Membership:
    """Returns the node's role and its peers' hosts. Consul knows only their Raft ports, not the HTTP ones."""
    agent = await pages.get(node, "/v1/agent/self")
    state = agent["Stats"]["consul"]
    peers = sorted(await pages.get(node, "/v1/status/peers?stale"))
    hosts = tuple(peer.rpartition(":")[0] for peer in peers)
    node_id, port = (
        str(agent["Config"]["NodeID"]),
        agent["DebugConfig"]["HTTPSPort" if node.connection.tls else "HTTPPort"],
    )
    if state["server"] != "true":
        return Membership("agent", cluster="agents", related=hosts, is_helper=True)
    return Membership(
        "leader" if state["leader"] == "true" else "follower",
        hosts,
        "The nodes elect the leader with Raft.",
        cluster=" ".join(peers),
        node_id=node_id,
        own_addresses=(address_of(agent["Member"]["Addr"], port),),
        cluster_name="consul",
        names={node_id: agent["Config"]["NodeName"]},
        size=len(peers),
        connection=CONNECTION,
    )
