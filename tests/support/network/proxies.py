"""A link proxy for a test, and servers behind it."""

import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import psutil

from chaosboard import ports
from engine import ROOT
from engine import proxy as orders
from engine.errors import Unreachable
from tests.support.harness.deadline import DEADLINE, until


@dataclass
class Proxy:
    folder: Path
    pid: int
    api: str = ""  # host:port of its HTTP API
    links: dict[int, str] = field(default_factory=dict)  # by the port of the server behind

    def link(self, upstream: int) -> str:
        """The address on which clients reach the server on port `upstream`."""
        if upstream not in self.links:
            listen = f"127.0.0.1:{ports.choose(1)[0]}"
            self.order("open", listen, upstream=f"127.0.0.1:{upstream}")
            self.links[upstream] = listen
        return self.links[upstream]

    def connect(self, upstream: int) -> socket.socket:
        host, _, port = self.link(upstream).rpartition(":")
        return socket.create_connection((host, int(port)), timeout=DEADLINE)

    def order(self, what: str, listen: str, **more: Any) -> dict[str, Any]:
        return orders.call(self.folder, {"do": what, "listen": listen, **more})

    def disturb(self, upstream: int, mark: str = "mark", seconds: float = 60, **how: Any) -> None:
        self.order("disturb", self.link(upstream), mark=mark, how=how, until=time.time() + seconds)

    def clear(self, upstream: int, mark: str = "mark") -> None:
        self.order("clear", self.link(upstream), mark=mark)

    def open(self) -> int:
        """The number of sockets of open connections."""
        sockets = psutil.Process(self.pid).net_connections("tcp")
        return sum(socket.status != psutil.CONN_LISTEN for socket in sockets)


def proxy_processes(folder: Path) -> list[psutil.Process]:
    """The proxies that drivers started for the state directory `folder`."""
    return [
        process
        for process in psutil.process_iter(["cmdline"])
        if {"engine.proxy.server", str(folder)} <= set(process.info["cmdline"] or [])
    ]


def end_proxies(folder: Path) -> None:
    for process in proxy_processes(folder):
        with suppress(psutil.NoSuchProcess):
            process.terminate()
    until(lambda: not proxy_processes(folder))


def answers(folder: Path) -> bool:
    with suppress(Unreachable):
        return bool(orders.call(folder, {"do": "hello"}))
    return False


@contextmanager
def running(folder: Path) -> Iterator[Proxy]:
    api = f"127.0.0.1:{ports.choose(1)[0]}"
    command = [sys.executable, "-m", "engine", "proxy", "--api", api, "--state", str(folder)]
    with subprocess.Popen(command, cwd=ROOT, stdout=subprocess.DEVNULL) as process:
        try:
            until(lambda: answers(folder))
            yield Proxy(folder, process.pid, api)
        finally:
            process.terminate()


@contextmanager
def serve(talk: Callable[[socket.socket], None]) -> Iterator[int]:
    """Runs a server, and yields its port. It calls `talk` for each client in a thread, and then closes the connection."""
    listener = socket.create_server(("127.0.0.1", 0), backlog=128)
    threads: list[threading.Thread] = []

    def serve_one(client: socket.socket) -> None:
        with client, suppress(OSError):
            talk(client)

    def accept() -> None:
        with suppress(OSError):
            while True:
                client, _ = listener.accept()
                threads.append(threading.Thread(target=serve_one, args=(client,), daemon=True))
                threads[-1].start()

    accepting = threading.Thread(target=accept, daemon=True)
    accepting.start()
    try:
        yield listener.getsockname()[1]
    finally:
        listener.shutdown(socket.SHUT_RDWR)
        listener.close()
        accepting.join(5)
        until(lambda: not any(thread.is_alive() for thread in threads))
