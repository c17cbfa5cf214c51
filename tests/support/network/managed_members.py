"""Processes that look like the members of a Patroni cluster to the engine, and open connections on request."""

import subprocess
import sys
from pathlib import Path

from engine.target import Node
from tests.support.network.networks import Network, Space

# Evaluates each line of its input, and prints the result or the name of the error.
PROGRAM = """
import os, socket, subprocess, sys, threading
def echo(connection):
    with connection:
        while data := connection.recv(9): connection.send(data)
def accept(server):
    while True: threading.Thread(target=echo, args=[server.accept()[0]], daemon=True).start()
def listen(port):
    server = socket.create_server(("::", port), family=socket.AF_INET6, dualstack_ipv6=True)
    threading.Thread(target=accept, args=[server], daemon=True).start()
def ask(connection):
    return bool(connection.send(b"?") and connection.recv(1))
def call(host, port, timeout):
    with socket.create_connection((host, port), timeout) as connection: return ask(connection)
for line in sys.stdin:
    try: print(eval(line), flush=True)
    except OSError as error: print(type(error).__name__, flush=True)
"""
LOOPBACK = "127.0.0.1"


class Program:
    """Listens on `ports` at all addresses, and echoes what it gets."""

    def __init__(
        self, net: Network, space: Space, *ports: int, argv: tuple[str, ...] = (), cwd: Path | None = None
    ) -> None:
        argv = argv or (sys.executable, "-c", PROGRAM, *map(str, ports))
        self.process = net.start(
            space, *argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0, cwd=cwd
        )
        self.do(f"[listen(port) for port in {ports}]")

    def do(self, code: str) -> str:
        assert self.process.stdin
        assert self.process.stdout
        self.process.stdin.write(f"{code}\n".encode())
        return str(self.process.stdout.readline().decode().strip())

    def reaches(self, port: int, host: str = LOOPBACK) -> bool:
        return self.do(f"call({host!r}, {port}, 60)") == "True"

    def is_cut_from(self, port: int, host: str = LOOPBACK) -> bool:
        return self.do(f"call({host!r}, {port}, 0.3)") == "TimeoutError"

    def connect(self, port: int, host: str = LOOPBACK) -> None:
        """Opens the connection `kept`."""
        assert self.do(f"ask(kept := socket.create_connection(({host!r}, {port}), 60))") == "True"

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class Member:
    """A server at port 5430 + `number`, and beside it a manager at 8000 + `number` with the `store` in its settings."""

    def __init__(
        self, net: Network, space: Space, folder: Path, number: int, store: str = "", host: str = LOOPBACK
    ) -> None:
        self._net, self._space, self._folder = net, space, folder / f"pg{number}"
        self.port, self.api = 5430 + number, 8000 + number
        (self._folder / "global").mkdir(parents=True)
        (self._folder / "global" / "pg_control").write_text("one cluster")
        (self._folder / "postgres").symlink_to(Path(sys.executable).resolve())
        for name in ("server.py", "patroni.py"):
            (self._folder / name).write_text(PROGRAM)
        (self._folder / "patroni.yml").write_text(f"{store}\npostgresql:\n  data_dir: {self._folder}\n")
        self.start_server()
        self.start_manager()
        driver = {"pid_file": str(self._folder / "postmaster.pid")}
        self.node = Node(f"pg{number}", f"{host}:{self.port}", control="process", control_params=driver)

    def start_server(self, *options: str, is_announced: bool = True) -> None:
        argv = (str(self._folder / "postgres"), "server.py", *options)
        self.server = Program(self._net, self._space, self.port, argv=argv, cwd=self._folder)
        if is_announced:
            self.announce()

    def announce(self) -> None:
        """Writes the pid file, by which the driver finds the server."""
        (self._folder / "postmaster.pid").write_text(f"{self.server.process.pid}\n")

    def start_manager(self) -> None:
        argv = (sys.executable, "patroni.py", "patroni.yml")
        self.manager = Program(self._net, self._space, self.api, argv=argv, cwd=self._folder)
