"""Which Redis servers hold a run's keys, and whether one of them has caught up with the primary."""

from engine.clients import Behind, Failed, Unsupported
from engine.clients.shared.following import Goals
from engine.stores.redis.leader_claims import Poll
from engine.stores.redis.protocol import Redis, ServerError
from engine.stores.redis.replies import replica_endpoints
from engine.stores.redis.role import Info, info, is_forbidden
from engine.target import join_address
from engine.wire import WireError


def nodes_with_other_data(poll: Poll, primary: str) -> set[str]:
    """Returns the nodes that don't share the primary's data: Sentinels, other primaries and their replicas."""
    stream = poll.infos[primary].get("master_replid")
    return {
        name
        for name, its in poll.infos.items()
        if its and stream and its.get("master_replid") != stream and its.get("master_link_status") != "down"
    }


def replica_addresses(primary: Info) -> list[str]:
    return [join_address(host, port) for host, port in replica_endpoints(primary)]


async def require_caught_up(name: str, replica: Redis, primary: Redis, goals: Goals[int]) -> None:
    """Raises Behind, Unsupported or Failed unless the replica has the primary's replication ID and offset."""
    source, own = await _read_progress(primary), await _read_progress(replica)
    if own.get("run_id", name) == source.get("run_id"):
        return
    if own["role"] == "master":
        raise Failed("it is a primary too, and does not follow the leader")
    goal = goals.keep(name, source["master_replid"], int(source["master_repl_offset"]))
    if own["master_replid"] != source["master_replid"] or own["master_link_status"] != "up":
        raise Behind("it has not synchronized with the primary")
    if (lag := goal - int(own["slave_repl_offset"])) > 0:
        raise Behind(f"it is {lag:,} bytes behind the primary")
    goals.reached(name)


async def _read_progress(node: Redis) -> Info:
    try:
        return await info(node)
    except (ServerError, WireError) as error:
        if is_forbidden(error):
            raise Unsupported("its progress can't be read. Grant +info to the service's user") from None
        raise Failed(str(error)) from None
