"""The evidence of a finding, for terminals and Markdown."""

import re
from collections.abc import Iterator

from engine.assessment._markup import autolink, escape_markdown, one_line
from engine.assessment.result import Excerpt, Finding
from engine.formats import stack_traces, trace_links
from engine.formats import text as words

MAX_LINES = 10  # of an excerpt that a terminal shows whole


def _count_noun(excerpt: Excerpt) -> str:
    if excerpt.is_awaited:
        return "calls"
    return "threads" if excerpt.type == "stack" else "times"


def heading(excerpt: Excerpt) -> str:
    """Returns a heading such as `Log of web1 at 4.20 s, 12 times`."""
    count = f", {excerpt.count:,} {_count_noun(excerpt)}" if excerpt.count > 1 else ""
    node = " ".join(dict.fromkeys(filter(None, [excerpt.service, excerpt.node])))
    return f"{words.capitalize(excerpt.type)} of {node} at {words.seconds(excerpt.at)}{count}"


def trace_link(excerpt: Excerpt) -> str:
    return trace_links.link(excerpt.trace_id) or excerpt.trace_id


def shorten_excerpt(excerpt: str, location: str | None) -> list[str]:
    """Keeps both ends of a long excerpt, its error, and the frame of the location with the line after it."""
    lines = excerpt.expandtabs(4).splitlines()
    if len(lines) <= MAX_LINES:
        return lines
    file, _, number = (location or "").rpartition("/")[2].rpartition(":")
    frame = re.compile(rf"\b{re.escape(file)}\D{{1,8}}{re.escape(number)}\b")
    own = next(([i, i + 1] for i, line in enumerate(lines) if file and frame.search(line)), [])
    error = trace.error[:40] if (trace := stack_traces.read(excerpt)) else ""
    own += [i for i, line in enumerate(lines) if error and error in line][:1]
    kept = {0, 1, 2, *own, len(lines) - 2, len(lines) - 1}
    return [line if i in kept else "…" for i, line in enumerate(lines) if not kept.isdisjoint((i, i - 1))]


def code_lines(finding: Finding) -> list[str]:
    """Returns lines such as `> 41 | rate = get(url)`."""
    shown = finding.code
    width = len(str(shown[-1].line)) if shown else 0
    return [f"{'>' if c.line == finding.line else ' '} {c.line:>{width}} | {c.text}".rstrip() for c in shown]


def _code_block(title: str, text: str) -> list[str]:
    fence = "`" * max([3, *(len(run) + 1 for run in re.findall("`+", text))])
    return [
        "",
        f"{escape_markdown(title)}:",
        "",
        f"{fence}text",
        *map(one_line, text.expandtabs(4).splitlines()),
        fence,
    ]


def evidence_as_markdown(finding: Finding) -> Iterator[str]:
    if finding.code:
        yield from _code_block(f"Code at {finding.location}", "\n".join(code_lines(finding)))
    for excerpt in finding.evidence:
        yield from _code_block(heading(excerpt), excerpt.text)
        if excerpt.trace_id:
            link = trace_links.link(excerpt.trace_id)
            yield from ("", f"Trace: {autolink(link) if link else escape_markdown(excerpt.trace_id)}")
