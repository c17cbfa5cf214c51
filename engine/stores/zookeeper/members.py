"""A ZooKeeper server reports its role to srvr. Every client may read the ensemble from /zookeeper/config."""

import re
import struct

from engine.probes.membership import Membership
from engine.target import Node
from engine.target.reported_addresses import address_of
from engine.wire.once import ask

CONFIG = b"/zookeeper/config"
GET_DATA, CLOSE = 4, -11
REQUESTS = (
    struct.pack("!iqiqi16s", 0, 0, 4000, 0, 16, b""),  # opens a session with a timeout of 4 s
    struct.pack("!iii", 1, GET_DATA, len(CONFIG)) + CONFIG + b"\0",
    struct.pack("!ii", 2, CLOSE),
)
SERVER_ID = slice(12, 13)  # in the first answer: the ID of a session begins with that of its server
# As in `server.1=zk1:2888:3888:participant;0.0.0.0:2181`. The address for clients is optional.
SERVER = re.compile(r"server\.\d+=(\[[^]]+\]|[^:\s]+):[^;\s]+(?:;\S*?(\d+)$)?", re.MULTILINE)


async def read(node: Node) -> Membership:
    """Asks the server for its role, and reads the ensemble's members from /zookeeper/config."""
    mode = re.search(
        r"\nMode: (leader|follower|observer)", (await _ask(node, b"srvr")).decode(errors="replace")
    )
    if not mode:
        return Membership()
    answer = await _ask(node, b"".join(struct.pack("!i", len(request)) + request for request in REQUESTS))
    config = answer.decode(errors="replace")
    members = (
        address_of(host.strip("[]"), port) for host, port in SERVER.findall(config) if host != "0.0.0.0"
    )
    return Membership(
        mode[1],
        tuple(members),
        "The servers of the ensemble elect the leader.",
        node_id=answer[SERVER_ID].hex(),
        size=len(SERVER.findall(config)),
    )


async def _ask(node: Node, request: bytes) -> bytes:
    return await ask(node.host, node.port, request, tls=node.connection.context())
