"""The errors in one entry of a log. A traceback may hold several: a cause, its wrappers, and a handler's own error."""

import re
from collections.abc import Iterator
from itertools import takewhile
from typing import NamedTuple

from engine.assessment.finding_evidence.logged_errors import Source
from engine.formats import stack_traces

MAX_FRAMES = 12  # further out are the server and its middleware, which may name any dependency
MAX_LINE = 2000  # characters
_PYTHON_CHAIN = re.compile(
    r"^.*(?:During handling of the above exception|The above exception was the direct cause).*$", re.MULTILINE
)
_CAUSE = re.compile(r"^\s*(?:[Cc]aused by:|\[cause\]:|Next(?= [\w\\]+: )) (.+)$", re.MULTILINE)
_FRAME = re.compile(r'\bFile "[^"]+", line \d+|^\s*at \S+.*[:(]|Traceback \(most recent call')


class Error(NamedTuple):
    """`line` says what failed. `context` adds the other lines that tell of the same failure."""

    line: str
    context: str
    trace: stack_traces.Trace | None

    @property
    def frames(self) -> list[str]:
        """Returns the library frames inside the application's innermost call, innermost first."""
        frames = self.trace.frames[:MAX_FRAMES] if self.trace else ()
        return [f"{each.file} {each.function}" for each in takewhile(lambda each: not each.is_own, frames)]


def errors_in_entry(log: Source) -> Iterator[Error]:
    """Yields a log entry's errors, the outermost first. Lines that are stack frames are left out."""
    text, trace = log.row["text"], log.trace
    heading = text.partition("\n")[0].partition("\\n")[0]  # a line of JSON may hold a whole stack
    if trace and trace.language == "python":
        found = list(_python_error_chain(log, trace))
        found += [Error(heading, f"{heading}\n{each.line}", trace) for each in found[:1]]
    else:
        lines = [trace.error if trace else "", *_CAUSE.findall(text), heading]
        context = "\n".join(line[:MAX_LINE] for line in lines)
        found = [Error(line, context, trace) for line in lines]
    return (each for each in found if each.line.strip() and not _FRAME.search(each.line))


def _python_error_chain(log: Source, whole: stack_traces.Trace) -> Iterator[Error]:
    """Yields each exception of a chained traceback, located as if the later ones had not happened."""
    text = log.row["text"]
    if whole.error:
        yield Error(whole.error, whole.error, whole)
    for link in reversed(list(_PYTHON_CHAIN.finditer(text))):
        trace = stack_traces.read(text[: link.start()], log.row.get("root") or "", log.row.get("own", ()))
        if trace and trace.error:
            yield Error(trace.error, trace.error, trace)
