import asyncio
import errno
import shutil
from asyncio.subprocess import DEVNULL, PIPE, Process
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

import orjson

from engine.clients import Client, Dataset, Failed, Unknown, changing_nothing
from engine.clients.shared.single_connection import SingleConnection
from engine.formats.json_object import Json
from engine.records.calls import Answer, Call, DataSpec, Place
from engine.target import Node, Target

WORKER = Path(__file__).with_name("worker.py")
MAY_BE_MISSING = (0, -errno.ENOENT)  # codes that are fine where the key need not exist


@dataclass(frozen=True)
class CephMon(Client):
    """Config keys of Ceph monitors, which they replicate with Paxos.

    Needs Debian's python3-rados, and runs a process for each client. Every monitor in the quorum answers reads.
    librados resends a request after a broken connection, so a write can be applied twice. A violation that
    depends only on such a write is not caused by the monitors.
    """

    keeps: ClassVar[frozenset[str]] = frozenset({"register", "kv"})
    replicas: ClassVar[str] = "every monitor answers reads of config keys; leave read_from at leader"

    def open(self, target: Target, use: DataSpec) -> Dataset:
        return _Dataset(target, use)


class _Dataset(Dataset):
    @property
    def prefix(self) -> str:
        return f"{self.use.prefix}/"

    def session(self, number: int, *, last: bool = False) -> "_Session":
        return _Session(self.target, self.place(number), self.prefix)

    async def serving(self) -> list[str]:
        return [node.name for node in self.target.nodes]

    async def replica(self, node: str) -> "_Session":
        """Returns a session at one monitor, which answers from its own store once it has caught up."""
        return _Session(self.target, self.pinned_to(node), self.prefix)

    async def prepare(self) -> None:
        """Only checks that the monitors answer."""
        async with self.session(next(self.attempts)) as session:
            await session.ask({"prefix": "config-key exists", "key": self.prefix}, MAY_BE_MISSING)

    async def remove(self) -> None:
        async with self.session(next(self.attempts)) as session:
            for key in await session.keys():
                await session.ask({"prefix": "config-key rm", "key": key}, MAY_BE_MISSING)


class _Session(SingleConnection[Process]):
    """Its connection is a process that runs `worker.py`."""

    connect_timeout = 3.0

    def __init__(self, target: Target, place: Place, prefix: str) -> None:
        super().__init__(target, place)
        self.prefix = prefix

    async def call(self, call: Call) -> Answer:
        self.place.next()
        if call.f in ("read", "get"):
            with changing_nothing():
                return Answer(await self._get(call.key))
        if call.f not in ("write", "put"):
            raise Failed(f"config keys have no {call.f}")
        value = orjson.dumps(call.value).decode()
        await self.ask({"prefix": "config-key set", "key": f"{self.prefix}{call.key}", "val": value})
        return Answer(call.value)

    async def _get(self, name: object) -> Any:
        answer = await self.ask({"prefix": "config-key get", "key": f"{self.prefix}{name}"}, MAY_BE_MISSING)
        return None if answer["code"] else orjson.loads(answer["out"])

    async def keys(self) -> list[str]:
        answer = await self.ask({"prefix": "config-key ls", "format": "json"})
        return [key for key in orjson.loads(answer["out"]) if key.startswith(self.prefix)]

    async def ask(self, command: Json, good: tuple[int, ...] = (0,)) -> Json:
        """Sends a command to the monitor and returns its answer, whose code must be among `good`.

        Raises Failed if the command was not sent, Unknown if it was refused or the answer was lost.
        """
        try:
            worker = await self.connected()
        except asyncio.CancelledError:
            self.forget()
            raise Failed("no connection in time") from None
        answered = False
        try:
            assert worker.stdin
            assert worker.stdout
            worker.stdin.write(orjson.dumps(command) + b"\n")
            line = await worker.stdout.readline()
            answer: Json = (
                orjson.loads(line) if line else {"code": -errno.EPIPE, "message": "the worker ended"}
            )
            answered = bool(line)
        except OSError as error:
            raise Unknown(str(error)) from None
        finally:
            if not answered:
                self.forget()
        if answer["code"] not in good:
            self.forget()
            raise Unknown(answer["message"] or errno.errorcode.get(-answer["code"], str(answer["code"])))
        return answer

    async def connect(self, node: Node) -> Process:
        python = next(filter(None, map(shutil.which, ("/usr/bin/python3", "python3"))), "python3")
        return await asyncio.create_subprocess_exec(
            python,
            "-E",
            "-s",
            str(WORKER),
            node.address,
            stdin=PIPE,
            stdout=PIPE,
            stderr=DEVNULL,
            env={},
        )

    async def is_ready(self, connection: Process) -> bool:
        assert connection.stdout
        return await connection.stdout.readline() == b"ready\n"

    def drop(self) -> None:
        """Kills the process at once, so that librados sends nothing a second time."""
        if self.connection and self.connection.returncode is None:
            self.connection.kill()
            asyncio.get_running_loop().create_task(self.connection.wait())  # the loop reaps it
        self.connection = None

    async def close(self) -> None:
        worker = self.connection
        self.drop()
        if worker:
            await worker.wait()
