"""What the benchmark needs of a pipeline: an HTTP API that accepts orders, and a table in which they arrive."""

import subprocess
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import ClassVar, NamedTuple

import psutil
import psycopg

from bench.applications._packages import cached
from bench.pipelines.dashboard import Dashboard
from bench.recall._build import install_with_pip
from engine.formats.json_object import Json
from engine.stores.postgres.lab import POSTGRES

ACCEPTED = "accepted.log"  # the API adds a line for each order that it accepts: its `ref`, and the Unix time
DATABASE_HOST = "127.0.1.31"
START_LIMIT = 300  # seconds


class Crash(NamedTuple):
    """`apply_fix` does what a finding advises, and the advice must match the regular expression `advice`."""

    experiments: Sequence[Json]
    advice: str
    apply_fix: Callable[[], None]
    by_recovery: bool = (
        False  # while most orders are refused, the longest delay of each client is a matter of luck
    )


class Pipeline(ABC):
    """It needs no way to stop, since its processes end with the PID namespace."""

    name: ClassVar[str]
    crash_names: ClassVar[Sequence[str]]
    url: ClassVar[str]  # takes a POST of {"ref": …, "item": …}, and answers 202
    database: ClassVar[str]  # the URL of a PostgreSQL with the table orders (ref, stored_at)
    libraries: ClassVar[Sequence[str]]  # that pip installs for its programs

    def __init__(self, folder: Path) -> None:
        self.folder, self.python = folder, self.install() / "bin/python"

    @classmethod
    def install(cls) -> Path:
        """Returns its virtual environment. The first call needs the network, which the namespaces lack."""
        return cached(f"{cls.name}-pipeline", partial(install_with_pip, list(cls.libraries)))

    @abstractmethod
    def start(self) -> None:
        """Starts all services. The benchmark then waits until an order arrives."""

    @abstractmethod
    def add_to(self, dashboard: Dashboard) -> None:
        """Adds the services, and one journey whose data check reads the table."""

    @abstractmethod
    def crash(self, name: str) -> Crash: ...

    def spawn(
        self, name: str, command: Sequence[str | Path], environment: Mapping[str, str] | None = None
    ) -> None:
        """Starts a daemon that is no child of the benchmark, and that logs to `name.log`."""
        variables = [f"{key}={value}" for key, value in (environment or {}).items()]
        with (self.folder / f"{name}.log").open("a") as log:
            subprocess.run(
                ["setsid", "--fork", "env", *variables, *command],
                cwd=self.folder,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                check=True,
            )

    def start_postgres(self) -> None:
        programs, data = Path(POSTGRES.get()).parent, self.folder / "postgres"
        subprocess.run(["install", "--directory", "--owner=postgres", data], check=True)
        as_postgres = partial(subprocess.run, user="postgres", group="postgres", cwd=data, check=True)
        as_postgres([programs / "initdb", "--no-sync", "--auth=trust", "-D", data], stdout=subprocess.DEVNULL)
        with (data / "postgresql.conf").open("a") as config:
            config.write(
                f"listen_addresses='{DATABASE_HOST}'\nunix_socket_directories=''\nshared_buffers=16MB\n"
            )
        rules = "host all shop 127.0.0.0/8 scram-sha-256\nhost all postgres 127.0.0.0/8 trust\n"
        (data / "pg_hba.conf").write_text(rules)
        as_postgres([programs / "pg_ctl", "--silent", "-D", data, "--log=server.log", "start"])
        with psycopg.connect(host=DATABASE_HOST, user="postgres", autocommit=True) as connection:
            connection.execute("create user shop password 'shop'")
            connection.execute("create database shop owner shop")
        with psycopg.connect(self.database) as connection:
            connection.execute(
                "create table orders (ref text primary key, item text, stored_at timestamptz default clock_timestamp())"
            )


def stop_processes(argument: str | Path) -> None:
    """Stops the processes that have this argument. The PID namespace has no other pipeline."""
    found = [
        each for each in psutil.process_iter(["cmdline"]) if str(argument) in (each.info["cmdline"] or ())
    ]
    for process in found:
        if process.parent() not in found:  # a parent stops its own children
            process.terminate()
    _, alive = psutil.wait_procs(found, START_LIMIT)
    assert not alive, f"The processes with {argument} have not stopped."
