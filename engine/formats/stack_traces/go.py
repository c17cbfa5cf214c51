"""Go's panics and goroutine dumps. Of several goroutines, the first is the one that failed."""

import re
from collections.abc import Sequence
from itertools import pairwise

from engine.formats.stack_traces.trace import Application, Frame, Stack, resolve_parent_steps

_PLACE = re.compile(r"\s+(\S.*\.(?:go|s)):(\d+)(?: \+0x\w+.*)?$")
_FOREIGN = re.compile(r"@v\d|(^|/)vendor/|/pkg/mod/|^/usr/(local/go|lib/go[^/]*|share/go[^/]*)/src/|^_cgo_")
# GOROOT can be anywhere, and -trimpath removes it. So the import path identifies the standard library.
_STANDARD = re.compile(
    r"(archive|bufio|bytes|cmp|compress|container|context|crypto|database|debug|embed|encoding|errors|expvar|flag"
    r"|fmt|hash|html|image|index|internal|io|iter|log|maps|math|mime|net|os|path|plugin|reflect|regexp|runtime"
    r"|slices|sort|strconv|strings|sync|syscall|testing|text|time|unicode|unique|weak)(/|\.[^/]*$)|go/"
)


def stacks(lines: Sequence[str], application: Application) -> list[Stack]:
    """Parses the stack of the first goroutine in a panic or a dump."""
    stack = Stack()
    for line, below in pairwise(lines):
        if stack.frames and line.startswith(("goroutine ", "created by ")):
            break
        if place := _PLACE.match(below):
            function = re.sub(r"\([^()]*\)$", "", line.strip())
            if function in ("panic", "runtime.gopanic"):
                stack.frames.clear()  # the frames so far only recovered and logged it
                continue
            stack.frames.append(
                _make_frame(resolve_parent_steps(place[1]), int(place[2]), function, application)
            )
        elif not stack.error and (error := re.search(r"(panic|fatal error)[: ].*", line)):
            stack.error = error[0]
    return [stack]


def call(frame: Frame) -> str:
    """Returns the frame's function without its import path, as in `http.Client.Do`."""
    return re.sub(r"[(*)]", "", re.sub(r"/v\d+\.", ".", frame.function).rpartition("/")[2])


def is_library(file: str) -> bool:
    return bool(_FOREIGN.search(file))


def _make_frame(file: str, line: int, function: str, application: Application) -> Frame:
    """Builds a frame and decides whether it is the application's own.

    The path is that of the build, so the working directory alone rules out no file.
    """
    is_own = function.startswith("main.") or not (_STANDARD.match(function) or is_library(file))
    return Frame(file, line, function, is_own and (not application.folders or application.contains(file)))
