"""Chooses the field that carries `{mark}`, and the later requests that list the marks."""

import re
from collections.abc import Sequence
from typing import NamedTuple

from engine.credentials import REFERENCES
from engine.exchange.journeys.calls import Paste, field_name, words_of
from engine.exchange.journeys.draft import Draft, Value, is_structured, normalize_spelling
from engine.journeys import GRPC
from engine.journeys.passes import random_ids
from engine.journeys.recording.answers.reply import is_random
from engine.journeys.templates import PLACEHOLDER, is_secret_field
from engine.records.causes import Cause, Reason

MARK = "{mark}"
CARRIERS = (  # names of fields that take any text, the best first
    r"(.*[_-])?ref(erence)?|.*(?-i:Ref(erence)?)|mark|(external|request|correlation).?id|idempotency.?key",
    r"title|subject|label|summary|name",
    r"notes?|comment|description|memo|text|message|content|body",
    r"e?-?mail",
)
PAST_TENSES = {  # of what a list holds, for headlines such as "2 orders were charged twice"
    "charge": "charged", "payment": "paid", "mail": "mailed", "email": "mailed", "invoice": "invoiced",
    "shipment": "shipped", "message": "sent", "notification": "sent", "refund": "refunded", "booking": "booked",
    "delivery": "delivered", "event": "published", "job": "queued",
}  # fmt: skip
_UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", re.IGNORECASE)
_UNIQUE_HEADER = re.compile(r".*(idempoten\w+-(key|token)|request-id|correlation-id)", re.IGNORECASE)
_UNIQUE_FIELD = re.compile(r"idempoten|(request|mutation|correlation).?id|nonce", re.IGNORECASE)
_OF_THE_PROGRAM = re.compile(
    r"_.*|operationName|method|jsonrpc|action|commit|submit|button|.*(type|format)", re.IGNORECASE
)
_VERBS = ("add", "new", "create", "edit", "update", "save", "submit", "confirm")
_EMAIL = re.compile(r"[^\s@]+@[^\s@]+")


class Marked(NamedTuple):
    """The request that sends the mark, and the value that the mark replaced."""

    draft: Draft
    value: Value


def mark(steps: Sequence[Draft], paste: Paste) -> Marked | None:
    """Puts `{mark}`, which identifies each pass, into the best field of a write. Returns where, or None."""
    _renew_keys(steps)
    found = [
        (rank, -i, Marked(draft, value))
        for i, draft in enumerate(steps)
        if draft.writes
        for value in draft.values()
        if (rank := _rank(value, draft, steps[i:])) is not None
    ]
    created = [
        Marked(draft, value)
        for draft in steps
        for value in draft.values()
        if value.where in ("path", "query") and value.text in draft.call.creates
    ]
    for draft, value in (one for one in created if _UUID.fullmatch(one.value.text)):
        put(steps, draft, value)
    best = [one[2] for one in sorted(found, key=lambda one: one[:2])[:1]]
    named = [one for one in created if not _UUID.fullmatch(one.value.text)]
    named.sort(
        key=lambda one: all(one.draft is not draft for draft, _ in best)
    )  # or passes overwrite the mark
    chosen = named[:1] + best
    for draft, value in chosen:
        put(steps, draft, value, everywhere=paste.kind != "openapi", as_mark=True)
    if not chosen and any(draft.writes for draft in steps):
        to_do = f"No field seems to accept free text. Put {MARK} into a field to find lost and duplicated requests."
        paste.note("", Reason(to_do, Cause.UNPROVED))
    return next(iter(chosen), None)


def unique(value: Value) -> str:
    """Returns a template of the same form as the value that differs in each pass."""
    text = value.text
    if "{uuid}" in text:
        return text.replace("{uuid}", MARK)
    if random_id := random_ids.template(text):
        return random_id
    if not value.is_text:
        return "{mark_number}"
    if number := re.fullmatch(r"(\+?)\d[\d ]*", text):  # the digit before it keeps it a text in JSON
        return f"{number[1] or '1'}{{mark_number}}"
    if text.startswith(("http://", "https://")):
        return f"{text.rstrip('/')}/{MARK}"
    if value.name == "filename" and "." in text:
        return f"{MARK}.{text.rpartition('.')[2]}"
    return f"{MARK}@{text.partition('@')[2]}" if _EMAIL.fullmatch(text) else text if MARK in text else MARK


def put(
    drafts: Sequence[Draft], draft: Draft, old: Value, *, everywhere: bool = True, as_mark: bool = False
) -> None:
    """Makes the value `old` of `draft` unique for each pass, and also its copies in the other `drafts`."""
    new = MARK if as_mark and random_ids.template(old.text) else unique(old)
    is_name = old.where != "body"
    draft.replace(old, new)
    if not normalize_spelling(old.text) or PLACEHOLDER.search(old.text):
        return

    def repeated(value: Value) -> str | None:
        if value.where == "header" or normalize_spelling(value.text) != normalize_spelling(old.text):
            return None
        is_same = (value.name, value.text) == (old.name, old.text)
        is_telling = everywhere and len(old.text) > 1 and (value.where != "body" or len(old.text) > 3)
        is_route = value.where == "path" and not is_name and f"/{value.text}/" in f"{draft.resource}/"
        return new if is_same or (is_telling and not is_route and not is_secret_field(value.name)) else None

    for other in drafts:
        if is_name or other.writes or drafts.index(other) > drafts.index(draft):
            other.rewrite(repeated)
        for name, expression in other.keep.items():
            if expression.startswith("regex:") and re.search(r"\[\\s\\S\]\)?\{0,", expression):
                other.keep[name] = expression.replace(re.escape(old.text), new)
            else:
                other.keep[name] = expression.replace(f"=='{old.text}']", f"=='{new}']")
        for key in ("contains", "redirects_to"):
            if (
                normalize_spelling(old.text) in normalize_spelling(other.good.get(key, ""))
                and len(old.text) > 2
            ):
                parts = other.good.pop(key).split("/")
                if key == "redirects_to":
                    other.good[key] = "/".join(
                        "*" if normalize_spelling(p) == normalize_spelling(old.text) else p for p in parts
                    )


def _renew_keys(steps: Sequence[Draft]) -> None:
    """Makes idempotency keys unique, since a server that gets one again repeats its answer and does nothing."""
    for draft in steps:
        for value in draft.values():
            is_field = (
                value.where == "body" and _UNIQUE_FIELD.search(value.name) and _UUID.fullmatch(value.text)
            )
            if is_field or (value.where == "header" and _UNIQUE_HEADER.fullmatch(value.name)):
                is_second = "idempoten" in value.name.lower() and any(
                    value._replace(text="{uuid}") in other.values() for other in steps
                )
                draft.replace(value, f"{{uuid}}-{steps.index(draft)}" if is_second else "{uuid}")


def is_free(value: Value, draft: Draft) -> bool:
    """Returns whether a person may have entered the value."""
    return not (
        value.where == "header"
        or value.text.startswith(REFERENCES)
        or PLACEHOLDER.search(value.text)
        or is_structured(value.text)
        or is_secret_field(value.name)
        or value.text in draft.call.secrets
        or _OF_THE_PROGRAM.fullmatch(value.name)
        or draft.call.roles.get(value.name) in ("chosen", "password")
    )


def _rank(value: Value, draft: Draft, later: Sequence[Draft]) -> tuple[int, float] | None:
    """Ranks how well a field can carry the mark, lowest first. Text that was typed and later shown is best.

    Returns None for a field that can't carry it, such as a UUID's, which may take nothing else.
    """
    text = value.text
    if value.where not in ("body", "query") or not value.is_text or _UUID.fullmatch(text):
        return None
    if MARK in text or ("{uuid}" in text and not _UNIQUE_FIELD.search(value.name)):
        return -1, 0
    if not is_free(value, draft) or (draft.kind == "body" and not value.name):
        return None
    words = re.findall(r"[A-Z]?[a-z]+|[A-Z]+", value.name)
    names = (value.name, re.sub(r".*\[(\w+)\].*", r"\1", value.name), *words[-1:])
    ranks = (
        i + (j == 2) / 2
        for i, carrier in enumerate(CARRIERS)
        for j, name in enumerate(names)
        if re.fullmatch(carrier, name, re.IGNORECASE)
    )
    named = min(ranks, default=len(CARRIERS))
    is_typed = draft.call.roles.get(value.name) == "typed"
    is_prose = bool(re.search(r"[^\W\d]{2} [^\W\d]", text))
    is_shown = any(other.call.answer and text in other.call.answer.shows for other in later[1:]) or bool(
        draft.call.answer and draft.call.answer.page and text in draft.call.answer.shows
    )
    if is_typed and is_shown and (named < len(CARRIERS) or not (is_random(text) or text.isupper())):
        return 0, named
    if named < len(CARRIERS):
        if not text:
            return 3, named
        return (1, named) if value.where == "body" else (2, named)
    return (2, named) if is_prose and value.where == "body" else None


def find_listed_marks(draft: Draft, marked: Marked, kind: str) -> str | None:
    """Returns the path to the marks if this request lists them, "" if it may, or None if it does not."""
    answer = draft.call.answer
    if draft.call.method == GRPC:
        return "" if words_of(draft.resource.rpartition("/")[2])[:1] == ["list"] else None
    if draft.call.method != "GET":
        return None
    if answer and answer.fields:
        for path, text in answer.fields.items():
            same = text == marked.value.text if kind == "har" else field_name(path) == marked.value.name
            if same and "[" in path:
                return re.sub(r"\[\d+\]", "[]", path)
        return None
    last = draft.resource.rpartition("/")[2]
    plural = last.endswith("s") and not last.endswith(("ss", "us", "settings", "stats", "metrics"))
    elsewhere = (draft.service, draft.to) != (marked.draft.service, marked.draft.to)
    related = draft.resource.startswith(marked.draft.resource) or noun(draft) in (
        *PAST_TENSES,
        noun(marked.draft),
    )
    return (
        ""
        if kind != "har" and (elsewhere or (plural and related) or draft.resource == marked.draft.resource)
        else None
    )


def noun(draft: Draft) -> str:
    """Returns what a request is about, such as `order` for `/api/orders/{id}`, or "" if its path has no word."""
    parts = draft.call.masked(draft.resource).split("/")
    if draft.call.method == GRPC:
        parts = words_of(parts[-1])[1:]  # without the verb
    words = [part for part in parts if re.fullmatch(r"[A-Za-z][A-Za-z_-]+(\.json)?", part)]
    words = [word for word in words if word not in _VERBS] or words
    return singular(words[-1].lower().removesuffix(".json")[:40] if words else "")


def singular(word: str) -> str:
    return re.sub(r"(?<![su])s$", "", re.sub("ies$", "y", re.sub("(?<=ss|ch|sh)es$", "", word)))


def effect_name(draft: Draft, marked: Marked, taken: Sequence[str]) -> str:
    own = noun(draft)
    usual = "stored" if own == noun(marked.draft) else PAST_TENSES.get(own, "listed")
    return usual if usual not in taken else f"{usual} {len(taken) + 1}"
