"""A journey from chosen calls: the login as its setup, then the steps, and the lists of marks as its effects."""

import base64
import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace
from urllib.parse import unquote_to_bytes

from engine.errors import Problem
from engine.exchange.journeys import har, kept, marking, multipart
from engine.exchange.journeys.calls import Answer, Call, Paste
from engine.exchange.journeys.draft import OF_THE_CLIENT, Draft
from engine.experiment.journey_reader import MAX_REQUESTS
from engine.formats.json_object import Json
from engine.formats.text import count, join
from engine.journeys import BUILT_IN, METHODS, templates
from engine.journeys.recording import logins as login_requests
from engine.journeys.recording.answers import likeness
from engine.journeys.recording.answers.reply import is_random
from engine.journeys.sites import Origin, split_url
from engine.records.causes import Cause, Reason
from engine.target import Target

LOOPBACK = ("localhost", "127.0.0.1", "::1", "0.0.0.0")
_VERB_PATH = re.compile(r"/(store|ingest|track|collect|send|publish|enqueue)/?$")
_LOGOUT_PATH = re.compile(r"/(log|sign)[_-]?(out|off)$", re.IGNORECASE)


@dataclass(frozen=True)
class Proposal:
    """The document of a journey, with its secrets sealed. `notes` say what was left out, or is left to do."""

    document: Json
    notes: tuple[Problem, ...]


def is_login(call: Call) -> bool:
    return login_requests.is_login(Draft(call))


def for_service(paste: Paste, service: Target, others: Sequence[Target] = ()) -> Paste:
    """Returns the calls to offer. A recording's calls to unknown hosts are skipped, except for a login."""
    if paste.kind != "har":
        return paste
    places, found = _Places(paste.calls, service, others), replace(paste, calls=[], notes=[*paste.notes])
    foreign: dict[str, list[Call]] = {}
    login = login_requests.last_of_login(drafts := [Draft(call) for call in paste.calls])
    setup = drafts[: drafts.index(login) + 1] if login else []
    providers = {draft.call.origin for draft in setup if login_requests.is_login(draft)}
    for i, call in enumerate(paste.calls):
        is_foreign = places.destination_of(call)[1] and not (i < len(setup) and call.origin in providers)
        (foreign.setdefault(_without_login(call.origin), []) if is_foreign else found.calls).append(call)
    for origin, calls in foreign.items():
        found.note("", f"Skipped {count(len(calls), 'request')} to {origin}: {har.list_paths(calls)}.")
    return found


def propose(paste: Paste, service: Target, others: Sequence[Target] = ()) -> Proposal:
    """Turns all calls of `paste` into a journey of `service`. Those to one of the `others` name that service."""
    paste = replace(paste, notes=[*paste.notes])
    drafts = _drafts(paste, service, others)
    login = login_requests.last_of_login(drafts)
    if login and login is not drafts[-1]:
        _add_landing_page(drafts, login)
    missing = kept.link(drafts, login, paste)
    first = drafts.index(login) + 1 if login and login is not drafts[-1] else 0
    for draft in (sign_ups := [] if login else login_requests.basic_sign_ups(drafts)):
        draft.good = {"status": ["2xx", "4xx"]}  # the account exists from the first time on
    first = first or len(sign_ups)
    setup, steps = _within_limit(drafts[:first], paste), _within_limit(drafts[first:], paste)
    for draft in drafts:
        draft.good = likeness.protocol_conditions(draft) | draft.good
    known = [*BUILT_IN, *(name for draft in drafts for name in draft.keep), *missing]
    marked = marking.mark(steps, paste)
    effects = _extract_data_checks(steps, marked, known, paste) if marked else []
    named = (
        marked.draft
        if marked
        else next((d for d in steps if d.call.changes_data), steps[0] if steps else None)
    )
    document = {
        "name": _name(named),
        "setup": [draft.document(known) for draft in setup],
        "steps": [draft.document(known) for draft in steps],
        "effects": effects,
    }
    return Proposal({key: value for key, value in document.items() if value}, _merge_equal_notes(paste.notes))


def _name(draft: Draft | None) -> str:
    """Returns the journey's name. It is a noun, since reports count by it, as in "3 of 50 orders"."""
    if draft is None:
        return "browse"
    noun = "" if _VERB_PATH.search(draft.resource) else marking.noun(draft)
    return noun or ("submission" if draft.writes else "browse")


def _drafts(paste: Paste, service: Target, others: Sequence[Target]) -> list[Draft]:
    calls = _in_order(paste.calls) if paste.kind == "openapi" else paste.calls
    calls = [_with_basic_login(call) for call in calls]
    places, drafts = _Places(calls, service, others), list[Draft]()
    for call in calls:
        draft = Draft(call, *places.destination_of(call))
        if call.method.lower() not in METHODS:
            paste.note(call.place, f"Left out: a journey can't send {call.method}.")
        elif _LOGOUT_PATH.search(draft.resource):
            paste.note(call.place, "Left out: a logout would end the session of the virtual user.")
        else:
            if (page := kept.form_page(draft)) and _lacks_token_source(drafts, draft):
                which = "the same page" if page.path == draft.path else page.resource or "/"
                paste.note(call.place, f"A GET of {which} was added to fetch the CSRF token.")
                drafts.append(page)
            drafts.append(draft)
        for name in multipart.stand_ins(draft.body) if draft.kind == "multipart" else ():
            paste.note(
                call.place, f"The upload field {name} sends a small dummy file instead of the original."
            )
        if call.tls and not draft.to:
            paste.note(
                call.place,
                "The request's TLS options are left out, because the service's connection settings apply.",
            )
        if "@" in call.origin:
            paste.note(call.place, "The login in its URL is left out. Enter it in the service's connection.")
    if places.assumed:
        paste.note(
            "", f"Requests to {_without_login(places.assumed)} are sent to the nodes of {service.name}."
        )
    unsent = {name.lower() for draft in drafts for name in draft.call.headers.keys() - draft.headers.keys()}
    if dropped := sorted(filter(OF_THE_CLIENT.fullmatch, unsent)):
        paste.note("", f"Browser and connection headers are left out: {', '.join(dropped)}.")
    return drafts


def _with_basic_login(call: Call) -> Call:
    """Moves a login from the URL to the header in which curl and Postman send it."""
    login = call.origin.partition("://")[2].rpartition("@")[0]
    if not login or "{{" in login or call.header("authorization"):
        return call
    user, _, password = login.partition(":")
    basic = base64.b64encode(unquote_to_bytes(templates.verbatim(f"{user}:{password}"))).decode()
    return replace(
        call,
        url=_without_login(call.origin) + call.path,
        headers=call.headers | {"Authorization": f"Basic {basic}"},
    )


def _lacks_token_source(drafts: Sequence[Draft], form: Draft) -> bool:
    """Returns whether no earlier request can have given the form its token."""
    texts = [value for value in form.values() if value.where == "body"]
    if form.kind == "json" or not any(kept.CSRF.search(v.name) or is_random(v.text) for v in texts):
        return not drafts and login_requests.is_login(form)
    if drafts and drafts[-1].call.url == form.call.header(
        "referer"
    ):  # the answer to a form may be the next one
        return False
    return not any(other.call.method == "GET" for other in (drafts if form.call.answer else drafts[-1:]))


def _add_landing_page(drafts: list[Draft], login: Draft) -> None:
    """Inserts a GET of the page after the login if the next request submits its form, for a fresh token."""
    answer = login.call.answer
    if answer and answer.page and any(one.startswith("input:") for one in answer.offers):
        offers = {one: text for one, text in answer.offers.items() if one.startswith("input:")}
        position = drafts.index(login) + 1
        sent = {value.text for value in drafts[position].values()} if drafts[position].writes else set()
        if sent.intersection(offers.values()):
            call = Call(login.call.place, "GET", answer.page, answer=Answer(200, offers=offers))
            drafts.insert(position, Draft(call, drafts[position].service, drafts[position].to))


def _within_limit(drafts: list[Draft], paste: Paste) -> list[Draft]:
    """Drops the earliest requests that only read and keep nothing, while there are too many."""
    spare = [draft for draft in drafts if not draft.writes and not draft.keep][
        : max(0, len(drafts) - MAX_REQUESTS)
    ]
    if spare:
        paste.note(
            "", f"Left out {count(len(spare), 'reading request')}: a journey has at most {MAX_REQUESTS}."
        )
    return [draft for draft in drafts if draft not in spare]


def _in_order(operations: Sequence[Call]) -> list[Call]:
    """Sorts operations: log in, create, change, read one, list, delete. A parent is created before its children."""
    order = ("POST", "PUT", "PATCH", "GET", "HEAD", "DELETE")
    parents = {
        _collection(call): _collection(call, parent=True) for call in operations if call.adds_to_collection
    }

    def count_ancestors(call: Call) -> int:
        seen = [_collection(call, parent=True)]
        while seen[-1] and seen[-1] not in seen[:-1]:
            seen.append(parents.get(seen[-1], ""))
        return len(seen) - 1

    def turn(call: Call) -> tuple[bool, int, int, int]:
        if call.adds_to_collection:
            return not is_login(call), 0, count_ancestors(call), order.index(call.method)
        return not is_login(call), order.index(call.method), "{{" not in call.path, 0

    return sorted(operations, key=turn)


def _collection(call: Call, *, parent: bool = False) -> str:
    """Returns `cards` for /boards/{id}/cards, or `boards` as its `parent`. That is "" for a path without an id."""
    path = call.path.partition("?")[0].rstrip("/")
    return (path.rpartition("/{{")[0] if parent else path).rpartition("/")[2]


def _extract_data_checks(
    steps: list[Draft], marked: marking.Marked, known: list[str], paste: Paste
) -> list[Json]:
    """Moves the steps that list the marks into data checks, unless they use a value of one pass."""
    of_a_pass = {*BUILT_IN, *(name for draft in steps for name in draft.keep)}
    effects: list[Json] = []
    for draft in steps[steps.index(marked.draft) + 1 :]:
        find = marking.find_listed_marks(draft, marked, paste.kind)
        used = templates.names([value.text for value in draft.values()])
        if find is not None and not draft.keep and of_a_pass.isdisjoint(used):
            name = marking.effect_name(draft, marked, [effect["name"] for effect in effects])
            draft.good = {}
            effects.append(
                {"name": name, **draft.document(known), **({"find": find} if find else {}), "times": "once"}
            )
            steps.remove(draft)
    answers = ((draft, draft.call.answer) for draft in steps[steps.index(marked.draft) + 1 :])
    pages = [
        draft
        for draft, answer in answers
        if answer and marked.value.text in answer.shows and not draft.writes
    ]
    if not effects and pages:
        to_do = f"{pages[-1].line} shows the submitted text. Select Try to see whether it can serve as a data check."
        paste.note(pages[-1].call.place, Reason(to_do, Cause.UNPROVED))
    elif not effects:
        to_do = "Add a data check to find lost and duplicated requests."
        paste.note("", Reason(to_do, Cause.UNPROVED))
    return effects


class _Places:
    """Where calls go. If none has the address of a node, the host of the application stands for the service."""

    def __init__(self, calls: Sequence[Call], service: Target, others: Sequence[Target]) -> None:
        self._services = {address: one.name for one in (*others, service) for address in _addresses(one)}
        self._own, self.assumed = service.name, ""
        origins = [call.origin for call in calls]
        if self._own not in map(self._service_at, origins):
            providers = {call.origin for call in calls if login_requests.asks_for_token(Draft(call))}
            logins = [call.origin for call in calls if is_login(call) and call.origin not in providers]
            unknown = Counter(origin for origin in origins if self._service_at(origin) is None) or Counter(
                origins
            )
            # A login counts as one more call, and a provider of tokens loses a tie.
            unknown.update(unknown.keys() & logins)
            self.assumed = max(
                unknown, key=lambda origin: (unknown[origin], origin not in providers), default=""
            )

    def _service_at(self, written: str) -> str | None:
        if not written or "{{" in written:
            return self._own
        try:
            origin = split_url(written)[0]
        except ValueError:
            return None
        return self._services.get(_address(origin)) or self._services.get(origin.authority)

    def destination_of(self, call: Call) -> tuple[str, str]:
        """Returns the other service or the unknown origin that a call goes to. Both are "" for the journey's own."""
        service = self._own if call.origin == self.assumed else self._service_at(call.origin)
        return (
            ("", _without_login(call.origin))
            if service is None
            else ("" if service == self._own else service, "")
        )


def _addresses(service: Target) -> list[str]:
    nodes = [node for node in service.nodes if node.address]
    found = [_address(Origin("", node.host.lower(), node.port)) for node in nodes]
    found += [node.upstream.replace("localhost", "127.0.0.1") for node in nodes if node.upstream]
    return [*found, *filter(None, [service.connection.host.lower()])]


def _address(origin: Origin) -> str:
    return f"{'127.0.0.1' if origin.host in LOOPBACK else origin.host}:{origin.port}"


def _without_login(origin: str) -> str:
    return re.sub(r"(?<=://).*@", "", origin)


def _merge_equal_notes(notes: Sequence[Problem]) -> tuple[Problem, ...]:
    """Returns each message once, with all its places."""
    places: dict[str, dict[str, None]] = {}
    for note in notes:
        places.setdefault(note.message, {})[note.where] = None
    return tuple(Problem(join(list(where)), message) for message, where in places.items())
