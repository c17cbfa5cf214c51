from collections.abc import Collection, Mapping
from typing import NamedTuple
from urllib.parse import quote

from engine.clients.usage.reader import Reader, Usage, first
from engine.formats.json_object import Json
from engine.formats.text import count
from engine.stores.opensearch.client import PREFIX
from engine.stores.opensearch.client_options import api_of
from engine.stores.opensearch.protocol import Api, ErrorStatus
from engine.stores.opensearch.reading import NO_INDEX
from engine.target import Node

INTERNAL = (PREFIX, ".", "security-auditlog-", "top_queries-")


class Facts(NamedTuple):
    data_nodes: int
    indexes: list[str]
    settings: Json | None  # of `like`: empty if it does not exist, and None if the user may not read them


class OpensearchReader(Reader[Facts]):
    noun = "index"

    async def read(self, node: Node) -> Facts:
        async with api_of(node, 1) as api:
            data_nodes = (await api.health())["number_of_data_nodes"]
            indexes = await _settings(api, "*", "/index.number_of_shards") or {}
            like = await _settings(api, quote(self.like, safe="")) if self.like else None
        return Facts(data_nodes, list(indexes), like and like[max(like)]["settings"])

    def names(self, answer: Facts) -> Collection[str]:
        return [name for name in answer.indexes if not name.startswith(INTERNAL)]

    def usage(self, answers: Mapping[str, Facts]) -> Usage:
        facts = first(answers)
        if facts and facts.settings == {}:
            raise self.unknown_like(facts)
        if facts and facts.settings:
            durability = facts.settings.get("index.translog.durability", "request").lower()
            shards, replicas = (int(facts.settings[f"index.number_of_{of}"]) for of in ("shards", "replicas"))
            return Usage(
                {"like": self.like}, words=self.as_like_has(_describe_settings(shards, replicas, durability))
            )
        replicas = 1 if (facts.data_nodes if facts else len(self.service.nodes)) > 1 else 0
        options = {"number_of_shards": 1, "number_of_replicas": replicas}
        source = "the defaults of a new index" if replicas else "the defaults of a new index on a single node"
        return Usage(options, words=f"{source}: {_describe_settings(1, replicas, 'request')}")


def _describe_settings(shards: int, replicas: int, durability: str) -> str:
    return f"{count(shards, 'shard')}, {count(replicas, 'replica')} and `translog.durability: {durability}`"


async def _settings(api: Api, index: str, only: str = "") -> Json | None:
    """Returns the settings by index name, also for an alias, or None if the user may not read them."""
    try:
        return await api.ask("GET", f"/{index}/_settings{only}", flat_settings="true")
    except ErrorStatus as error:
        if error.status == 403:
            return None
        if error.type in (NO_INDEX, "invalid_index_name_exception"):
            return {}
        raise
