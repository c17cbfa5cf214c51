"""Reads which marks an effect lists: by HTTP, page by page, or from a source of `stores`."""

import asyncio
import re
from array import array
from collections import Counter
from collections.abc import AsyncGenerator, AsyncIterator, Iterable
from contextlib import aclosing, suppress
from dataclasses import replace
from functools import partial
from typing import Any

import orjson

from engine.errors import EngineError
from engine.journeys import PLACEHOLDERS, Effect, Request, _paging, _rate_limits, keeping, stores, templates
from engine.journeys._ids import Ids
from engine.journeys.marks import Marks
from engine.journeys.player import LoginFailure, Player
from engine.journeys.sending import Failure, Sender
from engine.samples import Status
from engine.wire.http_body import Response

READ_TIMEOUT = 60.0  # seconds for one reading, with all its pages
MIN_REQUEST_TIMEOUT = 20.0  # seconds; a list of all entries takes longer than a step
MAX_PAGES = 10_000
MAX_FOREIGN_PAGES = 50  # after the last page with a mark, where the link to the next page is a guess
MAX_DEPTH = 3  # objects around the entries of an answer, without `find`
_PROJECTION = re.compile(r"\[\s*[]*?]")  # where JMESPath begins to go through a list


class EffectReader:
    """One effect of the player's journey. Raises Refused where its service or a secret is missing."""

    def __init__(self, effect: Effect, player: Player, marks: Marks) -> None:
        self.effect = effect
        self.waits_for_limits = False  # whether it asks again for a page that got a 429
        self.page = 0  # entries in the latest answer, if that was the only page
        self.has_more = False  # whether that answer announced further entries
        self._player = player
        self._marks = marks
        self._numbers_in = partial(marks.numbers_in, integers=player.journey.sends("mark_number"))
        ids = player.journey.ids_of(effect)
        self._ids = Ids(effect.by, player.remember(ids), marks) if effect.by else None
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
        """At the journey's own service, it logs in with the same headers as the steps."""
        player = self._player
        if self._service == player.context.service and request.url.startswith("/"):
            own = {name.lower() for name in request.headers}
            login = {
                name: value
                for step in player.journey.steps
                if step.url.startswith("/") and not step.service
                for name, value in step.headers.items()
                if name.lower() not in own
                and (templates.names(value) or templates.SECRET_HEADER.search(name))
                and set(templates.names(value)) <= set(player.kept_by_setup)
            }
            request = replace(request, headers=login | request.headers)
        context = replace(player.context, timeout=max(player.context.timeout, MIN_REQUEST_TIMEOUT))
        known = (*PLACEHOLDERS, *player.kept_by_setup)
        return Sender(request, known, context, logged_in=bool(player.journey.setup))

    async def read(self) -> "array[int]":
        """The number of a pass for each entry that has its mark. Raises Failure."""
        found, ids = array("q"), Counter[str]()
        try:
            async with asyncio.timeout(READ_TIMEOUT), aclosing(self._batches()) as batches:
                async for entries in batches:
                    if self._ids:
                        ids.update(self._ids.within(entries))
                        continue
                    for entry in entries:
                        found.extend(self._numbers_in(_as_text(entry)))
        except TimeoutError:
            raise Failure(f"not read within {READ_TIMEOUT:g} s", Status.TIMEOUT) from None
        except LoginFailure as failure:
            raise Failure(f"{self._player.journey.setup[failure.request].line}: {failure}") from None
        except EngineError as error:
            raise Failure(error.message) from None
        return array("q", self._ids.numbers(ids)) if self._ids else found

    async def _batches(self) -> AsyncGenerator[list[Any], None]:
        effect, prefix = self.effect, self._marks.prefix
        if self.sender:
            async for page in self._pages(self.sender):
                yield page
        elif effect.command:
            yield self._entries(await stores.output_of(effect.command, prefix))
        else:
            yield await stores.entries(effect, self._player.sites.service(self._service), prefix)

    async def _pages(self, sender: Sender) -> AsyncIterator[list[Any]]:
        """Follows the link to the next page, or counts `{page}` or `{offset}` up until a page is empty or comes again."""
        user, used = self._player.users[0], templates.names(sender.request.sent)
        await self._player.log_in(user)
        values = {"prefix": self._marks.prefix, "page": 1, "offset": 0, "next": "", **user.values}
        counts, link = "page" in used or "offset" in used, ""
        seen: set[int] = set()
        last_marked = MAX_PAGES
        for page in range(1, MAX_PAGES + 1):
            logins = user.logins
            answer = await sender.send(user, values, link)
            pauses = _rate_limits.pauses()
            while self.waits_for_limits and answer.status == 429 and (pause := next(pauses, 0.0)):
                await asyncio.sleep(pause)
                answer = await sender.send(user, values, link)
            if self._player.journey.setup and sender.lacks_login(answer):
                answer = await self._player.send_again(sender, user, values, logins, link)
            if answer.status == 404 and counts and page > 1:
                return
            sender.check(answer, user, values)
            entries = self._entries(answer.body)
            rows = self._rows(answer.body, entries) if counts else entries
            if rows:
                if (content := self._content(entries or rows)) in seen:
                    return  # some servers answer every later number with the first or the last page
                seen.add(content)
            yield entries
            following = self._following(answer)
            if not (following or counts or self._next or "next" in used):
                last_marked = page if self._numbers_in(_as_text(entries)) else last_marked
                following = _paging.next_in_body(answer) if page < last_marked + MAX_FOREIGN_PAGES else ""
                self.page = len(self._rows(answer.body, entries)) if page == 1 and not following else 0
                self.has_more = bool(self.page) and _paging.announces_more(answer, self.page)
            if not (rows if counts and not self._next else following):
                return
            values |= {"page": page + 1, "offset": values["offset"] + len(rows), "next": following}
            link = "" if counts or "next" in used else templates.as_text(following)
        raise Failure(f"more than {MAX_PAGES:,} pages")

    def _rows(self, body: bytes, entries: list[Any]) -> list[Any]:
        """The elements of a page as the server counts them. `find` may select fewer, or several of each."""
        if self._listed and isinstance(rows := self._listed(body), list):
            return rows
        with suppress(orjson.JSONDecodeError):
            return max(_lists_in(orjson.loads(body)), key=len, default=entries)
        return entries

    def _content(self, entries: list[Any]) -> int:
        """The same for the same page. Of HTML only the marks count: its tokens and times differ in each answer."""
        texts = list(map(_as_text, entries))
        is_html = isinstance(entries[0], bytes) and "<" in "".join(texts[:5])
        marks = self._numbers_in(" ".join(texts)) if is_html else set()
        return hash(frozenset(marks) or tuple(texts))

    def _following(self, answer: Response) -> Any:
        if self._next:
            return self._next(answer.body)
        return _paging.next_in_header(answer)

    def _entries(self, body: bytes) -> list[Any]:
        """What `find` selects; without it, the elements of the lists in a JSON text, or else the lines."""
        if self._find:
            if (found := self._find(body)) is None:
                raise Failure(f"the answer has no {self.effect.find}")
            return found if isinstance(found, list) else [found]
        try:
            whole = orjson.loads(body)
        except orjson.JSONDecodeError:
            return [*body.splitlines()]
        if lists := _lists_in(whole):
            return [entry for found in lists for entry in found]
        return list(whole.items()) if isinstance(whole, dict) and self.sender else [whole]


def _lists_in(value: Any, depth: int = MAX_DEPTH) -> list[list[Any]]:
    """The outermost ones, as in {"data": {"items": […]}, "total": 3}."""
    if isinstance(value, dict) and depth:
        return [found for part in value.values() for found in _lists_in(part, depth - 1)]
    return [value] if isinstance(value, list) else []


def _as_text(entry: Any) -> str:
    if isinstance(entry, bytes | memoryview):
        return str(entry, "latin-1")
    if isinstance(entry, dict):
        return _joined([*entry, *entry.values()])
    return _joined(entry) if isinstance(entry, list | tuple) else str(entry)


def _joined(parts: Iterable[Any]) -> str:
    return " ".join(map(_as_text, parts))
