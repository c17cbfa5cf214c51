"""The shape of an answer: which parts of a step's first answer it lacks, as the bits of one integer."""

import re
from collections import Counter, deque
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import islice
from typing import Any

import orjson

from engine.journeys import Request, templates
from engine.wire.http_body import Response

ERROR, BLANK = 1, 2
_BITS = {"list": range(2, 18), "object": range(18, 28), "value": range(28, 63)}
LOSSES = {"error": ERROR, "body": BLANK} | {kind: sum(1 << i for i in bits) for kind, bits in _BITS.items()}
MAX_JSON, MAX_TEXT = 2**21, 2**18  # bytes of a body that is parsed
MAX_PARTS, MAX_KEYS, MAX_ELEMENTS = 200, 40, 3  # that are read of an answer, an object and a list

_WORD_START = re.compile(r"(?<=[a-z])(?=[A-Z])|[-_ .]")
_ABOUT_THE_CALL = re.compile(
    r"took|elapsed|duration|latency|ms|millis|seconds|time|timings?|timestamp|at|age|ttl|expires|cache|source|"
    r"attempts|retries|debug|trace|meta|etag|version|pool|connections|queries|warnings?|errors?"
)
_ERROR_KEY = re.compile(r"(?i)err(ors?)?(_?(message|msg|code))?|exception")
_ERROR_STATUS = re.compile(r"(?i)error|fail(ed|ure)?|5\d\d")
_ERROR_TEXT = re.compile(
    r"(?i)\b(error|exception|went wrong|unavailable|could not|couldn't|unable to|failed|refused|timed out|ECONN[A-Z]+)\b"
)
_CRASH_TEXT = re.compile(r"Fatal error|SQLSTATE\[|Traceback \(most recent call last\)")
_NOTICE = re.compile(
    r"(?i)(?<![a-z])(?:(?P<stale>stale|cached?)|(?P<degraded>degraded|partial|fallback)|"
    r"(?P<queued>(?:en)?queued|pending|accepted|deferred|scheduled|buffered|spooled))\b"
)
_ZERO = re.compile(r"(0+([.,]0+)?|NaN|null|None|undefined)?")
_TAG = re.compile(r"<(/?)([a-zA-Z][\w:-]*+)([^<>]*+)>")
_CLASS = re.compile(r"""class=["']?([\w-]+)""")
_HEADING = re.compile(r"(?i)<(?:title|h1)\b[^<>]*+>([^<]*)")
_CODE = re.compile(r"(?is)<(style|script)\b.*?(?:</\1>|\Z)")

Place = tuple[str, ...]


@dataclass
class _Content:
    filled: dict[Place, str] = field(default_factory=dict)  # each with its key in `_BITS`
    empty: set[Place] = field(default_factory=set)
    notices: set[str | None] = field(default_factory=set)  # the groups of `_NOTICE` that the answer has
    mentions_error: bool = False
    is_error: bool = False
    is_blank: bool = False
    lists: Counter[Place] = field(default_factory=Counter)  # of a page, by their least length
    tags: int | None = None  # of a page; None for JSON
    words: set[str] = field(default_factory=set)  # of a page's text


class Shapes:
    """Compares the answers to one step with its first."""

    def __init__(self, step: Request, first: Response) -> None:
        self._changes_data = step.changes_data
        self._stores = step.changes_data and not {"mark", "mark_number"}.isdisjoint(
            templates.names(step.sent)
        )
        self._body, self._status, self._first = hash(first.body), first.status, _content(first)
        free = {kind: iter(bits) for kind, bits in _BITS.items()}
        self._bits = {
            place: 1 << bit
            for place, kind in self._first.filled.items()
            if not (step.changes_data and place and _words(place[-1])[-1] == "id")
            and (bit := next(free[kind], 0))
        }

    def of(self, answer: Response) -> int | None:
        """Returns None for a write that was queued: the later steps of its pass may not see it yet."""
        if (hash(answer.body), answer.status) == (self._body, self._status):
            return 0
        first, now = self._first, _content(answer)
        notices = now.notices - first.notices
        if self._changes_data and "queued" in notices:
            return None
        if "degraded" in notices and not now.is_error:
            return 0
        if self._is_error(now) and not (
            "stale" in notices and (now.tags is not None or len(now.filled) >= len(first.filled))
        ):
            return ERROR
        if self._stores:  # its effects tell whether it worked
            return 0
        if now.is_blank:
            return 0 if first.is_blank else BLANK
        lost = sum(bit for place, bit in self._bits.items() if self._is_lost(place, now))
        return lost & LOSSES["list"] if "stale" in notices else lost

    def _is_error(self, now: _Content) -> bool:
        """An error beside the usual content is only a remark."""
        first = self._first
        if now.is_error and not first.is_error:
            return now.tags is not None or not any(now.filled.get(place) == "list" for place in first.filled)
        if not now.mentions_error or first.mentions_error:
            return False
        if first.tags and now.tags is not None:
            return 2 * now.tags <= first.tags or 2 * len(first.words & now.words) < len(first.words)
        parts = first.filled.keys() - {()}
        return 2 * len(parts & now.filled.keys()) <= len(parts) and "list" not in now.filled.values()

    def _is_lost(self, place: Place, now: _Content) -> bool:
        """A part that is merely absent may have moved, as into an envelope around cached data."""
        if place in now.filled and now.lists[place] >= self._first.lists[place]:
            return False
        if self._first.tags is not None:
            return now.tags is not None and now.tags < self._first.tags
        if any(place[:depth] in now.empty for depth in range(len(place) + 1)):
            return True
        has_shrunk = 0 < len(now.filled) <= len(self._first.filled) and "list" not in now.filled.values()
        return self._first.filled[place] == "list" and has_shrunk


def _content(answer: Response) -> _Content:
    content = _Content(is_blank=not answer.body or answer.body.isspace())
    if answer.status == 202:
        content.notices.add("queued")
    if len(answer.body) > MAX_JSON:
        return content
    try:
        _read_json(orjson.loads(answer.body), content)
    except orjson.JSONDecodeError:
        if len(answer.body) <= MAX_TEXT and b"\0" not in answer.body:
            _read_page(_CODE.sub("", answer.text), content)
    return content


@lru_cache(maxsize=1024)
def _words(key: str) -> list[str]:
    return [word.lower() for word in _WORD_START.split(key)]


def _read_json(whole: Any, content: _Content) -> None:
    """Reads the outer parts first. The first elements of a list share one place, which any of them can fill."""
    waiting: deque[tuple[Place, Any]] = deque([((), whole)])
    for _ in range(MAX_PARTS):
        if not waiting:
            return
        place, value = waiting.popleft()
        if len(place) <= 2 and "[]" not in place:
            _read_remark(place, value, content)
        is_remark = place and _ABOUT_THE_CALL.fullmatch(_words(place[-1])[-1])
        if isinstance(value, bool) or is_remark:
            continue
        if not value or (isinstance(value, str) and _ZERO.fullmatch(value)):
            content.empty.add(place)
        elif isinstance(value, dict):
            content.filled[place] = "object"
            waiting += (((*place, key[:80]), part) for key, part in islice(value.items(), MAX_KEYS))
        elif isinstance(value, list):
            content.filled[place] = "list"
            waiting += (((*place, "[]"), part) for part in value[:MAX_ELEMENTS])
        else:
            content.filled[place] = "value"


def _read_remark(place: Place, value: Any, content: _Content) -> None:
    """Notes what an envelope says about its answer."""
    key = place[-1] if place else ""
    said = str(value)[:200] if isinstance(value, str | int) else ""
    if value:
        content.notices |= {found.lastgroup for found in _NOTICE.finditer(" ".join([*_words(key), said]))}
        content.mentions_error |= bool(_ERROR_KEY.fullmatch(key) or _ERROR_TEXT.search(said))
    if len(place) == 1 and key in ("ok", "success"):
        content.is_error |= value is False
    elif len(place) == 1 and key in ("status", "code", "statusCode"):
        content.is_error |= bool(_ERROR_STATUS.fullmatch(said))


def _read_page(page: str, content: _Content) -> None:
    """Counts lists and tables by their length, since a menu is a list too. Repeated elements also form a list."""
    tags, text = _TAG.findall(page), _TAG.sub(" ", page)
    repeated: Counter[Place] = Counter()
    unclosed: list[int] = []
    lengths: list[int] = []
    previous = ""
    for closes, tag, attributes in tags:
        name = tag.lower()
        if name in ("ul", "ol", "dl", "table", "select"):
            if not closes:
                unclosed.append(0)
            elif unclosed:
                lengths.append(unclosed.pop())
        elif not closes:
            if unclosed and (name in ("li", "dd", "option") or (name == "td" and previous in ("tr", "th"))):
                unclosed[-1] += 1
            if (style := _CLASS.search(attributes)) or name in ("li", "article", "item", "entry"):
                repeated[name, style[1] if style else ""] += 1
        previous = name
    content.lists = Counter(
        (f"at least {least}",) for length in lengths for least in (1, 2) if length >= least
    )
    content.filled = dict.fromkeys(content.lists, "list")
    content.filled |= {place: "list" for place, times in repeated.most_common() if times > 1}
    content.tags, content.words = len(tags), set(filter(str.isalpha, text.split()))
    content.notices |= {found.lastgroup for found in _NOTICE.finditer(text)}
    content.mentions_error = bool(_ERROR_TEXT.search(text))
    content.is_error = bool(_CRASH_TEXT.search(text) or _ERROR_TEXT.search(" ".join(_HEADING.findall(page))))
