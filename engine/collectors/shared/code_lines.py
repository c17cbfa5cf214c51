"""The lines of code around the location of a stack or traceback."""

import textwrap
from collections.abc import Callable

from engine.collectors.shared.log_lines import clean_text
from engine.formats import stack_traces
from engine.formats.json_object import Json
from engine.host.code import sources
from engine.secrets import masked_literals

AROUND = 3  # lines before and after the location
CONTEXT = 100  # lines on each side that the masker gets too, since a secret may span lines
MAX_LINE = 200  # characters
MAX_MASKED = 50_000  # characters; more are minified code


def read_code_around(
    trace: stack_traces.Trace | None, files: sources.Sources | None, mask: Callable[[str], str]
) -> Json:
    """Returns {"code": …} with the masked source lines around a trace's location, or {} if unreadable."""
    if not (files and trace and trace.frame and trace.location):
        return {}
    lines, number = files.lines(trace.frame.file), trace.frame.line
    first, start = max(0, number - 1 - AROUND), max(0, number - 1 - CONTEXT)
    wide = "\n".join(lines[start : number + CONTEXT])
    if number > len(lines) or len(wide) > MAX_MASKED:
        return {}
    masked = mask(masked_literals(wide)).split("\n")
    if len(masked) != wide.count("\n") + 1:  # a secret had line breaks, so that the numbers are lost
        return {}
    shown = (
        clean_text(line.rstrip()).replace("\n", " ")
        for line in masked[first - start : number + AROUND - start]
    )
    dedented = textwrap.dedent("\n".join(shown).expandtabs(4)).rstrip().split("\n")
    return {
        "code": [
            {"line": n, "text": f"{line[:MAX_LINE]}…" if len(line) > MAX_LINE else line}
            for n, line in enumerate(dedented, first + 1)
        ]
    }
