"""The engines of other hosts over SSH: one connection to each host, kept, and opened again when it broke.

All connections live in one background thread of this process. Over a connection runs one
`python3 -m engine.undo.remote`, which speaks JSON lines; the connection's end is its end, and whatever it was
told to hurt then heals there when its lease is over.
"""

import asyncio
import concurrent.futures
import contextlib
import itertools
import json
import os
import threading
import time
from collections import deque
from collections.abc import Coroutine
from typing import Any, TypeVar

from engine.drivers import Message, RemoteAnswer
from engine.drivers.ssh import engine_copy
from engine.drivers.ssh.host import connect
from engine.drivers.ssh.place import Place, import_asyncssh
from engine.errors import EngineError, Unreachable

SETUP_TIMEOUT = 60.0  # seconds to copy the engine and start it
MAX_SILENCE = 30  # seconds without a line after which the engine there ends, since sshd may wait for hours
MAX_IDLE = 120.0  # seconds without a message after which the connection is closed
T = TypeVar("T")


class Line:
    """The engine on one host, over a connection that is opened at the first use."""

    def __init__(self, place: Place) -> None:
        self.place = place
        self._numbers = itertools.count()
        self._waiting: dict[int, asyncio.Future[RemoteAnswer]] = {}
        self._process: Any = None
        self._opening: asyncio.Task[Any] | None = None
        self._used_at = 0.0  # monotonic seconds

    async def ask(self, message: Message, seconds: float) -> RemoteAnswer:
        process = await self._ensure_open()
        try:
            return await asyncio.wait_for(self._send_and_wait(process, message), seconds)
        except TimeoutError:
            raise Unreachable(
                f"chaosboard's engine on {self.place} did not answer within {seconds:g} s.",
                "Check whether the host is overloaded.",
            ) from None

    async def _send_and_wait(self, process: Any, message: Message) -> RemoteAnswer:
        n = next(self._numbers)
        answer: asyncio.Future[RemoteAnswer] = asyncio.get_running_loop().create_future()
        self._waiting[n] = answer
        try:
            process.stdin.write(f"{json.dumps({**message, 'n': n})}\n")
            return await answer
        except OSError as error:
            raise Unreachable(f"The connection to {self.place} broke: {error}.") from None
        finally:
            self._waiting.pop(n, None)

    async def tell(self, message: Message) -> None:
        with contextlib.suppress(EngineError, OSError):
            process = await self._ensure_open()
            process.stdin.write(f"{json.dumps({**message, 'n': next(self._numbers)})}\n")

    async def _ensure_open(self) -> Any:
        """Returns the remote engine's process, and connects first if needed. All callers share one attempt."""
        self._used_at = time.monotonic()
        if self._opening is None:
            if self._process is not None:
                return self._process
            self._opening = asyncio.create_task(self._open())
            self._opening.add_done_callback(self._on_open_done)
        return await asyncio.shield(self._opening)

    def _on_open_done(self, task: "asyncio.Task[Any]") -> None:
        self._opening = None
        if not task.cancelled():
            task.exception()  # those who waited have the error

    async def _open(self) -> Any:
        """Connects, installs the engine on the host, and starts it. Raises Unreachable."""
        connection = await connect(self.place)
        try:
            async with asyncio.timeout(SETUP_TIMEOUT):
                host = await engine_copy.describe(connection, self.place)
                copy = await engine_copy.install(connection, self.place, host)
                state = "root" if self.place.sudo else "state"  # what root wrote, others can't read
                process = self._process = await copy.start(
                    connection, "engine.undo.remote", state, f"--max-silence={MAX_SILENCE}"
                )
                self._reading = asyncio.create_task(self._read(connection, process))
                await self._send_and_wait(process, {"do": "hello"})  # Python first compiles a new copy
        except TimeoutError:
            connection.abort()
            raise Unreachable(
                f"Could not install chaosboard's engine on {self.place} within {SETUP_TIMEOUT:g} s."
            ) from None
        except (OSError, import_asyncssh().Error) as error:
            connection.abort()
            raise Unreachable(f"The connection to {self.place} broke: {error}.") from None
        except BaseException:
            connection.abort()
            raise
        return process

    async def _keep_alive(self, process: Any) -> None:
        with contextlib.suppress(OSError):
            while self._waiting or time.monotonic() - self._used_at < MAX_IDLE:
                process.stdin.write("\n")
                await asyncio.sleep(MAX_SILENCE / 6)
            await self.close()

    async def close(self) -> None:
        """Ends the engine on the remote host. The next message starts it again."""
        process, self._process = self._process, None
        if process is not None:
            process.stdin.write_eof()

    async def _read(self, connection: Any, process: Any) -> None:
        """Hands each answer to the request that waits for it, until the connection ends."""
        words: deque[str] = deque(maxlen=5)
        listening = asyncio.create_task(_collect_lines(process.stderr, words))
        beating = asyncio.create_task(self._keep_alive(process))
        with contextlib.suppress(OSError, ValueError, import_asyncssh().Error):
            async for line in process.stdout:
                if not line.startswith("{"):
                    continue  # what a login prints
                answered = json.loads(line)
                waiting = self._waiting.get(answered.pop("n"))
                if waiting and not waiting.done():
                    waiting.set_result(answered)
        beating.cancel()
        connection.abort()
        if self._process is not process:  # it was closed, and a new connection may have requests
            return
        self._process = None
        await listening
        for answer in self._waiting.values():
            if not answer.done():
                answer.set_exception(Unreachable(f"The connection to {self.place} broke.", " ".join(words)))


async def _collect_lines(stream: Any, words: "deque[str]") -> None:
    with contextlib.suppress(OSError, import_asyncssh().Error):
        async for line in stream:
            words.append(line.strip())


# The thread of the event loop: one in each process, never inherited by a fork


class _Thread:
    def __init__(self) -> None:
        self.lines: dict[Place, Line] = {}
        self._loop: asyncio.AbstractEventLoop | None = None
        self._lock = threading.Lock()

    def line(self, place: Place) -> Line:
        with self._lock:
            return self.lines.setdefault(place, Line(place))

    def do(self, work: Coroutine[Any, Any, T]) -> "concurrent.futures.Future[T]":
        with self._lock:
            if self._loop is None:
                self._loop = asyncio.new_event_loop()
                threading.Thread(target=self._loop.run_forever, name="ssh", daemon=True).start()
        return asyncio.run_coroutine_threadsafe(work, self._loop)


_thread = _Thread()


def _reset_after_fork() -> None:
    global _thread
    _thread = _Thread()


os.register_at_fork(after_in_child=_reset_after_fork)


def ask(place: Place, message: Message, seconds: float) -> RemoteAnswer:
    """Sends a message to a remote engine and returns its answer. Raises Unreachable after `seconds`."""
    return _thread.do(_thread.line(place).ask(message, seconds)).result()


def close_all() -> None:
    for line in list(_thread.lines.values()):
        _thread.do(line.close()).result()


def tell(place: Place, message: Message) -> None:
    """Sends the message without waiting for an answer; never raises."""
    _thread.do(_thread.line(place).tell(message))
