"""The message of an HTML page that came with a bad status."""

import html
import re
from http import HTTPStatus

_UNSEEN = re.compile(r"(?is)<(script|style|nav|footer)\b.*?(?:</\1>|\Z)|<!--.*?(?:-->|\Z)")
_INLINE_TAG = r"</?(?:a|b|br|code|em|i|small|span|strong)\b[^<>]*>"
_BLOCK = re.compile(rf"(?i)<(title|h[1-3]|pre|p|div)\b([^<>]*)>((?:[^<]|{_INLINE_TAG})+)")
_MARKED_AS_ERROR = re.compile(r"(?i)error|exception|danger")
_HIDDEN = re.compile(r"(?i)\bhidden\b|d-none|display: ?none")
_PHRASES = "|".join(re.escape(status.phrase) for status in HTTPStatus if status >= HTTPStatus.BAD_REQUEST)
_NAMES_ERROR = re.compile(rf"\b[45]\d\d\b|\w(?:Error|Exception)\b|(?i:\b(?:{_PHRASES})\b)")
_TELLS_OF_FAILURE = re.compile(
    r"(?i)error|exception|fail|wrong|unavailable|refused|denied|timed out|maintenance|could|unable|can[n']"
)


def message(page: str) -> str:
    """Returns the error message of an HTML page. A title counts only if it names the error or is all there is: most name
    just the site.
    """
    blocks = [
        (tag.lower(), attributes, text)
        for tag, attributes, inner in _BLOCK.findall(_UNSEEN.sub("", page))
        if (text := _strip_tags(inner)) and not _HIDDEN.search(attributes)
    ]
    titles = [text for tag, _, text in blocks if tag == "title"]
    body = [block for block in blocks if block[2] not in titles]
    choices = (
        *filter(_NAMES_ERROR.search, titles),
        *(text for tag, attributes, text in body if tag == "pre" or _MARKED_AS_ERROR.search(attributes)),
        *(text for _, _, text in body if _NAMES_ERROR.search(text) or _TELLS_OF_FAILURE.search(text)),
        *filter(_TELLS_OF_FAILURE.search, titles),
        *(text for tag, _, text in body if tag != "div"),
        *titles,
    )
    return next(iter(choices), "")


def _strip_tags(inner: str) -> str:
    return html.unescape(re.sub(r"<[^<>]*>", "", re.sub(r"(?i)<br\b", " <", inner))).strip()
