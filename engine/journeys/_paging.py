"""How an answer says that its list goes on, where the effect names no paging of its own."""

import re
from contextlib import suppress
from typing import Any
from urllib.parse import urlsplit

import orjson

from engine.journeys import keeping
from engine.wire.http_body import Response

_LINK = re.compile(r'<([^<>]*)>[^<>]*?;\s*rel\s*=\s*(?:"([^"]*)"|([^\s;,]+))', re.IGNORECASE)
_ENVELOPES = ("links", "meta", "page", "pageinfo", "pages", "pagination", "paging", "hydraview")
_NEXT = re.compile(r"(odata|hydra)?next(page)?(ur[il]|link|cursor|token)?")
_MORE = re.compile(r"has(more|next)(pages?)?")
_TOTAL = re.compile(r"count|total(count|elements|entries|items|results)?")


def next_in_header(answer: Response) -> str:
    """The URL in the header Link whose `rel`, a list of words, has `next`."""
    links = _LINK.findall(keeping.header(answer, "link") or "")
    return next((url for url, quoted, bare in links if "next" in (quoted or bare).lower().split()), "")


def next_in_body(answer: Response) -> str:
    """The path and query in a field such as `next`. Behind a proxy, the host in that field is often wrong."""
    for name, value in _fields(answer):
        url = value.get("href") if isinstance(value, dict) else value
        if _NEXT.fullmatch(name) and isinstance(url, str) and re.match(r"https?://|/[^?]*\?|\?", url):
            with suppress(ValueError):
                return urlsplit(url)._replace(scheme="", netloc="").geturl()
    return ""


def announces_more(answer: Response, rows: int) -> bool:
    """Whether the answer has a cursor, a flag or a total which shows that there are more than `rows` entries."""
    total = keeping.header(answer, "x-total-count") or ""
    return (total.isdecimal() and float(total) > rows) or any(
        (_NEXT.fullmatch(name) and value)
        or (_MORE.fullmatch(name) and value is True)
        or (_TOTAL.fullmatch(name) and isinstance(value, int) and value > rows)
        for name, value in _fields(answer)
    )


def _fields(answer: Response) -> list[tuple[str, Any]]:
    """The fields beside the entries. Their names are reduced to lowercase letters."""
    try:
        objects, fields = [orjson.loads(answer.body)], []
    except orjson.JSONDecodeError:
        return []
    for part in objects:
        for key, value in part.items() if isinstance(part, dict) else ():
            fields.append((name := re.sub("[^a-z]", "", key.lower()), value))
            if name in _ENVELOPES:
                objects.append(value)
    return fields
