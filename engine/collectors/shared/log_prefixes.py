"""What a supervisor or a logger puts before each line, also before each line of a traceback."""

import re
from collections import deque
from collections.abc import Iterable

from engine.collectors.shared.log_lines import LEVELS

MAX_LEARNED = 8  # formats of one log
MAX_PREFIX, MAX_FRAME = 250, 600  # characters
_TIME = r"(?:\d{4}[-/]\d\d[-/]\d\d[T ])?\d\d:\d\d(?::\d\d)?(?:[.,]\d+)?(?:Z| ?[+-]\d\d:?\d\d)?"
_COMMON = re.compile(
    rf"(?:(?:{_TIME}:?(?: std(?:out|err) F)?|\w[\w.|-]{{0,40}} +\||\[(?!0x|signal |SQL|param|stacktr|previous)[^\]]{{1,80}}\]:?"
    rf"|\w{{3}} [ \d]\d {_TIME} \S+ [^\s:]+:|(?:{LEVELS})(?= \s*(?:File \"|at )| {{4}}))(?: |$)){{1,4}}"
)
_FRAME_HINT = re.compile(r'File "|\tat |  at |\.go:|:in |#0 ')  # spares most lines the search for a frame
_FRAME = re.compile(
    r"""(?: \ \ File\ "[^"]+",\ line\ \d+,\ in\ \S+  # Python
    | (?:\t|\ {4})at\ \S.*[\d)\]](?:\ \{)?  # Java, Node.js
    | \t\S+\.go:\d+(?:\ \+0x\w+)?  # Go
    | (?:\tfrom\ |(?<=\ ))(?:\S+\ \(\S+\)\ )?\S+:\d+:in\ [`'][^']*'  # Ruby
    | \#0\ /.+  # PHP
    )$""",
    re.VERBOSE,
)
_GROUP_MARGIN = "  | "  # of Python's exception groups
_PART = re.compile(r"(?P<value>[^\W\d]*\d\w*)|(?P<padding> +)|\w+|.")
_CLOCK = re.compile(rf"{_TIME}|\d+\.\d{{3,}}")


class Prefixes:
    """Knows the common formats, and learns any other format from the first frame that stands behind it."""

    def __init__(self) -> None:
        self._learned: deque[re.Pattern[str]] = deque(maxlen=MAX_LEARNED)

    def find_prefix(self, line: str) -> str:
        for pattern in (*self._learned, _COMMON):
            if prefix := pattern.match(line):
                return prefix[0]
        return ""

    def learn(self, line: str, earlier: Iterable[str]) -> bool:
        """Learns a new prefix from a stack frame if an `earlier` line has it too. Returns whether it did."""
        if len(line) > MAX_PREFIX + MAX_FRAME or not _FRAME_HINT.search(line):
            return False
        frame = _FRAME.search(line)
        if not frame or frame.start() > MAX_PREFIX:
            return False
        prefix, headings = line[: frame.start()], list(earlier)
        if not prefix.removeprefix(self.find_prefix(line)).strip(" \t|"):
            return False
        for pattern in map(_format_of, (prefix, prefix.removesuffix(_GROUP_MARGIN))):
            if any(pattern.match(each) and not pattern.fullmatch(each) for each in headings):
                self._learned.appendleft(pattern)
                return True
        return False


def writer(prefix: str) -> str:
    """Returns the prefix without its time, which is the same for all lines of one thread or process."""
    return _CLOCK.sub("", prefix).rstrip()


def _format_of(prefix: str) -> re.Pattern[str]:
    """Returns a pattern for such prefixes. Words with digits may vary, but not the space before the indentation."""
    visible = prefix.rstrip()
    varying = {"value": r"\w++", "padding": " ++"}
    parts = (varying.get(part.lastgroup or "") or re.escape(part[0]) for part in _PART.finditer(visible))
    return re.compile(f"{''.join(parts)}(?:{prefix.removeprefix(visible)}|$)")
