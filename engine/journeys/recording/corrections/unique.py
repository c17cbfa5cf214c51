"""Which values to make unique: those for which a request is refused, and those that could carry the mark."""

import re
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import NamedTuple

from engine.errors import Problem
from engine.exchange.journeys import marking
from engine.exchange.journeys.calls import Paste, words_of
from engine.exchange.journeys.draft import Draft, Value, normalize_spelling
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.journeys.expiry import names_login
from engine.journeys.passes import random_ids
from engine.journeys.recording import logins
from engine.journeys.recording.answers.reply import Reply, is_random
from engine.journeys.recording.script import Script, Seen
from engine.journeys.templates import PLACEHOLDER, is_secret_field
from engine.records.causes import Cause

CONFLICTS = (400, 409, 412, 422, 500)  # a database's unique index often ends in a 500
REFUSED = "because the service refuses duplicates"
CARRIES = "so that its data can be found"
REPEATS = "since the service may ignore a request that repeats it"
_ID = re.compile(r"\b(id|uid|uuid|guid|key|nonce)$")
_OWN_ID = r"(client )?((event|message|msg|job|task|request|transaction|txn|insert|delivery|dedup\w*|{noun}) )?(uu|gu)?id"
_IDENTIFIES = re.compile(
    r"(mail|name|login|user|slug|code|sku|key|identifier|number|no|title|handle|phone|isbn|^id)$"
)


class Choice(NamedTuple):
    """Values of the request at `position` in a script."""

    position: int
    values: tuple[Value, ...]
    why: str

    def apply(self, script: Script) -> list[Problem]:
        draft = script.drafts[self.position]
        for value in self.values:
            marking.put(script.part_of(draft), draft, value)
        names = ["the end of the path" if value.where == "path" else value.name for value in self.values]
        return [
            Problem(draft.line, f"The request now sends a new value for {join(names)} each time, {self.why}.")
        ]


def choices(script: Script, seen: Seen) -> Iterator[Choice]:
    """Yields groups of a refused request's values to try making unique, the likeliest conflict first."""
    reply = seen.refusal
    if seen.failed is None or not reply or not (reply.status in CONFLICTS or reply.status < 400):
        return
    draft = script.drafts[seen.failed]
    is_logged_out = seen.cause is Cause.LOGGED_OUT or names_login(reply.redirect)
    if not draft.writes or logins.is_login(draft) or is_logged_out:
        return
    values = [value for value in _free_values(draft) if value.where != "path"]
    texts = [value for value in values if value.is_text and not re.fullmatch(r"[\d\s.,:TZ+-]+", value.text)]
    said = f" {normalize_spelling(_complaint(reply))} "
    named = [
        v for v in values if f" {_last_word(v.name)} " in said or f" {normalize_spelling(v.name)} " in said
    ]
    likely = [
        value
        for value in values
        if "@" in value.text
        or _IDENTIFIES.search(normalize_spelling(value.name))
        or (value in texts and re.search(r"\d", value.text))
    ]
    groups = [named, likely, texts, *([value] for value in (*named, *likely, *_names_in_url(draft), *values))]
    for group in dict.fromkeys(tuple(group) for group in groups if group):
        yield Choice(seen.failed, group, REFUSED)


def carriers(script: Script, *, in_url: bool = False) -> Iterator[Choice]:
    """Yields the texts that could take the mark, those of the last request first."""
    for draft in reversed([draft for draft in script.steps if draft.writes]):
        texts = [
            value
            for value in _free_values(draft)
            if value.where == "body" and value.is_text and re.fullmatch(r"[^\W\d][\w .,!?'@-]+", value.text)
            if not is_random(value.text) and not in_url
        ]
        for value in (*_names_in_url(draft), *sorted(texts, key=lambda value: " " not in value.text)):
            yield Choice(script.drafts.index(draft), (value,), CARRIES)


def refused_with_mark(script: Script, seen: Seen) -> Draft | None:
    """Returns the step that failed, if its mark may be why, as in a field that takes only letters."""
    reply = seen.refusal
    if seen.failed is None or not reply or not (reply.status in CONFLICTS or reply.status < 400):
        return None
    draft = script.drafts[seen.failed]
    return draft if draft in script.steps and draft.writes and _marked_fields(draft) else None


def propose_without_mark(paste: Paste, propose: Callable[[Paste], Json]) -> Json:
    """Returns the journey without a mark in any field. A value that the user has chosen from a list gets none."""
    barred: dict[str, str] = {}
    while True:
        document = propose(replace(paste, calls=[replace(c, roles=c.roles | barred) for c in paste.calls]))
        marked = {name for draft in Script(document).steps if draft.writes for name in _marked_fields(draft)}
        if marked <= barred.keys():
            return document
        barred |= dict.fromkeys(marked, "chosen")


def _marked_fields(draft: Draft) -> list[str]:
    return [v.name for v in draft.values() if v.where in ("body", "query") and marking.MARK in v.text]


def keys(script: Script) -> Iterator[Choice]:
    """Yields the fixed IDs by which a service may recognize a request as a repeat, the likeliest first."""
    for draft in reversed([draft for draft in script.steps if draft.writes]):
        ids = [value for value in dict.fromkeys(draft.values()) if _is_fixed_id(value, draft)]
        for value in sorted(ids, key=lambda value: not is_own_id(value, draft)):
            yield Choice(script.drafts.index(draft), (value,), REPEATS)


def is_own_id(value: Value, draft: Draft) -> bool:
    """Returns whether a name identifies what the request creates, as `event_id` does and `user_id` does not."""
    pattern = _OWN_ID.format(noun=re.escape(marking.noun(draft)))
    return draft.call.method == "POST" and bool(re.fullmatch(pattern, " ".join(words_of(value.name))))


def _is_fixed_id(value: Value, draft: Draft) -> bool:
    if value.where == "path" or is_secret_field(value.name) or PLACEHOLDER.search(value.text):
        return False
    is_named = _ID.search(" ".join(words_of(value.name))) and marking.is_free(value, draft)
    return bool(random_ids.template(value.text) or (is_named and is_random(value.text)))


def _free_values(draft: Draft) -> list[Value]:
    return [
        value
        for value in dict.fromkeys(draft.values())
        if value.text and value.name and marking.is_free(value, draft)
    ]


def _names_in_url(draft: Draft) -> list[Value]:
    """Returns the values that may name what is created: the end of a PUT's path, or a name in the query."""
    is_put = draft.call.method == "PUT" or Value("body", "_method", "put") in draft.values()
    last = [value for value in draft.values() if value.where == "path" and value.text][-1:] if is_put else []
    named = [
        v
        for v in _free_values(draft)
        if v.where == "query" and re.fullmatch("title|name|page|slug|key|tag", v.name)
    ]
    return [value for value in (*last, *named) if value in _free_values(draft) and not value.text.isdecimal()]


def _last_word(name: str) -> str:
    return "".join(re.findall(r"[A-Z]?[a-z]+|[A-Z]+", name)[-1:]).lower() or name


def _complaint(reply: Reply) -> str:
    """Returns the text of a refusal. Of a page it takes only the error messages, as the form names all fields."""
    if not reply.page or not reply.form_fields:
        return reply.text[:2000]
    nodes = reply.page.css('[class*="error"], [id*="error"], [class*="invalid"], [role="alert"]')
    return " ".join(f"{node.text(separator=' ')} {node.attributes.get('id') or ''}"[:300] for node in nodes)
