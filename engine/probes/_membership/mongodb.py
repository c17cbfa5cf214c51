"""A member of a MongoDB replica set names the others without a login."""

from engine.probes._membership import Membership
from engine.target import Node
from engine.wire import Lost
from engine.wire.mongodb import Mongodb, ServerError


async def read(node: Node) -> Membership:
    try:
        with Mongodb(node.host, node.port, node.connection, logs_in=False) as client:
            hello = await client.hello()
    except ServerError as error:
        raise Lost(str(error)) from None
    if not hello.replica_set:
        return Membership()
    return Membership(
        hello.role,
        tuple(member for member in hello.members if member != hello.me),
        "The members of the replica set elect the leader.",
        cluster=hello.replica_set,
        node_id=hello.me,
        own_addresses=(hello.me,),
    )
