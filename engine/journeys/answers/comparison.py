"""Decides whether an answer with a good status is an error."""

import re
from collections.abc import Iterable

import jmespath

from engine.journeys.answers import signs
from engine.journeys.answers.content import MAX_JSON, Content

MAX_MESSAGE_WORDS = 20  # more new words in the usual layout are other content, such as the next article

_JSON_STRING = re.compile(rb'(?s)"(?:[^"\\]++|\\.)*+"?')
_LAST_END_TAG = re.compile(rb"</([\w:-]+)>\Z")
_HALF_A_TAG = re.compile(rb"<[^<>\s][^<>]*+\Z")


def is_error(
    answer: Content, usual: Content | None = None, *, writes: bool = False, around: Iterable[Content] = ()
) -> bool:
    """Returns whether an answer is an error, compared with `usual`, an undisturbed one to the same request.

    An error beside the usual content is only a remark. Without `usual`, as in the first replay of a recording,
    the answer must report the error itself, with a message that no page `around` it shows too.
    """
    known = {message for other in (*around, usual) if other for message in other.messages}
    has_message = not known.issuperset(answer.messages)
    if usual is None:
        has_failed_entry = isinstance(answer.data, list) and not jmespath.search(
            signs.NO_ENTRY_FAILED, answer.data
        )
        return has_message or bool(answer.failures) or (writes and (has_failed_entry or answer.data is False))
    if (answer.has_crashed and not usual.has_crashed) or _is_cut(answer, usual):
        return True
    notices = answer.notices - usual.notices
    if "degraded" in notices or (writes and "queued" in notices):
        return False
    has_hint = (
        has_message or not answer.error_words <= usual.error_words or answer.has_trace > usual.has_trace
    )
    if answer.tags is None:
        return _replaces_data(answer, usual, has_hint=has_hint, writes=writes)
    if usual.tags is None and usual.filled:
        return has_hint or (answer.tags > 0 and answer.body.startswith(b"<"))
    return has_hint and _replaces_page(answer, usual)


def _replaces_data(answer: Content, usual: Content, *, has_hint: bool, writes: bool) -> bool:
    """Returns whether an error took the place of the usual JSON. Parts match by name, as a cache may wrap them."""
    failing = {sign.place for sign in usual.failures}
    failures = [sign for sign in answer.failures if sign.place not in failing]
    denials = [sign for sign in failures if sign.kind != "error"]
    if denials and writes:
        return True
    parts = {place[-1] for place in usual.filled if place and not (failures and signs.is_envelope(place[-1]))}
    parts -= {sign.place[-1] for sign in denials}
    kept = parts.intersection(place[-1] for place in answer.filled if place)
    lists = [place for place, kind in answer.filled.items() if kind == "list"]
    has_list = any(usual.filled.get(place) == "list" or not (parts or denials) for place in lists)
    has_data = kept or any(place and not signs.is_envelope(place[0]) for place in answer.filled)
    is_cached = "stale" in answer.notices - usual.notices and len(answer.filled) >= len(usual.filled)
    if has_list or (is_cached and has_data):
        return False
    if denials:  # a whole record may be that of a failed job
        is_record = "id" in kept or all(sign.kind == "state" or sign.place[1:] for sign in denials)
        return not (is_record and kept and kept == parts)
    is_confirmed = any(sign.is_good and sign.kind != "error" for sign in signs.in_json(answer.data))
    return (has_hint or bool(failures)) and 2 * len(kept) <= len(parts) and bool(parts or not is_confirmed)


def _replaces_page(answer: Content, usual: Content) -> bool:
    """Returns whether an error took the place of the usual page, rather than standing beside it."""
    has_layout = usual.layout.keys() <= answer.layout.keys()
    kept = len(usual.words & answer.words)
    if answer.has_trace and not usual.has_trace and not has_layout:
        return True
    if (usual.layout or answer.filled) and has_layout and len(answer.words - usual.words) > MAX_MESSAGE_WORDS:
        return False
    if "stale" in answer.notices - usual.notices and (answer.filled or 4 * kept > len(usual.words)):
        return False
    has_error_heading = any(map(signs.ERROR_WORD.search, answer.headings - usual.headings))
    if has_error_heading and not (has_layout and usual.headings <= answer.headings):
        return True
    return 2 * answer.layout.total() < usual.layout.total() or 2 * kept <= len(usual.words)


def _is_cut(answer: Content, usual: Content) -> bool:
    """Returns whether the answer is cut off, unlike the usual one. It reads bytes, as parsers repair HTML."""
    body, whole = answer.body, usual.body
    if whole.startswith((b"{", b"[")) and whole.endswith((b"}", b"]")):
        if answer.data is not None or not body.startswith((b"{", b"[")):
            return False
        if len(body) > MAX_JSON:
            return not body.endswith((b"}", b"]"))
        bare = _JSON_STRING.sub(b"", body)
        return bare.count(b"{") + bare.count(b"[") > bare.count(b"}") + bare.count(b"]")
    if not (body.startswith(b"<") and whole.startswith(b"<")):
        return False
    body, whole = body.lower(), whole.lower()
    if b"</html" in whole or b"</body" in whole:
        has_begun = b"<html" in body or b"<body" in body or whole.startswith(body)
        return has_begun and b"</html" not in body and b"</body" not in body
    if not (last := _LAST_END_TAG.search(whole[-100:])):
        return False
    start, end = re.compile(rb"<%b(?:\s[^<>]*+)?(?<!/)>" % last[1]), last[0]
    is_open = len(start.findall(body)) - body.count(end) > len(start.findall(whole)) - whole.count(end)
    return bool(_HALF_A_TAG.search(body[-1000:])) or (is_open and len(body) < len(whole))
