"""Commands to one MongoDB server, for checks, step-downs and effects. Workloads use pymongo.

pymongo watches servers in the background, and after an error waits up to 0.5 s before it tries one again.
That would shift the measured end of an outage.
"""

import asyncio
import struct
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Self

from engine.formats.json_object import Json
from engine.stores.mongodb.login import X509, Login, log_in
from engine.target.connection import Connection
from engine.wire import (
    CONNECTION_CLOSED,
    WANTS_LOGIN,
    WRONG_PASSWORD,
    Diagnosis,
    Lost,
    NotConnected,
    WireError,
    reason,
)
from engine.wire.dial import open_connection

OP_MSG = 2013
HEADER = struct.Struct("<iiiiIB")  # length, request, response to, operation, flags, kind of the first section
MAX_MESSAGE = 48_000_000  # bytes, as the server limits them
UNAUTHORIZED, AUTHENTICATION_FAILED, COMMAND_NOT_FOUND, NO_MECHANISM = 13, 18, 59, 334
DATABASE = "chaosboard"  # for a connection that names none
NOT_MONGODB = "not a response from a MongoDB server"


class ServerError(WireError):
    """The server answered with an error."""

    def __init__(self, message: str, code: int = 0) -> None:
        super().__init__(message)
        self.code = code


@dataclass(frozen=True)
class Hello:
    """What a server says of itself. Members have the names that the replica set gives them, which may not resolve here."""

    role: str  # primary, secondary, arbiter, standalone, mongos, or else unready
    replica_set: str = ""
    me: str = ""
    primary: str = ""
    term: int | None = None  # of a primary
    electable: tuple[str, ...] = ()
    members: tuple[str, ...] = ()  # sorted, without hidden ones
    hidden: bool = False
    passive: bool = False  # its priority is 0
    delay: float = 0.0  # seconds for which it waits before it applies a change

    @classmethod
    def of(cls, reply: Json) -> Self:
        election = reply.get("electionId")
        return cls(
            _role(reply),
            reply.get("setName", ""),
            reply.get("me", ""),
            reply.get("primary", ""),
            int.from_bytes(election.binary[4:]) if election else None,
            tuple(reply.get("hosts", ())),
            tuple(sorted(name for key in ("hosts", "passives", "arbiters") for name in reply.get(key, ()))),
            bool(reply.get("hidden")),
            bool(reply.get("passive")),
            float(reply.get("secondaryDelaySecs") or reply.get("slaveDelay") or 0),
        )

    @property
    def writable(self) -> bool:
        return self.role in ("primary", "standalone", "mongos")

    @property
    def why_not_writable(self) -> str:
        if self.role == "unready":
            return (
                "it is neither primary nor secondary" if self.replica_set else "it is in no replica set yet"
            )
        return "it is an arbiter" if self.role == "arbiter" else "it is a secondary"


def _role(reply: Json) -> str:
    if reply.get("msg") == "isdbgrid":
        return "mongos"
    if reply.get("isWritablePrimary") or reply.get("ismaster"):
        return "primary" if "setName" in reply else "standalone"
    return "arbiter" if reply.get("arbiterOnly") else "secondary" if reply.get("secondary") else "unready"


def database_of(settings: Connection) -> str:
    """Returns the database for chaosboard's data. It is never `admin`, which URLs name only for the login."""
    return DATABASE if settings.database in ("", "admin") else settings.database


def message(command: Json, database: str = "admin") -> bytes:
    import bson  # not above: bare remote hosts have none

    body = bson.encode({**command, "$db": database})
    return HEADER.pack(HEADER.size + len(body), 1, 0, OP_MSG, 0, 0) + body


def refuse_errors(reply: Json) -> Json:
    """Returns the reply. Raises ServerError if it has an error, also of one write or the write concern."""
    errors = [*reply.get("writeErrors", ()), reply.get("writeConcernError")] if reply.get("ok") else [reply]
    for error in filter(None, errors):
        raise ServerError(brief(str(error.get("errmsg", NOT_MONGODB))), error.get("code", 0))
    return reply


def brief(error: str) -> str:
    """Shortens a server's error: drops further lines and the quoted command, which differs each time."""
    return error.partition(" { ")[0] if error.startswith("not authorized") else error.partition("\n")[0]


@dataclass(eq=False)
class _Line:
    """One connection, for one command at a time."""

    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter
    logged_in: bool = False

    async def ask(self, command: Json, database: str = "admin") -> Json:
        """Sends a command and returns the reply. Raises ServerError or Lost."""
        import bson

        try:
            self.writer.write(message(command, database))
            length, _, _, operation, _, _ = HEADER.unpack(await self.reader.readexactly(HEADER.size))
            if operation != OP_MSG or not HEADER.size < length <= MAX_MESSAGE:
                raise Lost(NOT_MONGODB)
            body = await self.reader.readexactly(length - HEADER.size)
            lenient: bson.CodecOptions[Json] = bson.CodecOptions(
                unicode_decode_error_handler="replace",
                datetime_conversion=bson.DatetimeConversion.DATETIME_AUTO,
            )
            return refuse_errors(bson.decode(body, lenient))
        except asyncio.IncompleteReadError as error:
            raise Lost(NOT_MONGODB if error.partial else CONNECTION_CLOSED) from None
        except bson.errors.BSONError:
            raise Lost(NOT_MONGODB) from None
        except (OSError, RuntimeError) as error:  # uvloop raises RuntimeError for a closed transport
            raise Lost(reason(error)) from None

    @property
    def is_open(self) -> bool:
        return not (self.reader.at_eof() or self.writer.is_closing())

    def close(self) -> None:
        self.writer.transport.abort()


@dataclass(eq=False)
class Mongodb:
    """Keeps the connections that are not in use. The caller sets the timeouts.

    Its methods raise WireError, and Refused where a secret or a certificate is missing. With `logs_in` off, the
    server answers little more than `hello`.
    """

    host: str
    port: int
    settings: Connection
    logs_in: bool = True
    login: Login | None = field(default=None, init=False)  # the last one that the server accepted
    _idle: list[_Line] = field(default_factory=list, init=False)
    _hello: str = field(default="hello", init=False)
    _login_works: bool = field(default=False, init=False)

    async def hello(self) -> Hello:
        """Returns the server's role. It also tries the login, but only until that has worked once."""
        async with self._borrow_connection() as line:
            hello = await self._greet(line)
            if self.logs_in and not self._login_works:
                await self._log_in(line, hello)
            return hello

    async def ask(self, command: Json, database: str = "admin") -> Json:
        async with self._borrow_connection() as line:
            if self.logs_in and not line.logged_in:
                await self._log_in(line, await self._greet(line))
            return await line.ask(command, database)

    async def replica_set_config(self) -> Json:
        """Returns the configuration of the replica set, for which a user needs the role clusterMonitor."""
        return dict((await self.ask({"replSetGetConfig": 1}))["config"])

    async def aggregate(self, database: str, collection: str, pipeline: list[Json]) -> list[Json]:
        """Runs an aggregation pipeline and returns all its documents. It also works on a secondary."""
        command = {"aggregate": collection, "pipeline": pipeline, "cursor": {}}
        anywhere = {"$readPreference": {"mode": "primaryPreferred"}}
        cursor = (await self.ask(command | anywhere, database))["cursor"]
        documents = list(cursor["firstBatch"])
        while cursor["id"]:
            cursor = (await self.ask({"getMore": cursor["id"], "collection": collection}, database))["cursor"]
            documents += cursor["nextBatch"]
        return documents

    def close(self) -> None:
        while self._idle:
            self._idle.pop().close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def _idle_line(self) -> _Line | None:
        while self._idle:
            if (line := self._idle.pop()).is_open:
                return line
            line.close()
        return None

    @asynccontextmanager
    async def _borrow_connection(self) -> AsyncIterator[_Line]:
        try:
            line = self._idle_line() or _Line(
                *await open_connection(self.host, self.port, self.settings.context())
            )
        except OSError as error:
            raise NotConnected(reason(error)) from None
        try:
            yield line
        except BaseException:
            line.close()
            raise
        self._idle.append(line)

    async def _greet(self, line: _Line) -> Hello:
        try:
            reply = await line.ask({self._hello: 1})
        except ServerError as error:
            if error.code != COMMAND_NOT_FOUND:
                raise
            self._hello = "isMaster"  # before 4.4.2
            reply = await line.ask({self._hello: 1})
        wanted, found = self.settings.options.get("replicaSet"), reply.get("setName")
        if wanted and str(wanted) != found and not reply.get("isreplicaset"):
            its = f"in the replica set {found}, not in" if found else "not in the replica set"
            raise ServerError(Diagnosis(f"it is {its} {wanted}", "options"))
        return Hello.of(reply)

    async def _log_in(self, line: _Line, hello: Hello) -> None:
        """Logs in, except at an arbiter. Without a user, it raises ServerError if the server needs one."""
        (user, password), options = self.settings.login(), self.settings.options
        mechanism = options.get("authMechanism", "")
        source = options.get("authSource")
        sources = [source] if source else list(dict.fromkeys([self.settings.database or "admin", "admin"]))
        try:
            if not user and mechanism != X509:
                await _refuse_if_secured(line)
            elif hello.role != "arbiter":
                self.login = await log_in(line.ask, self._hello, user, password, sources, mechanism)
        except ServerError as error:
            # A server without SHA-1 gives the second error for a user that it does not have.
            if error.code == AUTHENTICATION_FAILED or (error.code == NO_MECHANISM and not mechanism):
                raise ServerError(WRONG_PASSWORD.quoting(str(error).rstrip(".")), error.code) from None
            raise
        line.logged_in = self._login_works = True


async def _refuse_if_secured(line: _Line) -> None:
    try:
        await line.ask({"listDatabases": 1, "nameOnly": True, "filter": {"name": "admin"}})
    except ServerError as error:  # a secondary has another one
        if error.code == UNAUTHORIZED:
            raise ServerError(WANTS_LOGIN, error.code) from None
