"""A name server on a loopback address of its own, which delays or fails some queries and forwards the rest.

It speaks UDP and TCP. It forwards queries and their answers unchanged; where no real server answers, neither does
this one. It counts the queries that it delays or fails, and answers a query for HITS with their number.
"""

import asyncio
import contextlib
import fnmatch
import random
import socket
import struct
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass

from engine.errors import EngineError, Refused
from engine.host import namespaces

PORT = 53
UPSTREAM_TIMEOUT = 3.0  # seconds for one of the real servers to answer
POLL_INTERVAL = 0.1  # seconds between two checks whether the fault is still active
MAX_TRIES = 50  # addresses tried before giving up
HITS = "hits.chaosboard."  # a TXT record of the class CHAOS, as version.bind is
ASK_TIMEOUT = 2.0  # seconds for this server to tell its hits

SERVFAIL, NXDOMAIN, SILENCE = "servfail", "nxdomain", "timeout"


@dataclass(frozen=True)
class Harm:
    """What happens to a query whose name matches one of `names`: it is forwarded where `answer` is ""."""

    names: Sequence[str]
    answer: str = ""
    delay: float = 0.0
    jitter: float = 0.0

    def fits(self, name: str) -> bool:
        """Returns whether the queried name matches one of the fault's patterns."""
        plain = name.rstrip(".").lower()
        return any(fnmatch.fnmatchcase(plain, pattern.rstrip(".").lower()) for pattern in self.names)

    def later(self) -> float:
        """Returns the seconds by which to delay one answer, with random jitter."""
        return max(0.0, self.delay + random.uniform(-self.jitter, self.jitter))


def free_address(pid: int) -> str:
    """A loopback address without a name server in the network of `pid`. Raises Refused."""

    def choose() -> str:
        namespaces.enter_network(f"/proc/{pid}/ns/net")
        for _ in range(MAX_TRIES - 1):
            with contextlib.suppress(OSError):
                return _random_address()
        return _random_address()

    try:
        return namespaces.in_thread(choose)
    except OSError as error:
        raise Refused(
            f"No loopback address is free for chaosboard's DNS server: {error.strerror}.",
            "Another DNS server may be listening on all addresses. Bind that server to a specific address.",
        ) from None


def _random_address() -> str:
    """An address of 127.64.0.0/10 on which a name server can listen; raises OSError where this one is taken."""
    address = f"127.{random.randint(64, 127)}.{random.randint(1, 254)}.{random.randint(1, 254)}"
    for listener in _bind_sockets(address):
        listener.close()
    return address


def _bind_sockets(address: str) -> list[socket.socket]:
    datagrams = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    streams = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
    try:
        streams.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        datagrams.bind((address, PORT))
        streams.bind((address, PORT))
        streams.listen(64)
    except OSError:
        datagrams.close()
        streams.close()
        raise
    datagrams.setblocking(False)
    streams.setblocking(False)
    return [datagrams, streams]


def serve(
    address: str, upstreams: Sequence[str], harm: Harm, alive: Callable[[], bool], ready: Callable[[], None]
) -> None:
    """Answers DNS queries at `address` while `alive()`, and calls `ready` once it listens. Raises EngineError."""
    try:
        datagrams, streams = _bind_sockets(address)
    except OSError as error:
        raise EngineError(f"No name server could be started on {address}: {error.strerror}.") from None
    with datagrams, streams:
        asyncio.run(_Server(upstreams, harm).run(datagrams, streams, alive, ready))


def hits(address: str) -> int | None:
    """Returns how many queries chaosboard's name server at `address` has delayed or failed, or None without an answer."""
    import dns.exception
    import dns.message
    import dns.query

    try:
        answer = dns.query.tcp(dns.message.make_query(HITS, "TXT", "CH"), address, ASK_TIMEOUT, PORT)
        return int(answer.answer[0][0].strings[0])
    except (OSError, EOFError, LookupError, ValueError, dns.exception.DNSException):
        return None


class _Server:
    def __init__(self, upstreams: Sequence[str], harm: Harm) -> None:
        self.upstreams = upstreams
        self.harm = harm
        self.hits = 0
        self.going: set[asyncio.Task[None]] = set()

    async def run(
        self,
        datagrams: socket.socket,
        streams: socket.socket,
        alive: Callable[[], bool],
        ready: Callable[[], None],
    ) -> None:
        loop = asyncio.get_running_loop()
        loop.add_reader(datagrams, self._receive_datagram, datagrams)
        server = await asyncio.start_server(self._serve_tcp_client, sock=streams)
        ready()
        while await asyncio.to_thread(alive):
            await asyncio.sleep(POLL_INTERVAL)
        server.close()
        loop.remove_reader(datagrams)
        for task in self.going:
            task.cancel()

    def _receive_datagram(self, datagrams: socket.socket) -> None:
        with contextlib.suppress(OSError):
            question, sender = datagrams.recvfrom(65535)
            task = asyncio.ensure_future(self._answer_datagram(datagrams, question, sender))
            self.going.add(task)
            task.add_done_callback(self.going.discard)

    async def _answer_datagram(self, datagrams: socket.socket, question: bytes, sender: object) -> None:
        answer = await self._answer(question, _forward_over_udp)
        if answer:
            with contextlib.suppress(OSError):
                datagrams.sendto(answer, sender)  # type: ignore[call-overload]  # an address, as it came

    async def _serve_tcp_client(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError, EOFError):
            while True:
                question = await _read_tcp_message(reader)
                answer = await self._answer(question, _forward_over_tcp)
                if answer is not None:
                    writer.write(struct.pack("!H", len(answer)) + answer)
                    await writer.drain()
        writer.close()

    async def _answer(self, question: bytes, ask: Callable[[str, bytes], Awaitable[bytes]]) -> bytes | None:
        name = _queried_name(question)
        if name == HITS:
            return _txt_response(question, str(self.hits))
        if name is not None and self.harm.fits(name):
            self.hits += 1
            await asyncio.sleep(self.harm.later())
            if self.harm.answer:
                return _failure_response(question, self.harm.answer)
        for upstream in self.upstreams:
            with contextlib.suppress(OSError, EOFError, TimeoutError):
                return await asyncio.wait_for(ask(upstream, question), UPSTREAM_TIMEOUT)
        return None


def _queried_name(question: bytes) -> str | None:
    """Returns the name that a DNS query asks for, or None if the bytes are not a query."""
    import dns.exception
    import dns.message

    try:
        message = dns.message.from_wire(question, ignore_trailing=True)
    except dns.exception.DNSException:
        return None
    return message.question[0].name.to_text() if message.question else None


def _failure_response(question: bytes, answer: str) -> bytes | None:
    import dns.message
    import dns.rcode

    if answer == SILENCE:
        return None
    made = dns.message.make_response(dns.message.from_wire(question, ignore_trailing=True), True)
    made.set_rcode(dns.rcode.SERVFAIL if answer == SERVFAIL else dns.rcode.NXDOMAIN)
    return made.to_wire()


def _txt_response(question: bytes, text: str) -> bytes:
    import dns.message
    import dns.rrset

    made = dns.message.make_response(dns.message.from_wire(question, ignore_trailing=True))
    made.answer.append(dns.rrset.from_text(HITS, 0, "CH", "TXT", text))
    return made.to_wire()


class _AnswerWaiter(asyncio.DatagramProtocol):
    """Waits for the datagram that answers the query with this `id`."""

    def __init__(self, id: bytes) -> None:
        self.id = id
        self.answer: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()

    def datagram_received(self, data: bytes, addr: object) -> None:
        if data[:2] == self.id and not self.answer.done():
            self.answer.set_result(data)

    def error_received(self, exc: Exception) -> None:
        if not self.answer.done():
            self.answer.set_exception(exc)


async def _forward_over_udp(upstream: str, question: bytes) -> bytes:
    loop = asyncio.get_running_loop()
    transport, waiting = await loop.create_datagram_endpoint(
        lambda: _AnswerWaiter(question[:2]), remote_addr=(upstream, PORT)
    )
    try:
        transport.sendto(question)
        return await waiting.answer
    finally:
        transport.close()


async def _forward_over_tcp(upstream: str, question: bytes) -> bytes:
    reader, writer = await asyncio.open_connection(upstream, PORT)
    try:
        writer.write(struct.pack("!H", len(question)) + question)
        return await _read_tcp_message(reader)
    finally:
        writer.close()


async def _read_tcp_message(reader: asyncio.StreamReader) -> bytes:
    (length,) = struct.unpack("!H", await reader.readexactly(2))
    return await reader.readexactly(length)
