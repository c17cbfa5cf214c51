"""Starts the renderer, talks to it, and bounds how many PDFs wait for it and how long each may take."""

import atexit
import base64
import json
import os
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from tempfile import TemporaryDirectory
from typing import Any

from apps.reports.files.rendering import progress
from engine import ROOT, state
from engine.errors import Refused

COMMAND = (sys.executable, "-m", "apps.reports.files.rendering")
LIFETIME = 60.0  # seconds for which a renderer takes further PDFs, since its start costs as much as a summary
TIME_LIMIT = 300.0  # seconds for one PDF
MAX_WAIT = 120.0  # seconds for which a PDF waits for earlier ones
MAX_REQUESTS = 8  # that wait or render, so that half of the dashboard's threads stay free

_places = threading.Semaphore(MAX_REQUESTS)
_turn = threading.Lock()
_has_turn = ContextVar("has turn", default=False)
_latest: "Renderer | None" = None


class Busy(Exception):
    """Too many PDFs are waiting. It is no EngineError, so that no view turns it into an answer that is cached."""


class MissingLibrary(Exception):
    """The renderer can't load a library of the system."""


class Renderer:
    """One child process. Only the holder of the turn may use it."""

    def __init__(self, pango: str) -> None:
        self._is_overdue = False
        self._scratch = TemporaryDirectory(prefix="chaosboard-pdf-", ignore_cleanup_errors=True)
        environ = {name: value for name, value in os.environ.items() if name not in state.SECRETS}
        # Without a PATH, the search for libraries starts no compiler for each name that it tries.
        environ |= {"TMPDIR": self._scratch.name, "PATH": os.devnull}
        argv, pipe = (*COMMAND, pango, self._scratch.name), subprocess.PIPE
        self.child = subprocess.Popen(argv, stdin=pipe, stdout=pipe, cwd=ROOT, env=environ)
        self._expiry = _call_later(LIFETIME, self._stop_between_pdfs)

    def lay_out(self, html: str, style: str, drawing_style: str) -> int:
        """Replaces the previous layout, and returns the number of pages before the element with the ID `appendix`."""
        return int(self._ask(html=html, style=style, drawing_style=drawing_style)["pages"])

    def write_pdf(self, most_pages: int | None = None) -> bytes:
        progress.report_step("Writing the file")
        return base64.b64decode(self._ask(most_pages=most_pages)["pdf"])

    def interrupt_pdf(self) -> None:
        self._is_overdue = True
        self.child.kill()

    def stop_child(self) -> None:
        self._expiry.cancel()
        self.child.kill()
        self.child.wait()
        for pipe in filter(None, (self.child.stdin, self.child.stdout)):
            with suppress(BrokenPipeError):
                pipe.close()
        self._scratch.cleanup()

    def _stop_between_pdfs(self) -> None:
        with _turn:
            self.stop_child()

    def _ask(self, **request: object) -> dict[str, Any]:
        """Sends one request to the child, and returns its answer. Raises Refused if the child ends first."""
        assert self.child.stdin
        assert self.child.stdout
        with suppress(BrokenPipeError):  # it may have said why it ended
            self.child.stdin.write(json.dumps(request).encode() + b"\n")
            self.child.stdin.flush()
        with suppress(json.JSONDecodeError):  # it has ended
            while "page" in (answer := json.loads(self.child.stdout.readline())):
                progress.report_step(f"Laying out page {answer['page']}")
            if "missing" in answer:
                raise MissingLibrary(answer["missing"])
            return dict(answer)
        if self._is_overdue:
            late = f"Can't create PDF: it took more than {TIME_LIMIT:g} s."
            raise Refused(late, "Try again later, or print the page.")
        raise Refused(
            "Can't create PDF: the renderer crashed.", "Check the log and the memory, or print the page."
        )


@contextmanager
def use_renderer(pango: str = "") -> Iterator[Renderer]:
    """Waits for earlier PDFs, and yields the renderer. Raises Busy or Refused.

    `pango` is the folder of a fetched Pango.
    """
    with take_turn():
        renderer = _find_or_start_renderer(pango)
        limit = _call_later(TIME_LIMIT, renderer.interrupt_pdf)
        try:
            yield renderer
        except BaseException:
            renderer.stop_child()  # an answer that is left in its pipe must not reach the next reader
            raise
        finally:
            limit.cancel()


@atexit.register
def stop_renderer() -> None:
    if _latest:
        _latest.stop_child()


def _find_or_start_renderer(pango: str) -> Renderer:
    global _latest
    if _latest is None or _latest.child.poll() is not None:
        try:
            _latest = Renderer(pango)
        except OSError as error:
            raise Refused(f"Can't create PDF: {error.strerror}.", "Try again, or print the page.") from None
    return _latest


@contextmanager
def take_turn() -> Iterator[None]:
    """Waits until earlier PDFs are done, and keeps later ones waiting during the block. It can be nested. Raises Busy.

    Take it before collecting much data, so that waiting requests cost no processor time and no memory.
    """
    if _has_turn.get():
        yield
        return
    if not _places.acquire(blocking=False):
        raise Busy
    try:
        progress.report_step("Waiting for another PDF")
        if not _turn.acquire(timeout=MAX_WAIT):
            raise Busy
        try:
            _has_turn.set(True)
            progress.report_step("Preparing the pages")
            yield
        finally:
            _has_turn.set(False)
            _turn.release()
    finally:
        _places.release()


def _call_later(seconds: float, action: Callable[[], None]) -> threading.Timer:
    timer = threading.Timer(seconds, action)
    timer.daemon = True
    timer.start()
    return timer
