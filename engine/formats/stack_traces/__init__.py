"""Reads stacks and logged tracebacks, and finds the innermost frame in the application's own code.

Each language has a module with `stacks`, which returns the outermost exception first and its causes after it,
and `call`, which names the function of a library frame. Where applications come as packages, `package` names that of a frame.
"""

import json
import posixpath
import re
from collections.abc import Iterator, Sequence

from engine.formats.stack_traces import go, java, known, node, php, python, ruby
from engine.formats.stack_traces.threads import ended_thread as ended_thread
from engine.formats.stack_traces.trace import ANY_PACKAGE as ANY_PACKAGE
from engine.formats.stack_traces.trace import ANYWHERE as ANYWHERE
from engine.formats.stack_traces.trace import RELATIVE as RELATIVE
from engine.formats.stack_traces.trace import Application, Stack
from engine.formats.stack_traces.trace import Frame as Frame
from engine.formats.stack_traces.trace import Trace as Trace
from engine.formats.stack_traces.trace import is_inside as is_inside

__all__ = ["go", "java", "known", "node", "python", "ruby"]

LANGUAGES = {"python": python, "java": java, "node": node, "go": go, "ruby": ruby, "php": php}
_KNOWN = {"python": known.PYTHON, "java": known.JAVA, "node": known.NODE, "ruby": known.RUBY}
MAX_LINE = 600  # characters; bounds the time that a pattern takes on any log line
_COLOR = re.compile(r"\x1b\[[0-9;]*m")
_INSTALLED = re.compile(r"^(?:.*/)?(?:site-packages|dist-packages|node_modules|gems)/")


def read(text: str, root: str = "", own: Sequence[str] = ()) -> Trace | None:
    """Parses a stack or traceback, and finds its innermost own frame. Returns None without frames.

    `root` is the working directory of the process. `own` names the application's packages, which tell its code from
    libraries in Java and among installed packages, and the folders of its other code. No file elsewhere is own.
    """
    application = Application.from_own_names(root, own)
    lines = [line[:MAX_LINE].rstrip() for line in _COLOR.sub("", _unescape_traceback(text)).splitlines()]
    found: dict[str, list[Stack]] = {
        name: reader.stacks(lines, application) for name, reader in LANGUAGES.items()
    }
    language = max(found, key=lambda name: sum(len(stack.frames) for stack in found[name]))
    stacks = [stack for stack in found[language] if stack.frames]
    if not stacks:
        return None
    error, emitter = found[language][0].error.strip(), found[language][0].emitter
    for stack in reversed(stacks):
        for i, frame in enumerate(stack.frames):
            if frame.is_own:
                file = _INSTALLED.sub("", application.relative(posixpath.normpath(frame.file)))
                location = f"{file}:{frame.line}" if frame.line else None
                call = LANGUAGES[language].call(stack.frames[i - 1]) if i else ""
                return Trace(
                    language, tuple(stack.frames), location, call, error, frame, stack.is_wait, emitter
                )
    launchers = [name.removeprefix(ANY_PACKAGE) for name in own if name.startswith(ANY_PACKAGE)]
    for stack in reversed(stacks) if launchers and language in _KNOWN else ():
        if package := _guess_own_package(language, stack, launchers):
            return read(text, root, [package, *application.folders])
    return Trace(language, tuple(stacks[-1].frames), None, "", error, None, stacks[-1].is_wait, emitter)


def read_stack(text: str, root: str, own: Sequence[str]) -> Trace | None:
    """Parses a stack that was taken from the process, so the application's files may be anywhere.

    Unlike a log, such a stack can't name a file that the process doesn't run.
    """
    return read(text, root, [*own, ANYWHERE])


def _guess_own_package(language: str, stack: Stack, launchers: Sequence[str]) -> str:
    """Guesses the application's package: the unknown one that a server calls. Those it calls are libraries."""
    found, packages = "", _KNOWN[language]
    for name in filter(None, map(LANGUAGES[language].package, stack.frames)):
        is_launcher = any(f"{name}.".startswith(f"{each}.") for each in launchers)
        if found and (is_launcher or packages.servers.match(name)):
            break
        if not is_launcher and not packages.has(name):
            found = name
    return found


def _unescape_traceback(text: str) -> str:
    """Restores the lines of a traceback that a structured log holds as one string with escapes."""
    if "\n" in text.strip():
        return text
    try:
        return "\n".join(_nested_strings(json.loads(text[text.index("{") :]))) or text
    except (ValueError, RecursionError):
        return re.sub(r'\\([nt"/\\])', lambda match: {"n": "\n", "t": "\t"}.get(match[1], match[1]), text)


def _nested_strings(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict | list):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _nested_strings(item)
