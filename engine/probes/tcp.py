import asyncio
import time
from contextlib import closing, suppress
from dataclasses import dataclass
from typing import ClassVar

from engine import kinds
from engine.probes import GOOD, Probe, Reading, Session, nodes_param, unanswered
from engine.probes.worker import Worker
from engine.target import Node
from engine.target.connection import Connection
from engine.wire import NO_TLS, NotConnected, reason
from engine.wire.dial import dial, open_connection, open_halfway
from engine.wire.errors import handshakes

GREETING_DELAY = 0.05  # seconds, beyond the round trip
LISTEN_EVERY = 20  # checks
LISTEN_TIMEOUT, CLOSE_TIMEOUT = 10.0, 0.25  # seconds
BROKEN = (OSError, EOFError, RuntimeError)  # the last one is raised by a transport that was closed
# The servers with a ban that have greeted. Monitoring may use a new session for each check.
_banning: set[handshakes.Address] = set()
# OpenSSH blocks a host that keeps connecting without a login, however the connections end.
SSH_PORT, SSH_GREETINGS = 22, (b"SSH-", b"Not allowed at this time")
FIRST_GREETING_TIMEOUT = 1.0  # seconds for which a server that has not greeted yet may be an SSH server
_ssh_servers: set[handshakes.Address] = set()


@dataclass(frozen=True)
class Tcp(Probe):
    """Open a TCP connection, with TLS if configured, and close it. For an SSH server, stop short of a full connection."""

    nodes: str = nodes_param()
    _leaves_work: ClassVar[bool] = False

    @property
    def needs_port(self) -> bool:
        return False  # as the default probe, it checks whether such a node runs

    def line(self, connection: Connection) -> str:
        return "TLS handshake" if connection.tls else "TCP connect"

    def session(self, node: Node) -> Session:
        if node.portless:
            return Worker().session(node)
        return _Session(node)


class _Session(Session):
    """Ends the handshake properly with a server that would otherwise block this host: see `Kind.ban`.

    An SSH server accepts no such end, so its checks stop short of a full connection.
    To recognize these servers, some checks wait for a greeting after they have returned.
    """

    def __init__(self, node: Node) -> None:
        self._address = node.host, node.port
        self._tls, self._server_name = node.connection.context(), node.connection.server_name
        self._expects_ban = bool(kinds.facts_of(node.kind).ban) or self._address in _banning
        _banning.discard(self._address)  # until it greets again: another server may have the port by now
        self._checks = 0
        self._unknown_until = 0.0
        self._listener: asyncio.Task[None] | None = None

    async def look(self) -> Reading:
        try:
            if self._expects_ban:
                return await self._check_with_handshake()
            if self._may_be_ssh():
                await open_halfway(*self._address)
                return unanswered(NotConnected(NO_TLS)) if self._tls else GOOD
            if self._tls or not self._should_listen():
                transport, _ = await dial(asyncio.Protocol, *self._address, self._tls, self._server_name)
                transport.abort()
            else:
                await self._connect_and_listen()
        except OSError as error:
            if reason(error) is NO_TLS and self._should_listen():
                with suppress(OSError):
                    await self._connect_and_listen()
            return unanswered(NotConnected(reason(error)))
        finally:
            self._checks += 1
        return GOOD

    def _may_be_ssh(self) -> bool:
        if self._tls:  # one port may serve both protocols, so only this session's failed handshake counts
            return self._listener is not None and self._address in _ssh_servers
        if self._address in _ssh_servers or self._address[1] == SSH_PORT:
            return True
        awaits_greeting = self._listener is not None and not self._listener.done()
        return awaits_greeting and time.monotonic() < self._unknown_until

    def _should_listen(self) -> bool:
        return self._listener is None or (self._listener.done() and self._checks % LISTEN_EVERY == 0)

    async def _connect_and_listen(self) -> None:
        """Connects, and waits for the server's greeting in the background.

        Only the first connection stays open for that, since a single-threaded server serves nobody else meanwhile.
        """
        began = time.monotonic()
        reader, writer = await open_connection(*self._address)
        self._unknown_until = self._unknown_until or time.monotonic() + FIRST_GREETING_TIMEOUT
        patience = 0.0 if self._listener else GREETING_DELAY + 2 * (time.monotonic() - began)
        self._listener = asyncio.create_task(self._await_greeting(reader, writer, patience))
        self._listener.add_done_callback(lambda _: writer.transport.abort())

    async def _await_greeting(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, patience: float
    ) -> None:
        with suppress(*BROKEN):
            async with asyncio.timeout(LISTEN_TIMEOUT):
                try:
                    greeting = await asyncio.wait_for(reader.read(64), patience)
                except TimeoutError:
                    writer.write_eof()  # a silent server now closes, and a late greeting still arrives
                    greeting = await reader.read(64)
                await self._answer_greeting(greeting, reader, writer)

    async def _check_with_handshake(self) -> Reading:
        """Checks a server that blocks hosts after broken handshakes, and ends the handshake properly."""
        await handshakes.wait_for_room(self._address)
        reader, writer = await open_connection(*self._address)

        async def handshake() -> str:
            with suppress(*BROKEN), closing(writer):
                return await self._answer_greeting(await reader.read(64), reader, writer)
            return ""

        if blocked := await handshakes.complete(self._address, handshake(), lambda: writer.transport):
            return Reading(False, blocked)
        return unanswered(NotConnected(NO_TLS)) if self._tls else GOOD

    async def _answer_greeting(
        self, greeting: bytes, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> str:
        """Notes the kind of server that greeted, and ends its handshake. Returns its error if it blocks this host."""
        if greeting.startswith(SSH_GREETINGS):
            _ssh_servers.add(self._address)
        elif facts := kinds.find_banning_kind(greeting):
            _banning.add(self._address)
            self._expects_ban = True
            return await facts.end_handshake(greeting, reader, writer)
        return ""

    async def close(self) -> None:
        if self._listener:
            await asyncio.wait([self._listener], timeout=CLOSE_TIMEOUT)
            self._listener.cancel()
