"""Checks that a command would start, without starting it: its program and its script must be there."""

import os
import re
import shutil
from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import pairwise
from typing import NamedTuple

_STANDARD_INPUT = "-"
_INHERITED_FILE = re.compile(r"(?:^|=)(/dev/stdin|/(?:dev|proc/self)/fd/(?![12]$)\d+)$")
_SCRIPT_NAME = re.compile(r".*\.(py|[cm]?[jt]s|rb|pl|php|sh)")
_NODE_SUFFIXES = ("", ".js", ".json", ".node")  # `node server` runs server.js


class _Interpreter(NamedTuple):
    """The patterns that match an interpreter's name and its options."""

    name: str
    takes_value: str  # the next word is not the script
    replaces_script: str  # the code is elsewhere, or the interpreter searches for the script


_INTERPRETERS = (
    _Interpreter("python|pypy", r"-[bBdEiIOPqsSuvx]*[WX]", r"-[bBdEiIOPqsSuvx]*[cm].*"),
    _Interpreter(
        "node|nodejs",
        r"-[rC]|--(require|import|(experimental-)?loader|watch-path)",
        r"-[ep]+|--(eval|print|run|test)(=.*)?|inspect",
    ),
    _Interpreter("perl", r"-I", r"-[acnlpstTuUwWX\d]*[eES].*"),
    _Interpreter("ruby", r"-[IrE]", r"-[acdlnpsvwW\d]*[eSCXx].*"),
    _Interpreter("php", r"-[cdtz]", r"-[rSBRF].*"),
    _Interpreter("sh|bash|dash|ksh|zsh", r"[-+][a-z]*[oO]|\+[a-z]+|--rcfile", r"-[a-z]*c[a-z]*"),
)


def program_of(name: str, folder: str, environ: Mapping[str, str]) -> str:
    """The executable file that this name means to a process that starts in `folder`; "" for none."""
    places = [""] if os.path.sep in name else os.get_exec_path(environ)
    paths = (os.path.join(folder, place, name) for place in places)
    return next(filter(shutil.which, paths), "")


def why_not_started(argv: Sequence[str], folder: str, environ: Mapping[str, str]) -> str:
    """Returns a clause on why the user's command would not start, or "" if no reason shows."""
    name = argv[0]
    program = program_of(name, folder, environ)
    if not program and os.path.sep not in name:
        return f"there is no program {name} on the PATH of the process"
    if not program:
        path = os.path.normpath(os.path.join(folder, name))
        return f"{path} is not executable" if os.path.exists(path) else f"{path} does not exist"
    if _script_argument(program, argv) == _STANDARD_INPUT:
        return f"it gives {name} no script"
    if missing := _missing_script(program, argv, folder):
        return f"{missing} does not exist"
    return _why_not_executed(program, folder, environ)


def _why_not_executed(program: str, folder: str, environ: Mapping[str, str]) -> str:
    first = _first_line(program)
    if not first.startswith(b"#!"):
        return f"{program} is a script without a #! line" if first and b"\0" not in first else ""
    words = [os.fsdecode(word) for word in re.findall(rb"[^ \t\n]+", first[2:])] or ["/"]
    is_env = os.path.basename(words[0]) == "env" and len(words) == 2 and "=" not in words[1]
    for interpreter in words[: 2 if is_env else 1]:
        if not program_of(interpreter, folder, environ):
            return f"{program} needs {interpreter!r}, which is missing"
    return ""


def _first_line(file: str) -> bytes:
    """Returns the first line of a file, or nothing if it can't be read, as with an execute-only program."""
    with suppress(OSError), open(file, "rb") as stream:
        return stream.readline(256)
    return b""


def is_script(program: str) -> bool:
    return _first_line(program).startswith(b"#!")


def is_interpreter(program: str) -> bool:
    return _interpreter(program) is not None


def _interpreter(program: str) -> _Interpreter | None:
    name = os.path.basename(os.path.realpath(program))
    return next((one for one in _INTERPRETERS if re.fullmatch(rf"({one.name})[\d.]*", name)), None)


def why_no_input(program: str, argv: Sequence[str], folder: str) -> str:
    """Returns why a restart would lack its script or input, as a phrase that begins with a verb, or ""."""
    if inherited := next(filter(None, map(_INHERITED_FILE.search, argv[1:])), None):
        return f"reads {inherited[1]}, which only its parent can provide"
    if _script_argument(program, argv) == _STANDARD_INPUT:
        return "reads its script from standard input"
    missing = _missing_script(program, argv, folder)
    return missing and f"runs a script that was deleted, {missing}"


def _missing_script(program: str, argv: Sequence[str], folder: str) -> str:
    """The path of the script that the arguments name, if it is not there."""
    script = _script_argument(program, argv)
    path = os.path.join(folder, script)
    suffixes = _NODE_SUFFIXES if os.path.basename(program).startswith("node") else ("",)
    is_there = script in ("", _STANDARD_INPUT) or any(os.path.exists(path + suffix) for suffix in suffixes)
    return "" if is_there else os.path.normpath(path)


def _script_argument(program: str, argv: Sequence[str]) -> str:
    """Returns the script that a command gives its interpreter: "-" for standard input, and "" if there is none or it is
    unclear.
    """
    if os.path.basename(program) == "java":
        return next((word for before, word in pairwise(argv) if before == "-jar"), "")
    interpreter = _interpreter(program)
    if interpreter is None:
        return ""
    for before, word in pairwise(argv):
        if re.fullmatch(interpreter.takes_value, before) or re.fullmatch(interpreter.takes_value, word):
            continue
        if re.fullmatch(interpreter.replaces_script, word):
            return ""
        if word == _STANDARD_INPUT or not word.startswith("-"):
            may_be_value = re.fullmatch(r"--[\w-]+", before) and not _SCRIPT_NAME.fullmatch(word)
            return "" if may_be_value else word
    return _STANDARD_INPUT
