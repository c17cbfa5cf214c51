"""A PromQL condition, taken apart.

Prometheus answers a false comparison with an empty result, just as it answers a metric that doesn't exist. So the
probe asks for the values, and compares them itself.
"""

import operator
import re
from collections.abc import Callable
from typing import NamedTuple

COMPARISONS: dict[str, Callable[[float, float], bool]] = {
    "==": operator.eq,
    "!=": operator.ne,
    "<=": operator.le,
    ">=": operator.ge,
    "<": operator.lt,
    ">": operator.gt,
}
EXAMPLE = "sum(rate(errors_total[1m])) < 0.1"
_TEXT_OR_COMMENT = re.compile(r""""(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|`[^`]*`|#.*""")
_TOKEN = re.compile(r"[(\[{]|[)\]}]|[=!<>]=|[<>]|(?<![\w:])(?:and|or|unless)(?![\w:])", re.IGNORECASE)
_BOOL = re.compile(r"^\s*bool(?![\w:])", re.IGNORECASE)
_MATCHING = re.compile(
    r"\s*(?:(?:on|ignoring)\s*\([^)]*\)\s*(?:group_(?:left|right)(?![\w:])\s*(?:\([^)]*\))?)?)?",
    re.IGNORECASE,
)
_NUMBER = re.compile(r"[-+]?(?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d+)?")
_NAME = r"[A-Za-z_:][\w:]*+"
_SELECTOR = re.compile(
    r"(?i:by|without|on|ignoring|group_left|group_right)\s*\([^)]*\)"  # names of labels
    r"|(?i:and|or|unless|atan2|bool|offset|inf|nan|group_left|group_right)(?![\w:])"
    rf"|\[[^\]]*\]|[\d.][\w.]*|{_NAME}(?=\s*(?i:by|without)?\s*\()"  # ranges, numbers, functions
    rf"|(?P<selector>(?:{_NAME}\s*)?\{{[^}}]*\}}|{_NAME})"
)
_AGE = "max(min by (job, instance) (time() - timestamp({})))"


class Condition(NamedTuple):
    """It holds where each value of `query` compares to `bound` by `sign`."""

    query: str
    sign: str
    bound: float

    def holds(self, value: float) -> bool:
        return COMPARISONS[self.sign](value, self.bound)


def condition(text: str) -> Condition:
    """Parses one comparison, and turns `a < b` into `(a) - (b) < 0`. Raises ValueError otherwise."""
    text = _TEXT_OR_COMMENT.sub(lambda found: "" if found[0].startswith("#") else found[0], text).strip()
    found = _top_level_operators(text)
    while not found and text.startswith("(") and text.endswith(")"):
        text = text[1:-1].strip()
        found = _top_level_operators(text)
    if any(token[0] not in COMPARISONS for token in found) or len(found) > 1:
        raise ValueError("Enter one comparison. For several conditions, add a probe for each.")
    if not found:
        raise ValueError(f"Add a comparison, for example {EXAMPLE}.")
    (sign,) = found
    left, right = text[: sign.start()].strip(), _BOOL.sub("", text[sign.end() :]).strip()
    if not left or not right:
        raise ValueError(f"Enter both sides of the comparison, for example {EXAMPLE}.")
    if _NUMBER.fullmatch(right):
        return Condition(left, sign[0], float(right))
    matching = _MATCHING.match(right)
    assert matching  # it may be empty
    return Condition(f"({left}) - {matching[0]} ({right[matching.end() :]})", sign[0], 0.0)


def selectors(query: str) -> list[str]:
    """Returns the series that a query reads, without ranges and offsets."""
    found = (token for token in _SELECTOR.finditer(_blank_strings_and_comments(query)) if token["selector"])
    return list(dict.fromkeys(query[token.start() : token.end()] for token in found))


def age_query(query: str) -> str:
    """Returns a query for the age of the oldest scrape behind `query`. Without series, all targets count."""
    ages = [
        f'label_replace({_AGE.format(one)}, "n", "{n}", "", "")' for n, one in enumerate(selectors(query))
    ]
    return f"max({' or '.join(ages)}) or {_AGE.format('up')}" if ages else ""


def _blank_strings_and_comments(text: str) -> str:
    return _TEXT_OR_COMMENT.sub(lambda found: " " * len(found[0]), text)


def _top_level_operators(text: str) -> list[re.Match[str]]:
    """Returns the comparisons and set operators outside all brackets and quotes."""
    found, depth = [], 0
    for token in _TOKEN.finditer(_blank_strings_and_comments(text)):
        if token[0] in "([{":
            depth += 1
        elif token[0] in ")]}":
            depth -= 1
        elif depth == 0:
            found.append(token)
    return found
