"""The error messages in an answer that is no JSON, which a `check` reads as `page.errors`."""

import re

from selectolax.lexbor import LexborHTMLParser, LexborNode

NAME = "page.errors"
NONE = f"!({NAME})"
MAX_MESSAGES = 50
MESSAGES = (
    ".error, .errors, .errorlist, .errornote, .errorbox, .alert-danger, .alert-error, .flash-error, .notice-error, "
    ".error-message, .message.negative, .validation-summary-errors, #errorExplanation, #error_explanation"
)
_IN_TEXT = re.compile(
    r"\A\W{0,9}(?:error|failed|failure|exception)\b.{0,200}|<b>(?:Fatal|Parse) error</b>.{0,200}",
    re.IGNORECASE,
)
_IN_XML = re.compile(
    r"<(?:\w+:)?(?:(?:fault|errors?)>\s*(?!</|0<)\S|(?:status|result)>(?:error|fail))[^<]{0,200}",
    re.IGNORECASE,
)
_HIDDEN = re.compile(r"(^| )(hidden|hide|d-none)( |$)|display: ?none")


def errors(text: str, *, is_html: bool) -> list[str]:
    """A row of a table is data, also if it is marked as an error."""
    if found := _IN_TEXT.search(text) or (None if is_html else _IN_XML.search(text)):
        return [found[0].strip()]
    nodes = LexborHTMLParser(text).css(MESSAGES)[:MAX_MESSAGES] if is_html else ()
    messages = (" ".join(node.text(separator=" ").split()) for node in nodes if _is_shown(node))
    return list(dict.fromkeys(filter(None, messages)))


def _is_shown(node: LexborNode | None) -> bool:
    while node and node.is_element_node:
        given = node.attributes
        looks = f"{given.get('class')} {given.get('style')}"
        if node.tag in ("tr", "noscript", "dialog") or "hidden" in given or _HIDDEN.search(looks):
            return False
        node = node.parent
    return True
