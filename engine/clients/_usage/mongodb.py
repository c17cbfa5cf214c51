from collections.abc import Mapping
from contextlib import suppress
from typing import NamedTuple

from engine.clients import Failed
from engine.clients._usage.reader import Reader, Usage, Volatile, first, words_of
from engine.clients.mongodb import FROM_URL
from engine.json_object import Json
from engine.target import Node
from engine.wire.mongodb import Mongodb, ServerError


class Facts(NamedTuple):
    w: str  # the server's default; "" if the user may not read it
    in_memory: bool


class MongodbReader(Reader[Facts]):
    async def read(self, node: Node) -> Facts:
        with Mongodb(node.host, node.port, node.connection) as server:
            role = (await server.hello()).role
            if role == "arbiter":
                raise Failed("an arbiter knows no users")
            w, in_memory = "1" if role == "standalone" else "", False
            with suppress(ServerError):  # each command needs its own privilege
                defaults = await server.ask({"getDefaultRWConcern": 1})
                w = str(defaults.get("defaultWriteConcern", {}).get("w", 1))
            with suppress(ServerError):
                status = await server.ask({"serverStatus": 1, "metrics": 0, "wiredTiger": 0})
                in_memory = status.get("storageEngine", {}).get("persistent") is False
        return Facts(w, in_memory)

    def usage(self, answers: Mapping[str, Facts]) -> Usage:
        facts = first(answers)
        given = {key: self.url[key] for key in FROM_URL if key in self.url}
        options: Json = {FROM_URL[key]: value for key, value in given.items()}
        default = "the server's default write concern" + (f", `w: {facts.w}`" if facts and facts.w else "")
        words = words_of(
            [f"`{key}: {value}`" for key, value in given.items()], "" if "w" in given else default
        )
        read_from = "leader" if given.get("readPreference", "primary") == "primary" else "replicas"
        if facts and facts.in_memory:
            why = (
                f"{self.service.name} uses the in-memory storage engine, so a node that stops loses its data."
            )
            return Usage(options, read_from, words, Volatile.ANY_NODE, why)
        return Usage(options, read_from, words)
