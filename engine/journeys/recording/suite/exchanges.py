"""The requests of recorded tests, each with the earlier ones that it needs: a login, a token, the thing that it names."""

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from engine.exchange.journeys import har, kept, marking
from engine.exchange.journeys.calls import words_of
from engine.exchange.journeys.draft import Value
from engine.formats.json_object import Json
from engine.journeys.recording import logins
from engine.journeys.recording.answers import likeness, noise
from engine.journeys.recording.answers.noise import Recorded
from engine.journeys.recording.answers.recorded import texts_in
from engine.journeys.recording.answers.reply import NEAR, is_random, looks_like_id

CREATOR = "chaosboard record of tests"
SETUP, TEARDOWN, FAILED = "setup", "teardown", "failed"  # phases; pytest names the first two
_IDS = ("id", "uuid", "guid", "pk", "slug", "key", "number")
_NAMES = (*_IDS, "name", "username")  # by which a client may name a new thing
_WRAPPERS = ("data", "result", "item")
_OPERATIONS = ("_method", "method", "action", "operationName")


@dataclass(eq=False)
class Exchange:
    """`client` tells apart those who sent requests at the same time.

    `makers` are the requests that created what its values name, and `givers` those whose answers had its tokens.
    `session` is the request that began its session.
    """

    recorded: Recorded
    number: int
    test: str
    phase: str
    client: str = ""
    is_refused: bool = False
    creates: bool = False  # what its path names
    makers: dict[Value, "Exchange"] = field(default_factory=dict)
    givers: dict[str, "Exchange"] = field(default_factory=dict)
    session: "Exchange | None" = None

    @cached_property
    def is_login(self) -> bool:
        is_made = self.recorded.reply.status == 201 and not any(
            kept.kind_of(offer.name) == "token" for offer in self.recorded.reply.offers
        )
        return logins.is_login(self.recorded.draft) and not (is_made and not self.recorded.reply.cookies)

    @property
    def is_action(self) -> bool:
        return self.recorded.writes and not self.is_login

    @cached_property
    def parts(self) -> list[Value]:
        return [value for value in self.recorded.values if value.where == "path" and value.text]

    @cached_property
    def route(self) -> list[str]:
        """Returns the parts of the path, with `*` for each that names a thing."""
        own = {*self.makers, *self.parts[-1:] * self.creates}
        return ["*" if part in own or looks_like_id(part.text) else part.text for part in self.parts]

    @cached_property
    def operation(self) -> str:
        """Returns the GraphQL field or remote method that the request asks for, or ""."""
        texts = {value.name: value.text for value in self.recorded.values if value.where in ("body", "query")}
        if self.recorded.draft.operation and (
            first := re.search(r"\{\s*(?:\w+\s*:\s*)?(\w+)", texts.get("query", ""))
        ):
            return first[1]
        return next(
            (texts[name] for name in _OPERATIONS if re.fullmatch(r"[\w.]{1,40}", texts.get(name, ""))), ""
        )

    @cached_property
    def shape(self) -> str:
        """Returns a text such as `PUT /notes/*`, which is equal for all requests that do the same."""
        call = self.recorded.call
        return f"{call.method} {call.masked('/' + '/'.join(self.route))} {self.operation}".strip()

    @cached_property
    def offered(self) -> set[str]:
        return {offer.value for offer in self.recorded.reply.offers}

    @cached_property
    def texts(self) -> set[str]:
        """Returns the texts in the body that a person could have entered."""
        draft, values = self.recorded.draft, self.recorded.values
        return {
            v.text
            for v in values
            if v.where == "body" and v.is_text and len(v.text) > 2 and marking.is_free(v, draft)
        }


def is_of_tests(data: Any) -> bool:
    return (
        har.is_own_format(data)
        and isinstance(creator := data["log"].get("creator"), dict)
        and creator.get("name") == CREATOR
    )


def read(document: Json) -> list[Exchange]:
    """Reads a recording's requests, without static assets and with redirects joined. Raises BadInput."""
    entries = [(entry, one) for entry, one in har.entries_of(document) if one.skipped in ("", noise.FAILED)]
    found = [
        Exchange(one, number, str(entry.get("_test", "")), str(entry.get("_phase", "")))
        for number, (entry, one) in enumerate(entries)
    ]
    by_client = defaultdict[str, list[Exchange]](list)
    for exchange, connection in zip(found, _own_connections([entry for entry, _ in entries]), strict=True):
        is_browser = exchange.recorded.call.header("user-agent").startswith("Mozilla/")
        process = entries[exchange.number][0].get("_process")
        exchange.client = exchange.test or (f"browser {process}" if is_browser else connection)
        by_client[exchange.client].append(exchange)
    for own in by_client.values():
        noise.join_redirects([exchange.recorded for exchange in own])
    found = [exchange for exchange in found if exchange.recorded.skipped != noise.FOLLOWED]
    sources, earlier = _Sources(), defaultdict[str, list[Exchange]](list)
    for exchange in found:
        before = earlier[exchange.client][-noise.WINDOW :]
        exchange.is_refused = _is_refused(exchange, before)
        sources.link(exchange, before)
        earlier[exchange.client].append(exchange)
    return found


def _own_connections(entries: Sequence[Json]) -> list[str]:
    """Returns each entry's connection if others were in use at the same time, as with k6's users, else ""."""
    spans: dict[str, tuple[int, int]] = {}
    for i, entry in enumerate(entries):
        name = str(entry.get("connection", ""))
        spans[name] = spans.get(name, (i, i))[0], i
    kept_alive = sorted((span, name) for name, span in spans.items() if span[0] < span[1])
    shared, latest = set[str](), (-1, "")
    for (first, last), name in kept_alive:
        shared |= {name, latest[1]} if first < latest[0] else set()
        latest = max(latest, (last, name))
    return [name if (name := str(entry.get("connection", ""))) in shared else "" for entry in entries]


def _is_refused(exchange: Exchange, before: Sequence[Exchange]) -> bool:
    draft, reply = exchange.recorded.draft, exchange.recorded.reply
    if reply.status >= 400:
        return True
    if draft.has_password and reply.redirect:  # back to its form
        is_back = reply.redirect.partition("?")[0].rstrip("/").endswith(draft.resource)
        if is_back or (exchange.is_login and any(each.kind == "password" for each in reply.form_fields)):
            return True
    return bool(likeness.refusal(draft, reply, [other.recorded.reply for other in before[-3:]]))


def _kind(name: str) -> str:
    """Returns the noun in a name: `order` for `orders` and for `order_id`."""
    return marking.singular("".join(word for word in words_of(name) if word not in (*_IDS, "ids")))


class _Sources:
    def __init__(self) -> None:
        self._made: dict[tuple[str, str], Exchange] = {}  # by kind and id; the kind "" is any
        self._given: dict[str, Exchange] = {}
        self._sessions: dict[tuple[str, str], Exchange] = {}  # by cookie
        self._sent: set[str] = set()
        self._is_absent: dict[str, bool] = {}  # by path

    def link(self, exchange: Exchange, before: Sequence[Exchange]) -> None:
        recorded = exchange.recorded
        pairs = (pair.strip().partition("=") for pair in recorded.call.header("cookie").split(";"))
        cookies = [(name, text) for name, _, text in pairs if text]
        sessions = [self._sessions[cookie] for cookie in cookies if cookie in self._sessions]
        is_creating = recorded.call.method == "POST" and recorded.reply.status == 201
        for value in filter(kept.may_come_from_answer, recorded.values):
            may_name = value.where != "header" and not (
                is_creating and value.where == "body" and value.name in _NAMES
            )
            if may_name and (maker := self._maker(exchange, value) or _find_creating_form(value, before)):
                exchange.makers[value] = maker
                continue
            given = {text: self._given[text] for text in texts_in(value) if text in self._given}
            exchange.givers |= {
                t: giver for t, giver in given.items() if is_random(t) or value.where == "header"
            }
            if (
                value.where == "header"
                and kept.kind_of(value.name) == "token"
                and not kept.CSRF.search(value.name)
            ):
                sessions += [giver for giver in given.values() if giver.recorded.writes]
            self._sent.update(() if given else texts_in(value))
        exchange.session = max(sessions, key=lambda one: (one.is_login, one.number), default=None)
        if not exchange.is_refused:
            began = exchange if exchange.is_login or not exchange.session else exchange.session
            self._sessions |= dict.fromkeys(
                [*cookies * exchange.is_login, *recorded.reply.cookies.items()], began
            )
            self._learn(exchange)
        if recorded.call.method in ("GET", "HEAD"):
            self._is_absent[recorded.draft.resource] = recorded.reply.status == 404

    def _maker(self, exchange: Exchange, value: Value) -> Exchange | None:
        words = words_of(value.name)
        is_id = value.where == "path" or bool({*words[-1:]} & {*_IDS, "ids"})
        kinds = [_kind(value.name) or _kind(marking.noun(exchange.recorded.draft))]
        if is_random(value.text) or (is_id and exchange.recorded.draft.operation):
            kinds.append("")
        # as in /notes/edit/3
        if value.where == "path" and value.text.isdecimal() and not value.name.endswith("s"):
            kinds += [_kind(part.text) for part in exchange.parts[-3:] if part.text.isalpha()][:-1]
        return next(
            (self._made[kind, value.text] for kind in kinds if (kind, value.text) in self._made), None
        )

    def _learn(self, exchange: Exchange) -> None:
        recorded, last = exchange.recorded, exchange.parts[-1:]
        if recorded.call.method == "PUT" and last:
            is_own_name = is_random(last[0].text) and last[0].text not in self._given
            was_absent = self._is_absent.get(recorded.draft.resource)
            is_new = recorded.reply.status == 201 or was_absent or (is_own_name and was_absent is None)
            if is_new and (recorded.reply.status == 201 or last[0] not in exchange.makers):
                exchange.creates = True
                exchange.makers.pop(last[0], None)
        for kind, text in _made_by(exchange) if exchange.is_action else ():
            self._made |= {(kind, text): exchange, ("", text): exchange}
        for offer in recorded.reply.offers:
            is_token = is_random(offer.value) or (exchange.is_login and kept.kind_of(offer.name) == "token")
            giver = self._given.get(offer.value)
            if is_token and offer.value not in self._sent and not (giver and giver.recorded.writes):
                self._given[offer.value] = exchange


def _made_by(exchange: Exchange) -> Iterator[tuple[str, str]]:
    """Yields the kind and id of what a request created. Its answer may name older things too, such as its author."""
    recorded = exchange.recorded
    if exchange.creates:
        yield _kind(exchange.parts[-1].name), exchange.parts[-1].text
    if recorded.call.method != "POST":
        return
    noun, in_path = _kind(marking.noun(recorded.draft)), {part.text for part in exchange.parts}
    sent = {value.text for value in recorded.values if {*words_of(value.name)[-1:]} & {*_IDS}}
    own, others = list[tuple[str, str]](), list[tuple[str, str]]()
    for offer in recorded.reply.offers:
        words = [word for word in words_of(offer.expression) if word not in _WRAPPERS]
        if offer.expression.startswith("url:"):
            if looks_like_id(offer.value) and offer.value not in in_path:
                own.append((_kind(offer.name), offer.value))
        elif {*words[-1:]} & {*_IDS} and not re.search(r"[\[:]", offer.expression):
            kind = _kind(" ".join(words))
            is_own = kind in ("", noun) or (recorded.draft.operation and offer.value not in sent)
            is_same = offer.value in in_path and exchange.parts[-1].text == offer.value
            if not is_same and (is_own or offer.value not in sent | in_path):
                (own if is_own else others).append((noun if is_own else kind, offer.value))
    yield from own or others
    yield from (
        (noun, v.text)
        for v in recorded.values
        if v.where == "body" and v.name in _NAMES and noun and recorded.reply.status == 201
    )


def _find_creating_form(value: Value, before: Sequence[Exchange]) -> Exchange | None:
    """Returns the form after which a page first had a link with this id, beside a text of that form."""
    if value.where != "path" or not looks_like_id(value.text):
        return None
    link, form = re.compile(rf"{re.escape(value.name)}/{re.escape(value.text)}(?![\w-])"), None
    for other in before:
        form = other if other.is_action and not other.is_refused else form
        if link.search(other.recorded.call.path):
            return None
        if found := link.search(text := other.recorded.reply.text):
            around = text[max(0, found.start() - NEAR) : found.end() + NEAR]
            return form if form and any(typed in around for typed in form.texts) else None
    return None
