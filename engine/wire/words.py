"""What an HTTP server says in an answer, as one short line without the secrets of the request."""

import html
import re
from collections.abc import Iterable, Mapping
from typing import Any

import orjson

from engine import secrets as _secrets
from engine.wire import _error_pages

MAX_LENGTH = 100  # characters
MAX_READ = 16_384  # bytes of the answer
MIN_SECRET = 6  # characters of a header's value; a shorter one would match ordinary words
MESSAGE_FIELDS = ("message", "detail", "reason", "error", "errors", "title")
_FIRST_WORDS = re.compile(rf"\A(?:\s*+\S++){{,{MAX_LENGTH}}}")
_URL_LOGIN = re.compile(r"(?<=://)[^/\s@]+@")


def without_secrets(path: str) -> str:
    """The path or URL for reports, with `…` in place of each part that may be a secret."""
    return _secrets.masked_url(path)


def excerpt(text: str, sent: Mapping[str, str], secrets: Iterable[str] = ()) -> str:
    """Returns the start of the text on one line, without secrets. `sent` are the request's headers, which a server may
    repeat.
    """
    logins = (
        value.rpartition(" ")[2]
        for name, value in sent.items()
        if _secrets.may_be_secret(name) or _secrets.is_secret_header(name, value)
    )
    mask = _secrets.Masker([*secrets, *(login for login in logins if len(login) >= MIN_SECRET)])
    words = _URL_LOGIN.sub("…@", mask(_FIRST_WORDS.findall(text[:MAX_READ])[0])).split()
    line = " ".join(without_secrets(word) if "?" in word else word for word in words)
    line = "".join(filter(str.isprintable, line)).strip()
    return line if len(line) <= MAX_LENGTH else f"{line[: MAX_LENGTH - 1]}…"


def error_of(body: bytes, sent: Mapping[str, str], secrets: Iterable[str] = ()) -> str:
    """Returns the masked message of a JSON error or an HTML page, or else the start of the body."""
    text = body[:MAX_READ].decode(errors="replace")
    try:
        text = message_in(orjson.loads(text)) or text
    except orjson.JSONDecodeError:
        if text.lstrip().startswith("<"):
            text = _error_pages.message(text) or html.unescape(
                re.sub(r"<[^<>]*>", " ", _secrets.Masker()(text))
            )
        else:  # a template may escape plain text too
            text = re.sub(r"&#?\w+;", lambda entity: html.unescape(entity[0]), text)
    return excerpt(text, sent, secrets)


def message_in(data: Any) -> str:
    """Returns the message in a parsed JSON error, without masking its secrets, or ""."""
    if isinstance(data, dict):
        return next(filter(None, (message_in(data.get(name)) for name in MESSAGE_FIELDS)), "")
    if isinstance(data, list) and data:
        return message_in(data[0])
    return data if isinstance(data, str) else ""
