"""Reads all documents of a test index, or fails: a search alone may leave out shards and recent writes."""

from collections.abc import Sequence

from engine.clients import Failed, Gone
from engine.formats import text
from engine.formats.json_object import Json
from engine.stores.opensearch.protocol import Api, ErrorStatus
from engine.stores.opensearch.replicas import Shard

FIELD = "element"
VALUE = "value"  # the field of a document that is a key, and not an element
NO_INDEX = "index_not_found_exception"
PAGE = 5000  # documents in one answer


async def read_all(api: Api, index: str, sent: set[int]) -> list[int]:
    """Returns all elements, sorted. Looks up by ID those of `sent` that the search missed. Raises Failed or WireError."""
    await _refresh(api, index)
    found = await _search(api, index)
    missing = {str(element): element for element in sorted(sent.difference(found))}
    return sorted(found + await _get_existing(api, index, missing))


async def read_shard(api: Api, index: str, shard: Shard, sent: set[int]) -> list[int]:
    """Returns those of the `sent` elements that this shard has. Raises Failed or WireError."""
    await _refresh(api, index)
    elements = {shard.id_of(element): element for element in sorted(sent)}
    return await _get_existing(api, index, elements, routing=shard.routing)


async def read_copies(api: Api, index: str, preferences: list[str]) -> list[int]:
    """Returns the sorted elements in the shard copies that `preferences` name. Raises Failed or WireError."""
    await _refresh(api, index)
    found = []
    for preference in preferences:
        found += await _search(api, index, preference=preference)
    return sorted(found)


async def read_key(api: Api, index: str, key: str, preferences: Sequence[str] = ()) -> int | None:
    """Returns the key's value in the shard copies that `preferences` name, or else in any. Raises Failed or WireError.

    Those copies are searched, so `read_copies` must have refreshed them.
    """
    for preference in preferences:
        if values := await _search(api, index, VALUE, {"ids": {"values": [key]}}, preference=preference):
            return values[0]
    if preferences:
        return None
    (document,) = (await api.ask("POST", f"/{index}/_mget", {"ids": [key]}))["docs"]
    if "found" not in document:
        raise Failed("a document could not be read: its shard is not available")
    return int(document["_source"][VALUE]) if document["found"] else None


async def _is_gone(api: Api, index: str) -> bool:
    """Returns whether the cluster's manager says that the index does not exist."""
    try:
        await api.ask("GET", f"/{index}/_settings")
    except ErrorStatus as error:
        return error.type == NO_INDEX
    return False


async def _refresh(api: Api, index: str) -> None:
    """Refreshes the index. Raises Failed unless that reached every active shard copy.

    The refresh itself reports no failure for a shard without a primary, or for a copy that was dropped.

    So it must have reached as many copies as this node would search.
    """
    health = await api.health(index, local="true")
    if health["status"] == "red":
        if not health["active_shards"] and await _is_gone(api, index):
            raise Gone("index")
        raise Failed(f"index {index} is red: a primary shard or the manager is missing")
    shards = (await api.ask("POST", f"/{index}/_refresh"))["_shards"]
    if shards["failed"] or shards["successful"] < health["active_shards"]:
        copies = max(health["active_shards"], shards["successful"] + shards["failed"])
        raise Failed(f"the refresh reached {shards['successful']} of {text.count(copies, 'active shard')}")


async def _search(
    api: Api, index: str, field: str = FIELD, only: Json | None = None, **query: str
) -> list[int]:
    """Returns the field's value in each document. Paging needs no snapshot, as elements are only added."""
    found: list[int] = []
    while True:
        body: Json = {"size": PAGE, "sort": [field], "stored_fields": "_none_", "track_total_hits": False}
        body["query"] = only or {"exists": {"field": field}}
        page = await api.ask(
            "POST",
            f"/{index}/_search",
            body | ({"search_after": found[-1:]} if found else {}),
            allow_partial_search_results="false",
            filter_path="timed_out,_shards,hits.hits.sort",
            **query,
        )
        shards = page["_shards"]
        if page["timed_out"]:
            raise Failed("the search timed out in the cluster")
        if shards["successful"] < shards["total"] or not shards["total"]:
            raise Failed(
                f"the search reached {shards['successful']} of {text.count(shards['total'], 'shard')}"
            )
        hits = page.get("hits", {}).get("hits", ())
        found += [int(hit["sort"][0]) for hit in hits]
        if len(hits) < PAGE:
            return found


async def _get_existing(api: Api, index: str, elements: dict[str, int], **query: str) -> list[int]:
    """Returns those of the elements, given by their IDs, that exist.

    This needs no refresh, after which replicas with segment replication still lag.
    """
    ids, documents = list(elements), list[Json]()
    for start in range(0, len(ids), PAGE):
        body = {"ids": ids[start : start + PAGE]}
        documents += (await api.ask("POST", f"/{index}/_mget", body, _source="false", **query))["docs"]
    if unread := sum("found" not in document for document in documents):
        raise Failed(f"{text.count(unread, 'document')} could not be read: a shard is not available")
    return [
        element for element, document in zip(elements.values(), documents, strict=True) if document["found"]
    ]
