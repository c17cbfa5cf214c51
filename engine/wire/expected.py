"""What a good HTTP answer looks like: its status and what its JSON says."""

import re
from collections.abc import Iterable

import jmespath
import orjson
from jmespath.exceptions import JMESPathError
from jmespath.parser import ParsedResult

from engine.wire.errors import quoted_bodies

_STATUS = re.compile(r"([1-5])xx|([1-5]\d\d)(?:-([1-5]\d\d))?", re.IGNORECASE)


def statuses(texts: Iterable[str]) -> frozenset[int]:
    """Parses texts such as 200, 3xx and 500-599 into a set of statuses. Raises ValueError."""
    named: set[int] = set()
    for text in texts:
        if not (match := _STATUS.fullmatch(text)):
            raise ValueError(f"status: {text!r} is not a status; write 200, 2xx or 200-299")
        hundreds, first, last = match.groups()
        start, end = (
            (int(hundreds) * 100, int(hundreds) * 100 + 99) if hundreds else (int(first), int(last or first))
        )
        if end < start:
            raise ValueError(f"status: {text!r} ends before it begins")
        named.update(range(start, end + 1))
    return frozenset(named)


def condition(text: str) -> ParsedResult | None:
    """Compiles a JMESPath expression, or returns None for an empty text. Raises ValueError."""
    try:
        return jmespath.compile(text) if text else None
    except JMESPathError:
        raise ValueError(
            f"json: {text!r} is not a JMESPath condition; write it like status == 'ok' or queue < `100`, "
            "with numbers in backticks"
        ) from None


def why_not(text: str, expression: ParsedResult, body: bytes, *, quotable: bool = True) -> str:
    """Returns why the JSON `body` does not fulfill the condition, or "" if it does."""
    try:
        answer = orjson.loads(body)
    except orjson.JSONDecodeError:
        return "the response is not JSON"
    try:
        result = expression.search(answer)
    except JMESPathError as error:
        return quoted_bodies.unchecked(text, str(error) if quotable else "")
    if result is True:
        return ""
    if result is False:
        return f"{text} does not hold in the response"
    return quoted_bodies.undecided(text, orjson.dumps(result, default=str).decode()[:80] if quotable else "")
