"""An excerpt as pages show it: the service's own frames stand out, and long stretches between them fold."""

import re
from collections.abc import Sequence
from itertools import groupby
from typing import NamedTuple

from engine.assessment.result import Excerpt
from engine.formats import stack_traces, trace_links

MAX_UNFOLDED = 10  # lines of an excerpt that is shown whole
MIN_FOLDED = 3  # lines
HEAD = 2  # lines at the start that never fold
OWN, PLAIN, FOLDED = "own", "plain", "folded"
COUNTED = {"stack": "threads"}


class Stretch(NamedTuple):
    kind: str
    lines: list[str]


class Listing(NamedTuple):
    """`gist` stands for the text while that is folded."""

    gist: str
    stretches: list[Stretch]
    amount: str
    trace_url: str


def build_listing(excerpt: Excerpt, location: str | None = None) -> Listing:
    """Splits an excerpt into stretches: the service's own frames, plain lines, and lines to fold."""
    lines = excerpt.text.splitlines() or [""]
    trace = stack_traces.read(excerpt.text) if excerpt.type in ("log", "stack") else None
    places = [f"{frame.file}:{frame.line}" for frame in trace.frames if frame.is_own] if trace else []
    if location and not any(place.endswith(location) for place in places):
        places.append(location)  # the run knew the service's folder and packages, which the text may not tell
    own = _own_lines(lines, places)
    error = trace.error if trace else ""
    kept = {*range(HEAD if own else MAX_UNFOLDED), len(lines) - 1}
    kept |= {i for i, line in enumerate(lines) if error and error in line}
    kinds = dict.fromkeys(kept, PLAIN) | dict.fromkeys(own, OWN)
    stretches = []
    for kind, group in groupby(range(len(lines)), lambda i: kinds.get(i, FOLDED)):
        part = [lines[i] for i in group]
        is_short = len(lines) <= MAX_UNFOLDED or len(part) < MIN_FOLDED
        stretches.append(Stretch(PLAIN if kind == FOLDED and is_short else kind, part))
    noun = "calls" if excerpt.is_awaited else COUNTED.get(excerpt.type, "such messages on this node")
    return Listing(
        (trace and (error or trace.call)) or " · ".join(filter(None, map(str.strip, lines[:HEAD]))),
        stretches,
        f"{excerpt.count:,} {noun}" if excerpt.count > 1 else "",
        trace_links.link(excerpt.trace_id) if excerpt.trace_id else "",
    )


def _file_as_printed(file: str) -> str:
    """Returns the file as a stack trace shows it. The JVM leaves out the folders of its package."""
    return file.rpartition("/")[2] if file.endswith((".java", ".kt", ".scala", ".groovy", ".clj")) else file


def _own_lines(lines: Sequence[str], places: Sequence[str]) -> set[int]:
    """Returns the indexes of the lines that name a `file:line` of `places`, with Python's source below."""
    patterns = [
        rf'(?<![\w.-]){re.escape(_file_as_printed(file))}(?::|\(|", line | on line ){re.escape(number)}\b'
        for file, _, number in (place.rpartition(":") for place in places)
    ]
    named = re.compile("|".join(patterns) or "(?!)")
    own: set[int] = set()
    source_indent = None
    for i, line in enumerate(lines):
        indent = len(line) - len(line.lstrip())
        if named.search(line):
            own.add(i)
            source_indent = indent + 1 if line.lstrip().startswith("File ") else None
        elif source_indent is not None and indent >= source_indent:
            own.add(i)
        else:
            source_indent = None
    return own
