"""What `call_watcher` has seen, and the start and end of that process."""

import json
import os
import select
import subprocess
import sys
from collections.abc import Iterable
from contextlib import suppress
from typing import NamedTuple

from engine import ROOT
from engine.state import PART

TIMEOUT = 20.0  # seconds for the watcher to begin, and to answer


class Connect(NamedTuple):
    """A connection to `host` and `port`, or to the Unix socket whose key is `host`."""

    lineage: list[int]  # the pid that holds it, then its ancestors; empty if it closed before that was found
    network: int
    host: str
    port: int = 0
    name: str = ""  # from SNI or DNS


class Listener(NamedTuple):
    """A listening socket, with `host` and `port` as in `Connect`."""

    pids: list[int]  # that hold it, the eldest first; empty if they belong to another user
    network: int
    host: str
    port: int = 0
    path: str = ""


class Record(NamedTuple):
    connects: tuple[Connect, ...] = ()
    listeners: tuple[Listener, ...] = ()
    hosts: tuple[tuple[int, str], ...] = ()  # the addresses of each network, without loopback
    is_sampled: bool = True  # new TCP connections were not announced, or not served at once


class Watcher:
    """Starts and controls the process that records connections. It needs a moment to start, so create it early. Raises
    OSError.
    """

    def __init__(self) -> None:
        self._child = subprocess.Popen(
            [sys.executable, "-m", "engine.host.sockets.call_watcher"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            env={**os.environ, PART: "calls"},
            cwd=ROOT,
            bufsize=0,
        )

    def begin(self, pids: Iterable[int]) -> None:
        """Watches the networks of `pids` and this one, from now until `end`. Raises OSError."""
        assert self._child.stdin
        assert self._child.stdout
        self._child.stdin.write(f"{' '.join(map(str, pids))}\n".encode())
        if not (select.select([self._child.stdout], [], [], TIMEOUT)[0] and self._child.stdout.read(1)):
            raise OSError("the watcher did not start")

    def end(self) -> Record | None:
        """Stops the recording and returns it, or None if the watcher has failed."""
        with suppress(subprocess.TimeoutExpired, ValueError):
            connects, listeners, hosts, is_sampled = json.loads(self._child.communicate(timeout=TIMEOUT)[0])
            return Record(
                tuple(Connect(*each) for each in connects),
                tuple(Listener(*each) for each in listeners),
                tuple((network, host) for network, host in hosts),
                is_sampled,
            )
        return None

    def close(self) -> None:
        with self._child:
            self._child.kill()
