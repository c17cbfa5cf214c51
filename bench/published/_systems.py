"""The forms of clusters that the other benchmarks lack."""

from pathlib import Path
from typing import ClassVar

from bench.failover import mysql
from bench.recall._build import cached_build, run
from bench.witness.clusters import _systems
from bench.witness.clusters._cluster import Cluster
from engine.lab import rights


class NatsRelease(_systems.Nats):
    release: ClassVar[str]
    settings: ClassVar[str] = ""  # of JetStream

    def program(self) -> str:
        file = self.folder / "nats.conf"
        file.write_text(f"jetstream {{ {self.settings} }}\n")
        return f"{self._build()} --config {file}"

    def _build(self) -> Path:
        module = f"github.com/nats-io/nats-server/v2@v{self.release}"

        def install(folder: Path) -> None:
            run(folder, "env", f"GOBIN={folder}", "go", "install", module)

        return cached_build("nats", [module], install) / "nats-server"


class NatsBeforeFix(NatsRelease):
    release = "2.10.22"


class NatsAfterFix(NatsRelease):
    release = "2.10.23"


class AnalyzedNats(NatsRelease):
    """The release that Jepsen analyzed."""

    release = "2.12.1"


class SyncingNats(AnalyzedNats):
    settings = "sync_interval: always"


class MySql(Cluster):
    """A source and its replica. The servers end with their process namespace."""

    url = f"mysql://app:{mysql.PASSWORD}@127.0.0.1:3306/shop"

    def up(self) -> None:
        rights.give_to_nobody(self.folder)
        self._running = mysql.started(self.folder)
        self._running.__enter__()

    def is_ready(self) -> bool:
        return True
