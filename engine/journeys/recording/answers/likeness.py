"""What makes an answer like a good one, written as the keys of a request, and what shows a refusal with status 200."""

import re
from collections.abc import Collection, Iterator, Sequence
from typing import Any
from urllib.parse import unquote, urljoin, urlsplit

import orjson

from engine.exchange.journeys.calls import identifier
from engine.exchange.journeys.draft import Draft, normalize_spelling
from engine.formats.json_object import Json
from engine.journeys.answers import is_error, signs
from engine.journeys.recording.answers.reply import Reply, looks_like_id

KEYS = ("status", "redirects_to", "contains", "check")
POLL = "30s"
SHORT = 2000  # characters of an answer that says little more than how the request went
WAITING = ("pending", "queued", "running", "processing", "started", "waiting", "accepted", "in_progress")
_NO_PAGE_ERRORS = f"!({signs.PAGE_ERRORS})"
_SAYS_DONE = re.compile(r"\s*(ok|success|done|saved|created|[a-z]+(?: [a-z]+){1,5})[.!]?\s*", re.IGNORECASE)
_STATE_IN_XML = re.compile(r"<(?:\w+:)?(?:status|state|result)>(?:ok|success|true)<", re.IGNORECASE)


def is_judged(draft: Draft) -> bool:
    """Returns whether the request has conditions on its answer beyond those of its protocol."""
    return {key: draft.good[key] for key in KEYS if key in draft.good} not in ({}, protocol_conditions(draft))


def protocol_conditions(draft: Draft) -> Json:
    """Returns the conditions that find errors of GraphQL and remote calls, which come with status 200."""
    if draft.kind == "body" and "<methodCall" in draft.body:
        return {"contains": "<params"}
    is_batch = draft.kind == "json" and isinstance(draft.body, list)
    first = next(iter(draft.body), None) if is_batch else draft.body
    is_call = isinstance(first, dict) and "method" in first and "id" in first
    if not (draft.operation or is_call):
        return {}
    key = "errors" if draft.operation else "error"
    return {"check": f"!([?{key}])" if is_batch else f"!{key}"}


def conditions_from_reply(draft: Draft, reply: Reply, typed: Collection[str], form: Reply | None) -> Json:
    """Returns a request's conditions that accept answers like the recorded one.

    `typed` are the texts that differ between passes, and `form` is the page before this request.
    """
    if reply.redirect and draft.writes:
        is_followed, to = 200 <= reply.status < 300, destination(reply.redirect, draft.path, typed)
        may_refuse = is_followed and "*" not in to and not draft.has_password  # and go to the same page
        good = {"status": "2xx" if is_followed else "3xx", "redirects_to": to}
        return good | (_without_errors(reply) if may_refuse else {})
    if not 200 <= reply.status < 300 or reply.status == 204 or draft.call.method == "HEAD":
        return {}
    if isinstance(reply.data, dict | list):
        conditions = [
            protocol_conditions(draft).get("check"),
            *_json_conditions(draft, reply),
            *(_condition(sign) for sign in signs.in_json(reply.data) if sign.is_good),
        ]
        return {"check": " && ".join(dict.fromkeys(filter(None, conditions)))}
    if not draft.writes:
        return {"contains": title} if (title := _title(reply, typed)) else {}
    if reply.data is True:
        return {"check": "@ == `true`"}
    text = _phrase(reply, typed, form) if form or len(reply.text) <= SHORT else ""
    return {"contains": text} if text else _without_errors(reply)


def _without_errors(reply: Reply) -> Json:
    is_good_text = reply.text and reply.data is None and not is_error(reply.content)
    return {"check": _NO_PAGE_ERRORS} if is_good_text else {}


def destination(location: str, base: str, typed: Collection[str]) -> str:
    """Returns the path of a redirect, with `*` for each part that differs between passes."""
    try:
        path = urlsplit(urljoin(base.partition("?")[0], location)).path or "/"
    except ValueError:
        return "*"
    own = {normalize_spelling(text) for text in typed if len(text) > 2}

    def part(written: str) -> str:
        plain = unquote(written)
        return (
            "*"
            if looks_like_id(plain) or "{" in plain or any(text in normalize_spelling(plain) for text in own)
            else written
        )

    return "/".join(map(part, re.sub(r";[^/]*", "*", path).split("/")))


def _json_conditions(draft: Draft, reply: Reply) -> Iterator[str]:
    """Yields conditions that a JSON answer has its id, first fields or success flag, and reports no error."""
    data = reply.data
    if isinstance(data, list):
        yield "type(@) == 'array'"
        yield from (
            [signs.NO_ENTRY_FAILED] if draft.writes and not is_error(reply.content, writes=True) else ()
        )
        return
    path = ""
    if draft.operation and isinstance(data.get("data"), dict):
        path, fields = "data.", data["data"]
    elif not protocol_conditions(draft):
        fields = data
    else:
        return
    own = {
        path + identifier(key): value
        for key, value in fields.items()
        if value is not None and (path or not signs.is_envelope(key))
    }
    flags = [name for name, value in own.items() if value is True]
    if draft.writes and flags and all(isinstance(value, bool) for value in own.values()):
        yield f"{flags[0]} == `true`"
    elif names := ["id"] if draft.writes and "id" in own else sorted(own, key=lambda name: name != "id")[:3]:
        yield f"not_null({', '.join(names)}) != null" if names[1:] else f"{names[0]} != null"
    state = data.get("status")
    if draft.writes and isinstance(state, str) and state.lower() not in ("ok", "success", *signs.FAILED):
        yield f"!contains(`{_json_word_list(state, signs.FAILED)}`, status)"
    yield from (f"!{key}" for key in ("error", "errors") if key not in data and not path)


def _json_word_list(like: str, words: Sequence[str], *more: str) -> str:
    """Returns the words as a JSON list, in capitals if `like` has them."""
    spelled = (word.upper() if like.isupper() else word for word in words)
    return orjson.dumps(list(dict.fromkeys([*more, *spelled]))).decode()


def _path(place: Sequence[str]) -> str:
    return ".".join(map(identifier, place))


def _condition(sign: signs.Sign) -> str:
    """Returns a JMESPath condition on the sign's field that only a good answer meets."""
    path, value, operator = _path(sign.place), sign.value, "==" if sign.is_good else "!="
    if sign.kind == "error":
        return f"!({path})" if "." in path else f"!{path}"
    if sign.kind == "flag":
        return f"{path} == `{orjson.dumps(value or type(value)(1)).decode()}`"
    return f"{path} {operator} '{value}'" if sign.kind == "state" else f"{path} {operator} `{value}`"


def _title(reply: Reply, typed: Collection[str]) -> str:
    """Returns the start of the page's title or its heading, which a login or error page would lack, or "".

    A title of one part may be that of all pages, so the heading is preferred to it.
    """
    title = re.search(r"<title>\s*([^<&\d]{3,60}?)\s*(</title>|\s[-|:–—·»]+\s)", reply.text[:20_000])
    is_plain = not title or title[2] == "</title>"
    heading = re.search(r"<h1\b[^<>]*>\s*([^<&\d]{3,60}?)\s*</h1>", reply.text) if is_plain else None
    return next((one[1] for one in (heading, title) if reply.page and one and _is_fixed(one[1], typed)), "")


def _phrase(reply: Reply, typed: Collection[str], form: Reply | None) -> str:
    """Returns a text that the answer to a form has, and the form itself lacks."""
    if not reply.page or not reply.page.body:
        said = _SAYS_DONE.fullmatch(reply.text) or _STATE_IN_XML.search(reply.text)
        return said[0].strip() if said and _is_fixed(said[0], typed) else ""
    nodes = (node for node in reply.page.body.traverse(include_text=True) if node.tag == "-text")
    texts = (node.text() for node in nodes if node.parent and node.parent.tag not in ("script", "style"))
    phrases = (
        phrase.strip()
        for text in texts
        for phrase in re.findall(r"(?<!\w)[^\W\d]{2,}(?: [^\W\d]+\b){0,5}(?!\w)", text)
    )
    return next(
        (
            phrase
            for phrase in phrases
            if len(phrase) > 4 and phrase in reply.text and _is_fixed(phrase, typed)
            if not (form and phrase in form.text)
        ),
        "",
    )


def _is_fixed(text: str, typed: Collection[str]) -> bool:
    own = normalize_spelling(text)
    return not any(
        normalize_spelling(one) in own or own in normalize_spelling(one) for one in typed if len(one) > 2
    )


def state_of(reply: Reply) -> tuple[str, Any] | None:
    """Returns the path and value of the field in which a job says how far it is."""
    fields = (field for field in signs.outer_fields(reply.data) if signs.STATE_KEY.fullmatch(field[0][-1]))
    return next(((_path(place), value) for place, value in fields if isinstance(value, str | bool)), None)


def is_waiting(reply: Reply) -> bool:
    state = state_of(reply)
    return reply.status == 202 or bool(state and (state[1] is False or str(state[1]).lower() in WAITING))


def polling_conditions(earlier: Reply, last: Reply) -> Json:
    """Returns request settings that poll until a job is done, as two recorded answers show its state."""
    state = state_of(last)
    if state and not is_waiting(last):
        return {"poll": POLL, "check": f"{state[0]} == `{orjson.dumps(state[1]).decode()}`"}
    if state and state[1] is False:
        return {"poll": POLL, "check": f"{state[0]} == `true`"}
    if state:
        listed = _json_word_list(state[1], (*WAITING, *signs.FAILED), state[1])
        return {"poll": POLL, "check": f"{state[0]} != null && !contains(`{listed}`, {state[0]})"}
    return {"poll": POLL} | ({"status": [200, 201, 204]} if earlier.status == 202 else {})


def refusal(draft: Draft, reply: Reply, earlier: Sequence[Reply]) -> Json:
    """Returns the conditions that catch an answer which refuses with a good status, or {} for a good answer.

    A message that one of the `earlier` answers has belongs to the page.
    """
    has_error = is_error(reply.content, writes=draft.writes, around=(one.content for one in earlier))
    if reply.data is not None:
        otherwise = "@ != `false`" if reply.data is False else signs.NO_ENTRY_FAILED
        return (
            {"check": " && ".join(map(_condition, reply.content.failures)) or otherwise} if has_error else {}
        )
    if not draft.writes:
        return {}
    sent = {value.name for value in draft.values() if value.where == "body"}
    is_again = any(field.name in sent and field.kind != "hidden" for field in reply.form_fields)
    if has_error and (is_again or (not reply.redirect and len(reply.text) <= SHORT)):
        return {"check": _NO_PAGE_ERRORS}
    if not reply.page or reply.redirect:
        return {}
    asks_password = any(
        f.kind == "password" and (draft.has_password or f.name in sent) for f in reply.form_fields
    )
    has_alert = is_again and _alerts(reply).difference(*map(_alerts, earlier))
    return {"redirects_to": "*"} if asks_password or has_alert else {}


def _alerts(reply: Reply) -> set[str]:
    nodes = reply.page.css(signs.FIELD_ALERTS) if reply.page else ()
    return {node.text(strip=True) or node.attributes.get("name") or "" for node in nodes} - {""}
