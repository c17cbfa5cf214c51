"""V8's stack traces as Node.js prints them, for CommonJS and ES modules."""

import re
from collections.abc import Sequence
from urllib.parse import unquote

from engine.formats.stack_traces.trace import Application, Frame, Stack, resolve_parent_steps

_FRAME = re.compile(r"\s+at (?:async )?(?:([^/(]+?) \()?([^\s\d].*?):(\d+):\d+\)?(?: \{|,)?$")
_THROWN_AT = re.compile(r"((?:file://)?/.+\.[cm]?[jt]sx?):(\d+)$")
_EMITTED = re.compile(r"Emitted 'error' event(?: on (\w+) instance)?")
_ERROR = re.compile(r"\b\w*(?:[Ee]rror|Exception)(?: \[\w+\])?(?::.*|$)")
_INSTALLED = re.compile(r".*node_modules/((?:@[^/]+/)?[^/]+)(.*)")
_MAKES_ERROR = re.compile(
    r"new \w*(Error|Exception)|(\w+\.)?(create|make|build|handle|wrap|to)\w*(Error|Exception)"
)
_FOREIGN = re.compile(
    r"(^|/)(node_modules|\.yarn|vendor)/|\.pnp\.|^/usr/(share|lib)/nodejs/|^/opt/yarn|/\.next/"
)


def stacks(lines: Sequence[str], application: Application) -> list[Stack]:
    """Parses an error and its causes, outermost first."""
    chain, thrown, emitter = [Stack()], list[Frame](), ""
    for line in lines:
        if match := _FRAME.match(line):
            chain[-1].frames.append(_make_frame(match[2], match[3], match[1] or "", application))
        elif line.lstrip().lower().startswith(("[cause]:", "cause:", "caused by:", "[errors]:")):
            chain.append(Stack())
        elif match := _EMITTED.match(line):
            emitter = match[1] or "EventEmitter"
        elif not chain[0].frames:
            if match := _THROWN_AT.match(line):
                thrown = [_make_frame(match[1], match[2], "", application)]
            elif error := _ERROR.search(line):
                chain[0].error = error[0]
    for stack in chain:  # a function that only makes the error object tells less than its caller
        own = [i for i, frame in enumerate(stack.frames) if frame.is_own]
        if len(own) > 1 and _MAKES_ERROR.fullmatch(stack.frames[0].function):
            del stack.frames[0]
    # Node.js prints the line that threw above an uncaught error. It counts if a library made the error object.
    return [Stack(chain[0].error, thrown, emitter=emitter), *chain]


def call(frame: Frame) -> str:
    """Returns the name of a library frame's function, after its package if it has one."""
    function = re.sub(r"<computed> \[as (.+)\]", r"\1", frame.function).partition(" [as ")[0]
    if name := package(frame):
        return f"{name}.{function.rpartition('.')[2]}" if function else name
    return "" if "processTicksAndRejections" in function else function


def package(frame: Frame) -> str:
    return package_of(frame.file)


def package_of(file: str) -> str:
    return match[1] if (match := _INSTALLED.match(file)) else ""


def _make_frame(file: str, line: str, function: str, application: Application) -> Frame:
    if file.startswith("file://"):
        file = unquote(file.removeprefix("file://").partition("?")[0])
    file = resolve_parent_steps(file)
    is_own = file.startswith("/") and "[eval" not in file and application.owns(file, _FOREIGN)
    if (installed := _INSTALLED.match(file)) and application.has(installed[1]):
        is_own = not _FOREIGN.search(installed[2])
    return Frame(file, int(line), function, is_own)
