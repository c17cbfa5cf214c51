"""Finds out by trying how a JSON list is paged. Two entries are enough, since it asks for pages of one."""

import re
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Sequence
from typing import Any, NamedTuple
from urllib.parse import parse_qsl, unquote

import orjson
from selectolax.lexbor import LexborHTMLParser

from engine.journeys import keeping, templates
from engine.journeys.content import html_pages, list_paging
from engine.journeys.recording.effects.parts import FULL_SIZES, cells
from engine.journeys.sending import Failure
from engine.wire.http_body import Response

SIZES = (
    "limit", "per_page", "page_size", "pageSize", "size", "perPage", "count", "max", "maxResults", "max_results", "n",
    "take", "page[size]", "page[limit]", "pagination[pageSize]", "itemsPerPage", "per-page", "rows", "length", "$top",
    "$limit", "_limit", "_per_page",
)  # fmt: skip
OFFSETS = (
    "offset", "skip", "start", "first", "from", "startAt", "firstResult", "skipCount", "page[offset]",
    "pagination[start]", "$skip", "_start",
)  # fmt: skip
CURSORS = ("cursor", "after", "page_token", "pageToken", "next", "continuation", "marker", "starting_after")
AFTER_IDS = (
    "starting_after",
    "after",
    "after_id",
    "since_id",
    "since",
    "last_id",
    "before",
    "before_id",
    "max_id",
)
WHOLE_LISTS = (100_000, 10_000, 1000)  # sizes that are asked of a list without further pages
LONG_PAGES = range(200, 1001)  # entries
_CURSOR = re.compile(r"(?i)next|cursor$|after$|continu|marker$")  # in the name of a field
_PAGE = re.compile(r"(?i)page|^pg$|^current$")  # in the name of a number
_NUMBER = re.compile(
    r"(?i)(?:[?&(,]|%28|%2C)((?:[\w$.\[\]-]|%5[BD]|%24)+)(?:=|:|%3A)(\d+|\{\w+})(?=$|[&,)]|%2C|%29)"
)


class Way(NamedTuple):
    """The keys of an effect that reads all pages."""

    url: str
    next: str = ""


def lists_in(whole: Any) -> dict[str, list[Any]]:
    """Returns the outermost lists in JSON data, by their JMESPath."""
    return {list_paging.json_path_of(path): value for path, value in cells(whole) if isinstance(value, list)}


def has_number(url: str, names: Collection[str]) -> bool:
    """Returns whether the URL's query has a number under one of these names."""
    return any(name in names for name in _numbers(url))


def without_numbers(url: str) -> str:
    """Returns the URL without its numeric parameters, which is the same for all pages of a list."""
    path, _, query = url.partition("?")
    return f"{path}?{'&'.join(p for p in query.split('&') if p and not _NUMBER.fullmatch(f'?{p}'))}"


def _numbers(url: str) -> dict[str, re.Match[str]]:
    """Returns the numbers in the query by name. Some are within a value, as in `q=(page:0,page_size:25)`."""
    found = _NUMBER.finditer(url, url.find("?")) if "?" in url else ()
    return {unquote(number[1]): number for number in found if number[2].isdecimal()}


def longest_page(page: LexborHTMLParser, url: str) -> str:
    """Returns the link by which the HTML list at `url` shows the most entries, or "" if none is long enough."""
    own_path, own_query = list_paging.place_of("/", url)
    sizes = {}
    for link in page.css("a[href*='=']"):
        path, query = list_paging.place_of(url, html_pages.attribute(link, "href"))
        pairs = parse_qsl(query)
        is_same_list = path == own_path and {*pairs} >= {p for p in parse_qsl(own_query) if p[0] not in SIZES}
        for name, value in pairs if is_same_list else ():
            if name in SIZES and re.fullmatch(r"\d{1,4}", value, re.ASCII) and int(value) in LONG_PAGES:
                sizes[int(value)] = _with_parameter(url, name, value)
    return sizes[max(sizes)] if sizes else ""


class PagingSearch:
    """`first` is the answer to `url`, and has the list at `path`. `get` raises Failure."""

    def __init__(
        self, get: Callable[[str], Awaitable[Response]], url: str, first: Response, path: str
    ) -> None:
        self._get, self._url, self._first = get, url, first
        self._path = path
        self._find = keeping.json_path(path or "@")
        self._changing: set[str] = set()  # fields of the entries
        self._rows = self._list(first.body)

    def _list(self, body: bytes) -> Any:
        rows = self._find(body)
        if not (self._changing and isinstance(rows, list)):
            return rows
        return [
            {key: row[key] for key in row if key not in self._changing} if isinstance(row, dict) else row
            for row in rows
        ]

    async def _ignore_changing_fields(self) -> None:
        """Ignores fields that differ in each answer, such as an age, if the others still tell entries apart."""
        again = await self._rows_at(self._url)
        pairs = zip(self._rows, again, strict=False) if isinstance(again, list) else ()
        both = [(a, b) for a, b in pairs if isinstance(a, dict) and isinstance(b, dict)]
        self._changing = {key for a, b in both for key in a if a[key] != b.get(key)}
        rows = self._list(self._first.body)
        if len(rows) > 1 and rows[0] != rows[1]:
            self._rows = rows
        else:
            self._changing = set()

    async def way(self) -> Way | None:
        """Tries out how the list is paged, and returns the way to read all of it, or None if it shows no paging."""
        await self._ignore_changing_fields()
        if way := await self._try_link_or_cursor(self._url, self._first):
            return way
        if len(self._rows) < 2:
            return await self._try_paging_by_number(self._url, None)
        own = [name for name in _numbers(self._url) if not name.lower().endswith("id")]
        async for name in self._names(self._url, own, SIZES, "1"):
            small = _with_parameter(self._url, name, "1")
            if (answer := await self._ask(small)) and self._list(answer.body) == self._rows[:1]:
                return (
                    await self._try_link_or_cursor(small, answer)
                    or await self._try_paging_by_number(small, self._rows[1:2])
                    or await self._try_paging_by_id(small)
                    or await self._try_one_long_page(name)
                )
        return await self._try_paging_by_number(self._url, None) or await self._try_paging_by_id(self._url)

    async def _names(
        self, url: str, own: Sequence[str], usual: Sequence[str], value: str
    ) -> AsyncIterator[str]:
        """Yields parameter names to try: the URL's `own`, then the `usual` unless the server ignores them all."""
        for name in own:
            yield name
        others, with_all = [name for name in usual if name not in own], url
        for name in others:
            with_all = _with_parameter(with_all, name, value)
        if await self._rows_at(with_all) != await self._rows_at(url):
            for name in others:
                yield name

    async def _try_paging_by_id(self, url: str) -> Way | None:
        """Tries paging by the last entry's id. Returns None if the next page repeats that entry."""
        if not isinstance(first := self._rows[0], dict) or type(first.get("id")) not in (str, int):
            return None
        value = templates.in_url(first["id"]).decode()
        async for name in self._names(url, (), AFTER_IDS, value):
            rows = await self._rows_at(_with_parameter(url, name, value))
            if (
                rows
                and rows[0] == self._rows[1]
                and await self._rows_at(_with_parameter(self._url, name, "")) == self._rows
            ):
                return Way(_with_parameter(self._url, name, "{next}"), f"{self._path}[-1].id")
        return None

    async def _try_one_long_page(self, size: str) -> Way | None:
        """Tries to get the whole list as one long page. A run notices if the server allows less."""
        for entries in WHOLE_LISTS:
            rows = await self._rows_at(url := _with_parameter(self._url, size, str(entries)))
            if rows and len(rows) >= len(self._rows) and len(rows) not in FULL_SIZES:
                return Way(url)
        return None

    async def _ask(self, url: str) -> Response | None:
        try:
            return await self._get(url)
        except Failure:
            return None

    async def _rows_at(self, url: str) -> Any:
        answer = await self._ask(url)
        return answer and (self._list(answer.body) or [])

    async def _try_link_or_cursor(self, url: str, answer: Response) -> Way | None:
        """Tries paging by the link or the cursor in the answer to `url`."""
        if list_paging.next_in_header(answer) or list_paging.next_in_body(answer):
            return Way(self._url)
        shown = self._list(answer.body)
        for path, value in cells(orjson.loads(answer.body)):
            if not (path and _CURSOR.search(path[-1]) and value and type(value) in (str, int)):
                continue
            field = list_paging.json_path_of(path)
            if re.match(r"https?://|/", str(value)):
                return Way(self._url, field)
            own = re.sub(r"(?i)^next_?(.)", lambda found: found[1].lower(), path[-1])
            for name in dict.fromkeys((own, path[-1], *CURSORS)):
                rows = await self._rows_at(_with_parameter(url, name, templates.in_url(value).decode()))
                if rows and rows[0] not in shown:
                    if name in list_paging.PAGE_NAMES and str(value).isdecimal():
                        return Way(_with_parameter(self._url, name, "{page}"))
                    if await self._rows_at(_with_parameter(self._url, name, "")) == self._rows:
                        return Way(_with_parameter(self._url, name, "{next}"), field)
        return None

    async def _try_paging_by_number(self, url: str, second: list[Any] | None) -> Way | None:
        """Tries paging by an offset or a page number. `second` is the second page of `url`, if known."""
        numbers = {name: int(number[2]) for name, number in _numbers(self._url).items()}
        pages = [n for n in numbers if numbers[n] <= 1 and (n in list_paging.PAGE_NAMES or _PAGE.search(n))]
        offsets = [n for n in numbers if not numbers[n] and n not in list_paging.PAGE_NAMES]
        async for name in self._names(url, offsets, OFFSETS, "1"):
            rows = await self._rows_at(_with_parameter(self._url, name, "1"))
            if rows and len(self._rows) > 1 and rows[0] == self._rows[1] != self._rows[0]:
                return Way(_with_parameter(self._url, name, "{offset}"))
        async for name in self._names(url, pages, list_paging.PAGE_NAMES, "2"):
            rows = await self._rows_at(_with_parameter(url, name, "2"))
            if rows and rows[0] == self._rows[0] and not has_number(self._url, [name]):
                continue  # the server ignores that name
            starts = [await self._rows_at(_with_parameter(url, name, number)) for number in "10"]
            if self._rows[: len(second or self._rows)] in starts:
                return Way(_with_parameter(self._url, name, "{page}"))
        return None


def _with_parameter(url: str, name: str, value: str) -> str:
    """Returns the URL with this parameter of its query set to the value."""
    if number := _numbers(url).get(name):
        return f"{url[: number.start(2)]}{value}{url[number.end(2) :]}"
    path, _, query = url.partition("?")
    others = [pair for pair in query.split("&") if pair and unquote(pair.partition("=")[0]) != name]
    return f"{path}?{'&'.join([*others, f'{name}={value}'])}"
