"""Ruby's backtraces. Since 3.4 a method has a straight opening quote and its class's name."""

import re
from collections.abc import Sequence

from engine.formats.stack_traces.trace import Application, Frame, Stack, resolve_parent_steps

_FRAME = re.compile(
    r"(?:^|\s)(?P<gem>[\w-]+ \([\w.]+\) )?(?P<file>\S+):(?P<line>\d+):in [`'](?P<method>[^']*)'(?:: (?P<error>.*))?"
)
_INSTALLED = re.compile(r".*/gems/([\w.-]+?)-(?:\d[^/]*|[\da-f]{12})(/.*)")  # a version, or a commit
_FOREIGN = re.compile(r"(^|/)(gems|vendor|lib(64)?/ruby|share/ruby\w*|(site|vendor)_ruby)/|^[<(-]|\)$")


def stacks(lines: Sequence[str], application: Application) -> list[Stack]:
    """Parses a backtrace into one stack for each exception, outermost first."""
    chain = [Stack()]
    is_reversed = any("(most recent call last)" in line for line in lines)
    for line in reversed(lines) if is_reversed else lines:
        if match := _FRAME.search(line):
            if match["error"] and chain[-1].frames:
                chain.append(Stack())
            file, method = resolve_parent_steps(match["file"]), match["method"]
            is_launcher = method.startswith("<") and re.search(r"(^|/)bin/[^/.]+$", file)
            # A method written in C, such as `load`, is shown at the line of its caller.
            is_launcher = is_launcher or (method.endswith(("load", "require")) and "bin/" in file)
            is_own = not (match["gem"] or is_launcher or _FOREIGN.search(file)) and application.contains(file)
            if (installed := _INSTALLED.match(file)) and application.has(installed[1]):
                is_own = not _FOREIGN.search(installed[2])
            chain[-1].frames.append(Frame(file, int(match["line"]), method, is_own))
            chain[-1].error = match["error"] or chain[-1].error
        elif line and not chain[0].frames:
            chain[0].error = line
    return chain


def call(frame: Frame) -> str:
    return frame.function


def package(frame: Frame) -> str:
    return package_of(frame.file)


def package_of(file: str) -> str:
    return match[1] if (match := _INSTALLED.match(file)) else ""
