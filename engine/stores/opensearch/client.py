import asyncio
import re
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field, replace
from typing import ClassVar

from engine.clients import LIFETIME, Client, Dataset, Failed, Session, Unknown, Unsupported, outcome
from engine.clients.shared.over_http import HttpSession
from engine.clients.shared.places import DataPlace
from engine.formats.json_object import Json
from engine.parameters import param
from engine.records.calls import Answer, Call, DataSpec
from engine.stores.opensearch.client_options import api_of
from engine.stores.opensearch.protocol import ODD, Api, ErrorStatus
from engine.stores.opensearch.reading import (
    FIELD,
    NO_INDEX,
    PAGE,
    VALUE,
    read_all,
    read_copies,
    read_key,
    read_shard,
)
from engine.stores.opensearch.replicas import Routing, Shard, find_shards, refuse_segment_replication
from engine.target import Node, Target
from engine.wire import Lost, WireError

PREFIX = "chaosboard-"  # of the name of each test index
MARK = "chaosboard_expires"  # in the `_meta` of a test index: when a later run may delete it, in Unix seconds
_MARKED = "chaosboard_index"  # beside MARK: the name of the index, which a copy does not have
MAX_NAME = 200  # characters; the server allows 255 bytes
MAX_USUAL_SHARDS = 16  # of a test index by default, and of those that get writes of their own
ATTEMPT_TIMEOUT = 4.0  # seconds after which the next node is asked to create or delete the index
ID_TIMEOUT = 1.5  # seconds for a node to tell its ID
SETTLE_TIMEOUT = 6.0  # seconds from the start of the setup, for which it waits for the replicas
ACKNOWLEDGE = "2s"  # for which the manager waits until all nodes know of a new or deleted index
# The settings that `like` copies: those that decide whether a write survives, and how soon a shard is replaced.
COPIED = re.compile(
    r"index\.(number_of_(shards|replicas)|auto_expand_replicas|refresh_interval|replication\.type"
    r"|(translog|write|unassigned|routing\.allocation\.(include|exclude|require))\..+"
    r"|routing\.allocation\.total_shards_per_node)"
)


@dataclass(frozen=True)
class Opensearch(Client):
    """One document for each element, in a test index of OpenSearch or Elasticsearch.

    A read refreshes the index, and fails unless every shard answers. Settings that are not given are those of `like`,
    or else the cluster's defaults.
    """

    number_of_shards: int | None = param(
        None, help="Primary shards of the test index. Default: one for each data node.", least=1, most=1024
    )
    number_of_replicas: int | None = param(None, help="Replicas of each shard.", least=0, most=32)
    durability: str | None = param(
        None,
        choices=("request", "async"),
        help="index.translog.durability. async acknowledges writes before they are on disk.",
    )
    like: str = param("", help="Existing index whose shard, replica and translog settings are copied.")
    settings: Json = param({}, help="More index settings, as in {translog.sync_interval: 30s}.")
    keep: bool = param(False, help="Keep the test index for a day after the run.")

    keeps: ClassVar[frozenset[str]] = frozenset({"set"})
    replicas: ClassVar[str] = "the cluster chooses the shard copies for a search, so leave read_from out"
    _usage_reader: ClassVar[str] = "engine.stores.opensearch.usage:OpensearchReader"

    def __post_init__(self) -> None:
        if re.search(r'[\s/\\?#"<>|%*,]|^_', self.like):
            raise ValueError(f"like: {self.like!r} is not the name of one index; write it like orders")

    def open(self, target: Target, use: DataSpec) -> Dataset:
        dataset = _Dataset(target, use, self)
        dataset.kept = f"index {dataset.index}" if self.keep else ""
        return dataset

    def given_settings(self) -> Json:
        named = {
            "index.number_of_shards": self.number_of_shards,
            "index.number_of_replicas": self.number_of_replicas,
            "index.auto_expand_replicas": None if self.number_of_replicas is None else "false",
            "index.translog.durability": self.durability,
        }
        more = {
            f"index.{name.removeprefix('index.')}": value
            for name, value in _flatten_settings(self.settings).items()
        }
        return more | {name: value for name, value in named.items() if value is not None}


def _flatten_settings(settings: Json, prefix: str = "") -> Json:
    """Flattens nested settings into dotted names, so that both spellings override each other."""
    flat: Json = {}
    for name, value in settings.items():
        flat |= (
            _flatten_settings(value, f"{prefix}{name}.")
            if isinstance(value, dict)
            else {f"{prefix}{name}": value}
        )
    return flat


@dataclass(eq=False)
class _Dataset(Dataset):
    options: Opensearch
    sent: set[int] = field(default_factory=set, init=False)  # each element that may be in the index
    alias: str = ""  # that writes go to; see `_add_alias`
    shard: Shard | None = None  # that has the whole set; the workload's own set spreads over all shards
    first_node: int = 0  # the position of the node that the client 0 tries first
    _shard_count: int = field(default=1, init=False)
    _began: float = field(default=0.0, init=False)  # the first attempt of the setup

    @property
    def index(self) -> str:
        name = re.sub(r"[^a-z0-9_-]", "-", self.use.prefix.lower())
        return PREFIX + name.removeprefix(PREFIX)[-MAX_NAME:]

    def session(self, number: int, *, last: bool = False) -> "_Session":
        nodes = [api_of(node, 2) for node in self.target.nodes]
        return _Session(self.target, nodes, self.place(self.first_node + number), self)

    def leader_options(self) -> dict[str, str]:
        return {"index": self.index}

    async def serving(self) -> list[str]:
        return [node.name for node in self.target.nodes]

    async def holders(self) -> list[str]:
        nodes = self.target.nodes
        async with _api_for_reading(self._next_node()) as api:
            routing = await Routing.read(api, self.index)
        ids = await asyncio.gather(*map(_id_of, nodes))
        return [node.name for node, its in zip(nodes, ids, strict=True) if routing.may_have_copy(its)]

    async def other_shards(self) -> dict[str, Dataset]:
        """Returns a dataset for each shard, written at its primary's node, so only that node's failure counts."""
        if self._shard_count == 1:
            return {}
        nodes = self.target.nodes
        try:
            async with _api_for_reading(self._next_node()) as api:
                shards = await find_shards(api, self.index, min(self._shard_count, MAX_USUAL_SHARDS))
        except Unsupported:
            return {}
        ids = await asyncio.gather(*map(_id_of, nodes))
        use = replace(self.use, placement="failover")
        return {
            f"number {shard.number}": replace(self, use=use, shard=shard, first_node=ids.index(shard.primary))
            for shard in shards
            if shard.primary in ids
        }

    async def replica(self, node: str) -> Session:
        async with _api_for_reading(self.target.node(node)) as api:
            await refuse_segment_replication(api, self.index)
            preferences = (await Routing.read(api, self.index)).preferences(await api.node_id())
        return _Replica(self.target.node(node), self.index, preferences)

    async def prepare(self) -> None:
        self._began = self._began or time.monotonic()
        await self._at_next_node(self._create, ATTEMPT_TIMEOUT)
        with suppress(Failed, Unknown):  # without an alias, a deleted index still shows as lost writes
            await self._at_next_node(self._add_alias, self._began + SETTLE_TIMEOUT - time.monotonic())
        with suppress(Failed, Unknown):  # a replica that has no node never starts, and the run shows that
            await self._at_next_node(self._settle, self._began + SETTLE_TIMEOUT - time.monotonic())

    def data_place(self) -> DataPlace:
        return DataPlace(f"the index `{self.index}`", f"DELETE /{self.index}")

    async def remove(self) -> None:
        if not self.kept:
            await self._at_next_node(lambda api: _delete(api, self.index), ATTEMPT_TIMEOUT)

    def _next_node(self) -> Node:
        return self.target.nodes[next(self.attempts) % len(self.target.nodes)]

    async def _at_next_node(self, act: Callable[[Api], Awaitable[None]], timeout: float) -> None:
        try:
            async with asyncio.timeout(timeout), api_of(self._next_node(), 1) as api:
                await act(api)
        except WireError as error:
            raise outcome(error) from None
        except TimeoutError:
            raise Unknown(f"no answer within {timeout:g} s") from None
        except (LookupError, TypeError, AttributeError):
            raise Unknown(ODD) from None

    async def _create(self, api: Api) -> None:
        settings = await self._settings_to_copy(api) | self.options.given_settings()
        if "index.number_of_shards" not in settings:
            data_nodes = (await api.health())["number_of_data_nodes"]
            settings["index.number_of_shards"] = min(max(data_nodes, 1), MAX_USUAL_SHARDS)
        self._shard_count = int(settings["index.number_of_shards"])
        body = {
            "settings": settings | {"index.max_result_window": PAGE},
            "mappings": {
                "_meta": {MARK: int(time.time()) + LIFETIME, _MARKED: self.index},
                "properties": {FIELD: {"type": "long"}, VALUE: {"type": "long"}},
            },
        }
        try:
            await api.ask("PUT", f"/{self.index}", body, timeout=ACKNOWLEDGE, wait_for_active_shards="0")
        except ErrorStatus as error:
            if error.type != "resource_already_exists_exception":  # by an earlier attempt
                raise

    async def _add_alias(self, api: Api) -> None:
        """Adds the alias that writes require, so that a write can't re-create a deleted index."""
        alias = f"{self.index}-writes"
        if (await api.ask("PUT", f"/{self.index}/_alias/{alias}", timeout=ACKNOWLEDGE)).get("acknowledged"):
            self.alias = alias

    async def _settings_to_copy(self, api: Api) -> Json:
        """Returns the durability settings of the index `like`. For an alias, it takes the last index by name."""
        if not self.options.like:
            return {}
        indexes = await api.ask("GET", f"/{self.options.like}/_settings", flat_settings="true")
        settings = indexes[max(indexes, default="")]["settings"]
        return {name: value for name, value in settings.items() if COPIED.fullmatch(name)}

    async def _settle(self, api: Api) -> None:
        """Waits for the shards, and deletes the indexes of runs that died."""
        wait = f"{SETTLE_TIMEOUT:g}s"
        await api.health(
            self.index, wait_for_status="yellow", wait_for_no_initializing_shards="true", timeout=wait
        )
        marked = await api.ask("GET", f"/{PREFIX}*/_mapping", filter_path="*.mappings._meta.chaosboard_*")
        for name, index in marked.items():
            meta = index["mappings"]["_meta"]
            is_own = name.startswith(PREFIX) and MARK in meta and meta.get(_MARKED, name) == name
            if is_own and meta[MARK] < time.time():
                await _delete(api, name)


async def _delete(api: Api, index: str) -> None:
    try:
        await api.ask("DELETE", f"/{index}", timeout=ACKNOWLEDGE)
    except ErrorStatus as error:
        if error.type != NO_INDEX:
            raise


@asynccontextmanager
async def _api_for_reading(node: Node) -> AsyncIterator[Api]:
    """Yields the node's API, and turns its errors into Failed, or Unsupported for a missing right."""
    try:
        async with api_of(node, 1) as api:
            yield api
    except WireError as error:
        is_denied = isinstance(error, ErrorStatus) and error.type == "security_exception"
        raise (Unsupported if is_denied else Failed)(str(error)) from None
    except (LookupError, TypeError, ValueError):
        raise Failed(ODD) from None


async def _id_of(node: Node) -> str | None:
    try:
        async with asyncio.timeout(ID_TIMEOUT), _api_for_reading(node) as api:
            return await api.node_id()
    except (Failed, TimeoutError):
        return None


@dataclass(eq=False)
class _Replica(Session):
    """Reads the node's own shards, and the primaries of the other shards."""

    node: Node
    index: str
    preferences: list[str]

    async def call(self, call: Call) -> Answer:
        self.asked = self.node.name
        async with _api_for_reading(self.node) as api:
            if call.key:
                return Answer(await read_key(api, self.index, call.key, self.preferences))
            return Answer(await read_copies(api, self.index, self.preferences))

    async def close(self) -> None:
        """Does nothing, since each read closes its own connection."""


@dataclass(eq=False)
class _Session(HttpSession[Api]):
    dataset: _Dataset

    async def call(self, call: Call) -> Answer:
        with self.next_node() as api:
            return await (self._read(api, call.key) if call.f == "read" else self._write(api, call))

    async def _write(self, api: Api, call: Call) -> Answer:
        """Writes one document. Any error but a refused login is Unknown, since the node may have retried it."""
        if not call.key:
            self.dataset.sent.add(call.value)
        name, document = call.key or str(call.value), {VALUE if call.key else FIELD: call.value}
        query = {"require_alias": "true"} if self.dataset.alias else {}
        if shard := self.dataset.shard:
            name, document = shard.id_of(call.value), {}  # which the workload's searches pass over
            query["routing"] = shard.routing
        try:
            path = f"/{self.dataset.alias or self.dataset.index}/_doc/{name}"
            answer = await api.ask("PUT", path, document, **query)
            if answer.get("result") not in ("created", "updated"):
                raise Lost(ODD)
        except ErrorStatus as error:
            if error.type == "illegal_argument_exception":  # Elasticsearch before 7.10 lacks `require_alias`
                self.dataset.alias = ""
            refused = error.status == 401 or (error.status, error.type) == (403, "security_exception")
            raise (Failed if refused else Unknown)(str(error)) from None
        return Answer(call.value)

    async def _read(self, api: Api, key: str | None) -> Answer:
        try:
            if key:
                return Answer(await read_key(api, self.dataset.index, key))
            if shard := self.dataset.shard:
                return Answer(await read_shard(api, self.dataset.index, shard, self.dataset.sent))
            return Answer(await read_all(api, self.dataset.index, set(self.dataset.sent)))
        except WireError as error:
            raise Failed(str(error)) from None
        except (LookupError, TypeError, ValueError, AttributeError):
            raise Failed(ODD) from None
        except asyncio.CancelledError:
            raise Failed("no answer in time") from None
