"""Keeps the text of files, logs and answers from controlling the terminal of a command."""

import io
import os
import re
import sys
from functools import partial

# All controls but tabs and line ends, overrides of the text direction, and the surrogates that stand for raw bytes
_CONTROL = re.compile(r"[\0-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069\ud800-\udfff]|\r(?!\n)")
_ESC = "\x1b"
_TRUSTED_ESC = f"<{os.urandom(16).hex()}>"  # random, so that no input has it


def protect() -> None:
    """Escapes all text that this process writes to standard output and error. A pipe may end at a terminal too."""
    os.environ["PYTHON_COLORS"] = "0"  # the colors of tracebacks, since Python 3.13, would be escaped
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):  # changed in place, since log handlers may hold it already
            stream.write = partial(_write, stream)  # type: ignore[method-assign]


def escape(text: str) -> str:
    r"""Spells each control character as in `\u001b`. JSON keeps its meaning, since that is its own notation."""
    return _CONTROL.sub(lambda match: f"\\u{ord(match[0]):04x}", text)


def trusted(text: str) -> str:
    """Marks the escape sequences in `text` as the program's own, which a protected stream lets pass."""
    return text.replace(_ESC, _TRUSTED_ESC)


def _write(stream: io.TextIOWrapper, text: str) -> int:
    type(stream).write(stream, escape(text).replace(_TRUSTED_ESC, _ESC))
    return len(text)
