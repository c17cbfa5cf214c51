"""Spreads a test collection over the shards behind a mongos, and finds a key that leads to each shard."""

from typing import Any, NamedTuple

from engine.formats.json_object import Json
from engine.target import split_address

SHARD_KEY = "shard"
MAX_KEYS = 500  # that are tried to reach all shards


class Shard(NamedTuple):
    name: str
    key: int  # a value of SHARD_KEY that puts a document on this shard
    primary: str  # its address


async def spread_over_shards(database: Any, collection: str) -> list[Shard]:
    """Shards an empty collection by a hashed key, and returns a key for each shard. Raises pymongo's errors."""
    namespace = f"{database.name}.{collection}"
    await database.client.admin.command("shardCollection", namespace, key={SHARD_KEY: "hashed"})
    count, found = len(await _explain(database, collection, {})), dict[str, Shard]()
    for key in range(MAX_KEYS):
        (plan,) = await _explain(database, collection, {SHARD_KEY: key})
        found.setdefault(plan["shardName"], Shard(plan["shardName"], key, _primary_address(plan)))
        if len(found) == count:
            break
    return sorted(found.values())


async def _explain(database: Any, collection: str, query: Json) -> list[Json]:
    """Returns the plan of each shard that the query would go to. This needs no right to read the cluster's layout."""
    answer = await database.command(
        "explain", {"find": collection, "filter": query}, verbosity="queryPlanner"
    )
    return list(answer["queryPlanner"]["winningPlan"]["shards"])


def _primary_address(plan: Json) -> str:
    """Returns the address of the shard's server that answered, by its replica set name if that is clear."""
    host, port = plan["serverInfo"]["host"], plan["serverInfo"]["port"]
    members = plan["connectionString"].rpartition("/")[2].split(",")
    on_port = [member for member in members if split_address(member)[1] == port]
    on_host = [member for member in on_port if split_address(member)[0].partition(".")[0] == host]
    fitting = on_host or on_port
    return str(fitting[0]) if len(fitting) == 1 else f"{host}:{port}"
