"""The demo's Sentinels: their place on the map, and the setting that gets worse between two runs."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

import redis

from engine.stores.redis.valkey.lab import MASTER, SENTINELS
from engine.target import TargetDocument

SETTING = "down-after-milliseconds"
DEFAULT = 30_000
OF_STORE = {"valkey demo": "valkey demo sentinels", "shop demo queue": "shop demo sentinel"}


def add_sentinel_dependencies(documents: list[TargetDocument]) -> list[TargetDocument]:
    """Makes Sentinels a dependency of the store that they watch, so that both are in one application."""
    return [
        {**document, "depends_on": [sentinels], "optional": [sentinels]}
        if (sentinels := OF_STORE.get(document["name"]))
        else document
        for document in documents
    ]


@contextmanager
def slow_to_fail_over(documents: list[TargetDocument]) -> Iterator[None]:
    """Sets the Sentinels' failure timeout to Valkey's slow default for the block, and then restores it."""
    service = next(document for document in documents if document["name"].endswith(SENTINELS))
    with ExitStack() as stack:
        for node in service["nodes"]:
            sentinel = stack.enter_context(
                redis.Redis.from_url(f"redis://{node['address']}", socket_timeout=5)
            )
            stack.callback(sentinel.sentinel_set, MASTER, SETTING, sentinel.sentinel_master(MASTER)[SETTING])
            sentinel.sentinel_set(MASTER, SETTING, DEFAULT)
        yield
