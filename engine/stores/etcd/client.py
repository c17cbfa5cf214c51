import asyncio
import math
import shlex
from base64 import b64decode, b64encode
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import compress
from typing import Any, ClassVar

import orjson

from engine.clients import (
    EVERYTHING,
    LIFETIME,
    Behind,
    Client,
    Dataset,
    Failed,
    Session,
    Unknown,
    Unsupported,
    changing_nothing,
)
from engine.clients.shared.over_http import HttpSession
from engine.clients.shared.places import DataPlace
from engine.clients.shared.versioned_keys import CONFLICT, Entry, VersionedKeys
from engine.formats.json_object import Json
from engine.records.calls import (
    BUSY,
    FENCED,
    INSUFFICIENT,
    MISMATCH,
    NOT_HOLDER,
    Answer,
    Call,
    DataSpec,
    Place,
)
from engine.records.updated_keys import elements_among
from engine.stores.etcd.protocol import OF_LEARNER, describe_error, etcd_client
from engine.target import Node, Target
from engine.wire import WireError
from engine.wire.http import Http

# In messages about a change that etcd did not make. Not "database space exceeded": that write may be stored.
REFUSALS = (
    "no leader",
    "proposal dropped",
    "too many requests",
    "request is too large",
    "requested lease not found",
    "user name is empty",
    "permission denied",
)
CATCH_UP_WAIT = 1.5  # seconds for a linearizable read, before its member counts as behind
STATUS_WAIT = 1.5  # seconds for a member to tell whether it is a learner


@dataclass(frozen=True)
class Etcd(Client):
    """Keys in etcd, under a prefix of their own.

    Versions are etcd's revisions. Reads from replicas are etcd's serializable reads, which return a member's local
    state. Append, add, transfer and transactions read first, then write only if nothing has changed. Otherwise they fail.
    """

    keeps: ClassVar[frozenset[str]] = EVERYTHING | {"lock"}
    _has_leases: ClassVar[bool] = True
    _usage_reader: ClassVar[str] = "engine.stores.etcd.usage:EtcdReader"

    def open(self, target: Target, use: DataSpec) -> Dataset:
        return _Dataset(target, use)


@dataclass(eq=False)
class _Dataset(Dataset):
    """All keys share one lease, so that etcd deletes them if this process dies."""

    lease: str = ""
    learners: frozenset[str] = frozenset()  # they serve no clients

    @property
    def prefix(self) -> str:
        return f"{self.use.prefix}/"

    def session(self, number: int, *, last: bool = False) -> "_Session":
        voters = self._voters()
        place = Place(len(voters), number, self.use.placement)
        return self._session(voters, place, from_replicas=self.from_replicas(last))

    def _voters(self) -> tuple[Node, ...]:
        return (
            tuple(node for node in self.target.nodes if node.name not in self.learners) or self.target.nodes
        )

    def _session(self, nodes: tuple[Node, ...], place: Place, *, from_replicas: bool) -> "_Session":
        members = [etcd_client(node, connections=2) for node in nodes]
        return _Session(replace(self.target, nodes=nodes), members, place, self, from_replicas)

    async def serving(self) -> list[str]:
        return [node.name for node in self._voters()]

    async def replica(self, node: str) -> Session:
        """Returns a session at one member once a linearizable read shows that it has caught up. Raises Behind."""
        request = {"key": self.key("")}
        async with self._session_at(node) as session:
            await session.post("/v3/kv/range", {**request, "serializable": True})
            try:
                async with asyncio.timeout(CATCH_UP_WAIT):
                    await session.post("/v3/kv/range", request)
            except (Failed, Unknown, TimeoutError) as error:
                if OF_LEARNER in str(error):
                    raise Unsupported("it is a learner. Promote it to have it compared") from None
                raise Behind("it has not caught up with the leader") from None
        return self._session_at(node)

    def _session_at(self, node: str) -> "_Session":
        return self._session(self.target.nodes, self.pinned_to(node), from_replicas=True)

    async def prepare(self) -> None:
        are_learners = await asyncio.gather(*map(_is_learner, self.target.nodes))
        self.learners = frozenset(node.name for node in compress(self.target.nodes, are_learners))
        self.lease = str((await self._ask_any("/v3/lease/grant", {"TTL": LIFETIME}))["ID"])
        for key, value in self.use.given.items():
            await self._ask_any("/v3/kv/put", self.put(key, value))

    def data_place(self) -> DataPlace:
        return super().data_place()._replace(command=shlex.join(["etcdctl", "del", "--prefix", self.prefix]))

    async def remove(self) -> None:
        await self._ask_any("/v3/kv/deleterange", self.all_keys())
        with suppress(Failed):  # an earlier attempt revoked it, or else it expires
            await self._ask_any("/v3/lease/revoke", {"ID": self.lease})

    async def _remove_abandoned(self, operations: int) -> None:
        """Removes a dead run's keys and the lease that they name. Without keys, the lease just expires."""
        first = await self._ask_any("/v3/kv/range", {**self.all_keys(), "limit": 1})
        for kv in first.get("kvs", ()):
            self.lease = kv.get("lease", "0")
            await self.remove()

    def all_keys(self) -> Json:
        end = self.prefix[:-1] + chr(ord(self.prefix[-1]) + 1)
        return {"key": _encode_key(self.prefix), "range_end": _encode_key(end)}

    def key(self, name: object) -> str:
        return _encode_key(f"{self.prefix}{name}")

    def put(self, name: object, value: Any) -> Json:
        return {
            "key": self.key(name),
            "value": _encode_value(value),
            "lease": self.lease,
        }

    async def _ask_any(self, path: str, body: Json) -> Json:
        """Sends the request to one member after another until one answers, so it must be safe to repeat."""
        async with self.session(0) as session:
            session.place.placement = "failover"
            for _ in self.target.nodes[1:]:
                try:
                    return await session.post(path, body)
                except (Failed, Unknown):
                    continue
            return await session.post(path, body)


async def _is_learner(node: Node) -> bool:
    try:
        async with asyncio.timeout(STATUS_WAIT), etcd_client(node, connections=1) as client:
            return await client.is_learner()
    except (WireError, TimeoutError):
        return False


@dataclass(eq=False)
class _Session(HttpSession[Http], VersionedKeys):
    dataset: _Dataset
    from_replicas: bool  # reads are serializable ones: what the member itself has
    lock_lease: str = ""  # of the lock that this session took last

    async def call(self, call: Call) -> Answer:
        return await self.perform(call)

    async def do_read(self, call: Call) -> Answer:
        if self.dataset.use.what == "bank":
            return Answer(await self._balances())
        return await super().do_read(call)

    async def do_cas(self, call: Call) -> Answer:
        old, new = call.value
        same = {"key": self.dataset.key(call.key), "target": "VALUE", "value": _encode_value(old)}
        put = {"request_put": self.dataset.put(call.key, new)}
        answer = await self.post("/v3/kv/txn", {"compare": [same], "success": [put]})
        if not answer.get("succeeded"):
            raise Failed(MISMATCH)
        return Answer(call.value, _revision(answer))

    # Sets, queues, accounts

    async def list_elements(self) -> list[int]:
        return elements_among(
            map(self._name_of, await self._read_all_keys({"keys_only": True}, latest=False))
        )

    async def _balances(self) -> Json:
        return {self._name_of(kv): _value(kv) for kv in await self._read_all_keys({}, latest=False)}

    def _name_of(self, kv: Json) -> str:
        return b64decode(kv["key"])[len(self.dataset.prefix) :].decode()

    async def do_transfer(self, call: Call) -> Answer:
        source, to, amount = (call.value[name] for name in ("from", "to", "amount"))
        accounts = await self._get_all([source, to], latest=True)
        source_balance, to_balance = accounts[source][0], accounts[to][0]
        if source_balance < amount:
            raise Failed(INSUFFICIENT)
        revisions = {name: revision for name, (_, revision) in accounts.items()}
        await self._put_if_same(revisions, {source: source_balance - amount, to: to_balance + amount})
        return Answer(call.value)

    async def do_enqueue(self, call: Call) -> Answer:
        await self.post("/v3/kv/put", self.dataset.put(call.value, call.value))
        return Answer(call.value)

    async def do_dequeue(self, call: Call) -> Answer:
        first = {"limit": 1, "sort_order": "ASCEND", "sort_target": "CREATE"}
        kvs = await self._read_all_keys(first, latest=True)
        if not kvs:
            return Answer(None)
        compare = {"key": kvs[0]["key"], "target": "MOD", "mod_revision": kvs[0]["mod_revision"]}
        await self._change_if([compare], [{"request_delete_range": {"key": kvs[0]["key"]}}])
        return Answer(_value(kvs[0]))

    async def do_drain(self, call: Call) -> Answer:
        """Reads and deletes all elements in one transaction."""
        in_order = {"sort_order": "ASCEND", "sort_target": "CREATE"}
        if self.from_replicas:  # see `Dataset.replica`
            return Answer([_value(kv) for kv in await self._read_all_keys(in_order, latest=False)])
        every = self.dataset.all_keys()
        read = {"request_range": {**every, **in_order}}
        answer = await self.post("/v3/kv/txn", {"success": [read, {"request_delete_range": every}]})
        return Answer([_value(kv) for kv in answer["responses"][0]["response_range"].get("kvs", ())])

    # Transactions

    async def do_txn(self, call: Call) -> Answer:
        """Reads all its keys at one revision, and writes only if none of them has changed since."""
        writes = any(f != "r" for f, _, _ in call.value)
        current = await self._get_all(list(dict.fromkeys(key for _, key, _ in call.value)), latest=writes)
        values: Json = {key: value for key, (value, _) in current.items()}
        done, changed = [], Json()
        for f, key, value in call.value:
            if f != "r":
                changed[key] = values[key] = [*(values[key] or ()), value] if f == "append" else value
            done.append([f, key, values[key] if f == "r" else value])
        if changed:
            await self._put_if_same({key: revision for key, (_, revision) in current.items()}, changed)
        return Answer(done)

    # Locks

    async def do_acquire(self, call: Call) -> Answer:
        """Creates the lock's key with a new lease. The revision of that change is the fencing token."""
        if (await self.get("lock", latest=True)).version:
            raise Failed(BUSY)
        lease = await self.post("/v3/lease/grant", {"TTL": math.ceil(call.value["lease"])})
        self.lock_lease = lease["ID"]
        put = {"request_put": self.dataset.put("lock", call.value["client"]) | {"lease": self.lock_lease}}
        answer = await self.post("/v3/kv/txn", {"compare": [self._lock_created_at(0)], "success": [put]})
        if not answer.get("succeeded"):
            await self.post("/v3/lease/revoke", {"ID": self.lock_lease})
            raise Failed(BUSY)
        return Answer({"token": _revision(answer), "lease": call.value["lease"]})

    async def do_release(self, call: Call) -> Answer:
        delete = {"request_delete_range": {"key": self.dataset.key("lock")}}
        await self._change_if([self._lock_created_at(call.value["token"])], [delete], NOT_HOLDER)
        with suppress(Failed, Unknown):  # the lease also expires by itself
            await self.post("/v3/lease/revoke", {"ID": self.lock_lease})
        return Answer(call.value)

    async def do_update(self, call: Call) -> Answer:
        fence = [self._lock_created_at(call.value["token"])] if call.value["fenced"] else []
        await self._change_if(fence, [{"request_put": self.dataset.put(call.key, call.value["to"])}], FENCED)
        return Answer(call.value)

    def _lock_created_at(self, revision: int) -> Json:
        """Returns a transaction condition: the lock's key was created at `revision`, or is missing for 0."""
        return {"key": self.dataset.key("lock"), "target": "CREATE", "create_revision": str(revision)}

    # Requests

    async def get(self, name: str, *, latest: bool = False) -> Entry:
        return Entry(*_first_entry(await self._read_range({"key": self.dataset.key(name)}, latest=latest)))

    async def put(self, name: str, value: Any) -> int:
        return _revision(await self.post("/v3/kv/put", self.dataset.put(name, value)))

    async def put_if(self, name: str, value: Any, read: Entry) -> int:
        return await self._put_if_same({name: read.version}, {name: value})

    async def _read_all_keys(self, options: Json, *, latest: bool) -> list[Json]:
        answer = await self._read_range({**self.dataset.all_keys(), **options}, latest=latest)
        return list(answer.get("kvs", ()))

    async def _read_range(self, request: Json, *, latest: bool) -> Json:
        serializable = self.from_replicas and not latest
        return await self._post_read("/v3/kv/range", {**request, "serializable": serializable})

    async def _get_all(self, names: list[str], *, latest: bool) -> dict[str, tuple[Any, int]]:
        """Reads the keys in one transaction, and maps each name to (value, revision)."""
        serializable = self.from_replicas and not latest
        reads = [
            {"request_range": {"key": self.dataset.key(name), "serializable": serializable}} for name in names
        ]
        answer = await self._post_read("/v3/kv/txn", {"success": reads})
        return {
            name: _first_entry(response["response_range"])
            for name, response in zip(names, answer["responses"], strict=True)
        }

    async def _put_if_same(self, revisions: dict[str, int], changed: dict[Any, Any]) -> int:
        """Puts `changed` and returns the new revision. Raises Failed if a key is not at its revision any more."""
        compare = [
            {"key": self.dataset.key(name), "target": "MOD", "mod_revision": str(revision)}
            for name, revision in revisions.items()
        ]
        puts = [{"request_put": self.dataset.put(name, value)} for name, value in changed.items()]
        return await self._change_if(compare, puts)

    async def _change_if(self, compare: list[Json], changes: list[Json], refusal: str = CONFLICT) -> int:
        answer = await self.post("/v3/kv/txn", {"compare": compare, "success": changes})
        if not answer.get("succeeded"):
            raise Failed(refusal)
        return _revision(answer)

    async def _post_read(self, path: str, body: Json) -> Json:
        """Sends a request that changes nothing, so its errors are Failed and never Unknown."""
        with changing_nothing():
            return await self.post(path, body)

    async def post(self, path: str, body: Json) -> Json:
        """Sends the request to the member whose turn it is. Raises Failed or Unknown."""
        with self.next_node() as member:
            answer = await member.request("POST", path, orjson.dumps(body))
            return _parse(answer.status, answer.body)


def _parse(status: int, body: bytes) -> Json:
    try:
        data = orjson.loads(body)
    except orjson.JSONDecodeError:
        data = None
    if not isinstance(data, dict):
        raise Unknown(f"status {status}, and not a response from an etcd member")
    if status != 200:
        message = str(data.get("message") or data.get("error"))
        sure = any(word in message for word in REFUSALS)
        raise (Failed if sure else Unknown)(describe_error(status, body) if status in (400, 401) else message)
    return data


def _revision(answer: Json) -> int:
    return int(answer["header"]["revision"])


def _first_entry(answer: Json) -> tuple[Any, int]:
    """Returns (value, revision) of the answer's first key, or (None, 0) if it has none."""
    kvs = answer.get("kvs", ())
    return (_value(kvs[0]), int(kvs[0]["mod_revision"])) if kvs else (None, 0)


def _value(kv: Json) -> Any:
    return orjson.loads(b64decode(kv["value"]))


def _encode_value(value: Any) -> str:
    return b64encode(orjson.dumps(value)).decode()


def _encode_key(key: str) -> str:
    return b64encode(key.encode()).decode()
