"""The databases and state directories of one commit, and the processes that seed and time them."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psycopg

from chaosboard import ports
from engine import ROOT
from engine.inspection.sources.processes import PORTS

DATABASES = ("sqlite", "postgres")
SIZES = {"usual": (30, 1_000), "large": (300, 10_000)}  # services and runs
BASE = "base"  # the data of `make dev`, to which each size adds
HERE = Path(__file__).parent
MANUAL = "docs/_build"
# With one process for each query, its processor time is that of the query.
POSTGRES_SETTINGS = "-c fsync=off -c autovacuum=off -c max_parallel_workers_per_gather=0 -c max_wal_size=4GB"


@dataclass(frozen=True)
class Postgres:
    port: int
    pid: int

    def url(self, database: str) -> str:
        return f"postgres://postgres@127.0.0.1:{self.port}/{database}"

    def create(self, database: str, template: str) -> None:
        with psycopg.connect(self.url("postgres"), autocommit=True) as connection:
            connection.execute(f'DROP DATABASE IF EXISTS "{database}"')
            connection.execute(f'CREATE DATABASE "{database}" TEMPLATE "{template}"')


@contextmanager
def serve_postgres(folder: Path) -> Iterator[Postgres]:
    installed = [os.environ["PATH"], *map(str, Path("/usr/lib/postgresql").glob("*/bin"))]
    if not (control := shutil.which("pg_ctl", path=os.pathsep.join(installed))):
        raise SystemExit("PostgreSQL is missing. Install the package postgresql, or add `--database sqlite`.")
    data, (port,) = folder / "postgres", ports.choose(1)
    user = "nobody" if os.geteuid() == 0 else None  # PostgreSQL refuses to run as root

    def run_control(*words: str) -> None:
        subprocess.run([control, "--silent", "-D", data, *words], cwd="/", user=user, check=True)

    if not data.exists():
        data.mkdir()
        if user:
            folder.chmod(0o755)
            shutil.chown(data, user)
        run_control("init", "-o", "-U postgres -A trust -E UTF8 --no-sync")
    run_control("start", "-l", str(data / "log"), "-o", f"-h 127.0.0.1 -p {port} -k '' {POSTGRES_SETTINGS}")
    try:
        yield Postgres(port, int((data / "postmaster.pid").read_text().split()[0]))
    finally:
        run_control("stop", "-m", "fast")


def check_out(commit: str, folder: Path) -> Path:
    """Returns a folder whose `code` has the commit with this benchmark."""
    git = ["git", "-C", str(ROOT)]
    folder /= subprocess.check_output([*git, "rev-parse", "--short", commit], text=True).strip()
    if not (code := folder / "code").exists():
        code.mkdir(parents=True)
        files = subprocess.check_output([*git, "archive", commit])
        subprocess.run(["tar", "-x"], cwd=code, input=files, check=True)
        (code / ".venv").symlink_to(sys.prefix)
        (code / MANUAL).symlink_to(ROOT / MANUAL)  # or its first page would build one
    shutil.copytree(HERE, code / HERE.relative_to(ROOT), dirs_exist_ok=True)
    return folder


@dataclass(frozen=True)
class Boards:
    code: Path
    folder: Path
    server: Postgres | None

    def time(self, database: str, size: str, only: str, rounds: int) -> dict[str, Any]:
        """Works on a copy of the state directory, since no transaction restores its files."""
        compile_sources = [sys.executable, "-m", "compileall", "-q", "apps", "chaosboard", "engine"]
        subprocess.run(compile_sources, cwd=self.code, check=False)
        seeded = self._seed(database, size)
        with tempfile.TemporaryDirectory(prefix="chaosboard-") as folder:
            state, figures = shutil.copytree(seeded, Path(folder, "state")), Path(folder, "figures.json")
            self._run("_timing", database, size, state, figures, only, rounds)
            return dict(json.loads(figures.read_text()))

    def _seed(self, database: str, size: str) -> Path:
        """Returns the state directory, which gets its name only when the database is complete."""
        state = self.folder / f"{database}-{size}"
        if state.exists():
            return state
        shutil.rmtree(unfinished := state.with_suffix(".unfinished"), ignore_errors=True)
        if size == BASE:
            unfinished.mkdir(mode=0o700, parents=True)
        else:
            shutil.copytree(self._seed(database, BASE), unfinished)
        self._create(database, size)
        self._run("_seed", database, size, unfinished, *SIZES.get(size, ()))
        return unfinished.rename(state)

    def _create(self, database: str, size: str) -> None:
        if self.server and database == "postgres":
            self.server.create(self._name(size), "template0" if size == BASE else self._name(BASE))
            return
        for left in self.folder.glob(f"{size}.sqlite3*"):
            left.unlink()
        if size != BASE:
            shutil.copy(self.folder / f"{BASE}.sqlite3", self.folder / f"{size}.sqlite3")

    def _name(self, size: str) -> str:
        return f"{self.folder.name}-{size}"

    def _run(self, module: str, database: str, size: str, state: Path, *arguments: object) -> None:
        environ = os.environ | {
            "CHAOSBOARD_STATE": str(state),
            "DATABASE_URL": f"sqlite:///{self.folder}/{size}.sqlite3",
            "DJANGO_SETTINGS_MODULE": "chaosboard.settings",
            "DOCKER_HOST": f"unix://{state}/no-docker",
            "KUBECONFIG": f"{state}/no-kubeconfig",
            "LOG_LEVEL": "ERROR",
            "PYTHONDONTWRITEBYTECODE": "",
            "PYTHONUTF8": "1",
            "REDIS_URL": "",
            PORTS: "1",  # discovery would connect to every local port
        }
        if self.server and database == "postgres":
            environ |= {"DATABASE_URL": self.server.url(self._name(size)), "SERVER_PID": str(self.server.pid)}
        script = f"import django; django.setup(); from {__package__}.{module} import main; main()"
        began = time.monotonic()
        command = [sys.executable, "-c", script, *map(str, arguments)]
        subprocess.run(command, cwd=self.code, env=environ, check=True)
        step = f"{module[1:]} of {self.folder.name}, {database}, {size}"
        print(f"{step}: {time.monotonic() - began:.0f} s", file=sys.stderr)
