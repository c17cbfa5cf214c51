"""Chooses the journeys that recorded tests suggest: one for each different series of actions, and one that only reads."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple

from engine.exchange.journeys import Paste, har
from engine.formats.json_object import Json
from engine.inspection.ports.protocols import HEALTH_PATHS
from engine.journeys.recording import logins
from engine.journeys.recording.answers.noise import WINDOW
from engine.journeys.recording.suite import exchanges, harm
from engine.journeys.recording.suite.exchanges import Exchange

MAX_JOURNEYS = 5
MAX_TRIED = 8
MAX_NAMED = 4  # in a note
Visit = list[Exchange]  # the requests of one test, or of one round of a script


class Suggestion(NamedTuple):
    """`source` names its test, or else its actions."""

    paste: Paste
    source: str


class Suggestions(NamedTuple):
    """`journeys` has the best first. `notes` say what is left out."""

    journeys: list[Suggestion]
    notes: list[str]


def suggest(document: Json) -> Suggestions:
    """Returns the journeys that a recording of tests suggests. It sends nothing. Raises BadInput."""
    recorded = exchanges.read(document)
    harms = {exchange: why for exchange in recorded if (why := harm.find_harm(exchange))}
    accounts = _Accounts(recorded, harms)
    candidates = [
        _Candidate(visit, _with_logins(_with_needs(_repeatable(visit, harms), harms), accounts))
        for visit in _visits(recorded)
    ]
    calm = [one for one in candidates if not one.disturbs]
    usable = [one for one in calm if not one.expects_error]
    if not any(one.actions for one in usable):  # a single long test may end with an error
        usable += [one for one in calm if one.actions and one.expects_error]
    chosen, notes = _distinct([one for one in usable if one.steps]), []
    if left := [one.source for one in candidates if one.disturbs]:
        notes.append(f"Left out the tests that fail or get an error: {_name_first_few(left)}.")
    if left := [one.source for one in calm if one not in usable]:
        notes.append(f"Left out the tests that end with a refused request: {_name_first_few(left)}.")
    for why in dict.fromkeys(harms.values()):
        if shapes := [
            one.shape
            for one, its in harms.items()
            if its == why and (one.recorded.writes or why != harm.CLEANS_UP)
        ]:
            notes.append(f"Left out the requests that {why}: {_name_first_few(shapes)}.")
    if spare := [one.source for one in chosen[MAX_TRIED:]]:
        notes.append(
            f"Not tried: {_name_first_few(spare)}. Run only the tests that you want to turn into journeys."
        )
    return Suggestions([Suggestion(one.paste(), one.source) for one in chosen[:MAX_TRIED]], notes)


def _name_first_few(texts: Iterable[str]) -> str:
    listed = list(dict.fromkeys(texts))
    named, others = ", ".join(listed[:MAX_NAMED]), listed[MAX_NAMED:]
    return f"{named} and {len(others):,} more" if others else named


def _visits(recorded: Sequence[Exchange]) -> list[Visit]:
    """Groups the requests by test. Without test names, a visit is one client's session until an action repeats."""
    latest: dict[tuple[str, Exchange | None], Visit] = {}
    visit_of: dict[Exchange, Visit] = {}
    sessions = {exchange.session for exchange in recorded}
    for exchange in recorded:
        session = (
            exchange
            if exchange.is_login
            else exchange.session or (exchange if exchange in sessions else None)
        )
        key = exchange.client, None if exchange.test else session
        visit = latest.setdefault(key, [])
        if not exchange.test:
            makers = [
                one
                for one in exchange.makers.values()
                if one.client == exchange.client and one.session is session
            ]
            visit = visit_of[max(makers, key=lambda one: one.number)] if makers else visit
            if exchange.is_action and any(other.shape == exchange.shape for other in visit):
                visit = latest[key] = []
        visit.append(exchange)
        visit_of[exchange] = visit
    return list({id(visit): visit for visit in visit_of.values()}.values())


class _Accounts:
    """The accounts that the tests made for their logins. A journey signs up anew only if its account may be gone."""

    def __init__(self, recorded: Sequence[Exchange], harms: dict[Exchange, str]) -> None:
        self._sign_ups = defaultdict[str, list[Exchange]](list)
        for one in recorded:
            if one.is_action and not one.is_refused and one not in harms:
                for password in one.recorded.draft.passwords:
                    self._sign_ups[password.text].append(one)
        self._last_end = max((one.number for one in harms if harm.may_end_account(one)), default=-1)

    def sign_up_of(self, login: Exchange) -> Exchange | None:
        """Returns the request that created the account of a login, or of any request with a Basic login."""
        draft = login.recorded.draft
        name, password = logins.basic_login(draft) or ("", "")
        passwords = [password, *(value.text for value in draft.passwords if login.is_login)]
        made = (one for text in passwords for one in self._sign_ups[text][::-1] if one.number < login.number)
        names = {name, *(login.texts if login.is_login else ())}
        return next(
            (one for one in made if names & {*one.texts, *(part.text for part in one.parts[-1:])}), None
        )

    def may_be_gone(self, sign_up: Exchange) -> bool:
        return sign_up.number < self._last_end


def _repeatable(visit: Visit, harms: dict[Exchange, str]) -> list[Exchange]:
    """Returns the test's requests that a journey may repeat: each harmless action once, with its reads."""
    kept: list[Exchange] = []
    done, read, is_removed = set[object](), dict[str, str](), False
    for one in visit:
        if harms.get(one) == harm.REMOVES and done:
            is_removed = True
            while kept[-1].makers and not kept[-1].recorded.writes and kept[-1].recorded.reply.page:
                kept.pop()  # the way to the button
        elif one in harms or (one.is_refused and (one.recorded.writes or one.recorded.reply.status != 404)):
            continue
        elif one.is_login:
            kept.append(one)
        elif one.is_action and (key := _variant(one)) not in done:
            kept.append(one)
            done.add(key)
            read, is_removed = {}, False
        elif not one.is_action and not is_removed:
            is_first = read.setdefault(one.shape, one.recorded.call.url) == one.recorded.call.url
            if is_first and all(
                maker in kept or _variant(maker) not in done for maker in one.makers.values()
            ):
                same = [other for other in kept[-WINDOW:] if other.recorded.call.url == one.recorded.call.url]
                is_polled = len(same) > 1 and not any(
                    other.is_action for other in kept[kept.index(same[-2]) :]
                )
                kept = [*(other for other in kept if not (is_polled and other is same[-1])), one]
    while kept and kept[-1].is_login:
        kept.pop()
    return kept


def _variant(action: Exchange) -> object:
    """Returns a key that is equal for the rounds of a loop, but not for another user, fields or change."""
    call, is_change = action.recorded.call, action.recorded.call.method != "POST" and not action.creates
    fields = frozenset(value.name for value in action.recorded.values if value.where == "body")
    return action.shape, call.header("authorization"), (call.body,) if is_change else fields


def _with_needs(chosen: Sequence[Exchange], harms: dict[Exchange, str]) -> list[Exchange]:
    """Returns the chosen requests plus those, of any test, that gave them a session, a token or an id."""
    kept = list(chosen)
    for one in kept:  # it grows meanwhile
        before = [other for other in kept if other.number < one.number]
        givers = [giver for text, giver in one.givers.items() if not any(text in o.offered for o in before)]
        session = one.session if one.session and not one.session.is_action and not one.is_login else None
        needed = dict.fromkeys((*one.makers.values(), *givers, session))
        kept += [other for other in needed if other and other not in kept and other not in harms]
    return sorted(kept, key=lambda one: one.number)


def _with_logins(kept: list[Exchange], accounts: _Accounts) -> list[Exchange]:
    """Keeps each login once, and adds the sign-up of its account if that may be gone."""
    firsts = {(one.shape, frozenset(one.texts)): one for one in kept[::-1] if one.is_login}
    kept = [one for one in kept if not one.is_login or one in firsts.values()]
    sign_ups = dict.fromkeys(filter(None, map(accounts.sign_up_of, kept)))
    needed = [one for one in sign_ups if accounts.may_be_gone(one)]
    pages = [giver for one in needed for giver in one.givers.values() if not giver.recorded.writes]
    others = (one for one in kept if one not in sign_ups)
    return sorted({*others, *needed, *pages}, key=lambda one: one.number)


@dataclass(eq=False)
class _Candidate:
    visit: Visit
    kept: list[Exchange]

    @cached_property
    def steps(self) -> list[Exchange]:
        first = next((i + 1 for i, one in enumerate(self.kept) if one.is_login), 0)
        health = {path.strip("/") for path in HEALTH_PATHS}
        first = first or len(logins.basic_sign_ups([one.recorded.draft for one in self.kept]))
        steps = (one for one in self.kept[first:] if not one.is_refused and not one.is_login)
        return [one for one in steps if "/".join(one.route) not in health and not _is_login_page(one)]

    @cached_property
    def actions(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(one.shape for one in self.steps if one.is_action))

    @property
    def disturbs(self) -> bool:
        """Returns whether the test failed, or the application failed or defended itself during it."""
        statuses = {one.recorded.reply.status for one in self.visit if one.phase != exchanges.TEARDOWN}
        has_failed = any(one.phase == exchanges.FAILED for one in self.visit)
        return has_failed or any(status >= 500 or status in (423, 429) for status in statuses)

    @cached_property
    def expects_error(self) -> bool:
        """Returns whether the test has a refusal after its last good action, which its requests only prepare."""
        for one in reversed(self.visit):
            if one.test and one.phase != exchanges.TEARDOWN and one.is_refused:
                if one.recorded.writes or one.recorded.reply.status != 404:
                    return True
            elif one.is_action and not one.is_refused and not harm.find_harm(one):
                break
        return False

    @property
    def source(self) -> str:
        """Returns the test's name without its parameters, which may be secrets, or else its actions."""
        test = re.sub(r"\[.*", "", self.visit[0].test, flags=re.DOTALL)
        return test or " then ".join(self.actions[:MAX_NAMED]) or (self.steps or self.visit)[0].shape

    @property
    def merit(self) -> tuple[bool, bool, bool]:
        """Returns a sort key: whether the last action is the test's own, none is left out, and its result is read."""
        last = next((one for one in reversed(self.steps) if one.is_action), None)
        is_subject = last in self.visit and last.phase != exchanges.SETUP if last else False
        is_whole = all(
            one in self.kept for one in self.visit if one.is_action and one.phase != exchanges.TEARDOWN
        )
        looks = bool(last and (self.steps[-1] is not last or last.recorded.page))
        return is_subject, is_whole, looks

    def continues(self, other: "_Candidate") -> bool:
        """Returns whether this test carries the other's actions further, as a checkout does with a cart."""
        more = [one for one in self.steps if one.is_action and one.shape not in other.actions]
        is_linked = any(maker.shape in other.actions for one in more for maker in one.makers.values())
        makes_first = any(
            m.shape not in other.actions
            for one in self.steps
            if one.shape in other.actions
            for m in one.makers.values()
        )
        return {*other.actions} < {*self.actions} and (makes_first or not is_linked)

    def paste(self) -> Paste:
        """Returns the test's requests for import, and marks the names that must be new in each pass."""
        paste = har.paste_of([replace(one.recorded) for one in self.kept])
        paths = [one.recorded.draft.resource for one in self.steps if one.is_action]
        names = {
            one.recorded.call.place: [one.parts[-1].text]
            for one in self.steps
            if one.creates and not any(path.startswith(f"{one.recorded.draft.resource}/") for path in paths)
        }
        paste.calls = [replace(call, creates=names.get(call.place, call.creates)) for call in paste.calls]
        return paste


def _is_login_page(exchange: Exchange) -> bool:
    return not exchange.is_action and any(f.kind == "password" for f in exchange.recorded.reply.form_fields)


def _distinct(candidates: Sequence[_Candidate]) -> list[_Candidate]:
    """Returns the best candidate for each set of actions, the most common first, and one that only reads."""
    alike = defaultdict[frozenset[str], list[_Candidate]](list)
    for one in candidates:
        alike[frozenset(one.actions)].append(one)
    readers = alike.pop(frozenset(), [])
    best = [max(group, key=lambda one: one.merit) for group in alike.values()]
    acting = [one for one in best if not any(other.continues(one) for other in best)]
    uses = Counter(action for one in candidates for action in one.actions)
    acting.sort(key=lambda one: -min(uses[action] for action in one.actions))
    covered = {step.shape for one in acting[:MAX_JOURNEYS] for step in one.steps}
    more = {one: len({step.shape for step in one.steps} - covered) for one in readers}
    reading = sorted(filter(more.get, readers), key=lambda one: -more[one])[: 1 if acting else MAX_JOURNEYS]
    reading = [*{frozenset(step.shape for step in one.steps): one for one in reading}.values()]
    return [*acting[: MAX_JOURNEYS - 1], *reading, *acting[MAX_JOURNEYS - 1 :]]
