"""Splits the text of one log into messages, and keeps each traceback in one message.

Each line gets a letter for its kind. A regular expression over these letters then finds the messages.
"""

import re
from collections.abc import Iterator
from itertools import islice
from typing import NamedTuple

from engine.collectors.shared.log_lines import LEVELS, clean_text, level_of, unfold_json_line
from engine.collectors.shared.log_prefixes import Prefixes, writer

MAX_RAW_LINE = 65536  # characters; a JSON line may hold a whole stack
MAX_LINES = 600  # of one message; its middle is left out
LOOKAHEAD = 12  # lines after a message that may show that it goes on
INTERLEAVED = 200  # lines that other threads may write between two prefixed lines of a traceback
# The kinds of lines, each with a letter. "j" is a line of JSON, and "p" any other.
_KINDS = {
    "b": r"\s*$",  # blank
    "s": rf"\s?(?:{LEVELS})\b|\d+\.\d+\.\d+\.\d+ |(?:GET|POST|PUT|DELETE) /",  # starts another message
    "T": r"(?:  \+ Exception Group )?Traceback \(most recent call last\):",
    "C": r"During handling of the above exception|The above exception was the direct cause",
    "G": r"goroutine \d+ .*\]:$",
    "P": r"panic: |fatal error: ",
    "o": r"\s+\S+\.(?:go|s):\d+",  # the second line of a frame of Go
    "R": r"\S+:\d+:in [`'][^']*': ",  # an error of Ruby
    "f": r"\s+at \S|\s+File \"|\s*(?:from )?\S+(?: \(\S+\) \S+)?:\d+:in [`']|#\d+ [/{\[]|PHP +\d+\. "
    r"|\[0x[\da-f]+\] \S",  # a frame
    "c": r"[Cc]aused by: |(?:PHP )?Stack trace:|Next [\w\\]+: |\[stacktrace\]|\[previous exception\]|\.\.\..*elided"
    r"|Emitted '\w+' event|script_filename = ",  # goes on with a cause
    "z": r"\s+\+-{36}$",  # ends an exception group
    "u": r"\s*\^+\s*$",  # underlines source code
    "i": r"\s|\"?[}\]]+,? *$|\[(?:signal |SQL: |parameters: )|\(Background on this|(?:DETAIL|HINT): |LINE \d"
    r"|For more information check: |Multiple connection attempts failed|- host: ",  # indented, or more of an error
    "H": r"(?:/|node:|file:|\[\w+\])\S*:\d+$",  # where Node.js threw an uncaught error
    "V": r"Node\.js v\d",
    "E": r"[\w.$:\\]{0,200}(?:Error|Exception|Timeout)\b(?!\()|(?:\w+\.)+[A-Z][\w$]*(?::|$)|PHP Fatal",  # an exception
}
_PLAIN = "spj"  # the kinds that show no sign of a traceback
_KIND = re.compile("|".join(f"(?P<{letter}>{pattern})" for letter, pattern in _KINDS.items()))
_PYTHON = r"T{1,9}(?:[sj]{0,5}[ifuz])*(?:[sj]{0,5}E|(?<=[ifu])p)?(?:b?[iu])*"
_FRAMES = r"(?:[fiu]|b?c(?:[pb]{0,4}f)?)*"
_MESSAGE = re.compile(
    rf"(?P<lead>[spE]b?(?=T)|[sp]b?(?=[ER]))?(?P<trace>{_PYTHON}(?:[pEbisj]{{0,8}}Cb*{_PYTHON})*"
    r"|(?:P[Pib]{0,9}|[spE])?(?:b?G(?:[pE]o|c)*)+|[spE](?:[pE]o)+"
    rf"|H.?ub*(?:[Eps](?:[pib]{{0,5}}f)?)?{_FRAMES}(?:p?b*V)?"
    rf"|(?:[ER][pibu]{{0,5}}|[^bj])[ci]{{0,9}}f{_FRAMES}(?:b*V)?|R)"
    r"|[bj]|.[iuo]{0,50}"
)
_SQL_CLAUSE = re.compile("(?:FROM|WHERE|(?:ORDER|GROUP) BY|HAVING) ")  # SQLAlchemy quotes the statement
_KEY_BODY = re.compile(r"\s*(?:[A-Za-z0-9+/=]*|(?:Proc-Type|DEK-Info): .*)\s*")


class Message(NamedTuple):
    text: str
    gist: str  # the part by which it is grouped
    at: int
    is_trace: bool = False


class _Line(NamedTuple):
    kind: str
    text: str
    body: str  # without its prefix
    at: int


class LogReader:
    def __init__(self) -> None:
        self._lines: list[_Line] = []
        self._prefixes = Prefixes()
        self._unfinished: dict[str, _Line] = {}  # by writer, the latest line of a traceback that may go on
        self._rest = ""  # a line that has not ended yet
        self._ruby_error = ""  # where the last one was raised
        self._at = 0
        self._is_cut = self._is_in_key = False

    def feed(self, text: str, at: int) -> Iterator[Message]:
        """Adds text that was read at `at`, and yields the messages that are known to be complete."""
        if self._is_cut:
            _, ended, text = text.partition("\n")
            self._is_cut = not ended
        text, self._at = self._rest + text.replace("\0", ""), at
        end = max(text.rfind("\n"), text.rfind("\r", 0, -1)) + 1
        text, self._rest = text[:end], text[end:]
        if len(self._rest) > MAX_RAW_LINE:
            text, self._rest, self._is_cut = f"{text}{self._rest[:MAX_RAW_LINE]}\n", "", True
        for line in clean_text(text).split("\n")[:-1]:
            self._learn_prefix(line.rstrip())
            self._add_line(line.rstrip(), at)
        yield from self.take_messages(0)
        if len(self._lines) > MAX_LINES:
            self._lines[MAX_LINES // 2 : -MAX_LINES // 2] = [_Line("i", "  …", "  …", at)]

    def skip(self) -> Iterator[Message]:
        """Tells the reader that text was left out, so that the next text begins within a line."""
        self._rest, self._is_cut = "", True
        return self.take_messages(self._at + 1)

    def finish(self) -> Iterator[Message]:
        yield from self.feed("\n", self._at)
        yield from self.take_messages(self._at + 1)

    def take_messages(self, before: int) -> Iterator[Message]:
        """Yields the complete messages, and those that have not grown since `before`."""
        lines, done = self._lines, 0
        unfinished = set(self._unfinished.values())
        for match in _MESSAGE.finditer("".join([line.kind for line in lines])):
            start, end = match.span()
            may_go_on = match["trace"] and not unfinished.isdisjoint(lines[start : end + LOOKAHEAD])
            lookahead = INTERLEAVED if may_go_on else LOOKAHEAD
            if end > len(lines) - lookahead and lines[end - 1].at >= before:
                break
            done = end
            if match["lead"] and level_of(lines[start].text) == "info":
                yield _join_into_message(lines[start : start + 1])
                start = match.start("trace")
            if match["trace"]:
                first, *others = lines[start:end]
                foreign = "sj" if "T" in match[0] else ""  # other threads log between Python's lines
                yield _join_into_message(
                    [first, *(line for line in others if line.kind not in foreign)], is_trace=True
                )
                yield from (_join_into_message([line]) for line in others if line.kind in foreign)
            elif match[0] != "b":
                yield _join_into_message(lines[start:end])
        del lines[:done]
        self._unfinished = {name: line for name, line in self._unfinished.items() if line in lines}

    def _learn_prefix(self, text: str) -> None:
        """If the line shows a new kind of prefix, reads the latest lines again: the traceback began there."""
        if self._prefixes.learn(text, (line.text for line in islice(reversed(self._lines), INTERLEAVED))):
            self._lines, latest = self._lines[:-INTERLEAVED], self._lines[-INTERLEAVED:]
            self._unfinished.clear()
            for line in latest:
                self._add_line(line.text, line.at)

    def _position(self, prefix: str) -> int:
        """Returns where a new line goes: right below its writer's unfinished traceback, or else at the end."""
        if prefix and self._unfinished and (above := self._unfinished.pop(writer(prefix), None)):
            for distance, line in enumerate(islice(reversed(self._lines), INTERLEAVED)):
                if line is above:
                    return len(self._lines) - distance
        return len(self._lines)

    def _add_line(self, text: str, at: int) -> None:
        """Classifies a line by its kind and inserts it. The body of a private key is dropped."""
        prefix = self._prefixes.find_prefix(text)
        body = text.removeprefix(prefix)
        if self._is_in_key and _KEY_BODY.fullmatch(body):  # the masker would not know one such line as secret
            return
        self._is_in_key = "PRIVATE KEY-----" in body and "-----END" not in body
        if body.startswith(('{"', '{ "')):
            kind = "j"
        elif body.endswith("Traceback (most recent call last):") and not body.startswith(" "):
            kind = "T"
        else:
            kind = (known.lastgroup if (known := _KIND.match(body, 0, 1000)) else None) or "p"
        position = self._position(prefix)
        last = self._lines[position - 1] if position else None
        is_unrelated = kind == "p" and (last is None or last.text == last.body or last.kind == "s")
        is_padded = kind == "i" and (last is None or last.kind in _PLAIN)
        if prefix and (is_unrelated or is_padded):
            kind = "s"
        if kind == "p" and last and last.kind == "i" and _SQL_CLAUSE.match(body):
            kind = "i"
        if kind == "R":  # Ruby prints the cause of an error like another error, right below it
            place = body.partition(":in ")[0]
            if last and (last.kind, last.at) == ("f", at) and place != self._ruby_error:
                kind = "c"
            else:
                self._ruby_error = place
        self._lines.insert(position, line := _Line(kind, text, body, at))
        follows_frame = kind == "p" and last is not None and last.kind not in _PLAIN
        if prefix and (kind not in _PLAIN or follows_frame):
            self._unfinished[writer(prefix)] = line
        elif kind not in _PLAIN:  # only the first line of this traceback had a prefix
            self._unfinished.clear()


def _join_into_message(lines: list[_Line], *, is_trace: bool = False) -> Message:
    first = lines[0]
    if first.kind == "j" and (parts := unfold_json_line(first.body)):
        text, gist = parts
        _, has_more, more = text.partition("\n")
        return Message(text, gist + has_more + more, first.at, bool(has_more))
    text = first.body if first.kind in "THGPER" and is_trace else first.text
    if len(lines) > 1:
        text = "\n".join([text, *(line.body for line in lines[1:])]).strip("\n")
    return Message(text, text, first.at, is_trace)
