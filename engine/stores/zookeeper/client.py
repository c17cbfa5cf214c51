import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, ClassVar

import orjson

from engine.clients import Client, Dataset, Failed, Gone, Unknown, first_line
from engine.clients.shared.places import DataPlace
from engine.clients.shared.single_connection import SingleConnection
from engine.clients.shared.versioned_keys import CONFLICT, Entry, VersionedKeys
from engine.records.calls import BUSY, NOT_HOLDER, Answer, Call, DataSpec, Place
from engine.records.updated_keys import elements_among
from engine.stores.zookeeper.client_options import zookeeper_options
from engine.target import Node, Target

SESSION_TIMEOUT = 4.0  # seconds after which ZooKeeper ends a silent session
POLL_INTERVAL = 0.005  # seconds
MAX_TRIES = 3  # to set a node, or to create it if it is missing


@dataclass(frozen=True)
class Zookeeper(Client):
    """ZooKeeper nodes under a path of their own. Transaction IDs (zxid) are versions.

    Reads follow a `sync`, except those from replicas. Compare-and-set, append and add read first, then write only if
    the version is unchanged.
    """

    keeps: ClassVar[frozenset[str]] = frozenset({"register", "cas-register", "kv", "set", "counter", "lock"})
    libraries: ClassVar[tuple[str, ...]] = ("kazoo.client",)
    _usage_reader: ClassVar[str] = "engine.stores.zookeeper.usage:ZookeeperReader"
    _library: ClassVar[str] = "engine.stores.zookeeper.application:Kazoo"

    def open(self, target: Target, use: DataSpec) -> Dataset:
        return _Dataset(target, use)


class _Dataset(Dataset):
    @property
    def root(self) -> str:
        return f"/{self.use.prefix}"

    def session(self, number: int, *, last: bool = False) -> "_Session":
        return _Session(self, self.place(number), from_replicas=self.from_replicas(last), last=last)

    async def serving(self) -> list[str]:
        return [node.name for node in self.target.nodes]

    async def replica(self, node: str) -> "_Session":
        """Returns a session pinned to the node. Its reads follow a transaction, so the node catches up first."""
        return _Session(self, self.pinned_to(node), from_replicas=False, last=True)

    async def prepare(self) -> None:
        async with self.session(next(self.attempts)) as session:
            await session.ask(lambda client: client.ensure_path_async(self.root))

    def data_place(self) -> DataPlace:
        return DataPlace(f"the znode `{self.root}`", f"deleteall {self.root}")

    async def remove(self) -> None:
        async with self.session(next(self.attempts)) as session:
            await asyncio.to_thread(_delete_tree, await session.connected(), self.root)


def _delete_tree(client: Any, root: str) -> None:
    """Deletes a znode and all its children, in parallel: one by one, thousands would take too long."""
    from kazoo.exceptions import KazooException, NoNodeError, NotEmptyError

    try:
        children = [f"{root}/{name}" for name in client.get_children(root)]
        for child, deletion in [(child, client.delete_async(child)) for child in children]:
            try:
                deletion.get()
            except NotEmptyError:
                _delete_tree(client, child)
            except NoNodeError:
                continue
        client.delete(root, recursive=True)
    except NoNodeError:
        pass
    except KazooException as error:
        raise Unknown(first_line(error)) from None


class _Session(SingleConnection[Any], VersionedKeys):
    """Its connection is a KazooClient, which would repeat operations if it connected again by itself."""

    connect_timeout = 1.0
    dataset: _Dataset

    def __init__(self, dataset: _Dataset, place: Place, *, from_replicas: bool, last: bool) -> None:
        super().__init__(dataset.target, place)
        self.dataset = dataset
        self.from_replicas = from_replicas
        self.last = last
        self.changing = False  # the operation may have changed something
        self.lock_session: Any = None  # the ID of the ZooKeeper session that took the lock
        if dataset.target.connection.tls:  # a slow handshake that is begun again and again never ends
            self.connect_timeout = SESSION_TIMEOUT

    async def call(self, call: Call) -> Answer:
        self.changing = False
        if call.f != "release":  # it needs the connection that took the lock
            self.place.next()
        try:
            return await self.perform(call)
        except Unknown as unknown:
            if self.changing:
                raise
            raise Failed(str(unknown)) from None
        except asyncio.CancelledError:
            self.forget()
            if self.changing:
                raise
            raise Failed("no answer in time, and nothing was sent") from None

    def path(self, name: object) -> str:
        return f"{self.dataset.root}/{name}"

    async def connect(self, node: Node) -> Any:
        from kazoo.client import KazooClient
        from kazoo.retry import KazooRetry

        never = KazooRetry(max_tries=0)
        client = KazooClient(
            f"{node.host}:{node.port}",
            timeout=SESSION_TIMEOUT,
            connection_retry=never,
            **zookeeper_options(node),
        )
        self.started = client.start_async()
        return client

    async def is_ready(self, connection: Any) -> bool:
        while not self.started.is_set():
            await asyncio.sleep(POLL_INTERVAL)
        return self.is_open(connection)

    def is_open(self, connection: Any) -> bool:
        return bool(connection.connected)

    async def ask(self, act: Callable[[Any], Any]) -> Any:
        """Awaits the request that `act` sends. Raises Failed, Unknown, or a kazoo error that is an answer."""
        from kazoo import exceptions

        client = await self.connected()
        try:
            return await _wait_for(act(client))
        except (exceptions.NoNodeError, exceptions.NodeExistsError, exceptions.BadVersionError):
            raise
        except (exceptions.NoAuthError, exceptions.NotReadOnlyCallError) as error:
            raise Failed(first_line(error)) from None
        except (exceptions.KazooException, OSError) as error:
            self.forget()
            raise Unknown(first_line(error)) from None

    async def catch_up(self) -> None:
        """Lets the next read see all acknowledged writes.

        A deposed leader answers `sync` by itself until it steps down. A transaction needs the majority, even one
        that changes nothing. The leader checks it, so it also shows whether the workload's root is gone.
        """
        from kazoo.exceptions import NoNodeError

        root = self.dataset.root
        if not self.last:
            await self.ask(lambda client: client.sync_async(root))
            return

        def check(client: Any) -> Any:
            transaction = client.transaction()
            transaction.check(root, -1)
            return transaction.commit_async()

        (result,) = await self.ask(check)
        if isinstance(result, NoNodeError):
            raise Gone("znode")

    async def get(self, name: str, *, latest: bool = False) -> Entry:
        from kazoo.exceptions import NoNodeError

        if not self.from_replicas or latest:
            await self.catch_up()
        try:
            data, stat = await self.ask(lambda client: client.get_async(self.path(name)))
        except NoNodeError:
            return Entry()
        return Entry(orjson.loads(data), int(stat.mzxid), stat)

    async def put(self, name: str, value: Any) -> int:
        from kazoo.exceptions import NodeExistsError, NoNodeError

        path, data = self.path(name), orjson.dumps(value)
        self.changing = True
        for _ in range(MAX_TRIES):
            try:
                return int((await self.ask(lambda client: client.set_async(path, data))).mzxid)
            except NoNodeError:
                pass
            try:
                return await self._create(path, data)
            except NodeExistsError:
                continue
            except NoNodeError:
                raise Gone("znode") from None
        raise Failed(CONFLICT)

    async def _create(self, path: str, data: bytes) -> int:
        _, stat = await self.ask(lambda client: client.create_async(path, data, include_data=True))
        return int(stat.mzxid)

    async def put_if(self, name: str, value: Any, read: Entry) -> int:
        from kazoo.exceptions import BadVersionError, NodeExistsError, NoNodeError

        path, data = self.path(name), orjson.dumps(value)
        self.changing = True
        try:
            if read.details is None:
                return await self._create(path, data)
            new = await self.ask(lambda client: client.set_async(path, data, version=read.details.version))
            return int(new.mzxid)
        except (BadVersionError, NodeExistsError, NoNodeError):
            raise Failed(CONFLICT) from None

    async def list_elements(self) -> list[int]:
        from kazoo.exceptions import NoNodeError

        if not self.from_replicas:
            await self.catch_up()
        try:
            return elements_among(await self.ask(lambda client: client.get_children_async(self.dataset.root)))
        except NoNodeError:  # this server lacks the whole set
            return []

    async def do_acquire(self, call: Call) -> Answer:
        """Takes the lock by creating an ephemeral node, which ZooKeeper deletes when the session ends."""
        from kazoo.exceptions import NodeExistsError, NoNodeError

        def create(client: Any) -> Any:
            self.changing, self.lock_session = True, client.client_id
            return client.create_async(self.path("lock"), ephemeral=True)

        try:
            await self.ask(create)
        except NodeExistsError:
            raise Failed(BUSY) from None
        except NoNodeError:
            raise Gone("znode") from None
        return Answer({"session": True})

    async def do_release(self, call: Call) -> Answer:
        """Deletes the lock's node, but only in the session that took it. Otherwise it may be another's."""
        from kazoo.exceptions import NoNodeError

        def delete(client: Any) -> Any:
            if client.client_id != self.lock_session:
                raise Failed(NOT_HOLDER)
            self.changing = True
            return client.delete_async(self.path("lock"))

        try:
            await self.ask(delete)
        except NoNodeError:
            raise Failed(NOT_HOLDER) from None
        return Answer(call.value)

    def drop(self) -> None:
        """Stops the client in another thread, because that takes a while."""
        if self.connection is not None:
            asyncio.get_running_loop().run_in_executor(None, stop_client, self.connection)
        self.connection = None

    async def close(self) -> None:
        if self.connection is not None:
            await asyncio.to_thread(stop_client, self.connection)
        self.connection = None


async def _wait_for(result: Any) -> Any:
    """Waits for kazoo's result, which arrives in another thread."""
    loop = asyncio.get_running_loop()
    future: asyncio.Future[Any] = loop.create_future()

    def resolve() -> None:
        if future.done():
            return
        if result.exception is not None:
            future.set_exception(result.exception)
        else:
            future.set_result(result.value)

    result.rawlink(lambda _: loop.call_soon_threadsafe(resolve))
    return await future


def stop_client(client: Any) -> None:
    try:
        client.stop()
        client.close()
    except Exception:  # it is given up in any case
        return
