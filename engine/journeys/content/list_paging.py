"""How an answer says that its list goes on, where the effect names no paging of its own."""

import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any
from urllib.parse import parse_qsl, urljoin, urlsplit

import orjson
from selectolax.lexbor import LexborHTMLParser

from engine.journeys import keeping
from engine.journeys.content import html_pages
from engine.wire.http_body import Response

PAGE_NAMES = (  # in a query
    "page", "p", "paged", "pageNumber", "page_number", "pageNo", "pageNum", "pageIndex", "page[number]",
    "pagination[page]", "_page",
)  # fmt: skip
_NEXT_LINKS = (
    '[rel~="next" i][href], a[class*="next" i][href], li[class*="next" i] > a[href], .next > a[href],'
    'a[aria-label*="next" i][href]'
)
_SAYS_NEXT = re.compile(r"(?i)\W*(next|older)( page| entries| posts| \d+)?\W*|[›→]")
_PAGE_IN_PATH = re.compile(r"(/page/\d+)?/?$")
_LINK = re.compile(r'<([^<>]*)>[^<>]*?;\s*rel\s*=\s*(?:"([^"]*)"|([^\s;,]+))', re.IGNORECASE)
_ENVELOPES = ("links", "meta", "page", "pageinfo", "pages", "pagination", "paging", "hydraview")
_NEXT = re.compile(r"(odata|hydra)?next(page)?(ur[il]|link|cursor|token)?")
_MORE = re.compile(r"has(more|next)(pages?)?")
_TOTAL = re.compile(r"count|total(count|elements|entries|items|results)?")


def next_in_header(answer: Response) -> str:
    """Returns the URL in the header Link whose `rel`, a list of words, has `next`, or else ""."""
    links = _LINK.findall(keeping.header(answer, "link") or "")
    return next((url for url, quoted, bare in links if "next" in (quoted or bare).lower().split()), "")


def next_in_body(answer: Response) -> str:
    """Returns the path and query in a field such as `next`, without the host, which proxies make wrong."""
    for name, value in _fields(answer):
        url = value.get("href") if isinstance(value, dict) else value
        if _NEXT.fullmatch(name) and isinstance(url, str) and re.match(r"https?://|/[^?]*\?|\?", url):
            with suppress(ValueError):
                return urlsplit(url)._replace(scheme="", netloc="").geturl()
    return ""


def next_in_page(page: LexborHTMLParser, url: str) -> str:
    """Returns the link from the HTML page at `url` to its next page: one that says so, or has the next number.

    It stays at that path, since “next” may also lead to the next article.
    """
    own = place_of("/", url)
    numbers = {name: value for name, value in parse_qsl(own[1]) if value.isdecimal() and len(value) < 9}
    following = {(name, str(int(numbers.get(name, 1)) + 1)) for name in PAGE_NAMES if name != "p"}
    named = [html_pages.attribute(link, "href") for link in page.css(_NEXT_LINKS)]
    numbered = (
        href
        for link in page.css('a[href*="page" i]')
        if following & {*parse_qsl(place_of(url, href := html_pages.attribute(link, "href"))[1])}
    )
    worded = (link for link in page.css("a[href*='=']") if _SAYS_NEXT.fullmatch(link.text().strip()))
    for href in (
        *named,
        *numbered,
        *_links_with_next_number(page, url, numbers),
        *(html_pages.attribute(link, "href") for link in worded),
    ):
        path, query = place = place_of(url, href)
        is_same_list = _PAGE_IN_PATH.sub("", path) == _PAGE_IN_PATH.sub("", own[0])
        if is_same_list and place != own and path.startswith("/"):
            return f"{path}?{query}" if query else path
    return ""


def _links_with_next_number(page: LexborHTMLParser, url: str, numbers: Mapping[str, str]) -> Iterator[str]:
    """Yields the links that show the number of the next page, also where the query counts from 0.

    Django's admin has only these. Without that label, its `p` could be the id of a post.
    """
    for link in page.css("a[href*='=']"):
        if (label := link.text().strip()).isdecimal() and len(label) < 9:
            href = html_pages.attribute(link, "href")
            for name, value in parse_qsl(place_of(url, href)[1]):
                is_next = value == str(int(numbers[name]) + 1) if name in numbers else label == "2"
                if name in PAGE_NAMES and is_next and value in (label, str(int(label) - 1)):
                    yield href


def place_of(page: str, link: str) -> tuple[str, str]:
    """Returns the path and the query of a link on a page."""
    with suppress(ValueError):
        parts = urlsplit(urljoin(page, link))
        return parts.path, parts.query
    return "", ""


def json_path_of(keys: Iterable[str]) -> str:
    """Returns the JMESPath of the field with these keys."""
    return ".".join(
        key if re.fullmatch(r"[A-Za-z_]\w*", key, re.ASCII) else orjson.dumps(key).decode() for key in keys
    )


def without_null_lists(body: bytes) -> bytes:
    """Replaces each null outside of lists by an empty list, since Go writes an empty list as null."""

    def replace_nulls(value: Any, depth: int) -> Any:
        if isinstance(value, dict) and depth:
            return {key: replace_nulls(part, depth - 1) for key, part in value.items()}
        return [] if value is None else value

    with suppress(orjson.JSONDecodeError, orjson.JSONEncodeError):
        return orjson.dumps(replace_nulls(orjson.loads(body), 3)) if b"null" in body else body
    return body


def announces_more(answer: Response, rows: int) -> bool:
    """Returns whether the answer has a cursor, flag or total which shows more than `rows` entries."""
    total = keeping.header(answer, "x-total-count") or ""
    return (total.isdecimal() and float(total) > rows) or any(
        (_NEXT.fullmatch(name) and value)
        or (_MORE.fullmatch(name) and value is True)
        or (_TOTAL.fullmatch(name) and isinstance(value, int) and value > rows)
        for name, value in _fields(answer)
    )


def _fields(answer: Response) -> list[tuple[str, Any]]:
    """Returns the JSON fields beside the entries, with their names reduced to lowercase letters."""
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
