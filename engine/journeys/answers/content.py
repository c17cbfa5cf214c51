"""Reads the parts of an answer, and what the answer says about itself."""

import re
from collections import Counter, deque
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import islice
from typing import Any

import orjson
from selectolax.lexbor import LexborHTMLParser

from engine.journeys.answers import signs
from engine.journeys.answers.signs import Place
from engine.journeys.content import html_pages
from engine.wire.http_body import Response

MAX_JSON, MAX_TEXT = 2**21, 2**18  # bytes of a body that is parsed
MAX_PARTS, MAX_KEYS, MAX_ELEMENTS = 200, 40, 3  # that are read of an answer, an object and a list
MAX_UNCLOSED = 2000  # divs of a page that is parsed: the time grows with the square of their depth

_WORD_START = re.compile(r"(?<=[a-z])(?=[A-Z])|[-_ .]")
_ABOUT_THE_CALL = re.compile(
    r"took|elapsed|duration|latency|ms|millis|seconds|time|timings?|timestamp|at|age|ttl|expires|cache|source|"
    r"attempts|retries|debug|trace|meta|etag|version|pool|connections|queries|warnings?|errors?"
)
_ZERO = re.compile(r"(0+([.,]0+)?|NaN|null|None|undefined)?")


@dataclass
class Content:
    body: bytes = b""
    data: Any = None  # of JSON
    messages: list[str] = field(default_factory=list)  # the errors that a text shows
    filled: dict[Place, str] = field(default_factory=dict)  # each is a "list", an "object" or a "value"
    empty: set[Place] = field(default_factory=set)
    notices: set[str] = field(default_factory=set)  # "stale", "degraded" and "queued"
    error_words: set[str] = field(default_factory=set)
    has_crashed: bool = False
    tags: int | None = None  # None for JSON, which lacks the following fields too
    layout: Counter[Place] = field(default_factory=Counter)  # elements by their tag and first class
    lists: Counter[Place] = field(default_factory=Counter)  # by their least length
    words: set[str] = field(default_factory=set)
    headings: set[str] = field(default_factory=set)
    has_trace: bool = False

    @property
    def failures(self) -> list[signs.Sign]:
        return [sign for sign in signs.in_json(self.data) if not sign.is_good]


def read(answer: Response) -> Content:
    content = Content(answer.body.strip(), notices={"queued"} if answer.status == 202 else set())
    if len(answer.body) > MAX_JSON:
        return content
    try:
        content.data = orjson.loads(answer.body)
    except orjson.JSONDecodeError:
        is_shallow = answer.body.count(b"<div") - answer.body.count(b"</div") <= MAX_UNCLOSED
        if len(answer.body) <= MAX_TEXT and is_shallow and b"\0" not in answer.body:
            _read_page(answer.text, content, is_html=html_pages.is_page(answer) or not answer.content_type)
    else:
        _read_json(content)
    return content


@lru_cache(maxsize=1024)
def words_of(key: str) -> list[str]:
    return [word.lower() for word in _WORD_START.split(key)]


def _read_json(content: Content) -> None:
    """Reads the outer parts first. The first elements of a list share one place, which any of them can fill."""
    waiting: deque[tuple[Place, Any]] = deque([((), content.data)])
    has_failed = bool(content.failures)
    for _ in range(MAX_PARTS):
        if not waiting:
            return
        place, value = waiting.popleft()
        if value and len(place) <= 2 and "[]" not in place:
            _read_remark(place, value, content, has_failed=has_failed)
        is_remark = place and _ABOUT_THE_CALL.fullmatch(words_of(place[-1])[-1])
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


def _read_remark(place: Place, value: Any, content: Content, *, has_failed: bool) -> None:
    """Notes the error words and notices (stale, degraded, queued) in one outer field of a JSON answer.

    Beside a failure, a vague notice must be a flag or a whole value. An error field can only say "queued".
    """
    key, said = " ".join(words_of(place[-1])) if place else "", value[:200] if isinstance(value, str) else ""
    content.error_words.update(signs.ERROR_WORD.findall(f"{key} {said}".lower()))
    is_in_error = any(signs.ERROR_WORD.search(" ".join(words_of(name))) for name in place)
    if is_in_error:
        found = (
            one for one in signs.notices(said) if one[0] == "queued" and one[1] not in signs.VAGUE_NOTICES
        )
        content.notices.update(kind for kind, _ in found)
        return
    if said.lower() == "cache" or "cache" in key.split():
        content.notices.add("stale")
    for kind, word in signs.notices(f"{key} {said}"):
        if not has_failed or word not in signs.VAGUE_NOTICES or value is True or word == said.lower():
            content.notices.add(kind)


def _read_page(source: str, content: Content, *, is_html: bool) -> None:
    """Notes a page's messages, layout, lists and words. Lists count by length, since a menu is a list too."""
    page = LexborHTMLParser("<table>" * content.body.startswith(b"<tr") + source)  # rows need their table
    page.strip_tags(["script", "style"])
    content.messages = signs.messages(source, page if is_html else None)
    nodes = [node for node in page.css("*") if node.tag not in ("html", "head", "body")]
    content.tags, text = len(nodes), page.root.text(separator="\n") if page.root else ""
    content.layout = Counter(
        (str(node.tag), *html_pages.attribute(node, "class").split()[:1]) for node in nodes
    )
    entries = page.css("li, dd, option, tr:has(> td)")
    lengths = Counter(node.parent.mem_id for node in entries if node.parent).values()
    content.lists = Counter(
        (f"at least {least}",) for length in lengths for least in (1, 2) if length >= least
    )
    content.filled = dict.fromkeys(content.lists, "list")
    for place, times in content.layout.most_common():
        if times > 1 and (place[1:] or place[0] in ("li", "article", "item", "entry")):
            content.filled[place] = "list"
    content.words = set(filter(str.isalpha, text.split()))
    content.headings = {node.text() for node in page.css("title, h1")}
    content.error_words = set(signs.ERROR_WORD.findall(text.lower()))
    content.has_trace = bool(signs.TRACE.search(text))
    content.has_crashed = "error" in content.error_words and bool(signs.CRASH.search(source))
    has_failed = content.messages or content.has_trace or any(map(signs.ERROR_WORD.search, content.headings))
    content.notices.update(
        kind for kind, word in signs.notices(text) if not has_failed or word not in signs.VAGUE_NOTICES
    )
