"""How a step takes a value from its answer: from JSON, HTML, a header, a cookie or a redirect, or by a pattern."""

import re
from collections.abc import Callable, Iterable
from typing import Any
from urllib.parse import unquote

import jmespath
import orjson
from jmespath.exceptions import JMESPathError
from jmespath.visitor import TreeInterpreter

from engine.journeys.content import html_pages
from engine.wire.http_body import Response

Keeper = Callable[
    [Response, str], Any
]  # of an answer and the user's Cookie header; None if it has no such value


def keeper(text: str) -> Keeper:
    """Parses a `keep` expression into a function that finds its value. Raises ValueError with advice."""
    source, _, rest = text.partition(":")
    rest = rest.strip()
    if source == "header" and rest:
        return lambda answer, cookies: _first(header(one, rest) for one in (answer, *answer.redirects))
    if source == "cookie" and rest:
        return lambda answer, cookies: _cookie(answer, cookies, rest)
    if source == "input" and rest:
        return lambda answer, cookies: html_pages.field(answer, rest)
    if source == "meta" and rest:
        return lambda answer, cookies: html_pages.meta(answer, rest)
    if source == "regex":
        in_text = _by_pattern(rest)
        return lambda answer, cookies: in_text(answer.text)
    if source == "url":
        in_url = _by_pattern(rest)
        return lambda answer, cookies: _unquote(
            _first(in_url(one.location) for one in (*answer.redirects, answer) if one.location)
        )
    search = json_path(text)
    return lambda answer, cookies: search(answer.body)


def json_path(text: str) -> Callable[[bytes], Any]:
    """Compiles JMESPath into a search of JSON text that gives None for other text. Raises ValueError."""
    try:
        expression = jmespath.compile(text)
    except (JMESPathError, RecursionError):
        raise ValueError(f"{text!r} is not a JMESPath expression. Examples: id, data.token, [].ref") from None

    interpreter = TreeInterpreter()  # `expression.search` would make a new one for each answer

    def search(body: bytes) -> Any:
        try:
            return interpreter.visit(expression.parsed, orjson.loads(body))
        except (orjson.JSONDecodeError, JMESPathError):
            return None

    return search


def _first(values: Iterable[str | None]) -> str | None:
    return next((value for value in values if value is not None), None)


def _unquote(value: str | None) -> str | None:
    return value and unquote(value)


def _cookie(answer: Response, cookies: str, name: str) -> str | None:
    """Returns a cookie's value, also if the answer has set it for another path."""
    lines = [line for one in (*answer.redirects, answer) for line in one.cookies]
    pairs = [line.partition(b";")[0].strip().decode(errors="replace") for line in lines]
    return _unquote(cookie_values("; ".join([*pairs, cookies])).get(name))


def _by_pattern(text: str) -> Callable[[str], str | None]:
    try:
        pattern = re.compile(text)
    except (re.error, RecursionError, OverflowError) as error:
        raise ValueError(f"{text!r} is not a regular expression: {error}.") from None
    if pattern.groups != 1:
        raise ValueError("Put the value to keep in one pair of parentheses, as in regex:id=(\\d+)")
    return lambda within: found[1] if (found := pattern.search(within)) else None


def headers(head: bytes) -> list[tuple[str, str]]:
    """Returns the names and values in the head of a request or an answer."""
    lines = (line.partition(":") for line in head.decode(errors="replace").split("\n")[1:])
    return [(name, value.strip()) for name, colon, value in lines if colon]


def header(answer: Response, wanted: str) -> str | None:
    return ", ".join(value for name, value in headers(answer.head) if name.lower() == wanted.lower()) or None


def cookie_values(cookies: str) -> dict[str, str]:
    """Parses the value of a Cookie header into values by name."""
    return {name: value for name, _, value in (pair.partition("=") for pair in cookies.split("; ")) if name}
