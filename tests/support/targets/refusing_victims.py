"""Victims of the faults that leave a service up and refusing. Each is written to all the time, and must lose nothing."""

import sys
import threading
from contextlib import ExitStack, suppress
from pathlib import Path

import httpx
import psycopg
import redis

from engine import ROOT
from engine.host.actors.failed_writes import tracer_of
from engine.host.processes import listeners
from tests.support.harness.deadline import until
from tests.support.servers import https
from tests.support.targets.stock_victims import Postgres
from tests.support.targets.victims import Single, Store

PAUSE = 0.1  # seconds between two writes
LOGBOOK = """
import http.server, os, sys, urllib.request
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        try:
            urllib.request.build_opener(urllib.request.ProxyHandler({})).open(sys.argv[2], timeout=1).read()
            if self.path != "/":
                with open("book") as old, open("book.new", "w") as new:
                    new.write(old.read() + self.path[1:] + "\\n")
                os.rename("book.new", "book")
            self.send_response(200)
        except OSError:
            self.send_response(503)
        self.end_headers()
    def log_message(self, *arguments):
        pass
open("book", "a").close()
http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""


class Written(Single):
    """`write` raises unless the server has acknowledged it."""

    errors: tuple[type[Exception], ...]

    def keep_writing(self) -> None:
        self.acknowledged: list[str] = []
        self._closed, self._turn = threading.Event(), threading.Lock()
        threading.Thread(target=self._write_on, daemon=True).start()

    def _write_on(self) -> None:
        while not self._closed.wait(PAUSE):
            self._writes()

    def _writes(self) -> bool:
        with self._turn, suppress(*self.errors):
            self.write(entry := f"e{len(self.acknowledged)}")
            self.acknowledged.append(entry)
            return True
        return False

    def close(self) -> None:
        self._closed.set()
        super().close()

    def wrong(self, state: Path) -> list[str]:
        if faults := super().wrong(state):
            return faults
        faults = ["takes no write"] * (not any(self._writes() for _ in range(3)))
        acknowledged = set(self.acknowledged)
        faults += [f"has lost {entry}" for entry in sorted(acknowledged - self.entries())[:3]]
        faults += [
            f"the file {file} is left"
            for folder in ("actors", "copies")
            for file in state.glob(f"{folder}/*")
        ]
        return [f"{self.name}: {fault}" for fault in (*faults, *self.left())]

    def left(self) -> list[str]:
        return []


class Sessions(Written, Postgres):
    """Its one session is kept until an error of the connection, as in a pool."""

    name, errors = "sessions", (psycopg.Error,)
    faults = {
        "lock-table": {"table": "orders"},
        "read-only": {"lasts": "2s"},
        "refuse-writes": {"lasts": "2s"},
    }

    def __init__(self, folder: Path) -> None:
        (folder / self.name).with_suffix(".own").mkdir()
        super().__init__((folder / self.name).with_suffix(".own"))
        self._session = None
        self._ask("CREATE TABLE orders (ref text)")
        self.keep_writing()

    def _connect(self) -> psycopg.Connection | None:
        with suppress(psycopg.OperationalError):  # after a start, it listens before it takes sessions
            return psycopg.connect(self.url, autocommit=True)
        return None

    def wrong(self, state: Path) -> list[str]:
        if listeners(self.port):
            self._ask("SELECT 1")
        return super().wrong(state)

    def _ask(self, query: str) -> list:
        with until(self._connect) as session:
            return (cursor := session.execute(query)).description and cursor.fetchall()

    def write(self, entry: str) -> None:
        if self._session is None or self._session.closed:
            port = self.link if listeners(self.link) else self.port
            self._session = psycopg.connect(
                self.url, port=port, autocommit=True, options="-c lock_timeout=500"
            )
        self._session.execute("INSERT INTO orders VALUES (%s)", [entry])

    def entries(self) -> set[str]:
        return {ref for (ref,) in self._ask("SELECT ref FROM orders")}

    def left(self) -> list[str]:
        settings = [
            f"the setting {row} is left" for row in self._ask("SELECT setconfig FROM pg_db_role_setting")
        ]
        locks = self._ask("SELECT 1 FROM pg_locks WHERE mode = 'ExclusiveLock' AND locktype = 'relation'")
        return settings + ["a lock is left"] * bool(locks)


class Paused(Written, Store):
    name, errors = "paused", (redis.RedisError,)

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.faults = {"lock-table": {}, "refuse-writes": {"lasts": "2s"}}
        self._clients = {port: redis.Redis(port=port, socket_timeout=0.5) for port in (self.port, self.link)}
        self.keep_writing()

    def write(self, entry: str) -> None:
        self._clients[self.link if listeners(self.link) else self.port].sadd("orders", entry)

    def entries(self) -> set[str]:
        return {entry.decode() for entry in self._clients[self.port].smembers("orders")}


class Logbook(Written):
    """It runs under `exec --trust`, and calls an HTTPS server before it saves."""

    name, kind, errors = "logbook", "http", (httpx.HTTPError,)

    def __init__(self, folder: Path) -> None:
        self._stack, self._temporary = ExitStack(), folder / "https"
        self._temporary.mkdir()
        self._api = self._stack.enter_context(https.serving(self._temporary))
        to = {"to": f"localhost:{self._api.port}"}
        self.faults = {
            "fail-writes": {},
            "http-abort tls": {**to, "status": 429},
            "http-delay tls": {**to, "delay": "200ms"},
        }
        super().__init__(folder)
        self.keep_writing()

    def command(self) -> list[str]:
        to, ca = f"localhost:{self._api.port}", self._api.authority.ca
        environ = ["env", f"PYTHONPATH={ROOT}", f"SSL_CERT_FILE={ca}", f"TMPDIR={self._temporary}"]
        trusting = [sys.executable, "-m", "engine", "exec", "--trust", to, "--"]
        return [*environ, *trusting, sys.executable, "-c", LOGBOOK, str(self.port), f"https://{to}/"]

    def write(self, entry: str) -> None:
        httpx.get(f"http://127.0.0.1:{self.port}/{entry}", trust_env=False, verify=False).raise_for_status()

    def entries(self) -> set[str]:
        return set((self.folder / "book").read_text().split())

    def left(self) -> list[str]:
        files = filter(Path.is_file, self._temporary.glob("chaosboard-*/**/*"))
        keys = [f"{file} has a key" for file in files if b"PRIVATE KEY" in file.read_bytes()]
        return keys + [f"pid {pid} is traced" for pid in listeners(self.port) if tracer_of(pid)]

    def close(self) -> None:
        super().close()
        self._stack.close()
