"""Tells what a user did from what the browser added: redirects, polls, previews, suggestions and telemetry."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from urllib.parse import unquote, urljoin

from engine.exchange.journeys.calls import Call
from engine.exchange.journeys.draft import Draft, Value
from engine.formats.json_object import Json
from engine.journeys.recording.answers import likeness
from engine.journeys.recording.answers.reply import REDIRECTS, Reply, is_random

FOLLOWED, FAILED, TELEMETRY = "followed redirect", "failed request", "telemetry request"
WINDOW = 60  # requests within which one belongs to another
_TELEMETRY = re.compile(
    r"/(beacon|analytics|telemetry|rum|g/collect|envelope|csp[_-]?reports?|matomo\.php|piwik\.php|socket\.io|sockjs"
    r"|__webpack_hmr|_next/(image|webpack-hmr))(/|$)",
    re.IGNORECASE,
)
_WHILE_TYPING = re.compile(
    r"preview|auto_?save|auto_?complete|suggest|typeahead|opensearch|heartbeat", re.IGNORECASE
)
_CACHE_BUSTER = re.compile(r"[?&]\w{1,9}=\d{10,13}(?=&|$)")


@dataclass(eq=False)
class Recorded:
    """A request with its answer. `skipped` says why a journey leaves it out, and `page` where its redirects led."""

    call: Call
    reply: Reply
    skipped: str = ""
    page: str = ""
    poll: Json = field(default_factory=dict)

    @cached_property
    def draft(self) -> Draft:
        return Draft(self.call)

    @cached_property
    def values(self) -> list[Value]:
        return self.draft.values()

    @cached_property
    def writes(self) -> bool:
        return self.draft.writes


def mark(recorded: Sequence[Recorded]) -> None:
    """Joins redirects to their requests, and sets `skipped` on repeats, previews and telemetry."""
    listed = join_redirects(recorded)
    for i, one in enumerate(listed):
        later = listed[i + 1 : i + WINDOW]
        if not one.writes and _is_repeated(one, later):
            one.skipped = one.skipped or "repeated request"
        one.skipped = one.skipped or _why_noise(one, [other for other in later if not other.skipped])


def join_redirects(recorded: Sequence[Recorded]) -> list[Recorded]:
    """Merges each request with those that followed its redirects, and returns the rest, even failed ones."""
    listed = [one for one in recorded if one.skipped in ("", FAILED)]
    for i, one in enumerate(listed):
        if not one.skipped:
            _follow_redirects(one, listed[i + 1 : i + WINDOW])
    return [one for one in listed if one.skipped != FOLLOWED]


def _follow_redirects(one: Recorded, later: Sequence[Recorded]) -> None:
    url, method = one.call.url, one.call.method
    while one.reply.status in REDIRECTS and (location := one.reply.header("location")):
        try:
            url = urljoin(url, location).partition("#")[0]
        except ValueError:
            return
        method = "GET" if one.reply.status == 303 or (one.reply.status < 303 and method == "POST") else method
        same = (o for o in later if (o.call.method, unquote(o.call.url)) == (method, unquote(url)))
        if not (following := next((other for other in same if other.skipped != FOLLOWED), None)):
            return
        if method != "GET" and not one.reply.before:  # the request itself has moved
            one.call, one.reply, one.skipped = replace(one.call, url=url), following.reply, following.skipped
            vars(one).pop("draft", None)
        elif following.skipped:
            one.skipped = "" if one.call.changes_data else following.skipped
            return
        else:
            before = (*one.reply.before, replace(one.reply, before=()))
            one.reply, one.page = replace(following.reply, before=before), url
        following.skipped = FOLLOWED


def _is_repeated(one: Recorded, later: Sequence[Recorded]) -> bool:
    """Returns whether this read is repeated before any write. If it awaited a job, makes the repeat poll."""

    def key(call: Call) -> tuple[str, str, str | None]:
        return call.method, _CACHE_BUSTER.sub("", call.url), call.body

    given = {offer.value for offer in one.reply.offers if is_random(offer.value)} | {*one.reply.cookies}
    for other in later:
        if key(other.call) == key(one.call):
            has_moved = likeness.state_of(one.reply) != likeness.state_of(other.reply)
            if one.poll or has_moved or likeness.is_waiting(one.reply) or one.reply.status in (404, 409, 425):
                other.poll = likeness.polling_conditions(one.reply, other.reply)
            return True
        if (other.writes and not other.skipped) or any(value.text in given for value in other.values):
            break
    return False


def _why_noise(one: Recorded, later: Sequence[Recorded]) -> str:
    """Returns why a request is noise, or "". One whose answer gives a value to a later request never is."""
    reply = one.reply
    is_page = reply.redirect or re.search(r"<(html|title)\b", reply.text[:5000], re.IGNORECASE)
    if is_page or reply.status == 201:
        return ""
    own = {value.text for value in one.values}
    given = {
        offer.value for offer in reply.offers if is_random(offer.value) or offer.name.lower() == "id"
    } - own
    if any(value.text in given for other in later for value in other.values):
        return ""
    if _TELEMETRY.search(one.draft.resource):
        return TELEMETRY
    actions = [value.text for value in one.values if value.name == "action"]
    if _WHILE_TYPING.search(" ".join([one.draft.resource, *actions])) or _is_typed_on(one, later):
        return "preview or suggestion request"
    return "preview or suggestion request" if one.writes and _is_submitted_later(one, later) else ""


def _is_typed_on(one: Recorded, later: Sequence[Recorded]) -> bool:
    """Returns whether a later request searches for the same text with more letters."""
    begun = [v for v in one.values if v.where == "query" and v.text and not v.text[-1].isdigit()]
    return not one.writes and any(
        (new.where, new.name) == ("query", old.name)
        and new.text != old.text
        and new.text.startswith(old.text)
        for other in later[:5]
        if other.draft.resource == one.draft.resource
        for new in other.values
        for old in begun
    )


def _is_submitted_later(one: Recorded, later: Sequence[Recorded]) -> bool:
    """Returns whether a script sent the fields of a form ahead of the form itself."""
    form = next(
        (other for other in later if other.writes and (other.reply.redirect or other.reply.page)), None
    )
    if not form or not one.call.header("x-requested-with") or form.draft.has_password:
        return False
    texts = {value.text for value in one.values if value.where == "body" and len(value.text) > 2}
    return len(texts & {value.text for value in form.values if value.where == "body"}) >= 2
