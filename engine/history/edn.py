"""A reader of EDN, as far as Jepsen writes it. The library on PyPI reads only about 1,700 events per second.

Keywords and symbols become texts; vectors, lists and sets become lists; a tagged value loses its tag.
"""

import math
import re
import sys
from collections.abc import Iterable, Iterator
from fractions import Fraction
from typing import Any

from engine.history.pairing import refuse_line

TOKEN = re.compile(
    r"""[\ \t,]*+(?:
    (?P<newlines>\n++)|\s|;[^\n]*+|\Z
    |(?P<skip>\#_)
    |(?P<open>\#\{|[\[({])
    |(?P<close>[\])}])
    |"(?P<text>(?:[^"\\]++|\\.)*+)"
    |(?P<character>\\(?:newline|return|space|tab|formfeed|backspace|u[0-9A-Fa-f]{4}|.))
    |(?P<tag>\#:?[A-Za-z][^\s,\[\](){}"]*|\#(?="))
    |(?P<whole>[+-]?[0-9]{1,999}+N?(?=[\s,\[\](){}";]|$))
    |(?P<word>\#<[^>\n]{0,999}+>|[^\s,\[\](){}";\\]+)
    |(?P<stray>.)
    )""",
    re.VERBOSE | re.DOTALL,
)
CLOSES = {"[": "]", "(": ")", "{": "}", "#{": "}"}
WORDS: dict[str, Any] = {
    "nil": None,
    "true": True,
    "false": False,
    "##Inf": math.inf,
    "##-Inf": -math.inf,
    "##NaN": math.nan,
}
CHARACTERS = {
    "newline": "\n",
    "return": "\r",
    "space": " ",
    "tab": "\t",
    "formfeed": "\f",
    "backspace": "\b",
}
ESCAPES = {"n": "\n", "t": "\t", "r": "\r", "b": "\b", "f": "\f"}
ESCAPE = re.compile(r"\\(u[0-9A-Fa-f]{4}|.)", re.DOTALL)
NUMBER = re.compile(r"[+-]?[0-9]")
Token = tuple[str, str, int]  # kind, text, line
Text = str | Iterable[str]  # whole, or in pieces of whole lines


def read(text: Text) -> Iterator[tuple[int, Any]]:
    """Yields the top-level values of an EDN text with their lines. Raises BadInput with the line."""
    return _values(text, transparent="")


def read_flat(text: Text) -> Iterator[tuple[int, Any]]:
    """Yields the values of an EDN text with their lines, unpacking vectors and lists however nested."""
    return _values(text, transparent="[(")


def _values(text: Text, transparent: str) -> Iterator[tuple[int, Any]]:
    tokens = _tokens([text] if isinstance(text, str) else text)
    opened: list[Token] = []  # the transparent brackets
    for token in tokens:
        kind, token_text, line = token
        if kind == "skip":
            _next_value(line, tokens)
        elif kind == "open" and token_text in transparent and len(opened) < sys.getrecursionlimit():
            opened.append(token)
        elif kind == "close" and opened:
            _check_bracket(opened.pop()[1], token)
        else:
            yield line, _value(token, tokens)
    if opened:
        refuse_line(opened[-1][2], f"{opened[-1][1]!r} is never closed")


def _tokens(pieces: Iterable[str]) -> Iterator[Token]:
    line = 1
    rest = ""  # a text in quotes that may end in the next piece
    for piece in pieces:
        text, carried, rest = rest + piece, rest, ""
        for match in TOKEN.finditer(text):
            kind = match.lastgroup
            if kind == "newlines":
                line += len(match[kind])
            elif kind == "stray":
                rest = text[match.start(kind) :]
                break
            elif kind:
                yield kind, match[kind], line
                if kind == "text":
                    line += match[kind].count("\n")
        if carried and len(rest) == len(text):
            break
    if rest:
        refuse_line(line, f"is not EDN at {rest[:20]!r}")


def _next_value(line: int, tokens: Iterator[Token]) -> Any:
    """Reads the value after a tag or `#_`."""
    if (token := next(tokens, None)) is None:
        refuse_line(line, "ends in the middle of a value; a bracket is not closed")
    return _value(token, tokens)


def _value(token: Token, tokens: Iterator[Token]) -> Any:
    kind, token_text, line = token
    if kind == "word":
        return _word(token_text, line)
    if kind == "whole":
        return int(token_text.rstrip("N"))
    if kind == "open":
        return _collection(token_text, line, tokens)
    if kind == "text":
        return _unescape(token_text) if "\\" in token_text else token_text
    if kind == "tag":
        return _next_value(line, tokens)
    if kind == "character":
        name = token_text[1:]
        return CHARACTERS.get(name) or (_unescape(token_text) if len(name) == 5 else name)
    if kind == "skip":
        _next_value(line, tokens)
        return _next_value(line, tokens)
    refuse_line(line, f"{token_text!r} has no matching opening bracket")


def _collection(opened: str, line: int, tokens: Iterator[Token]) -> Any:
    items: list[Any] = []
    for token in tokens:
        kind = token[0]
        if kind == "close":
            _check_bracket(opened, token)
            return items if opened != "{" else _mapping(items, line)
        if kind == "skip":
            _next_value(line, tokens)
        else:
            items.append(_value(token, tokens))
    refuse_line(line, f"{opened!r} is never closed")


def _check_bracket(opened: str, token: Token) -> None:
    _, closed, line = token
    if closed != CLOSES[opened]:
        refuse_line(line, f"{closed!r} closes {opened!r}")


def _mapping(items: list[Any], line: int) -> dict[Any, Any]:
    if len(items) % 2:
        refuse_line(line, "a map has a key without a value")
    keys = [item if not isinstance(item, list | dict) else repr(item) for item in items[::2]]
    return dict(zip(keys, items[1::2], strict=True))


def _word(word: str, line: int) -> Any:
    if word == ":":
        refuse_line(line, "is not EDN: a colon without a name; is it JSON?")
    if word[0] == ":":
        return word[1:]
    if word in WORDS:
        return WORDS[word]
    if word.startswith("0x"):
        return word
    if NUMBER.match(word):
        try:
            return float(Fraction(word)) if "/" in word else float(word.rstrip("M"))
        except (ValueError, ArithmeticError):
            refuse_line(line, f"{word[:40]!r} is not a number")
    return word


def plain_text(value: Any) -> str:
    """Returns an error, which may be a list of several, as one text."""
    return " ".join(map(plain_text, value)) if isinstance(value, list) else str(value)


def _unescape(text: str) -> str:
    """Decodes the escapes in a text. Java writes a character beyond 16 bits as two escapes."""
    return ESCAPE.sub(_decode_escape, text).encode("utf-16", "surrogatepass").decode("utf-16", "replace")


def _decode_escape(match: "re.Match[str]") -> str:
    name = match.group(1)
    return chr(int(name[1:], 16)) if len(name) == 5 else ESCAPES.get(name, name)
