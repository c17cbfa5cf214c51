"""An application whose services are plain processes, which nothing restarts."""

import subprocess
from abc import abstractmethod
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import ClassVar

import psycopg

from bench.applications._application import PASSWORD
from bench.applications._stack import Stack
from bench.witness._application import LOG_FORMAT, Application
from bench.witness._client import find_process
from engine.host.namespaces import enter_network
from engine.lab.programs import NGINX, POSTGRES


class RestartableStack(Stack):
    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.starts: dict[str, Callable[[], None]] = {}

    def start(
        self, name: str, line: str, at: int | Path | None, user: str | None = None, cwd: Path | None = None
    ) -> None:
        self.starts[name] = partial(super().start, name, line, at, user, cwd)
        self.starts[name]()


class Processes(Application):
    renamed: ClassVar[Mapping[str, str]] = {}  # the stack's names that are not the keys of `commands`

    def up(self) -> None:
        self.stack = RestartableStack(self.folder)
        enter_network(self.stack.namespace)
        self.start(self.stack)
        psql = f"{Path(POSTGRES.get()).with_name('psql')} -h {self.folder}/postgresql"
        self.stack.run(psql, "postgres", stdin=f"create user witness superuser password '{PASSWORD}'")
        self._log_writes()

    @abstractmethod
    def start(self, stack: Stack) -> None: ...

    def restore(self) -> None:
        for name, start in self.stack.starts.items():
            if not find_process(self.commands[self.renamed.get(name, name)]):
                start()

    def connect(self) -> psycopg.Connection:
        return psycopg.connect(host="127.0.0.1", dbname=self.name, user="witness", password=PASSWORD)

    def _log_writes(self) -> None:
        conf = self.folder / "nginx.conf"
        log = f"http {{\n    {LOG_FORMAT}\n    access_log {self.folder}/writes.log witness;"
        conf.write_text(conf.read_text().replace("http {", log))
        subprocess.run([NGINX.get(), "-c", conf, "-s", "reload"], check=True, capture_output=True)
