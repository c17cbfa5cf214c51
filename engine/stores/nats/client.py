import asyncio
import secrets
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, ClassVar, TypeVar

import orjson

from engine.clients import (
    LIFETIME,
    Behind,
    Client,
    Dataset,
    Failed,
    Session,
    Unknown,
    Unsupported,
    first_line,
)
from engine.clients.shared.places import DataPlace
from engine.clients.shared.versioned_keys import CONFLICT, Entry, VersionedKeys
from engine.parameters import param
from engine.records.calls import Answer, Call, DataSpec, Place
from engine.records.updated_keys import elements_among
from engine.stores.nats.protocol import LOGIN_REFUSED, connect_once, read_greeting
from engine.stores.nats.stream import Stream
from engine.target import Node, Target
from engine.wire import WRONG_PASSWORD, WireError, reason

CONNECT_TIMEOUT = 1.0  # seconds
ADMIN_TIMEOUT = 5.0  # seconds to create or delete a bucket
NO_TIMEOUT = 3600  # seconds; the caller has a timeout of its own
# JetStream's codes for a message that it refused before replication: no leader, too large, sealed.
# Not 10077 or 10023, which a leader sends when its own copy fails, while the replicas may have stored theirs.
NOT_STORED = (10008, 10009, 10054, 10109)
NO_MESSAGE = 10037  # the status 404 also stands for a stream that is not found
BARRIER = "final-read"  # the key that the last session writes
T = TypeVar("T")


@dataclass(frozen=True)
class Nats(Client):
    """Keys in a JetStream bucket of their own. Revisions are versions.

    The leader of the bucket's stream answers reads. Reads from replicas are direct reads. Compare-and-set, append
    and add read first, then write only if the revision is unchanged.
    """

    replicas_of: int = param(3, help="Number of replicas of the key-value bucket.", least=1, most=5)
    storage: str = param("file", choices=("file", "memory"), help="Where the servers store the bucket.")
    persist_mode: str = param(
        "default",
        choices=("default", "async"),
        help="With async, a write is acknowledged before it is in a file. Needs NATS 2.12 and one replica.",
    )
    keeps: ClassVar[frozenset[str]] = frozenset({"register", "cas-register", "kv", "set", "counter"})
    libraries: ClassVar[tuple[str, ...]] = ("nats",)
    _usage_reader: ClassVar[str] = "engine.stores.nats.usage:NatsReader"
    _library: ClassVar[str] = "engine.stores.nats.application:NatsPy"

    def open(self, target: Target, use: DataSpec) -> Dataset:
        return _Dataset(target, use, self)


@dataclass(eq=False)
class _Dataset(Dataset):
    client: Nats
    servers: dict[str, str] = field(default_factory=dict)  # the `server_name` of each node that has answered

    @property
    def bucket(self) -> str:
        return "".join(c if c.isalnum() or c in "-_" else "_" for c in self.use.prefix)

    @property
    def stream(self) -> str:
        return f"KV_{self.bucket}"

    def session(self, number: int, *, last: bool = False) -> "_Session":
        return _Session(self, self.place(number), from_replicas=self.from_replicas(last), last=last)

    def leader_options(self) -> dict[str, str]:
        return {"stream": self.stream}

    async def serving(self) -> list[str]:
        """Returns all nodes, since each server forwards requests to the stream."""
        await asyncio.gather(*map(self._learn_name, self.target.nodes))  # while all nodes are up
        return [node.name for node in self.target.nodes]

    async def _learn_name(self, node: Node) -> None:
        with suppress(TimeoutError, WireError, ValueError):
            async with asyncio.timeout(CONNECT_TIMEOUT):
                if node.name not in self.servers and (name := (await read_greeting(node)).get("server_name")):
                    self.servers[node.name] = str(name)

    async def holders(self) -> list[str]:
        nodes = await self.serving()
        async with self.session(next(self.attempts)) as session:
            members = await session.at_stream(Stream.members)
        return [node for node in nodes if node not in self.servers or self.servers[node] in members]

    async def replica(self, node: str) -> Session:
        """Returns a session on one server's own copy. A last key, written first, marks the copy's end."""
        await self._learn_name(self.target.node(node))
        server, last = self.servers.get(node, ""), f"{BARRIER}-{secrets.token_hex(4)}"
        async with _Session(self, self.pinned_to(node)) as session:
            member = (await session.at_stream(Stream.members)).get(server)
            if member is None:
                raise Failed("the stream's leader does not list it")
            if not member.get("current"):
                raise Behind("the stream's leader does not list it as current")
            await session.put(last, 1)
        return _Replica(self, node, last)

    async def prepare(self) -> None:
        from nats.js.api import KeyValueConfig, StorageType

        async def create(context: Any) -> None:
            config = KeyValueConfig(
                bucket=self.bucket,
                history=1,
                ttl=LIFETIME,
                replicas=self.client.replicas_of,
                storage=StorageType(self.client.storage),
                direct=self.use.read_from == "replicas",
            )
            await context.create_key_value(config)
            if self.client.persist_mode == "async":
                await _make_async(context, self.stream)

        await self._administer(create)

    def data_place(self) -> DataPlace:
        return DataPlace(f"the bucket `{self.bucket}`", f"nats kv del {self.bucket}")

    async def remove(self) -> None:
        from nats.js.errors import NotFoundError

        async def delete(context: Any) -> None:
            with suppress(NotFoundError):  # an earlier attempt deleted it
                await context.delete_key_value(self.bucket)

        await self._administer(delete)

    async def _administer(self, act: Callable[[Any], Awaitable[Any]]) -> None:
        import nats

        async with self.session(next(self.attempts)) as session:
            try:
                await session.await_unless_denied(
                    act((await session.connected()).jetstream(timeout=ADMIN_TIMEOUT))
                )
            except (nats.errors.Error, OSError) as error:
                raise Unknown(_error_text(error)) from None


async def _make_async(context: Any, stream: str) -> None:
    """Re-creates the stream with async persistence, which nats-py's buckets lack and no update can set."""
    from nats.js.api import PersistMode

    config = (await context.stream_info(stream)).config
    await context.delete_stream(stream)
    created = await context.add_stream(config.evolve(persist_mode=PersistMode.ASYNC))
    if created.config.persist_mode != PersistMode.ASYNC:
        await context.delete_stream(stream)
        raise Failed("persist_mode: async needs NATS 2.12")


class _Denied(Failed):
    """The login may not publish to the subject of a request."""


class _NoResponder(Failed):
    """No stream took a message: it has no leader, or it is gone."""


class _Session(VersionedKeys):
    dataset: _Dataset

    def __init__(
        self, dataset: _Dataset, place: Place, *, from_replicas: bool = False, last: bool = False
    ) -> None:
        self.dataset = dataset
        self.place = place
        self.from_replicas = from_replicas
        self.last = last
        self.connections: dict[int, Any] = {}  # by the number of the node
        self.changing = False  # the operation may have changed something
        self.current = 0  # the number of the node
        self.denial: asyncio.Timeout | None = None  # ends the running request
        self.last_error = Exception()  # that the library reported apart from any request

    async def call(self, call: Call) -> Answer:
        self.changing = False
        self.place.next()
        try:
            if self.last and call.f in ("read", "get"):
                return await self._read_unless_gone(call)
            return await self.await_unless_denied(self.perform(call))
        except asyncio.CancelledError:
            self._forget()
            if self.changing:
                raise
            raise Failed("no answer in time, and nothing was sent") from None

    async def await_unless_denied(self, request: Awaitable[T]) -> T:
        """Awaits the request. Raises _Denied if the server reports a missing permission, as no answer follows."""
        self.denial = asyncio.timeout(None)
        try:
            async with self.denial:
                return await request
        except TimeoutError:
            if not self.denial.expired():
                raise
            raise _Denied(first_line(self.last_error)) from None
        finally:
            self.denial = None

    async def _on_error(self, error: Exception) -> None:
        self.last_error = error
        if self.denial and not self.denial.expired() and "permissions violation for publish" in str(error):
            self.denial.reschedule(0)

    async def at_stream(self, act: Callable[[Stream], Awaitable[T]]) -> T:
        """Runs `act` on the workload's stream. Raises Failed, or Unsupported if the login lacks a right."""
        import nats

        try:
            return await self.await_unless_denied(act(Stream(await self.connected(), self.dataset.stream)))
        except _Denied as denied:
            raise Unsupported(str(denied)) from None
        except (nats.errors.Error, OSError) as error:
            raise Failed(_error_text(error)) from None

    async def _read_unless_gone(self, call: Call) -> Answer:
        try:
            return await self.await_unless_denied(self._read_last(call))
        except _NoResponder:
            await self.at_stream(Stream.members)  # raises Gone
            raise

    async def _read_last(self, call: Call) -> Answer:
        """Makes the final read after a barrier write, which a deposed leader can't acknowledge."""
        try:
            revision = await self.put(BARRIER, 1)
        except Unknown as unknown:
            raise Failed(str(unknown)) from None
        finally:
            self.changing = False
        answer = await self.do_read(call)
        if (await self.get(BARRIER)).version < revision:
            raise Failed("a deposed leader of the stream answers reads")
        return answer

    async def connected(self) -> Any:
        """Returns a connection to the current node, which never reconnects by itself. Raises Failed."""
        import nats

        number = self.current = self.place.at
        node = self.dataset.target.nodes[number]
        self.asked = node.name
        if number not in self.connections or self.connections[number].is_closed:
            try:
                self.connections[number] = await connect_once(
                    node, self._on_error, connect_timeout=CONNECT_TIMEOUT
                )
            except (nats.errors.Error, OSError, TimeoutError) as error:
                self.place.failed()
                cause = self.last_error if isinstance(error, nats.errors.NoServersError) else error
                if LOGIN_REFUSED in str(cause):
                    raise Failed(WRONG_PASSWORD.quoting(LOGIN_REFUSED)) from None
                raise Failed(reason(cause)) from None
        return self.connections[number]

    def _forget(self) -> None:
        """Closes the current connection, and moves on to the next node."""
        self.place.failed()
        if connection := self.connections.pop(self.current, None):
            task = asyncio.get_running_loop().create_task(connection.close())
            task.add_done_callback(lambda task: task.cancelled() or task.exception())

    async def _bucket(self, *, direct: bool = False) -> Any:
        """Returns a handle of the bucket without asking the server for it."""
        from nats.js.kv import KeyValue

        name, context = self.dataset.bucket, self._jetstream(await self.connected())
        return KeyValue(name, f"KV_{name}", f"$KV.{name}.", context, direct=direct)

    def _jetstream(self, connection: Any) -> Any:
        return connection.jetstream(timeout=NO_TIMEOUT)

    async def get(self, name: str, *, latest: bool = False) -> Entry:
        import nats

        try:
            entry = await (await self._bucket(direct=self.from_replicas and not latest)).get(name)
        except nats.js.errors.KeyNotFoundError as error:
            if getattr(error.__context__, "err_code", None) not in (None, NO_MESSAGE):
                raise Failed(_error_text(error.__context__)) from None
            return Entry()
        except (nats.errors.Error, OSError) as error:
            self._forget()
            raise Failed(_error_text(error)) from None
        return Entry(orjson.loads(entry.value), int(entry.revision))

    async def put_if(self, name: str, value: Any, read: Entry) -> int:
        return await self.put(name, value, read.version)

    async def put(self, name: str, value: Any, revision: int | None = None) -> int:
        """Writes a key and returns its new revision. Raises Failed if a given `revision` is outdated."""
        import nats

        bucket, data = await self._bucket(), orjson.dumps(value)
        self.changing = True
        try:
            if revision is None:
                return int(await bucket.put(name, data))
            return int(await bucket.update(name, data, last=revision))
        except nats.js.errors.KeyWrongLastSequenceError:
            raise Failed(CONFLICT) from None
        except nats.js.errors.APIError as error:
            self.place.failed()
            raise (Failed if error.err_code in NOT_STORED else Unknown)(_error_text(error)) from None
        except nats.js.errors.NoStreamResponseError as error:  # it reached no stream
            self.place.failed()
            raise _NoResponder(_error_text(error)) from None
        except (nats.errors.Error, OSError) as error:
            self._forget()
            raise Unknown(_error_text(error)) from None

    async def list_elements(self) -> list[int]:
        import nats

        try:
            names = await self._keys()
        except nats.js.errors.NoKeysError:
            return []
        except (nats.errors.Error, OSError) as error:
            self._forget()
            raise Failed(_error_text(error)) from None
        return elements_among(name for name in names if not name.startswith(BARRIER))

    async def _keys(self) -> set[str]:
        if self.from_replicas:
            return set(await (await self._bucket(direct=True)).keys())
        return await self._keys_of_leader()

    async def _keys_of_leader(self) -> set[str]:
        """Lists the keys at the stream's leader. The library's own listing may be served by any replica."""
        from nats.js.errors import APIError

        connection, keys = await self.connected(), set[str]()
        while True:
            request = orjson.dumps({"subjects_filter": ">", "offset": len(keys)})
            reply = await connection.request(
                f"$JS.API.STREAM.INFO.{self.dataset.stream}", request, NO_TIMEOUT
            )
            info = orjson.loads(reply.data)
            if "error" in info:
                raise APIError(**info["error"])
            if "cluster" in info and not info["cluster"].get("leader"):
                raise Failed("the stream has no leader")
            page = {subject.rpartition(".")[2] for subject in info["state"].get("subjects") or ()}
            if page <= keys or len(keys | page) >= info.get("total", 0):
                return keys | page
            keys |= page

    async def close(self) -> None:
        for connection in self.connections.values():
            try:
                async with asyncio.timeout(CONNECT_TIMEOUT):
                    await connection.close()
            except Exception:  # it is given up in any case
                continue
        self.connections.clear()


class _Replica(_Session):
    """Answers reads from one server's own copy, which it fetches once, up to the key `last_key`."""

    def __init__(self, dataset: _Dataset, node: str, last_key: str) -> None:
        super().__init__(dataset, dataset.pinned_to(node))
        self.server = dataset.servers[node]
        self.last_key = last_key
        self.values: dict[str, bytes] = {}

    async def call(self, call: Call) -> Answer:
        if not self.values:
            self.values = await self.at_stream(lambda stream: stream.copy_on(self.server, self.last_key))
        return Answer((await self.do_read(call)).value)

    async def get(self, name: str, *, latest: bool = False) -> Entry:
        return Entry(orjson.loads(self.values.get(name) or b"null"))

    async def _keys(self) -> set[str]:
        return set(self.values)


def _error_text(error: Any) -> str:
    """Returns JetStream's own description and code of the error, or else its first line."""
    code = getattr(error, "err_code", None)
    return f"{error.description} ({code})" if code else first_line(error)
