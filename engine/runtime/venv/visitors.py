"""Installs for a request to the dashboard: only for a signed-in user, and the request waits only briefly."""

import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, wait
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass

PATIENCE = 20.0  # seconds that a request waits for all its installs; proxies give up after a minute
MAX_WAITING = 4  # requests, so that most of the dashboard's threads stay free
SIGN_IN = "Only a signed-in user can install this package."
IN_PROGRESS = "The package is being installed. Try again in a minute."


@dataclass
class Visitor:
    is_signed_in: Callable[[], bool]
    tell: Callable[[str], None]
    deadline: float


_visitor = ContextVar[Visitor | None]("visitor", default=None)
_installs: dict[str, Future[str]] = {}  # the latest one of each package
_starting = threading.Lock()
_places = threading.Semaphore(MAX_WAITING)


@contextmanager
def serving(is_signed_in: Callable[[], bool], tell: Callable[[str], None]) -> Iterator[None]:
    """Marks the block as the work on a dashboard request, whose installs need a signed-in user. `tell` gets a sentence
    for each install.
    """
    token = _visitor.set(Visitor(is_signed_in, tell, time.monotonic() + PATIENCE))
    try:
        yield
    finally:
        _visitor.reset(token)


def is_anonymous() -> bool:
    """Returns whether a dashboard request is being answered for a user who is not signed in."""
    visitor = _visitor.get()
    return visitor is not None and not visitor.is_signed_in()


def is_in_progress(package: str) -> bool:
    return package in _installs and not _installs[package].done()


def perform(package: str, label: str, install: Callable[[], str]) -> str:
    """Runs `install`, and returns why it failed, or "". A dashboard request waits only briefly for a shared thread."""
    if (visitor := _visitor.get()) is None:
        return install()
    if is_anonymous():
        return SIGN_IN
    with _starting:
        if not is_in_progress(package):
            _installs[package] = _start_in_thread(install)
        future = _installs[package]
    if _places.acquire(blocking=False):
        wait([future], max(visitor.deadline - time.monotonic(), 0.0))
        _places.release()
    why = future.result() if future.done() else IN_PROGRESS
    if not why:
        visitor.tell(f"Installed {label}.")
    return why


def _start_in_thread(install: Callable[[], str]) -> Future[str]:
    """Runs `install` in a daemon thread. The process would wait for an executor at its exit."""
    future = Future[str]()

    def run() -> None:
        try:
            future.set_result(install())
        except Exception as error:
            future.set_exception(error)

    threading.Thread(target=run, name="install", daemon=True).start()
    return future
