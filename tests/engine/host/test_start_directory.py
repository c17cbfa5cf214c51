"""A server that was started with relative paths, and has changed its directory, is started again where it began."""

import os
import signal
import subprocess
from pathlib import Path

import pytest

from engine.host import local_servers
from engine.host.network import ports
from engine.host.restarting import respawn, start_directory
from engine.stores.postgres.lab import POSTGRES
from engine.stores.postgres.local_server import Server
from tests.support.databases.systems import passable
from tests.support.harness.deadline import until


@pytest.mark.parametrize(
    ("line", "environ", "cwd", "first"),
    [
        ("postgres -D pg/data", {}, "pg/data", "."),
        ("postgres -D./data/", {"PWD": "elsewhere"}, "pg/data", "pg"),
        ("postgres", {"PGDATA": "data"}, "pg/data", "pg"),
        ("postgres -D ../pg/data", {"PWD": "app"}, "pg/data", "app"),
        ("postgres -D link", {"PWD": "."}, "pg/data", "."),
        ("postgres -D .", {"PWD": "."}, "pg/data", "pg/data"),
        ("mysqld --datadir=data", {}, "pg/data", "pg"),
        ("mysqld --defaults-file=my.cnf", {"PWD": "."}, "pg/data", "."),
        ("gunicorn --chdir app wsgi:app", {}, "app", "."),
        ("./run", {"PWD": "."}, "pg/data", "."),
        # These were started in `app` by a program that left PWD as it was.
        ("python -m app", {"PWD": "."}, "app", "app"),
        ("flask run", {"PWD": "."}, "app", "app"),
        ("python main.py --log my.cnf", {"PWD": "."}, "app", "app"),
        ("server --log-dir logs", {"PWD": "."}, "app", "app"),
    ],
)
def test_relative_paths_show_where_a_process_began(
    tmp_path: Path, line: str, environ: dict[str, str], cwd: str, first: str
) -> None:
    root = tmp_path.resolve()
    for folder in ("pg/data", "app"):
        (root / folder).mkdir(parents=True)
    for file in ("my.cnf", "run", "app/main.py"):
        (root / file).touch()
    (root / "link").symlink_to("pg/data")
    environ = {name: str(root / value) if name == "PWD" else value for name, value in environ.items()}
    assert start_directory.find_start_directory(line.split(), environ, str(root / cwd)) == str(root / first)


@pytest.mark.systems
def test_postgresql_with_a_relative_data_directory_comes_back(tmp_path: Path) -> None:
    programs, data = Path(POSTGRES.get()).parent, passable(tmp_path) / "data"
    user = {"user": 65534, "group": 65534, "extra_groups": []} if os.geteuid() == 0 else {}
    data.mkdir(mode=0o700)
    os.chown(data, user.get("user", -1), -1)
    how = {"cwd": tmp_path, "env": {"LC_ALL": "C"}, "stdout": subprocess.DEVNULL, **user}
    subprocess.run([programs / "initdb", "--no-sync", "-A", "trust", "data"], check=True, **how)
    options = ["-D", "data", "-p", str(ports.choose(1)[0]), "-k", ""]
    first = subprocess.Popen([programs / "postgres", *options], stdin=subprocess.DEVNULL, **how)
    try:
        until(lambda: Server(data).accepts(), 120)
        launch = respawn.capture(first.pid)
        first.send_signal(signal.SIGINT)
        first.wait(120)
        again = respawn.start(launch)
        until(lambda: local_servers.find_pid(data) == again["pid"] and Server(data).accepts(), 120)
    finally:
        if pid := local_servers.find_pid(data):
            os.kill(pid, signal.SIGQUIT)
