"""The words and markup by which an answer says how its request went. `comparison` decides what they mean."""

import re
from collections.abc import Iterator
from itertools import islice
from typing import Any, Literal, NamedTuple

from selectolax.lexbor import LexborHTMLParser, LexborNode

Place = tuple[str, ...]  # the keys that lead to a part of an answer

PAGE_ERRORS = "page.errors"  # the name of `messages` in a `check`
NO_ENTRY_FAILED = "!([?error || errors || ok == `false` || success == `false`])"
FAILED = ("error", "fail", "failed", "failure")
MAX_MESSAGES, MAX_FIELDS = 50, 200  # that are read of a page and of an object
_MESSAGES = (
    ".error, .errors, .errorlist, .errornote, .errorbox, .alert-danger, .alert-error, .flash-error, .notice-error, "
    ".error-message, .message.negative, .validation-summary-errors, #errorExplanation, #error_explanation"
)
FIELD_ALERTS = (  # the error message of a form field, or the field itself
    f'{_MESSAGES}, [aria-invalid="true"], .is-invalid, .has-error, .field_with_errors, '
    '.field-validation-error, .invalid-feedback, .text-danger, [class*="text-red-"]:not(a, button)'
)
_HIDDEN = re.compile(r"(^| )(hidden|hide|d-none)( |$)|display: ?none")
_IN_TEXT = re.compile(
    r"(?i)\A\W{0,9}(?:error|failed|failure|exception)\b.{0,200}|<b>(?:Fatal|Parse) error</b>.{0,200}"
)
_IN_XML = re.compile(
    r"(?i)<(?:\w+:)?(?:(?:fault|errors?)>\s*(?!</|0<)\S|(?:status|result)>(?:error|fail))[^<]{0,200}"
)
CRASH = re.compile(r"(?m)(?:<b>|^(?:PHP )?)(?:Fatal|Parse) error(?:</b>|: )")  # as PHP itself prints it
TRACE = re.compile(r"Fatal error|SQLSTATE\[|Traceback \(most recent call last\)")
ERROR_WORD = re.compile(
    r"(?i)\b(?:err(?:ors?)?(?:msg|message|code)?|exception|went wrong|unavailable|could not|couldn't|unable to|"
    r"fail(?:ed|ure)|refused|timed out|ECONN[A-Z]+|(?:code|status) 5\d\d)\b"
)
ERROR_KEY = re.compile(r"(?i)(user_?)?errors?|fault|exception")
STATE_KEY = re.compile(r"(?i)status|state|phase|result|outcome|done|ready|finished|completed?")
_FLAG_KEY = re.compile(r"(?i)(is_?)?(ok|success(ful)?|succeeded)")
_CODE_KEY = re.compile(r"(?i)(err(or)?|status|ret|result)?_?code|errno|status")
_ENVELOPE_KEY = re.compile(
    r"message|msg|detail|timestamp|path|warnings?|next.*|prev.*|.*cursor|jsonrpc|.*\d.*"
)
_NOTICE = re.compile(
    r"(?i)(?<![\w/\\])(?:(?P<stale>stale|cached|from (?:the )?cache)|(?P<degraded>degraded|partial|fallback)|"
    r"(?P<queued>(?:en)?queued|pending|accepted|deferred|scheduled|buffered|spooled))\b(?![/\\(]|\.\w|::)"
)
VAGUE_NOTICES = ("partial", "fallback", "pending", "accepted", "scheduled")  # error messages use these, too
_CLAUSE_END = re.compile(r"[.,;:!?]\s|[\n()–—]|\s(?:-|and|as|because|but|due|since|so|until|while)\s")
_NEGATION = re.compile(r"(?i)\b(?:not?|never|cannot|none|false)\b|n['’]t\b")


class Sign(NamedTuple):
    """A JSON field that says whether the request went well."""

    place: Place
    value: Any
    kind: Literal["error", "flag", "state", "code"]
    is_good: bool


def is_envelope(key: str) -> bool:
    """Returns whether both an error and a good answer may have a field of this name."""
    return any(pattern.fullmatch(key) for pattern in (ERROR_KEY, _FLAG_KEY, _CODE_KEY, _ENVELOPE_KEY))


def outer_fields(data: Any, above: Place = ()) -> Iterator[tuple[Place, Any]]:
    """Yields the fields at the top, and those within a lone wrapper such as `data`."""
    if isinstance(data, dict) and len(above) < 3:
        wraps = "id" not in data and sum(isinstance(value, dict) for value in data.values()) == 1
        for name, value in islice(data.items(), MAX_FIELDS):
            yield (*above, name), value
            yield from outer_fields(value, (*above, name)) if wraps else ()


def in_json(data: Any) -> Iterator[Sign]:
    """Yields the outer fields of JSON data that say whether the request went well."""
    for place, value in outer_fields(data):
        name, is_top, word = place[-1], len(place) == 1, value.lower() if isinstance(value, str) else ""
        if ERROR_KEY.fullmatch(name) and type(value) not in (int, float):
            yield Sign(place, value, "error", not value)
        elif value in (True, False) and _FLAG_KEY.fullmatch(name):
            yield Sign(place, value, "flag", bool(value))
        elif (
            word in ("ok", "success", *FAILED) and STATE_KEY.fullmatch(name) and (is_top or name == "result")
        ):
            yield Sign(place, value, "state", word not in FAILED)
        elif is_top and type(value) is int and _CODE_KEY.fullmatch(name):
            is_bad = (value < 0 or 400 <= value < 600) and "id" not in data
            yield from [Sign(place, value, "code", not is_bad)] if is_bad or value in (0, 200) else ()


def notices(text: str) -> Iterator[tuple[str, str]]:
    """Yields the kind and the word of each notice. "Fallback failed" and "not accepted" are no notices."""
    for clause in _CLAUSE_END.split(text) if _NOTICE.search(text) else ():
        for found in _NOTICE.finditer(clause):
            if ERROR_WORD.search(clause) or _NEGATION.search(clause):
                break
            yield str(found.lastgroup), found[0].lower()


def messages(text: str, page: LexborHTMLParser | None) -> list[str]:
    """Returns the error messages that a text shows. A row of a table is data, also if it is marked as an error."""
    if found := _IN_TEXT.search(text) or (None if page else _IN_XML.search(text)):
        return [found[0].strip()]
    return shown_texts(page, _MESSAGES) if page else []


def shown_texts(page: LexborHTMLParser, selector: str) -> list[str]:
    nodes = page.css(selector)[:MAX_MESSAGES]
    shown = (" ".join(node.text(separator=" ").split()) for node in nodes if _is_shown(node))
    return list(dict.fromkeys(filter(None, shown)))


def _is_shown(node: LexborNode | None) -> bool:
    while node and node.is_element_node:
        given = node.attributes
        looks = f"{given.get('class')} {given.get('style')}"
        if node.tag in ("tr", "noscript", "dialog") or "hidden" in given or _HIDDEN.search(looks):
            return False
        node = node.parent
    return True
