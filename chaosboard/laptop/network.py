"""Moves chaosboard into the network of the engine's host, which reaches every container.

Connecting the container to the networks of a stack would keep `docker compose down` from removing them.
`--network host` would publish no port. So the published port stays in the container's network, and is forwarded.
"""

import asyncio
import multiprocessing
import signal
import socket
from contextlib import closing, suppress

import psutil

from engine.drivers.docker import engine
from engine.host.namespaces import enter_network
from engine.host.network import networks, ports

LOOPBACK, EVERYWHERE = "127.0.0.1", "0.0.0.0"
CHUNK = 65536  # bytes


def arrange_network(own: engine.Attrs, port: int) -> tuple[str, int]:
    """Moves to the host's network if possible, and returns where the web server must listen to answer at `port`.

    A container with `--network NAME` stays there: Docker's name server answers only in that network.
    """
    mode = own["HostConfig"].get("NetworkMode")
    if mode == "host":
        return LOOPBACK, port
    with socket.create_server((EVERYWHERE, port)) as published:
        if mode not in ("default", "bridge") or not _enter_host_network():
            return EVERYWHERE, port
        (inner,) = ports.choose(1)
        multiprocessing.get_context("fork").Process(
            target=_forward_port, args=(published, inner), daemon=True
        ).start()
    return LOOPBACK, inner


def _enter_host_network() -> bool:
    """Enters the network of the process that started the container; False without the flags for that."""
    for parent in psutil.Process().parents():
        if networks.is_in_other_network(parent.pid):
            with suppress(OSError):
                enter_network(f"/proc/{parent.pid}/ns/net")
                return True
            break
    return False


def _forward_port(published: socket.socket, port: int) -> None:
    async def forward_connection(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError):
            answers, server = await asyncio.open_connection(LOOPBACK, port)
            with closing(server):
                requests = asyncio.create_task(_copy(reader, server))
                await _copy(answers, writer)
                requests.cancel()

    async def serve_forever() -> None:
        await (await asyncio.start_server(forward_connection, sock=published)).serve_forever()

    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C is for the supervisor
    asyncio.run(serve_forever())


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with suppress(OSError):
        while data := await reader.read(CHUNK):
            writer.write(data)
            await writer.drain()
    with suppress(OSError):
        writer.write_eof()
