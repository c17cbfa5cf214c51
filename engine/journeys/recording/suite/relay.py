"""Runs a command as `exec` does, and copies its exchanges with one address into a file in memory.

Each line of that file is a HAR entry, or a fact such as `{"elsewhere": "127.0.0.1:3000"}`.
"""

import os
import select
import socket
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from itertools import count

import h11
import orjson
import psutil

from engine.exchange.journeys import MAX_BYTES
from engine.formats.json_object import Json
from engine.host.network import seccomp
from engine.host.process_tracking import live_environment
from engine.journeys.recording.suite.messages import Conversation
from engine.proxy.exec import relay, wrapper
from engine.proxy.exec.connects import Attempt
from engine.proxy.links.connection import Connection
from engine.proxy.loop import Loop
from engine.proxy.metering.taps import Tap
from engine.proxy.trust import Grant

MAX_ENTRIES = 5000
MAX_FACTS = 20
PYTEST, WORKER = "PYTEST_CURRENT_TEST", "TEST_WORKER_INDEX"  # pytest and Playwright set them as they go


def main(settings: str, *command: str) -> int:
    """Runs the command and copies its requests. `settings` is JSON with `url`, `verify`, `file` and `lifeline`.

    `verify` says whether to check the certificate, and `lifeline` is a pipe.
    """
    given = orjson.loads(settings)
    for name in ("file", "lifeline"):
        os.set_inheritable(given[name], False)
    trust = [f"--trust={given['url']}"] * given["url"].startswith("https:")
    return wrapper.main([*trust, "--", *command], partial(_Copier, given))


class _Copier(relay.Relay):
    def __init__(self, settings: Json, loop: Loop, listener: seccomp.Listener, grant: Grant | None) -> None:
        super().__init__(loop, listener, grant)
        self.url: str = settings["url"]
        self._file, self._lifeline = settings["file"], settings["lifeline"]
        self._labels = relay.labels(self.url.partition("://")[2])
        self._numbers, self._facts = count(1), set[tuple[str, str]]()
        self._entries = self._bytes = 0
        self.is_on = True
        if grant:
            grant.reads_all, grant.roots = True, grant.roots if settings["verify"] else ""
        loop.watch(self._lifeline, lambda mask: self._end(), select.EPOLLIN)

    def _end(self) -> None:
        """Stops copying. If the recorder closed its pipe without a byte, it was killed, so this kills the tests."""
        self._loop.forget(self._lifeline)
        self.is_on = False
        if not os.read(self._lifeline, 1) and sum(map(_kill, psutil.Process().children(recursive=True))):
            self._loop.after(relay.POLL_INTERVAL, self._end)  # one of them may have forked meanwhile

    def carry(self, attempt: Attempt, client: socket.socket, node: socket.socket | None) -> None:
        self._attempt = attempt
        super().carry(attempt, client, node)

    def _begin(self, connection: Connection) -> None:
        if self.is_on and self._is_wanted(self._attempt):
            self.tell("connected", "")
            describe = partial(_describe_test, self._attempt.processes, next(self._numbers))
            _Copy(connection, self, Conversation(self.url, describe, self.keep))
        super()._begin(connection)

    def failed(self, attempt: Attempt) -> None:
        self._is_wanted(attempt)

    def _is_wanted(self, attempt: Attempt) -> bool:
        if (address := relay.label(attempt.host, attempt.port)) not in self._labels:
            self.tell("elsewhere", address)
        return address in self._labels

    def keep(self, entry: Json) -> None:
        line = orjson.dumps(entry)
        self._entries, self._bytes = self._entries + 1, self._bytes + len(line) + 1
        if self._entries > MAX_ENTRIES or self._bytes > MAX_BYTES - 10**6:
            self.tell("full", "")
            self.is_on = False
        if self.is_on:
            os.write(self._file, line + b"\n")

    def tell(self, fact: str, text: str) -> None:
        is_new = (fact, text) not in self._facts and sum(each == fact for each, _ in self._facts) < MAX_FACTS
        if self.is_on and is_new:
            self._facts.add((fact, text))
            os.write(self._file, orjson.dumps({fact: text}) + b"\n")


def _kill(process: psutil.Process) -> bool:
    with suppress(psutil.Error):
        if process.status() != psutil.STATUS_ZOMBIE:
            process.kill()
            return True
    return False


def _describe_test(processes: Sequence[int], connection: int) -> Json:
    """Returns HAR fields that name the running test. It asks outer processes first: a browser may be stale."""
    found = next(filter(None, (live_environment.read(pid, (PYTEST, WORKER)) for pid in processes[::-1])), {})
    test, _, phase = found.get(PYTEST, "").rpartition(" ")
    fields = {
        "_test": test,
        "_phase": phase.strip("()"),
        "_worker": found.get(WORKER),
        "_process": processes[0],
    }
    return {"connection": str(connection)} | {name: value for name, value in fields.items() if value}


class _Copy(Tap):
    """What it can't read still passes."""

    def __init__(self, connection: Connection, copier: _Copier, conversation: Conversation) -> None:
        super().__init__(connection)
        self._copier, self._conversation = copier, conversation
        self._is_read, self._has_sent = True, False

    def peek(self) -> None:
        """Does nothing, since no fault holds data back here."""

    def sent(self, data: bytes) -> None:
        if data and not self._read(self._conversation.sent, data) and not self._has_sent:
            self._copier.tell("unread", "")
        self._has_sent = True

    def answered(self, data: bytes) -> None:
        has_failed = data and self._is_read and not self._read(self._conversation.answered, data)
        if has_failed and (request := self._conversation.unanswered()):
            self._copier.tell("malformed", request)

    def ended(self, *, by_caller: bool, reset: bool = False) -> None:
        if not by_caller and not reset:
            self._read(self._conversation.answered, b"")
        grant = self._copier.grant()
        if grant and grant.refusals:
            self._copier.tell("distrusted", "")

    def _read(self, take: Callable[[bytes], None], data: bytes) -> bool:
        try:
            if self._is_read and self._copier.is_on:
                take(data)
        except h11.ProtocolError:
            self._is_read = False
        return self._is_read
