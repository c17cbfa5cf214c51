"""Groups the messages of one node by pattern. All text that leaves this module is masked and bounded."""

import re
import zlib
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass

from engine.collectors.shared.log_lines import STATUS, level_of
from engine.collectors.shared.log_reader import Message
from engine.formats import stack_traces
from engine.formats.text import shorten

MAX_PATTERNS = 50  # new ones for each fault: of each level, and of tracebacks
MAX_LINE, MAX_TEXT, MAX_PATTERN = 2000, 24000, 200  # characters
MAX_REMEMBERED = 20000  # hashes of messages
MIN_VARIANTS = 5  # patterns that differ in the same word, before that word counts as a value
ANY = "<*>"
_VALUE = re.compile(
    r"\b(?:[\da-f]{8}-[\da-f-]{27}|[^\W\d]*+\d\w*|[a-f]{6,}\b|\w++@[\w.-]+"
    r"|(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun|Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)\b)"
)
_VALUES = re.compile(r"<\*>(?:[-+:.,/ ]{1,3}<\*>)+")
_PLACE = re.compile(r"\w{0,3}\.(?:py\", line |(?:[cm]?[jt]sx?|java|kt|scala|go|rb|php)[:(])\d+|>\", line \d+")
_ID = re.compile("[0-9a-f][0-9a-f-]{7,}")
_DIGITS = bytes.maketrans(b"123456789", b"000000000")


@dataclass(frozen=True, eq=False)
class Pattern:
    text: str
    level: str
    is_new: bool  # first seen after a fault began


class Patterns:
    def __init__(self, mask: Callable[[str], str]) -> None:
        self._mask = mask
        self._by_shape: dict[int, Pattern] = {}
        self._by_text: dict[str, Pattern] = {}
        self._recent: dict[int, Pattern] = {}  # spares most lines the search for values
        self._usual: set[int] = set()  # shapes of the baseline that were over the limit
        self._admitted: Counter[tuple[int, str]] = Counter()
        self._variants: Counter[int] = Counter()
        self._value_at: dict[int, set[int]] = {}  # by the number of words, the positions of values

    def pattern_for(self, message: Message, faults: int) -> Pattern | None:
        """Returns the message's pattern, or None at the limit. `faults` counts the faults injected so far."""
        if message.is_trace:
            return self._find_or_add_pattern(message, _limit_size(message.gist, 1), faults)
        gist = message.gist[:MAX_LINE]
        status = STATUS.search(gist)
        key = hash((_ID.sub("0", gist).encode().translate(_DIGITS), status and status[1]))
        if (pattern := self._recent.get(key)) is None and (
            pattern := self._find_or_add_pattern(message, gist, faults)
        ):
            if len(self._recent) >= MAX_REMEMBERED:
                self._recent.clear()
            self._recent[key] = pattern
        return pattern

    def example(self, text: str) -> str:
        """Returns the text masked and shortened. It masks more than it keeps, so no cut leaves half a secret."""
        return _limit_size(self._mask(_limit_size(text, 4)), 1)

    def _find_or_add_pattern(self, message: Message, gist: str, faults: int) -> Pattern | None:
        shape = _trace_shape(gist) if message.is_trace else _shape(gist)
        if known := self._by_shape.get(hash(shape)):
            return known
        level, words = "error" if message.is_trace else level_of(gist), shape.split(" ")
        for position in self._value_at.get(len(words), ()):
            if known := self._by_shape.get(hash((level, _with_wildcard_at(words, position)))):
                return known
        quota = faults, "trace" if message.is_trace else level
        if self._admitted[quota] >= MAX_PATTERNS or len(self._by_shape) >= MAX_REMEMBERED:
            if not faults and len(self._usual) < MAX_REMEMBERED:
                self._usual.add(hash(shape))
            return None
        self._admitted[quota] += 1
        key, masked = hash(shape), self.example(message.gist)
        is_new = bool(faults) and key not in self._usual
        text = _title(masked) if message.is_trace else _shape(masked)
        if not message.is_trace and (varying := self._find_varying_word(level, words)) is not None:
            key = hash((level, _with_wildcard_at(words, varying)))
            text = " ".join(ANY if word == words[varying] else word for word in text.split(" "))
        if message.is_trace or len(text) > MAX_PATTERN:
            whole = _trace_shape(masked) if message.is_trace else text
            text = f"{shorten(text, MAX_PATTERN - 11)} [{zlib.crc32(whole.encode()):08x}]"
        self._by_shape[key] = self._by_text.setdefault(text, Pattern(text, level, is_new))
        return self._by_shape[key]

    def _find_varying_word(self, level: str, words: list[str]) -> int | None:
        """Returns the position of a word that has turned out to be a value, such as a user's name."""
        for position in range(len(words) if 3 <= len(words) <= 40 else 0):
            self._variants[key := hash((level, _with_wildcard_at(words, position)))] += 1
            if self._variants[key] >= MIN_VARIANTS:
                self._value_at.setdefault(len(words), set()).add(position)
                return position
        return None


def _with_wildcard_at(words: list[str], position: int) -> str:
    return " ".join([*words[:position], ANY, *words[position + 1 :]])


def _shape(text: str) -> str:
    """Returns the text with numbers, times and ids replaced by a wildcard. An HTTP status stays."""
    status = STATUS.search(text)
    parts = [text[: status.start(1)], text[status.end(1) :]] if status else [text]
    shapes = [_VALUES.sub(ANY, _VALUE.sub(ANY, part)) for part in parts]
    return " ".join((status[1] if status else "").join(shapes).split())


def _trace_shape(text: str) -> str:
    """Reduces a traceback to its frames and the first words of other lines, whose rest may quote values."""
    shapes = []
    for line in text.split("\n"):
        if place := _PLACE.search(line):
            shapes.append(_VALUE.sub(ANY, line[: place.start()]) + place[0])
        elif not line[:1].isspace() and not line.endswith(")"):
            shapes += _shape(line[:200]).split(" ")[:3]
        elif line.lstrip().startswith("at ") or not line[:1].isspace():
            shapes.append(_VALUE.sub(ANY, line.partition("(")[0]))
    return "\n".join(shapes)


def _title(text: str) -> str:
    trace = stack_traces.read(text)
    return _shape(trace.error if trace and trace.error else text.partition("\n")[0])


def _limit_size(text: str, factor: int) -> str:
    """Cuts long lines, and leaves out the middle of a long text. `factor` multiplies the limits."""
    width, half = factor * MAX_LINE, factor * MAX_TEXT // 2 - 3
    if len(text) <= width:
        return text
    text = "\n".join(line if len(line) <= width else f"{line[: width - 1]}…" for line in text.split("\n"))
    if len(text) <= 2 * half:
        return text
    return "\n".join([text[:half].rpartition("\n")[0], "  …", text[-half:].partition("\n")[2]])
