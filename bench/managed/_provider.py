"""A cloud provider in miniature: two PostgreSQL servers, a name that points to the primary, and an API for failovers."""

import os
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from bench.shared import network
from engine.lab.rights import give_to_nobody, without_root
from engine.stores.postgres.lab import HBA_CONF, POSTGRES, connect

NAME, PORT = "orders.cloud.test", 5432
PRIMARY, STANDBY = "10.77.0.1", "10.77.0.2"  # each in a network namespace of its own
API = "127.0.1.9", 8443
MARK = "CHAOSBOARD_BENCH_MANAGED"
DELAY = 4.0  # seconds from the request until the failover begins
LAG = 1.5  # seconds in which the standby of a lossy failover receives nothing
PROMOTION, NAME_CHANGE = 3.0, 2.0  # seconds that the provider takes for each


def enter_namespaces() -> None:
    """Restarts the benchmark with its own network, mounts and processes, so that it leaves nothing on the host."""
    if os.geteuid():
        sys.exit("bench.managed runs a name server in a namespace, and needs root for that.")
    if MARK not in os.environ:
        os.environ[MARK] = "1"
        argv = ["unshare", "-mpf", "--mount-proc", "--kill-child", sys.executable, "-m", "bench.managed"]
        os.execvp(argv[0], [*argv, *sys.argv[1:]])
    network.enter_namespace("bench.managed")
    with tempfile.NamedTemporaryFile("w", encoding="utf-8") as settings:
        print("nameserver 127.0.0.1", file=settings, flush=True)
        subprocess.run(["mount", "--bind", settings.name, "/etc/resolv.conf"], check=True)


def command(action: str) -> list[str]:
    """Returns the provider's command line, which sends one word to the API and returns at once."""
    return [sys.executable, "-c", f"import socket; socket.socket(2, 2).sendto(b'{action}', {API})"]


class Provider:
    def __init__(self, spaces: list[network.Space]) -> None:
        self._spaces = {space.host: space for space in spaces}
        self.address = PRIMARY  # to which the name points
        self._folder = Path()
        for serve, address in ((self._answer_lookups, ("127.0.0.1", 53)), (self._answer_requests, API)):
            listener = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            listener.bind(address)
            threading.Thread(target=serve, args=[listener], daemon=True).start()

    @contextmanager
    def instance(self, *, is_synchronous: bool) -> Iterator[None]:
        """Starts a new primary with its standby."""
        with tempfile.TemporaryDirectory(dir="/tmp") as folder:
            self._folder, self.address = give_to_nobody(Path(folder)), PRIMARY
            try:
                self._run("initdb", PRIMARY, "-U", "postgres", "-A", "trust", "--no-sync", "--no-locale")
                (self._folder / PRIMARY / "pg_hba.conf").write_text(HBA_CONF, encoding="utf-8")
                self._start(PRIMARY)
                with connect(PRIMARY, PORT) as connection:  # like a customer, it can't see the standby
                    connection.execute("CREATE USER shop; GRANT ALL ON SCHEMA public TO shop")
                self._run("pg_basebackup", STANDBY, "-h", PRIMARY, "-U", "postgres", "-R", "-c", "fast")
                self._start(STANDBY)
                if is_synchronous:
                    _set(PRIMARY, "synchronous_standby_names = '*'")
                yield
            finally:
                for host in (PRIMARY, STANDBY):
                    if (self._folder / host / "postmaster.pid").exists():
                        self._stop(host)

    def _answer_lookups(self, listener: socket.socket) -> None:
        while True:
            query, client = listener.recvfrom(512)
            question = query[12 : query.index(0, 12) + 5]
            is_known = question.startswith(b"\x06orders\x05cloud\x04test\0")
            has_answer = is_known and question.endswith(b"\0\x01\0\x01")
            header = query[:2] + struct.pack("!5H", 0x8180 if is_known else 0x8183, 1, has_answer, 0, 0)
            answer = struct.pack("!3HIH", 0xC00C, 1, 1, 0, 4) + socket.inet_aton(self.address)
            listener.sendto(header + question + (answer if has_answer else b""), client)

    def _answer_requests(self, listener: socket.socket) -> None:
        """The sleeps are the simulated provider's own delays, which chaosboard must measure."""
        while action := listener.recv(100).decode():
            time.sleep(DELAY)
            if action == "lag-and-fail-over":
                _set(STANDBY, "primary_conninfo = ''")
                time.sleep(LAG)
            self._stop(PRIMARY)
            time.sleep(PROMOTION)
            if action == "restart":
                self._start(PRIMARY)
                continue
            self._run("pg_ctl", STANDBY, "promote")
            time.sleep(NAME_CHANGE)
            self.address = STANDBY

    def _start(self, host: str) -> None:
        settings = f"-c listen_addresses={host} -c unix_socket_directories= -c fsync=off"
        self._run("pg_ctl", host, "start", "-o", settings, "-l", str(self._folder / f"{host}.log"))

    def _stop(self, host: str) -> None:
        self._run("pg_ctl", host, "stop", "-m", "immediate")

    def _run(self, program: str, host: str, *flags: str) -> None:
        argv = [str(Path(POSTGRES.get()).parent / program), "-D", str(self._folder / host), *flags]
        inside = self._spaces[host].command(without_root(argv))
        subprocess.run(inside, check=True, stdout=subprocess.DEVNULL, cwd=self._folder)


def _set(host: str, setting: str) -> None:
    with connect(host, PORT) as connection:
        connection.execute(f"ALTER SYSTEM SET {setting}".encode())
        connection.execute("SELECT pg_reload_conf()")
