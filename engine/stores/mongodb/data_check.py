"""Effects in MongoDB: a collection, which a filter or a pipeline in JSON may follow."""

import asyncio

from engine.formats.json_object import Json
from engine.journeys import Effect
from engine.journeys.sending import Failure
from engine.journeys.stores import CONNECT_TIMEOUT, PRIMARY, NotRead, Reading
from engine.stores.mongodb.protocol import Mongodb, database_of
from engine.target import Node
from engine.wire import WireError

WRITING = ("$out", "$merge")  # stages; the server allows them only at the top level
EXPECTED = 'Write a collection, and optionally a filter in JSON, as in orders {"state": "paid"}.'


def why_not_valid(query: str) -> str:
    try:
        _parse(query)
    except ValueError as error:
        return str(error)
    return ""


def _parse(query: str) -> tuple[str, list[Json]]:
    """Splits a query into its collection and an aggregation pipeline. Raises ValueError."""
    from bson import json_util
    from bson.errors import BSONError

    collection, *rest = query.split(maxsplit=1)
    if any(sign in collection for sign in "({[$"):
        raise ValueError(EXPECTED)
    try:
        given = json_util.loads(rest[0]) if rest else []
    except (ValueError, TypeError, RecursionError, BSONError):
        raise ValueError(EXPECTED) from None
    pipeline = [{"$match": given}] if isinstance(given, dict) else given
    if not isinstance(pipeline, list) or not all(isinstance(stage, dict) for stage in pipeline):
        raise ValueError(EXPECTED)
    if writing := next((name for stage in pipeline for name in stage if name in WRITING), ""):
        raise ValueError(f"A data check must be read-only. Remove the stage {writing}.")
    return collection, pipeline


async def read(effect: Effect, node: Node) -> Reading:
    """Runs the effect's query on a primary, and returns (rank, documents). A newer term ranks higher."""
    with Mongodb(node.host, node.port, node.connection) as client:
        try:
            hello = await asyncio.wait_for(client.hello(), CONNECT_TIMEOUT)
            if not hello.writable:
                raise NotRead(f"{node.name} is not the primary: {hello.why_not_writable}")
            database = effect.database or database_of(node.connection)
            collection, pipeline = _parse(effect.query)
            return PRIMARY + (hello.term or 0), await client.aggregate(database, collection, pipeline)
        except (WireError, TimeoutError) as error:
            raise Failure(str(error) or f"no answer within {CONNECT_TIMEOUT} s") from None
