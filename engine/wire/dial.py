"""Connects to hosts with several addresses, of which some may not answer, with or without TLS."""

import asyncio
import ipaddress
import socket
import ssl
import struct
from collections.abc import Callable
from enum import Enum, auto
from typing import TypeVar

from engine.wire import NO_TLS, reach, reason
from engine.wire.names import ascii_host

ATTEMPT_DELAY = 0.25  # seconds without an answer, after which the next address is tried as well (RFC 8305)
P = TypeVar("P", bound=asyncio.BaseProtocol)


async def dial(
    protocol: Callable[[], P], host: str, port: int, tls: ssl.SSLContext | None = None, server_name: str = ""
) -> tuple[asyncio.Transport, P]:
    """Connects to the first address of `host` that answers. Raises OSError, as ssl.SSLError and reach.Forbidden are."""
    loop = asyncio.get_running_loop()
    name = ascii_host(server_name or host).removesuffix(".") if tls else None
    if is_address(host):
        reach.check(host, port)
        return await loop.create_connection(protocol, host, port, ssl=tls, server_hostname=name)
    import aiohappyeyeballs  # not above: bare remote hosts have none

    addresses = await reach.resolve(host, port)
    connected = await aiohappyeyeballs.start_connection(
        addresses, happy_eyeballs_delay=ATTEMPT_DELAY, interleave=1, loop=loop
    )
    try:
        return await loop.create_connection(protocol, sock=connected, ssl=tls, server_hostname=name)
    except BaseException:
        connected.close()
        raise


async def open_connection(
    host: str, port: int, tls: ssl.SSLContext | None = None
) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Connects as `dial` does, and returns a stream reader and writer."""
    loop = asyncio.get_running_loop()
    reader = asyncio.StreamReader(loop=loop)
    transport, protocol = await dial(lambda: asyncio.StreamReaderProtocol(reader, loop=loop), host, port, tls)
    return reader, asyncio.StreamWriter(transport, protocol, reader, loop)


async def open_halfway(host: str, port: int) -> None:
    """Waits until the host's kernel agrees to a connection, and resets it before the server can accept it.

    Raises OSError as `dial` does.
    """
    import aiohappyeyeballs  # not above: bare remote hosts have none

    addresses = await reach.resolve(host, port)
    connected = await aiohappyeyeballs.start_connection(
        addresses, happy_eyeballs_delay=ATTEMPT_DELAY, interleave=1, socket_factory=_make_hesitant_socket
    )
    connected.close()


def _make_hesitant_socket(address: reach.Record) -> socket.socket:
    """Returns a socket that delays the last packet of TCP's handshake by 200 ms, and that closes with a reset."""
    made = socket.socket(*address[:3])
    made.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 0)
    made.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    return made


def is_address(host: str) -> bool:
    """Whether `host` is an IP address, which needs no look-up."""
    try:
        ipaddress.ip_address(host.partition("%")[0])
    except ValueError:
        return False
    return True


class Handshake(Enum):
    """How a server took a TLS handshake."""

    DONE = auto()  # or refused by TLS itself, as for want of a client certificate
    REFUSED = auto()  # the server closed the connection, or answered in another protocol
    SILENCE = auto()
    NO_CONNECTION = auto()


async def try_tls(host: str, port: int, timeout: float | None) -> Handshake:
    """Tries a handshake with any certificate, which can explain why a server closes connections."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    transport = None
    try:
        async with asyncio.timeout(timeout):
            transport, protocol = await dial(asyncio.Protocol, host, port)
            await asyncio.get_running_loop().start_tls(transport, protocol, context, server_hostname=host)
    except ssl.SSLError as error:
        return Handshake.REFUSED if reason(error) is NO_TLS else Handshake.DONE
    except (OSError, RuntimeError, ValueError) as error:  # uvloop raises RuntimeError for a closed transport
        if transport is None:
            return Handshake.NO_CONNECTION
        return Handshake.SILENCE if isinstance(error, TimeoutError) else Handshake.REFUSED
    finally:
        if transport:
            transport.abort()
    return Handshake.DONE


def make_tls_context(ca: str | None = None) -> ssl.SSLContext:
    """Returns a context that trusts this PEM file, or else the system's certificates. Raises OSError."""
    context = ssl.create_default_context(cafile=ca)
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # Python 3.13 would refuse CAs that curl accepts
    return context
