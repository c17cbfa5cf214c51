"""Reduces each recorded answer to what a journey needs: the values that later requests repeat, and what makes it good.

The result is small, so that a page can hold it while a person selects the requests.
"""

import html
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace

from engine.exchange.journeys.calls import Answer, Call, typed_fields
from engine.exchange.journeys.draft import Value, is_structured, normalize_spelling
from engine.journeys.recording.answers import likeness
from engine.journeys.recording.answers.noise import Recorded
from engine.journeys.recording.answers.reply import Reply, is_random, looks_like_id

LOOK_BACK = 20  # answers in which a value is searched as text
MAX_FIELDS = 200  # of an answer, whose names are kept though no request repeats them
TOKEN = re.compile(r"[\w-]{16,}")  # within a longer value
_TYPED = ("text", "textarea", "email", "search", "url", "tel")
_NAME_IN_URL = re.compile(r"title|name|page|slug|key|tag", re.IGNORECASE)


def calls(recorded: Sequence[Recorded]) -> list[Call]:
    """Returns the recorded calls that are not skipped, each with what a journey needs of its answer."""
    used = [one for one in recorded if not one.skipped]
    last_sent = {text: i for i, one in enumerate(used) for value in one.values for text in texts_in(value)}
    absent = {value.text for one in recorded if one.reply.status == 404 for value in _name_candidates(one)}
    typed: dict[str, None] = {}
    found = []
    for i, one in enumerate(used):
        earlier = used[max(0, i - LOOK_BACK) : i]
        roles = _roles(one, earlier) if one.writes else {}
        creates = [
            value.text
            for value in _name_candidates(one)
            if one.writes and _is_new(value, one, absent) and not _was_read(one, earlier)
        ]
        typed |= dict.fromkeys([*creates, *(v.text for v in one.values if roles.get(v.name) == "typed")])
        reply = one.reply
        offers = {o.expression: o.value for o in reply.offers if last_sent.get(o.value, 0) > i}
        outer = [path for path in reply.fields if "[" not in path and one.call.changes_data]
        fields = dict.fromkeys(outer[:MAX_FIELDS], "")
        fields |= {path: text for path, text in reply.fields.items() if text in typed or path in offers}
        shows = [text for text in typed if _has(reply, text)]
        form = next((other.reply for other in reversed(earlier) if other.reply.page), None)
        sent = [
            *typed,
            *(v.text for other in used[: i + 1] for v in other.values if v.name in other.call.roles),
        ]
        good = likeness.conditions_from_reply(one.draft, reply, sent, form) | one.poll
        if not one.poll and earlier and earlier[-1].reply.status == 202 and not one.writes:
            good |= (
                likeness.polling_conditions(reply, reply)
                if likeness.state_of(reply)
                else {"poll": likeness.POLL}
            )
        answer = Answer(
            reply.first.status, fields, dict.fromkeys(reply.cookies, ""), offers, shows, good, one.page
        )
        values = typed_fields(reply.data) if offers else {}
        answer.numbers.extend(path for path in offers if isinstance(values.get(path), int))
        one.call = replace(one.call, answer=answer, roles=roles, creates=creates)
        found.append(one.call)
        _search_texts(one, earlier)
    return found


def texts_in(value: Value) -> Iterator[str]:
    """Yields the value's text, and the tokens within it."""
    yield from (value.text, value.text.rpartition(" ")[2])
    yield from TOKEN.findall(value.text[:5000])


def _has(reply: Reply, text: str) -> bool:
    escaped = (text, html.escape(text), html.escape(text, quote=False))
    return any(form in reply.text for form in escaped) or any(text in one for one in reply.fields.values())


def _roles(one: Recorded, earlier: Sequence[Recorded]) -> dict[str, str]:
    """Returns whether each field was typed, chosen or a password. Without its form, a new text counts as typed."""
    fields = {field.name: field for other in earlier for field in other.reply.form_fields}
    roles = {}
    for value in (value for value in one.values if value.where == "body" and value.is_text):
        field, is_word = fields.get(value.name), re.search(r"[^\W\d_]{2}", value.text)
        if field and field.kind not in _TYPED:
            roles[value.name] = "password" if field.kind == "password" else "chosen"
        elif not is_word or is_structured(value.text) or len(value.text) > 2000:
            continue
        elif field.value != value.text if field else not any(_has(o.reply, value.text) for o in earlier):
            roles[value.name] = "typed"
    return roles


def _name_candidates(one: Recorded) -> list[Value]:
    """Returns the values in the URL that may name a thing: the end of the path, and the query."""
    last = [value for value in one.values if value.where == "path" and value.text][-1:]
    values = (*last, *(value for value in one.values if value.where == "query"))
    return [value for value in values if _may_be_name(value.text)]


def _may_be_name(text: str) -> bool:
    """Returns whether a text can be a name: it has a letter, and is not a long single word, as a token is."""
    limit = 100 if " " in text else 32
    return bool(re.search(r"[^\W\d_]", text)) and len(text) < limit


def _is_new(value: Value, one: Recorded, absent: set[str]) -> bool:
    """Returns whether the request creates what the value names: it was absent, or the answer leads to it."""
    if value.where == "path":
        is_put = one.call.method == "PUT" or any((v.name, v.text) == ("_method", "put") for v in one.values)
        return (is_put and one.reply.status == 201) or (value.text in absent and one.call.method != "DELETE")
    led_to = {
        normalize_spelling(offer.value) for offer in one.reply.offers if offer.expression.startswith("url:")
    }
    return bool(_NAME_IN_URL.fullmatch(value.name)) and (
        normalize_spelling(value.text) in led_to or value.text in absent
    )


def _was_read(one: Recorded, earlier: Sequence[Recorded]) -> bool:
    """Returns whether a PUT's resource was read before. Some services answer 201 to a mere change."""
    return one.call.method == "PUT" and any(
        other.call.method == "GET" and other.draft.resource == one.draft.resource for other in earlier
    )


def _search_texts(one: Recorded, earlier: Sequence[Recorded]) -> None:
    """Finds the request's ids and tokens in the text of earlier answers, and notes how to extract them."""
    named = {text for other in earlier if other.call.answer for text in other.call.answer.offers.values()}
    made = next((i for i, other in enumerate(earlier) if other.writes and not other.draft.has_password), None)
    for value in one.values:
        if named.intersection(texts_in(value)) or one.call.roles.get(value.name) in ("typed", "password"):
            continue
        lead = {"path": f"{value.name}/", "query": f"{value.name}="}.get(value.where, "")
        if (
            lead
            and made is not None
            and looks_like_id(value.text)
            and (value.where == "path" or "id" in value.name.lower())
        ):
            link = re.compile(rf"{re.escape(lead + value.text)}(?![\w-])")
            is_old = any(link.search(o.reply.text + o.call.url) for o in earlier[:made])
            if not is_old and _offer(earlier[made:], value.text, lead):
                continue
        texts = (text for text in dict.fromkeys(texts_in(value)) if is_random(text))
        for text in (text for text in texts if len(text) >= 16 or value.where != "path"):
            if not re.search(r"^[a-z]{3,}(-[a-z]+)+(-\d+)?$", text) and _offer(earlier, text):
                break


def _offer(answered: Sequence[Recorded], text: str, lead: str = "") -> bool:
    for other in reversed(answered):
        answer = other.call.answer
        if (
            answer
            and text in other.reply.text
            and (found := other.reply.pattern_of(text, lead, answer.shows))
        ):
            answer.offers[found] = text
            return True
    return False
