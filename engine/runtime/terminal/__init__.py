"""Keeps the text of files, logs and answers from controlling the terminal of a command, and handles a closed pipe."""

import io
import os
import re
import signal
import sys
import threading
import time
from contextlib import suppress
from functools import partial

# All controls but tabs and line ends, overrides of the text direction, and the surrogates that stand for raw bytes
_CONTROL = re.compile(r"[\0-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069\ud800-\udfff]|\r(?!\n)")
_ESC = "\x1b"
_TRUSTED_ESC = f"<{os.urandom(16).hex()}>"  # random, so that no input has it
_ERASE = "\r\x1b[K"
_closed = threading.Event()
_erasable = threading.Event()  # the last line on the terminal is a status
_written_at, _is_within_line = 0.0, False


def protect() -> None:
    """Escapes all text that this process writes to standard output and error. A pipe may end at a terminal too.

    Text for a closed pipe is dropped, since an error could interrupt a rollback. Long commands ask `is_closed`.
    """
    os.environ["PYTHON_COLORS"] = "0"  # the colors of tracebacks, since Python 3.13, would be escaped
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):  # changed in place, since log handlers may hold it already
            stream.write = partial(_write, stream)  # type: ignore[method-assign]  # the object must stay
            stream.flush = partial(_flush, stream)  # type: ignore[method-assign]  # as above


def is_closed() -> bool:
    """Whether a write has met a pipe without a reader, as behind `| head -1`."""
    return _closed.is_set()


def exit_status(status: int) -> int:
    """Returns `status`, or the exit status for SIGPIPE if the output's pipe was closed."""
    if sys.stdout:
        sys.stdout.flush()
    return 128 + signal.SIGPIPE if is_closed() else status


def escape(text: str) -> str:
    r"""Spells each control character as in `\u001b`. JSON keeps its meaning, since that is its own notation."""
    return _CONTROL.sub(lambda match: f"\\u{ord(match[0]):04x}", text)


def mark_as_trusted(text: str) -> str:
    """Marks the escape sequences in `text` as the program's own, which a protected stream lets pass."""
    return text.replace(_ESC, _TRUSTED_ESC)


def written_at() -> float:
    """When a protected stream was last written to, by `time.monotonic`."""
    return _written_at


def can_erase() -> bool:
    """Whether both streams are protected, and end at a terminal. Behind `| tee`, another program writes there too."""
    is_protected = isinstance(sys.stderr.write, partial)
    return is_protected and sys.stderr.isatty() and sys.stdout.isatty() and os.environ.get("TERM") != "dumb"


def write_erasable(line: str) -> None:
    """Shows a line on standard error until anything else is written. Needs `can_erase`."""
    if not _is_within_line:
        _erasable.set()
        _write_raw(_ERASE + escape(" ".join(line.split())))


def erase_last_line() -> None:
    """Erases the line that `write_erasable` has shown, if it is still there."""
    if _erasable.is_set():
        _erasable.clear()
        _write_raw(_ERASE)


def _write_raw(text: str) -> None:
    with suppress(OSError):  # a terminal that was closed must not interrupt a rollback
        os.write(sys.stderr.fileno(), text.encode(sys.stderr.encoding, "replace"))


def _write(stream: io.TextIOWrapper, text: str) -> int:
    global _written_at, _is_within_line
    if text:
        _written_at, _is_within_line = time.monotonic(), not text.endswith("\n")
        erase_last_line()
    try:
        type(stream).write(stream, escape(text).replace(_TRUSTED_ESC, _ESC))
    except BrokenPipeError:
        _redirect_to_null(stream)
    return len(text)


def _flush(stream: io.TextIOWrapper) -> None:
    try:
        type(stream).flush(stream)
    except BrokenPipeError:
        _redirect_to_null(stream)


def _redirect_to_null(stream: io.TextIOWrapper) -> None:
    """Notes that the pipe is closed, and points the stream at /dev/null, since Python writes its buffer at exit."""
    _closed.set()
    with open(os.devnull, "wb") as nowhere:
        os.dup2(nowhere.fileno(), stream.fileno())
