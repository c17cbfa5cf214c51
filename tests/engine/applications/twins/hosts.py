"""Single processes whose disk, clock, name lookups or memory fail."""

import os
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from engine import ROOT
from engine.host.dns import name_server
from engine.lab.health import is_healthy
from tests.engine.applications.twins.sweep import Scene, Twins, started
from tests.engine.applications.twins.systems import APP, App, app_command
from tests.support.harness.deadline import until
from tests.support.hosts import docker_engine


@contextmanager
def alone(folder: Path, sound: bool, page: str) -> Iterator[Scene]:
    with started(App(page=page, sound=sound), folder) as cluster:
        yield Scene([cluster.document()])


@dataclass(frozen=True)
class Beside:
    """In the mount namespace of a process."""

    pid: int
    host: str = "127.0.0.1"

    def command(self, argv: Sequence[str]) -> tuple[str, ...]:
        return "nsenter", f"--target={self.pid}", "--mount", f"--wd={ROOT}", "--", *argv


@contextmanager
def resolving(folder: Path, sound: bool) -> Iterator[Scene]:
    """On a host whose resolv.conf names a name server of the test."""
    address, file = name_server.free_address(os.getpid()), folder / "resolv.conf"
    file.write_text(f"nameserver {address}\n")
    script = f"mount --bind {file} /etc/resolv.conf && exec {sys.executable} -m tests.support.servers.name_server {address}"
    argv = ["unshare", "--mount", "--propagation", "private", "sh", "-c", script]
    with subprocess.Popen(argv, cwd=ROOT, stdout=subprocess.PIPE) as names:
        try:
            assert names.stdout
            assert names.stdout.readline()
            host = Beside(names.pid)
            with started(App(page="lookup", sound=sound), folder, places=[host]) as cluster:
                yield Scene([cluster.document()], enter=host.command([]))
        finally:
            names.kill()


@contextmanager
def contained(folder: Path, sound: bool) -> Iterator[Scene]:
    """In a container with 256 MiB. chaosboard runs where the Docker engine does."""
    shared = {
        path for path in ("/usr", "/lib", "/lib64", sys.base_prefix, APP.parent) if os.path.exists(path)
    }
    _, *words = app_command("127.0.0.1", 8080, "guarded", sound)
    with docker_engine.running() as engine, engine.joined():
        engine.client.containers.run(
            docker_engine.IMAGE,
            [os.path.realpath(sys.executable), *words],
            name="web",
            detach=True,
            network_mode="host",
            mem_limit="256m",
            restart_policy={"Name": "always"},
            volumes=[f"{path}:{path}:ro" for path in shared],
        )
        until(partial(is_healthy, "http://127.0.0.1:8080/"))
        node = {
            "address": "127.0.0.1:8080",
            "driver": {"docker": {"container": "web", "base_url": engine.url}},
        }
        host = ["nsenter", "--all", f"--target={engine.pid}", f"--wd={ROOT}", "--"]
        yield Scene([{"name": "app", "kind": "http", "nodes": [{"name": "web", **node}]}], host)


TWINS = {
    "full-disk": Twins(partial(alone, page="journal"), "crashes", patient=True),
    "clock-jumps": Twins(partial(alone, page="token"), "faulty node availability", patient=True),
    "dns-gone": Twins(resolving, "faulty node availability", patient=True),
    "memory-pressure": Twins(contained, "crashes"),
}
