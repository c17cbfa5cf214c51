"""A member of a MongoDB replica set names the others without a login."""

from contextlib import suppress

from engine.errors import EngineError
from engine.probes.membership import Membership, with_delay
from engine.stores.mongodb.protocol import Mongodb, ServerError
from engine.target import Node
from engine.wire import Lost, WireError


async def read(node: Node) -> Membership:
    try:
        with Mongodb(node.host, node.port, node.connection, logs_in=False) as client:
            hello = await client.hello()
    except ServerError as error:
        raise Lost(str(error)) from None
    if not hello.replica_set:
        return Membership()
    members = sorted({*hello.members, *await _configured_members(node)})
    return Membership(
        with_delay(f"hidden {hello.role}" if hello.hidden else hello.role, hello.delay),
        tuple(member for member in members if member != hello.me),
        "The members of the replica set elect the leader.",
        cluster=hello.replica_set,
        cluster_name=hello.replica_set,
        node_id=hello.me,
        own_addresses=(hello.me,),
    )


async def _configured_members(node: Node) -> list[str]:
    """Returns all members, including hidden ones, or [] if the user lacks the role clusterMonitor."""
    with suppress(WireError, EngineError), Mongodb(node.host, node.port, node.connection) as client:
        config = await client.replica_set_config()
        return [member["host"] for member in config["members"]]
    return []
