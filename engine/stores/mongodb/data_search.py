"""Looks for passes in the newest documents of each collection of MongoDB."""

from collections.abc import AsyncIterator, Sequence
from contextlib import suppress

import orjson

from engine.formats.json_object import Json
from engine.journeys.recording.effects.parts import Place, Trace, cells, why_not_lasting
from engine.journeys.sending import Failure
from engine.stores.mongodb.protocol import Mongodb, ServerError
from engine.target import Target
from engine.wire import WireError

MAX_DATABASES = 10
MAX_COLLECTIONS = 200  # of each database
MAX_DOCUMENTS = 500  # of each collection


async def places(service: Target, traces: Sequence[Trace]) -> AsyncIterator[Place]:
    """Yields the collections that contain a journey's test IDs. Raises Failure if no primary can be read."""
    why = "no node is the primary"
    for node in service.nodes:
        with Mongodb(node.host, node.port, node.connection) as client:
            try:
                if not (await client.hello()).writable:
                    continue
                listed = await client.ask({"listDatabases": 1, "nameOnly": True, "authorizedDatabases": True})
                names = [one["name"] for one in listed["databases"]]
                names.sort(key=lambda name: name != node.connection.database)
                for name in [n for n in names if n not in ("admin", "config", "local")][:MAX_DATABASES]:
                    async for place in _in_database(client, service.name, name, traces):
                        yield place
            except WireError as error:
                why = str(error)
            else:
                return
    raise Failure(why)


async def _in_database(
    client: Mongodb, service: str, database: str, traces: Sequence[Trace]
) -> AsyncIterator[Place]:
    command = {"listCollections": 1, "nameOnly": True, "authorizedCollections": True}
    listed = (await client.ask(command, database))["cursor"]["firstBatch"]
    for name in [one["name"] for one in listed if one.get("type") != "view"][:MAX_COLLECTIONS]:
        with suppress(ServerError):  # a collection that can't be read is no place for an effect
            newest = {"sort": {"$natural": -1}, "limit": MAX_DOCUMENTS, "batchSize": MAX_DOCUMENTS}
            reply = await client.ask({"find": name, **newest, "singleBatch": True}, database)
            documents = reply["cursor"]["firstBatch"]
            found = [(".".join(path), value) for document in documents for path, value in cells(document)]
            for trace in traces:
                if field := trace.best_field(found):
                    query = f"{name} {orjson.dumps(_pipeline(field, trace, found)).decode()}"
                    effect = {"service": service, "database": database, "mongodb": query, **trace.keys}
                    why_not = await _why_not_lasting_collection(client, database, name)
                    yield Place(name, f"collection {name} of {service}", effect, why_not)
                    break


def _pipeline(field: str, trace: Trace, found: Sequence[tuple[str, object]]) -> list[Json]:
    """Returns the pipeline that reads a field's values, with each element of a list as its own entry."""
    values = [value for name, value in found if name == field and trace.within(value)]
    stages: list[Json] = [{"$unwind": f"${field}"}] if isinstance(values[0], list) else []
    if isinstance(values[0], str) and not (trace.by or trace.is_number):
        stages.append({"$match": {field: {"$regex": "{prefix}", "$options": "i"}}})
    return [*stages, {"$project": {"_id": 0, field: 1}}]


async def _why_not_lasting_collection(client: Mongodb, database: str, name: str) -> str:
    indexes = (await client.ask({"listIndexes": name}, database))["cursor"]["firstBatch"]
    if any("expireAfterSeconds" in index for index in indexes):
        return "its documents expire"
    with suppress(ServerError):
        reply = await client.ask({"listCollections": 1, "filter": {"name": name}}, database)
        if any(one.get("options", {}).get("capped") for one in reply["cursor"]["firstBatch"]):
            return "it keeps only the newest documents"
    return why_not_lasting(name)
