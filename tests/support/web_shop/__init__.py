"""nginx, two Flask nodes, PostgreSQL, a Redis primary with a replica, and a worker. No supervisor restarts them."""

import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

import httpx
import psutil
import psycopg
import redis

from engine.host.network import ports
from engine.lab.rights import give_to_nobody, without_root
from engine.stores.postgres.lab import POSTGRES
from tests.support.harness.deadline import until

NAMES = ("nginx", "shop1", "shop2", "postgres", "primary", "replica")
NGINX = """
daemon off;
pid nginx.pid;
error_log error.log;
events {{}}
http {{
    access_log off;
    upstream shop {{ server 127.0.0.1:{shop1} max_fails=0; server 127.0.0.1:{shop2} max_fails=0; }}
    server {{ listen 127.0.0.1:{nginx}; location / {{ proxy_pass http://shop; }} }}
}}
"""


@contextmanager
def running(*, fixed: bool = False, at: Sequence[int] = ()) -> Iterator[dict[str, int]]:
    """Yields the port of each server."""
    port = dict(zip(NAMES, at or ports.choose(len(NAMES)), strict=True))
    with tempfile.TemporaryDirectory(prefix="web-shop-", dir="/tmp") as name:
        folder = Path(name)
        folder.chmod(0o755)  # PostgreSQL does not run as root
        try:
            _start_stores(folder, port)
            _start_application(folder, port, fixed)
            yield port
        finally:
            _stop(folder)


def _start(home: Path, *command: object, **environ: str) -> None:
    """The shell exits at once, so the server is not a child of the tests."""
    home.mkdir(exist_ok=True)
    with tempfile.NamedTemporaryFile("a", suffix=".log", dir=home.parent, delete=False) as log:
        subprocess.run(
            ["sh", "-c", 'setsid "$@" &', "sh", *map(str, command)],
            cwd=home,
            env={"PATH": os.environ["PATH"], **environ},
            stdout=log,
            stderr=log,
            check=True,
        )


def _start_stores(folder: Path, port: dict[str, int]) -> None:
    (data := folder / "postgres").mkdir(0o700)
    initdb = [
        str(Path(POSTGRES.get()).with_name("initdb")),
        "-D",
        str(give_to_nobody(data)),
        "-U",
        "postgres",
    ]
    subprocess.run(without_root([*initdb, "-N", "-E", "UTF8"]), cwd=data, check=True, capture_output=True)
    _start(data, *without_root([POSTGRES.get(), "-D", str(data), "-p", str(port["postgres"]), "-k", ""]))
    for role, more in (("primary", ""), ("replica", f"replicaof 127.0.0.1 {port['primary']}\n")):
        settings = folder / f"{role}.conf"
        settings.write_text(f"bind 127.0.0.1\nport {port[role]}\nrepl-diskless-sync-delay 0\n{more}")
        _start(folder / role, "redis-server", settings)

    def are_ready() -> bool:
        with (
            suppress(psycopg.OperationalError, redis.ConnectionError),
            redis.Redis(port=port["replica"]) as replica,
        ):
            with psycopg.connect(_database(port)) as database:
                database.execute("CREATE TABLE IF NOT EXISTS products AS SELECT 'tea' AS name")
            return replica.info()["master_link_status"] == "up"
        return False

    until(are_ready)


def _database(port: dict[str, int]) -> str:
    return f"postgresql://postgres@127.0.0.1:{port['postgres']}/postgres?sslmode=disable&gssencmode=disable"


def _start_application(folder: Path, port: dict[str, int], fixed: bool) -> None:
    for name in ("shop", "worker"):
        (folder / name).mkdir()
        shutil.copy(Path(__file__).with_name(f"{name}.py"), folder / name)
    cache = f"redis://127.0.0.1:{port['primary']}"
    environ = {"REDIS_URL": cache, "DATABASE_URL": _database(port), "FIXED": "1" if fixed else ""}
    for node in ("shop1", "shop2"):
        gunicorn = (sys.executable, "-m", "gunicorn", "--threads", 8, "--bind", f"127.0.0.1:{port[node]}")
        _start(folder / "shop", *gunicorn, "shop:app", HOME=str(folder / node), **environ)
    _start(folder / "worker", sys.executable, "worker.py", REDIS_URL=cache)
    (folder / "nginx.conf").write_text(NGINX.format(**port))
    _start(folder / "nginx", "/usr/sbin/nginx", "-p", folder / "nginx", "-c", folder / "nginx.conf")

    def answer() -> bool:
        with suppress(httpx.TransportError):
            return all(
                httpx.get(f"http://127.0.0.1:{port[name]}/products", verify=False).is_success
                for name in NAMES[:3]
            )
        return False

    until(answer)


def _stop(folder: Path) -> None:
    """Finds the servers by their working directory, since a rollback restarts them under new pids."""
    own = [p for p in psutil.process_iter(["cwd"]) if Path(p.info["cwd"] or "/").parent == folder]
    for process in own:
        with suppress(psutil.NoSuchProcess):
            process.kill()
    psutil.wait_procs(own, timeout=5)
