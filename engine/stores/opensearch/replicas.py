"""How to reach each shard of a test index, where its copies are, and which of them stand for one node's data."""

from dataclasses import dataclass
from typing import NamedTuple, Self

from engine.clients import Behind, Failed, Unsupported
from engine.formats.json_object import Json
from engine.stores.opensearch.protocol import ACTIVE, Api

MAX_ROUTINGS = 500  # that are tried to reach all shards


class Shard(NamedTuple):
    number: int
    routing: str  # a value that puts a document into this shard
    primary: str  # the ID of the node that has its primary; "" if there is none

    def id_of(self, element: int) -> str:
        return f"shard-{self.number}-{element}"


async def find_shards(api: Api, index: str, count: int) -> list[Shard]:
    """Returns `count` shards of the index, in their order. Raises WireError."""
    found: dict[int, Shard] = {}
    for routing in map(str, range(MAX_ROUTINGS)):
        (copies,) = (await api.ask("GET", f"/{index}/_search_shards", routing=routing))["shards"]
        for copy in copies:
            if copy["primary"]:
                found.setdefault(copy["shard"], Shard(copy["shard"], routing, copy["node"] or ""))
        if len(found) == count:
            break
    return sorted(found.values())


async def refuse_segment_replication(api: Api, index: str) -> None:
    answer = await api.ask("GET", f"/{index}/_settings", flat_settings="true")
    if answer[index]["settings"].get("index.replication.type") == "SEGMENT":
        raise Unsupported("with segment replication, a replica's searches may lag at any time")


@dataclass(frozen=True)
class Routing:
    """The copies of each shard by its number, as the manager has them."""

    shards: dict[str, list[Json]]

    @classmethod
    async def read(cls, api: Api, index: str) -> Self:
        state = await api.ask("GET", f"/_cluster/state/routing_table/{index}")
        return cls(state["routing_table"]["indices"][index]["shards"])

    def may_have_copy(self, node: str | None) -> bool:
        """Returns whether the node has a replica, or may get one that lost its node. None is an unknown node."""
        replicated = [copy for copies in self.shards.values() if len(copies) > 1 for copy in copies]
        return any(node in (None, copy["node"]) or _awaits_node(copy) for copy in replicated)

    def preferences(self, node: str) -> list[str]:
        """Returns a search preference for each shard: the node's copy, or else the primary. Raises Behind or Failed."""
        if all(copy["node"] != node for copies in self.shards.values() for copy in copies):
            if self.may_have_copy(node):
                raise Behind("no shard is assigned to it yet")
            raise Unsupported("it has no shard of the test index")
        return [f"_shards:{number}|_only_nodes:{self._source(number, node)}" for number in self.shards]

    def _source(self, number: str, node: str) -> str:
        copies = self.shards[number]
        if own := next((copy for copy in copies if copy["node"] == node), None):
            if own["state"] not in ACTIVE:
                raise Behind(f"it is still recovering shard {number}")
            return node
        for copy in copies:
            if copy["primary"] and copy["state"] in ACTIVE:
                return str(copy["node"])
        raise Failed(f"shard {number} has no primary")


def _awaits_node(copy: Json) -> bool:
    """Returns whether the shard copy has lost its node. One that never had a node does not count."""
    return copy["node"] is None and copy["unassigned_info"]["reason"] != "INDEX_CREATED"
