"""Reads which marks an effect lists: by HTTP, page by page, or from a source of `stores`."""

import asyncio
import re
import time
from array import array
from collections import Counter
from collections.abc import Callable, Collection, Iterable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple

import orjson

from engine.errors import EngineError
from engine.journeys import MARKS, PLACEHOLDERS, Effect, Request, keeping, stores, templates
from engine.journeys._own_pages import AT_ONCE, OwnPages
from engine.journeys.content import html_pages, list_paging
from engine.journeys.content.html_rows import Mark, Rows
from engine.journeys.content.server_ids import Ids, scalars, selects_own_key, spare_ids
from engine.journeys.marks import ANY_MARK, Marks, as_integer
from engine.journeys.passes import rate_limits
from engine.journeys.player import LoginFailure, Player
from engine.journeys.sending import AtLoginPage, Failure, Sender
from engine.journeys.templates import Values
from engine.records.samples import Status
from engine.runtime.clock import NS, now_ns
from engine.secrets import HEADER_WORDS
from engine.wire.http_body import Response

READ_TIMEOUT = 60.0  # seconds for one reading, with all its pages
MIN_REQUEST_TIMEOUT = 20.0  # seconds; a list of all entries takes longer than a step
MAX_PAGES = 10_000
MAX_FOREIGN_PAGES = 50  # after the last page with a mark, where the link to the next page is a guess
MAX_FOREIGN_HTML_PAGES = 10  # the same for HTML, whose pages take longer
MIN_FOREIGN_PAGES = 3  # that show that a list begins with its newest entries. One is enough from then on
GONE = (404, 410)
PAST_THE_END = (400, 404, 416, 422)  # statuses for a page after the last one
MAX_DEPTH = 3  # objects around the entries of an answer, without `find`
_PROJECTION = re.compile(r"\[\s*[]*?]")  # where JMESPath begins to go through a list


class _Page(NamedTuple):
    marks: Counter[Mark]
    rows: int  # as the server counts them
    content: int  # the same for the same page
    is_marked: bool
    next: str  # the link that it seems to have to the next page


class EffectReader:
    """One effect of the player's journey. Raises Refused where its service or a secret is missing."""

    def __init__(self, effect: Effect, player: Player, marks: Marks) -> None:
        self.effect = effect
        self.waits_for_limits = False  # whether it asks again for a page that got a 429
        self.awaited: Collection[int] = ()  # passes without which no reading stops before the last page
        self.at_once = AT_ONCE  # requests, for an effect with a page for each pass
        self.page = 0  # entries in the latest answer, if that was the only page
        self.has_more = False  # whether that answer announced further entries
        self._player = player
        self._marks = marks
        self._numbers_in = partial(marks.numbers_in, integers=player.journey.sends("mark_number"))
        ids = player.journey.ids_of(effect)
        self._ids = Ids(effect.by, player.remember(ids), marks) if effect.by else None
        spare = spare_ids(player.journey, effect)
        self._spare_ids = [Ids(name, player.remember([name], lasting=False), marks) for name in spare]
        self._own_pages = None
        if player.journey.has_own_pages(effect):
            self._own_pages = OwnPages(player.remember(ids), ids, marks, self._count_on_own_page)
        self._first_page: int | None = None  # the number at which `{page}` begins, once that is known
        self._is_newest_first = False
        self._find = keeping.json_path(effect.find) if effect.find else None
        self._listed = None  # finds the list from which `find` selects
        with suppress(ValueError):
            self._listed = keeping.json_path(_PROJECTION.split(effect.find)[0] or "@")
        self._next = keeping.json_path(effect.next) if effect.next else None
        self._service = effect.service or player.context.service
        self.sender = self._sender_of(effect.request) if effect.request else None
        if effect.store_key:
            stores.refuse_unfit(effect, player.sites.service(self._service))

    def _sender_of(self, request: Request) -> Sender:
        """Returns the data check's sender, with the steps' login headers if it reads the same service."""
        player = self._player
        if self._service == player.context.service and request.url.startswith("/"):
            own = {name.lower() for name in request.headers}
            login = {
                name: value
                for step in player.journey.steps
                if step.url.startswith("/") and not step.service
                for name, value in step.headers.items()
                if name.lower() not in own
                and (templates.names(value) or templates.has_secret(value) or HEADER_WORDS.search(name))
                and set(templates.names(value)) <= set(player.kept_by_setup)
            }
            request = replace(request, headers=login | request.headers)
        context = replace(player.context, timeout=max(player.context.timeout, MIN_REQUEST_TIMEOUT))
        known = (*PLACEHOLDERS, *player.kept_by_setup, *player.journey.ids_of(self.effect), *MARKS)
        return Sender(request, known, context, logged_in=bool(player.journey.setup), past_login=True)

    async def read(
        self, only: Collection[int] | None = None, *, among: Collection[int] | None = None
    ) -> "array[int]":
        """Reads the data check, and returns the number of a pass for each entry with its mark. Raises Failure.

        With `only`, an effect with a page for each pass trusts what it has found earlier for other passes.
        With `among`, it asks for no other passes at all.
        """
        try:
            async with asyncio.timeout(READ_TIMEOUT):
                if self._own_pages:
                    found = await self._own_pages.numbers(
                        again=bool(self._find), only=only, among=among, at_once=self.at_once
                    )
                    return array("q", found)
                listed = await self._listed_marks()
        except TimeoutError:
            raise Failure(f"not read within {READ_TIMEOUT:g} s", Status.TIMEOUT) from None
        except LoginFailure as failure:
            raise Failure(f"{self._player.journey.setup[failure.request].line}: {failure}") from None
        except EngineError as error:
            raise Failure(error.message) from None
        if self._ids:
            return array("q", self._ids.numbers(listed))
        return array("q", (number for number in listed.elements() if isinstance(number, int)))

    @property
    def by(self) -> str:
        """Returns the name of the kept value that stands for the mark, or "" if the mark itself is read."""
        return self._ids.name if self._ids else ""

    async def turn_to_ids(self, numbers: Collection[int]) -> bool:
        """Switches from marks to a kept id if the check lists one for each of these passes. Returns whether it did."""
        for ids in () if self._ids else self._spare_ids:
            self._ids = ids
            with suppress(Failure):
                if (ids.are_distinct() or not selects_own_key(self.effect)) and {*numbers} <= {
                    *await self.read()
                }:
                    self._player.remember([ids.name])
                    return True
            self._ids = None
        return False

    async def _listed_marks(self) -> Counter[Mark]:
        effect, prefix = self.effect, self._marks.prefix
        if self.sender:
            return await self._all_pages(self.sender)
        if effect.command:
            return self._marks_in(self._entries(await stores.output_of(effect.command, prefix)))
        service = self._player.sites.service(self._service)
        since = time.time() - (now_ns() - self._marks.origin) / NS
        return self._marks_in(await stores.entries(effect, service, prefix, since))

    def _marks_in(self, entries: list[Any]) -> Counter[Mark]:
        if self._ids:
            return Counter(self._ids.within(entries))
        return Counter(number for entry in entries for number in self._numbers_in(_as_text(entry)))

    def _html_mark_finder(self) -> Callable[[str], Collection[Mark]]:
        """Returns a function that finds marks in HTML, also those of other runs, which show where rows are."""
        if self._ids:
            return self._ids.finder()
        prefix = self._marks.prefix
        return lambda text: {
            *self._numbers_in(text),
            *(mark for mark in ANY_MARK.findall(text.lower()) if not mark.startswith(prefix)),
        }

    async def ask(self, values: Values, link: str = "") -> Response:
        """Requests one page as the journey's first user, without checking the answer. Raises Failure."""
        assert self.sender
        sender, user = self.sender, self._player.users[0]
        if self._player.journey.setup:  # a login starts without the user's cookies
            await self._player.log_in(user)
        logins = user.logins
        values = {"prefix": self._marks.prefix, "page": 1, "offset": 0, "next": "", **values, **user.values}
        try:
            answer = await sender.send(user, values, link)
            pauses = rate_limits.pauses()
            while self.waits_for_limits and answer.status == 429 and (pause := next(pauses, 0.0)):
                await asyncio.sleep(pause)
                answer = await sender.send(user, values, link)
            if not (self._player.journey.setup and sender.lacks_login(answer)):
                return answer
        except AtLoginPage:
            if not self._player.journey.setup:
                raise
        return await self._player.send_again(sender, user, values, logins, link)

    def _check(self, answer: Response, values: Values) -> None:
        assert self.sender
        self.sender.check(answer, self._player.users[0], dict(values))

    async def _count_on_own_page(self, kept: Values, number: int) -> int:
        values = {**kept, "mark_number": as_integer(self._marks.mark(number))}
        answer = await self.ask(values)
        if answer.status in GONE:
            return 0
        try:
            self._check(answer, values)
        except Failure:
            if answer.status >= 300 or (self.sender and self.sender.lacks_login(answer)):
                raise
            return 0  # its `contains` or `check` does not hold yet
        if self._find:
            own = next(scalars(kept[self.effect.by]), "") if self._ids else number
            return self._marks_in(self._entries(answer.body))[own]
        return bool(self._ids or number in self._numbers_in(answer.text))

    async def _all_pages(self, sender: Sender) -> Counter[Mark]:
        """Counts the marks on all pages, and learns whether the server numbers its pages from 0 or 1."""
        if self._first_page is not None or "page" not in templates.names(sender.request.sent):
            return await self._pages(sender, 1 if self._first_page is None else self._first_page)
        try:
            zero = await self._pages(sender, 0, alone=True)
        except Failure:
            return await self._pages(sender, 1)
        rest = await self._pages(sender, 1, may_lack=True)
        if zero:
            self._first_page = 0 if zero.keys() - rest.keys() else 1
        return zero + rest if self._first_page == 0 else rest

    async def _pages(
        self, sender: Sender, first: int, *, alone: bool = False, may_lack: bool = False
    ) -> Counter[Mark]:
        """Counts the marks from page `first` on, by links or by `{page}` or `{offset}`, until the list ends."""
        used = templates.names(sender.request.sent)
        counts, link = "page" in used or "offset" in used, ""
        values: dict[str, Any] = {"page": first, "offset": 0}
        listed, html, seen = Counter[Mark](), Rows(self._html_mark_finder()), set[int]()
        last_marked, marked_pages = MAX_PAGES, 0
        beyond = 1 if self._is_newest_first else MAX_FOREIGN_HTML_PAGES
        for page in range(1, MAX_PAGES + 1):
            answer = await self.ask(values, link)
            may_be_past_end = counts and (page > 1 or may_lack)
            if may_be_past_end and answer.status in PAST_THE_END:
                break
            self._check(answer, values)
            if not self._find and html_pages.is_page(answer):
                read = self._html_page(answer, html, link or sender.request.url)
            else:
                read = self._data_page(answer, may_be_past_end=may_be_past_end)
            if read.rows and read.content in seen:
                break  # some servers answer every later number with the first or the last page
            seen.add(read.content)
            listed += read.marks
            last_marked = page if read.is_marked else last_marked
            marked_pages += read.is_marked
            if page >= last_marked + beyond and self._lacks_awaited([*listed, *html.marks]):
                last_marked = page  # a list in another order than by time has them on any page
            following = self._next_link(answer)
            if not (following or counts or self._next or "next" in used):
                following = read.next if page < last_marked + MAX_FOREIGN_PAGES else ""
                self.page = read.rows if page == 1 and not following else 0
                self.has_more = bool(self.page) and list_paging.announces_more(answer, self.page)
            is_past_marks = html.marks and page >= last_marked + beyond
            if alone or is_past_marks or not (read.rows if counts and not self._next else following):
                break
            values |= {"page": first + page, "offset": values["offset"] + read.rows, "next": following}
            link = "" if counts or "next" in used else templates.as_text(following)
        else:
            raise Failure(f"more than {MAX_PAGES:,} pages")
        own = {mark: times for mark, times in html.counts().items() if self._ids or isinstance(mark, int)}
        is_shown = self._is_newest_first or page >= last_marked + MIN_FOREIGN_PAGES
        self._is_newest_first = is_shown and len(own) > 1 and marked_pages == last_marked
        return listed + Counter(own)

    def _lacks_awaited(self, found: list[Mark]) -> bool:
        numbers = self._ids.passes_of(found) if self._ids else found
        return not {*self.awaited} <= {*numbers}

    def _html_page(self, answer: Response, html: Rows, url: str) -> _Page:
        """Reads one HTML page. Its marks go to `html`, which counts them when it has all pages."""
        if self._ids and not self._ids.are_distinct():
            raise Failure(f"{{{self.by}}} is too short to be found in HTML: put it into the URL")
        page, before = html_pages.parse(answer), set(html.marks)
        html.add(page)
        is_marked = any(self._ids or isinstance(mark, int) for mark in html.marks - before)
        following = list_paging.next_in_page(page, answer.redirects[-1].location if answer.redirects else url)
        page.strip_tags(["script", "style"])  # these have tokens that differ in each answer
        content = hash((page.text(), frozenset(self._numbers_in(answer.text))))
        return _Page(Counter(), html.length or 1, content, is_marked, following)

    def _data_page(self, answer: Response, *, may_be_past_end: bool) -> _Page:
        body = answer.body
        if may_be_past_end or (self._find and self._find(body) is None):
            body = list_paging.without_null_lists(body)
        is_empty = may_be_past_end and body.strip() in (b"", b"{}", b"[]")
        entries = [] if is_empty else self._entries(body)
        rows, marks = self._rows(body, entries), self._marks_in(entries)
        content = hash(tuple(map(_as_text, entries or rows)))
        is_marked = self._ids.has_any(marks) if self._ids else bool(marks)
        return _Page(marks, len(rows), content, is_marked, list_paging.next_in_body(answer))

    def _rows(self, body: bytes, entries: list[Any]) -> list[Any]:
        """Returns the elements of a page as the server counts them. `find` may select fewer, or several of each."""
        if self._listed and isinstance(rows := self._listed(body), list):
            return rows
        with suppress(orjson.JSONDecodeError):
            return max(_lists_in(orjson.loads(body)), key=len, default=entries)
        return entries

    def _next_link(self, answer: Response) -> Any:
        if self._next:
            return self._next(answer.body)
        return list_paging.next_in_header(answer)

    def _entries(self, body: bytes) -> list[Any]:
        """Returns what `find` selects, or without it the elements of a JSON text's lists, or else the lines."""
        if self._find:
            if (found := self._find(body)) is None:
                raise Failure(f"the response has no {self.effect.find}")
            return found if isinstance(found, list) else [found]
        try:
            whole = orjson.loads(body)
        except orjson.JSONDecodeError:
            return [*body.splitlines()]
        if lists := _lists_in(whole):
            return [entry for found in lists for entry in found]
        return list(whole.items()) if isinstance(whole, dict) and self.sender else [whole]


def _lists_in(value: Any, depth: int = MAX_DEPTH) -> list[list[Any]]:
    """Returns the outermost lists in JSON data, as in {"data": {"items": […]}, "total": 3}."""
    if isinstance(value, dict) and depth:
        return [found for part in value.values() for found in _lists_in(part, depth - 1)]
    return [value] if isinstance(value, list) else []


def _as_text(entry: Any) -> str:
    if isinstance(entry, bytes | memoryview):
        return str(entry, "latin-1")
    if isinstance(entry, dict):
        return _join_as_text([*entry, *entry.values()])
    return _join_as_text(entry) if isinstance(entry, list | tuple) else str(entry)


def _join_as_text(parts: Iterable[Any]) -> str:
    return " ".join(map(_as_text, parts))
