"""Many connections through one proxy process: the memory of idle ones, and leaks of closed ones."""

import os
import random
import resource
import socket
import struct
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress

import psutil

from bench.network import _proxies as proxies
from chaosboard import ports
from engine import ROOT
from engine.proxy import file_limit

IDLE, WARM, PASSING = 10_000, 10_000, 100_000
RESERVED_FILES = 64  # open files of the proxy that are not connections
BATCH = 50
RESET = struct.pack("ii", 1, 0)
ECHO = """
import asyncio, sys
async def echo(reader, writer):
    try:
        while data := await reader.read(1000):
            writer.write(data)
    except OSError:
        pass
    writer.close()
async def main():
    async with await asyncio.start_server(echo, "127.0.0.1", int(sys.argv[1]), backlog=4096):
        print("ready", flush=True)
        await asyncio.Event().wait()
asyncio.run(main())
"""


@contextmanager
def echo() -> Iterator[int]:
    port = ports.choose(1)[0]
    argv = [sys.executable, "-c", ECHO, str(port)]
    with subprocess.Popen(argv, cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        try:
            assert process.stdout
            process.stdout.readline()
            yield port
        finally:
            process.kill()


def raise_limit() -> int:
    """Raises the limit of open files and returns it. Processes inherit it, so call this before starting any."""
    file_limit.raise_limit()
    return resource.getrlimit(resource.RLIMIT_NOFILE)[0]


def memory(way: proxies.Route) -> int:
    return int(psutil.Process(way.pid).memory_info().rss)


def files(way: proxies.Route) -> int:
    return len(os.listdir(f"/proc/{way.pid}/fd"))


def answers(connection: socket.socket) -> bool:
    connection.sendall(b"hello")
    return connection.recv(5) == b"hello"


def idle() -> bool:
    limit = raise_limit()
    count = min(IDLE, (limit - RESERVED_FILES) // 2)
    why = "" if count == IDLE else f" (this user may open {limit:,} files, and each takes two)"
    with echo() as port, proxies.ours(port) as way:
        before, connections = memory(way), []
        for _ in range(count):
            connections.append(socket.create_connection(("127.0.0.1", way.port), timeout=10))
        good = all(map(answers, [connections[0], connections[-1], *random.sample(connections, 200)]))
        each = (memory(way) - before) / count
        print(
            f"{count:,} idle connections{why}: {each / 1e3:.1f} kB each in the proxy; "
            f"{'those asked answer' if good else 'NOT all of those asked answer'}"
        )
        for connection in connections:
            connection.close()
    return good


def leak() -> bool:
    raise_limit()
    with echo() as port, proxies.ours(port) as way:
        _pass(way, WARM)
        before = memory(way), settled(way)
        _pass(way, PASSING)
        after = memory(way), settled(way)
    grown = after[0] - before[0]
    good = grown < 2_000_000 and after[1] <= before[1]
    print(
        f"{PASSING:,} connections come and gone: memory {grown / 1e3:+,.0f} kB, "
        f"open files {after[1] - before[1]:+}{'' if good else ' (it LEAKS)'}"
    )
    return good


def settled(way: proxies.Route) -> int:
    """The open files of the proxy after the last connections are closed."""
    end = time.monotonic() + 5
    least = files(way)
    while time.monotonic() < end:
        time.sleep(0.1)
        least = min(least, files(way))
    return least


def _pass(way: proxies.Route, count: int) -> None:
    """Opens and uses `count` connections; half of them close with a reset."""
    for _ in range(count // BATCH):
        connections = [socket.create_connection(("127.0.0.1", way.port), timeout=10) for _ in range(BATCH)]
        for connection in connections:
            connection.sendall(b"hello")
        for number, connection in enumerate(connections):
            with suppress(OSError):
                connection.recv(5)
            if number % 2:
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET)
            connection.close()
