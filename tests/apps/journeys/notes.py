"""The notes application in a process of its own, with the Redis and the provider that it calls."""

import os
import signal
import socket
import sys
from collections.abc import Iterator
from contextlib import suppress
from subprocess import Popen
from typing import NamedTuple

import pytest
import redis

from chaosboard import ports
from engine import ROOT
from engine.host.processes import listeners
from tests.support.databases import valkey
from tests.support.harness.deadline import until
from tests.support.programs.notes_app import PASSWORD


class Notes(NamedTuple):
    port: int
    store: redis.Redis
    provider: str

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}/"

    def paste(self, password: str = PASSWORD) -> str:
        """A login and a note, whose nonce is that of an old session."""
        return (
            f"curl {self.url}login -d user=anna -d password={password}\n"
            f"curl {self.url}notes\n"
            f"curl {self.url}notes -d nonce=5f3a9c1e7b2d4f60a8c3e1d9b7f52a40 -d title=milk"
        )


@pytest.fixture
def notes() -> Iterator[Notes]:
    """The provider is a socket of this process, so no discovery finds a service behind its address."""
    store = valkey.Server()
    store.start()
    (port,) = ports.choose(1)
    with socket.create_server(("127.0.0.1", 0)) as provider:
        called = (store.port, provider.getsockname()[1])
        command = [sys.executable, "-m", "tests.apps.journeys.pooled_notes", *map(str, (*called, port))]
        with Popen(command, cwd=ROOT) as child:
            try:
                until(lambda: child.pid in listeners(port))
                yield Notes(port, redis.Redis.from_url(store.url), f"127.0.0.1:{called[1]}")
            finally:
                child.kill()
                store.kill()
                for pid in listeners(port, anew=True) | listeners(
                    store.port, anew=True
                ):  # restarted by a run
                    with suppress(ProcessLookupError):
                        os.kill(pid, signal.SIGKILL)
