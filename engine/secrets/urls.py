"""Finds and seals the secrets in the path and query of a URL: `/health?token={sealed:…}`."""

import re
from collections.abc import Iterator
from urllib.parse import unquote

from engine import credentials
from engine.secrets import names, shapes

AS_WRITTEN = "\1"  # begins a sealed text that is escaped like the text around it
SEALED_PART = re.compile(rf"\{{({credentials.SEALED}[\w=-]+)\}}")
_PLACEHOLDER = re.compile(r"\{[^{}]*+\}")
_PARAMETER = re.compile(r"(?<=[?&])([^=&?]++)=([^&#]++)")
_PATH_PARAMETER = re.compile(r";([\w.-]++)=([^;/]++)")  # as in ;jsessionid=
_SEGMENT = re.compile(r"/([\w-]++)(?=/([\w=-]++))")


def spans(url: str) -> Iterator[tuple[int, int]]:
    """Yields the spans of secrets in order. None overlaps another, or a placeholder."""
    url = _PLACEHOLDER.sub(lambda found: "\0" * len(found[0]), url)
    path = url.partition("?")[0]
    pairs = (*_PARAMETER.finditer(url, len(path)), *_PATH_PARAMETER.finditer(path))
    named = [pair for pair in pairs if names.is_secret_parameter(unquote(pair[1]), unquote(pair[2]))]
    named += [
        pair
        for pair in _SEGMENT.finditer(path)
        if names.is_secret_header(pair[1]) and names.is_key("", pair[2])
    ]
    done = 0
    for start, end in sorted(
        [*shapes.form_spans(url), *(pair.span(2) for pair in named)], key=lambda span: (span[0], -span[1])
    ):
        if end > done and "\0" not in url[start:end]:
            yield max(start, done), end
            done = end


def sealed_path(url: str) -> str:
    """Returns the path or URL with its secrets encrypted, in a form that may be stored and that journeys can send."""
    parts, done = [], 0
    for start, end in spans(url):
        prefix = AS_WRITTEN if re.search(r"[^\w.-]", url[start:end], re.ASCII) else ""
        parts += [url[done:start], f"{{{credentials.seal(prefix + url[start:end])}}}"]
        done = end
    return "".join(parts) + url[done:]


def revealed_path(url: str) -> str:
    """Decrypts the secrets that `sealed_path` encrypted. Raises Refused if another key sealed them."""
    return SEALED_PART.sub(lambda found: credentials.reveal(found[1]).removeprefix(AS_WRITTEN), url)


def secrets_of_path(url: str) -> list[str]:
    """Returns the sealed parts in plain text, to mask them in an answer. Raises Refused."""
    return [unquote(revealed_path(found[0])) for found in SEALED_PART.finditer(url)]
