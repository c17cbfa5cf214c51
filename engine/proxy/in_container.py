"""A process that works in the network of a container: its lease in the kernel, and the socket for its orders.

The orders are `disturb`, `clear`, `read` and `close` of `engine.proxy`, without `listen`.
"""

import contextlib
import json
import os
import shutil
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Protocol

from engine import proxy, state
from engine.errors import EngineError
from engine.proxy import Answer, Order
from engine.proxy.links.listening import listen_at
from engine.proxy.loop import Loop
from engine.proxy.toxiproxy_api.responder import Responder
from engine.wire import json_line

LEASE = 5  # seconds for which the rules in the kernel work without a renewal
RENEW_INTERVAL = 0.5  # seconds
# Seconds after which a process that hangs is killed: only then does the kernel let go of the packets in its queue.
# It is longer than the lease, so that a run outlives a stall of the machine.
MAX_HANG = 20


class Work(Protocol):
    """What the process does."""

    def answer(self, order: Order) -> Answer: ...
    def renew(self) -> None: ...
    def stop(self) -> None: ...


def run(loop: Loop, mark: str, work: Work, alive: Callable[[], bool], ready: Callable[[], None]) -> None:
    """Answers orders and renews the lease as long as `alive()`. Calls `ready` when orders can be given."""

    def understand(line: bytes) -> Answer:
        try:
            return {**work.answer(json.loads(line)), "pid": os.getpid()}
        except (ValueError, KeyError, TypeError) as error:
            return {"error": f"The link proxy does not understand the command: {error!r}."}

    def respond(received: bytearray) -> tuple[bytes, bool] | None:
        answer = json_line.answer(received, understand)
        return None if answer is None else (answer, True)

    def renew() -> None:
        if not alive():
            raise SystemExit
        work.renew()
        loop.after(RENEW_INTERVAL, renew)

    _folder(mark).mkdir(parents=True, exist_ok=True, mode=0o700)
    with _short_path(_folder(mark)) as folder:
        Responder(loop, listen_at(proxy.path(folder)), respond)
    ready()
    loop.after(RENEW_INTERVAL, renew)
    try:
        loop.run()
    except EngineError as error:
        if alive():  # else the rollback has removed the table
            print(f"The fault {mark} has ended early: {error}", file=sys.stderr, flush=True)
    finally:
        with contextlib.suppress(EngineError):  # the rollback tries again
            work.stop()


def call(mark: str, order: Order) -> Answer:
    """Sends an order to the process of the undo record `mark`, and returns its answer. Raises what `engine.proxy.call`
    does.
    """
    try:
        with _short_path(_folder(mark)) as folder:
            return proxy.call(folder, order)
    except FileNotFoundError:
        raise proxy.Gone("The link proxy is not running.") from None


def marks() -> list[str]:
    """Returns the marks of the processes that take orders, or did so and are not rolled back yet."""
    return sorted(folder.name for folder in (state.root() / "redirects").glob("*"))


def announce_link(mark: str) -> None:
    """Records that this process runs a link proxy in this thread's network, so that `link_pids` finds it."""
    _folder(mark).mkdir(parents=True, exist_ok=True, mode=0o700)
    (_folder(mark) / f"link-{_network()}.{os.getpid()}").touch()


def link_pids() -> Iterator[int]:
    """Yields the pids of the link proxies that have announced themselves in this thread's network."""
    return (int(file.suffix[1:]) for file in (state.root() / "redirects").glob(f"*/link-{_network()}.*"))


def _network() -> int:
    return os.stat("/proc/thread-self/ns/net").st_ino


def forget(mark: str) -> None:
    shutil.rmtree(_folder(mark), ignore_errors=True)


def _folder(mark: str) -> Path:
    return state.root() / "redirects" / mark


@contextlib.contextmanager
def _short_path(folder: Path) -> Iterator[Path]:
    """A path to the folder that is short enough for a unix socket."""
    descriptor = os.open(folder, os.O_PATH)
    try:
        yield Path(f"/proc/self/fd/{descriptor}")
    finally:
        os.close(descriptor)
