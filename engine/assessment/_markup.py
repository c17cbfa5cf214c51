"""Pieces of Markdown in which the text of users and logs stays text."""

import html
import re
from collections.abc import Sequence
from urllib.parse import quote

from engine.formats import text as words

_MARKUP = re.compile(r"[\\`*_\[\]|~$!]")
_LINKED = re.compile(r"(?<=[@#])(?=\w)|(?<=:)(?=\S)|(?<=\bwww)(?=\.)")  # mentions, issues, emoji and URLs
_CONTROL = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028\u2029\u202a-\u202e\u2066-\u2069]")


def one_line(value: str) -> str:
    """Returns the text with a space in place of each line break or control character."""
    return _CONTROL.sub(" ", words.printable(value))


def escape_markdown(value: str) -> str:
    """Escapes text and puts it on one line. A word joiner keeps it from becoming a link or a mention."""
    escaped = html.escape(_MARKUP.sub(r"\\\g<0>", one_line(value)), quote=False)
    return _LINKED.sub("&#8288;", escaped)


def escape_around_code(value: str) -> str:
    """Escapes Markdown, but keeps code in backticks as it is, so that it can be copied."""
    parts = re.split(r"(?<!`)(`[^`|]+`)(?!`)", one_line(value))
    return "".join(part if i % 2 else escape_markdown(part) for i, part in enumerate(parts))


def autolink(url: str) -> str:
    return f"<{quote(url, safe='%/:=&?~#+!$,;@()*[]')}>"


def table(head: Sequence[str], rows: Sequence[Sequence[str]]) -> list[str]:
    """Returns the lines of a table whose cells are Markdown already, or no lines without rows."""
    return ["", *(f"| {' | '.join(row)} |" for row in (head, ["---"] * len(head), *rows))] if rows else []


def section(title: str, lines: list[str]) -> list[str]:
    return ["", f"### {title}", *lines] if lines else []
