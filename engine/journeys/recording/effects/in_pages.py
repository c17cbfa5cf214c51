"""Looks for passes in the pages of a journey, in JSON or HTML. It sends only GET."""

import re
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

import orjson
from selectolax.lexbor import LexborHTMLParser

from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.journeys import MARKS, Effect, Journey, Request, templates
from engine.journeys.answers import names_action, words
from engine.journeys.content import html_pages, html_rows, list_paging
from engine.journeys.effects import EffectReader
from engine.journeys.marks import Marks
from engine.journeys.player import Player
from engine.journeys.recording.effects.paging_search import (
    SIZES,
    PagingSearch,
    has_number,
    lists_in,
    longest_page,
)
from engine.journeys.recording.effects.parts import FULL_SIZES, Place, Trace, cells
from engine.journeys.sending import Failure
from engine.journeys.templates import Values
from engine.records.causes import Cause, Reason
from engine.wire.http_body import Response

MAX_URLS = 20  # pages that are searched for the marks
NO_PAGING = Reason("it seems to be cut off, and no paging was found", Cause.CUT_OFF)
NO_NEXT_PAGE = Reason("it seems to be cut off, and has no next page", Cause.CUT_OFF)
_OF_CHANGES = ("content-type", "content-length", "idempotency-key", "if-match", "x-http-method-override")


class PageSearch:
    def __init__(self, player: Player, passes: Sequence[Values], traces: Sequence[Trace]) -> None:
        self._player, self._journey, self._passes, self._traces = player, player.journey, passes, traces
        self._of_pass = {*MARKS, *(trace.by for trace in traces if trace.by)}
        paths = (step.url.partition("?")[0] for step in self._journey.steps if step.changes_data)
        self._nouns = {word.removesuffix("s") for path in paths for word in words(path).split()}

    async def places(self, pages: Sequence[Request]) -> AsyncIterator[Place]:
        requests: dict[tuple[str, str], Request] = {}
        for request in (*pages, *_own_pages(self._journey, self._traces)):
            if usable := self._as_effect_request(request):
                requests.setdefault((usable.service, usable.url), usable)
        for request in list(requests.values())[:MAX_URLS]:
            is_of_pass = self._of_pass & {*templates.names(request.url)}
            with suppress(Failure, EngineError, ValueError):  # most of these pages are guesses
                if place := await (self._page_of_pass(request) if is_of_pass else self._search_list(request)):
                    yield place

    def _as_effect_request(self, request: Request) -> Request | None:
        """Returns the GET with only what a data check can send, or None. Values that all passes share are written out."""
        lasting, first = set(self._player.kept_by_setup), self._passes[0]
        shared = {
            name: templates.in_url(first[name]).decode()
            for name in templates.names(request.url)
            if name in first and name not in {*lasting, *self._of_pass, "uuid"}
            if not templates.is_secret_field(name) and all(p.get(name) == first[name] for p in self._passes)
        }
        url = templates.fill_placeholders(request.url, shared)
        if request.method != "GET" or {*templates.names(url)} - lasting - self._of_pass:
            return None
        headers = {
            name: value
            for name, value in request.headers.items()
            if {*templates.names(value)} <= lasting and name.lower() not in _OF_CHANGES
        }
        return Request("GET", url, headers, service=request.service, ca=request.ca, verify=request.verify)

    async def _get(self, request: Request, values: Values | None = None) -> Response:
        """Fetches a page as a data check would. Raises Failure unless the status is good."""
        effect = Effect("search", request=request, service=request.service)
        answer = await EffectReader(effect, self._player, Marks.new()).ask(values or {})
        if not 200 <= answer.status < 300:
            raise Failure(f"status {answer.status}")
        return answer

    async def _page_of_pass(self, request: Request) -> Place | None:
        """Returns the page as a place to check if it shows a real pass, but does not echo a made-up one."""
        used = {*templates.names(request.url)}
        answer = await self._get(request, self._passes[0])
        marked = [t for t in self._traces if not t.by and t.values[0] in answer.text.lower()]
        trace = next(iter(marked or [t for t in self._traces if t.by in used]), None)
        if not trace:
            return None
        unknown = {name: _unused_value(self._passes[0].get(name, 0)) for name in used & self._of_pass}
        with suppress(Failure):
            other = await self._get(request, {**self._passes[0], **unknown})
            if trace.by or any(
                str(value) in other.text.lower() for name, value in unknown.items() if name in MARKS
            ):
                return None
        place = _place(request, trace.keys, "shown")
        return replace(place, shows_duplicates=False, is_last_resort=True)

    async def _search_list(self, request: Request) -> Place | None:
        answer = await self._get(request)
        if html_pages.is_page(answer):
            page = html_pages.parse(answer)
            place = self._in_html(request, page)
            if place and (place.is_last_resort or place.why_not) and (url := longest_page(page, request.url)):
                longer = replace(request, url=url)
                return self._in_html(longer, html_pages.parse(await self._get(longer)), is_long=True) or place
            return place
        try:
            lists = lists_in(orjson.loads(answer.body))
        except orjson.JSONDecodeError:
            lists = {}
        if not any(lists.values()):
            trace = next((t for t in self._traces if t.is_distinct and t.within(answer.text)), None)
            return _place(request, trace.keys) if trace else None
        marks = [trace for trace in self._traces if trace.is_distinct]
        path = max(lists, key=lambda path: (any(t.within(lists[path]) for t in marks), len(lists[path])))
        paging = PagingSearch(lambda url: self._get(replace(request, url=url)), request.url, answer, path)
        way = await paging.way()
        is_cut = len(lists[path]) in FULL_SIZES or list_paging.announces_more(answer, len(lists[path]))
        is_cut |= has_number(request.url, SIZES)
        paged = replace(request, url=way.url) if way else request
        keys = {"next": way.next} if way and way.next else {}
        for trace in self._traces:
            if (field := self._field(trace, lists[path], request)) is not None:
                why_not = NO_PAGING if is_cut and not way else ""
                find = f"{path}[]{field and '.'}{field}"
                return replace(_place(paged, {"find": find, **keys, **trace.keys}), why_not=why_not)
        if way and marks:  # the newest entries may be on the last page
            return _place(paged, {"find": f"{path}[]", **keys, **marks[0].keys})
        return None

    def _field(self, trace: Trace, rows: list[Any], request: Request) -> str | None:
        """Returns the field of a list's rows that identifies the passes, or None. A short id needs a fitting name."""
        found = [(path, value) for row in rows for path, value in cells(row)]
        if not trace.is_distinct:
            is_own = any(
                s.changes_data and s.url == request.url.partition("?")[0] for s in self._journey.steps
            )
            source = next(s.keep[trace.by] for s in self._journey.steps if trace.by in s.keep)
            own = {words(source).rpartition(" ")[2]} if is_own else set()
            names = own | {f"{noun}{end}" for noun in self._nouns for end in ("", " id", " number")}
            found = [(path, value) for path, value in found if words(" ".join(path)) in names]
        return trace.best_field((list_paging.json_path_of(path), value) for path, value in found)

    def _in_html(self, request: Request, page: LexborHTMLParser, *, is_long: bool = False) -> Place | None:
        """Returns the place if an HTML list shows the passes. One that `is_long` needs no next page."""
        goes_on = bool(list_paging.next_in_page(page, request.url))
        for trace in (trace for trace in self._traces if trace.is_distinct):
            rows = html_rows.Rows(trace.within)
            rows.add(page)
            if rows.marks and not (goes_on or is_long) and rows.length in FULL_SIZES:
                return replace(_place(request, {}), why_not=NO_NEXT_PAGE)
            if rows.marks:
                return replace(_place(request, trace.keys), is_last_resort=not (goes_on or is_long))
        trace = self._traces[0]
        return _place(request, trace.keys) if goes_on and trace.is_distinct else None


def _own_pages(journey: Journey, traces: Sequence[Trace]) -> Iterator[Request]:
    """Yields the journey's GETs, the list at the URL of each change, and the page below it for each id."""
    yield from (step for step in journey.steps if step.method == "GET" and not names_action(step.url))
    for step in journey.steps:
        path = step.url.partition("?")[0]
        if step.changes_data and not names_action(path) and not templates.PLACEHOLDER.fullmatch(path):
            paths = [re.sub(r"/[^/]*\{[\w-]+}[^/]*/?$", "", path) or "/", path]
            stem, slash = path.rstrip("/"), "/" * path.endswith("/")
            paths += [f"{stem}/{{{trace.by}}}{slash}" for trace in traces if trace.by in step.keep]
            yield from (replace(step, method="GET", url=url) for url in paths)


def _unused_value(value: Any) -> str | int:
    """Returns a value of the same form that no pass has."""
    text = str(value)
    if text.isdecimal():
        return int(text) + 900_000
    return text[:-4] + ("0000" if text.endswith("ffff") else "ffff")


def _place(request: Request, keys: Json, name: str = "listed") -> Place:
    path = templates.PLACEHOLDER.sub("", request.url.partition("?")[0])
    is_own = request.url.startswith("/") and not request.service
    name = name if is_own else words(path.rstrip("/").rpartition("/")[2])
    return Place(name, request.line, request.to_dict() | keys)
