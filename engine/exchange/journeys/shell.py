"""The commands of a pasted shell script, split into words as bash or cmd would. Nothing is executed.

`shlex` knows neither `$'…'` nor cmd's carets, which are what browsers write.
"""

import re
from dataclasses import dataclass, field

from engine.errors import BadInput, Problem
from engine.exchange.journeys.calls import UNIQUE

MAX_DEPTH = 5  # command substitutions within one another
_CMD = re.compile(r'\^[ \t]*\n|\s\^"|"\{""|^set "?\w+=', re.MULTILINE)
_PROMPT = re.compile(
    r"^[ \t]*(?:\$|%|PS [^>\n]*>|[A-Z]:\\[^>\n]*>) ?(?=(?:grp)?curl|\w+=|export )", re.MULTILINE
)
# A line that begins with an option continues the one before, which lost its backslash.
_SPACE = re.compile(r"(?:[^\S\n]|[\\`][^\S\n]*\n|\n(?=[^\S\n]*--?[A-Za-z]))+")
_SEPARATOR = re.compile(r"&&|\|\||[|;\n]|&(?=\s|$)")
_REDIRECTION = re.compile(r"[\d&]?>>?(?:&\d|[ \t]*[^\s;|)]+)")
_HERE = re.compile(r"<<-?[ \t]*(['\"]?)(\w+)\1")
_ASSIGNMENT = re.compile(r"([A-Za-z_]\w*)=(.*)", re.DOTALL)
_EXPANSION = re.compile(r"\$(?:([A-Za-z_]\w*)|\{(\w+)(?::?[-=]([^}]*))?\})")
_PLAIN = re.compile(r"[^\s'\"\\$;|&)`“‘]+")
_ANSI_TEXT = re.compile(r"\$'((?:[^'\\]|\\.)*)'", re.DOTALL)
_ANSI_ESCAPE = re.compile(
    r"((?:\\x[0-9a-fA-F]{2})+)|\\(?:u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|([0-7]{1,3})|(.))"
)
_ESCAPED = {"n": "\n", "r": "\r", "t": "\t", "\\": "\\", "'": "'", '"': '"'}
_CLOSING = {"'": "'", "‘": "’", "“": "”"}  # word processors and wikis curl the quotes
_UNIQUE_PROGRAMS = ("uuidgen", "date", "openssl", "mktemp")


@dataclass
class Command:
    """`into` is the variable that gets its output, `piped` the command that does, and `input` its here-document."""

    line: int
    words: list[str] = field(default_factory=list)
    into: str = ""
    piped: "Command | None" = None
    input: str | None = None


def commands(text: str) -> list[Command]:
    """Splits a script into commands. Its own variables are filled in, others become `{{NAME}}`. Raises BadInput."""
    text = _PROMPT.sub("", text.replace("\r\n", "\n").replace("\r", "\n"))
    shell = _Cmd(text) if _CMD.search(text) and not re.search(r"\s\$?'|\\\n", text[:200]) else _Bash(text)
    shell.script()
    return shell.found


class _Shell:
    def __init__(self, text: str) -> None:
        self.text, self.at = text, 0
        self.found: list[Command] = []
        self.variables = {"RANDOM": UNIQUE}
        self._counted = 0, 1

    @property
    def line(self) -> int:
        at, line = self._counted
        self._counted = self.at, line + self.text.count("\n", at, self.at)
        return self._counted[1]

    def take(self, pattern: re.Pattern[str]) -> re.Match[str] | None:
        if match := pattern.match(self.text, self.at):
            self.at = match.end()
        return match

    def next_is(self, characters: str | tuple[str, ...]) -> bool:
        return self.text.startswith(characters, self.at)

    def unclosed_error(self, what: str, line: int) -> BadInput:
        return BadInput([Problem("", f"{what} is not closed. Paste the whole command.", line)])

    def variable(self, name: str, default: str | None = None) -> str:
        return self.variables.get(name, f"{{{{{name}}}}}" if default is None else default)

    def word(self, command: Command, depth: int) -> None:
        """Adds the next word to the command."""
        raise NotImplementedError

    def script(self, depth: int = 0) -> None:
        """Reads commands up to the end of the text, or of the substitution."""
        command, source = Command(self.line), None
        while True:
            self.take(_SPACE)
            over = self.at >= len(self.text) or (depth > 0 and self.next_is(")"))
            separator = None if over else self.take(_SEPARATOR)
            if not over and not separator:
                self.word(command, depth)
                continue
            if command.words:
                self.finish(command, source)
                source = (source or command) if separator and separator[0] == "|" else None
            if over:
                return
            command = Command(self.line)

    def finish(self, command: Command, source: Command | None) -> None:
        words = command.words[1:] if command.words[0] in ("export", "set") else command.words
        while words and (assignment := _ASSIGNMENT.fullmatch(words[0])):
            self.variables[assignment[1]], words = assignment[2], words[1:]
            command.words = words
        if source:
            source.piped = source.piped or command
            command.input = " ".join(source.words[1:]) if source.words[0] == "echo" else source.input
        if command.words:
            self.found.append(command)


class _Bash(_Shell):
    def word(self, command: Command, depth: int) -> None:
        if self.next_is("#"):
            self.take(re.compile(".*"))
        elif here := self.take(_HERE):
            command.input = self._here_document(here[2], quoted=bool(here[1]))
        elif not self.take(_REDIRECTION):
            command.words.append(self._word(depth))

    def _here_document(self, name: str, *, quoted: bool) -> str:
        """Returns a here-document and removes it from the script. Its line breaks stay, for line numbers."""
        found = re.compile(rf"\n(.*?)\n[ \t]*{name}[ \t]*$", re.DOTALL | re.MULTILINE).search(
            self.text, self.at
        )
        if not found:
            raise self.unclosed_error(f"<<{name}", self.line)
        self.text = self.text[: found.start()] + "\n" * found[0].count("\n") + self.text[found.end() :]
        return found[1] if quoted else _EXPANSION.sub(self._expand_variable, found[1])

    def _expand_variable(self, match: re.Match[str]) -> str:
        return self.variable(match[1] or match[2], match[3])

    def _word(self, depth: int) -> str:
        parts: list[str] = []
        while self.at < len(self.text):
            character = self.text[self.at]
            if plain := self.take(_PLAIN):
                parts.append(plain[0])
            elif (
                _SPACE.match(self.text, self.at)
                or _SEPARATOR.match(self.text, self.at)
                or (character == ")" and depth)
            ):
                break
            elif character in _CLOSING:
                parts.append(self._read_literal(_CLOSING[character]))
            elif character == '"':
                parts.append(self._read_double_quoted(parts, depth))
            elif self.next_is("$'"):
                parts.append(self._read_ansi_quoted())
            elif character == "$":
                parts.append(self._read_substitution(parts, depth))
            else:
                self.at += 2 if character == "\\" else 1
                parts.append(self.text[self.at - 1 : self.at])
        return "".join(parts)

    def _read_literal(self, closing: str) -> str:
        start, end = self.at + 1, self.text.find(closing, self.at + 1)
        if end < 0:
            raise self.unclosed_error("A quote", self.line)
        self.at = end + 1
        return self.text[start:end]

    def _read_double_quoted(self, before: list[str], depth: int) -> str:
        line, parts = self.line, []
        self.at += 1
        while not self.next_is('"'):
            if self.at >= len(self.text):
                raise self.unclosed_error("A quote", line)
            if self.next_is("$"):
                parts.append(self._read_substitution(before, depth))
            elif escape := self.take(re.compile(r'\\([$`"\\\n])')):
                parts.append(escape[1].strip("\n"))
            elif plain := self.take(re.compile(r'.[^"\\$]*', re.DOTALL)):
                parts.append(plain[0])
        self.at += 1
        return "".join(parts)

    def _read_ansi_quoted(self) -> str:
        if not (quoted := self.take(_ANSI_TEXT)):
            raise self.unclosed_error("A quote", self.line)
        text = _ANSI_ESCAPE.sub(_decode_escape, quoted[1])
        return text.encode("utf-16", "surrogatepass").decode("utf-16", "replace")  # joins \ud83d\ude05

    def _read_substitution(self, before: list[str], depth: int) -> str:
        if expansion := self.take(_EXPANSION):
            return self._expand_variable(expansion)
        if not self.next_is("$("):
            self.at += 1
            return "$"
        line, first = self.line, len(self.found)
        if depth >= MAX_DEPTH:
            raise BadInput(
                [Problem("", f"$( is nested more than {MAX_DEPTH} deep. Simplify the command.", line)]
            )
        self.at += 2
        self.script(depth + 1)
        if not self.next_is(")"):
            raise self.unclosed_error("$(", line)
        self.at += 1
        inner = self.found[first:]
        if inner and inner[0].words[0] in _UNIQUE_PROGRAMS:
            del self.found[first:]
            return UNIQUE
        assigned = _ASSIGNMENT.fullmatch("".join(before))
        name = assigned[1] if assigned else f"value{first + 1}"
        for command in inner:
            command.into = command.into or name
        return f"{{{{{name}}}}}"


def _decode_escape(match: re.Match[str]) -> str:
    data, short, long, octal, other = match.groups()
    if data:
        raw = bytes.fromhex(data.replace("\\x", ""))
        try:
            return raw.decode()
        except UnicodeDecodeError:  # Firefox writes é as \xe9
            return raw.decode("latin-1")
    if other:
        return _ESCAPED.get(other, match[0])
    return chr(int(octal, 8) if octal else min(int(short or long, 16), 0x10FFFF))


class _Cmd(_Shell):
    """Reads what the writer meant, also where cmd would split a quoted text at `&`."""

    _PIECE = re.compile(r'\^[ \t]*\n\n?|(?:\^?\\)+(?:\^?")?|""|\^.|%([A-Za-z_]\w{2,})%|.', re.DOTALL)

    def word(self, command: Command, depth: int) -> None:
        if not command.words and self.take(re.compile(r"(?i:rem\b|::|@echo\b).*")):
            return
        if self.take(re.compile(r"\^[ \t]*\n")) or self.take(_REDIRECTION):
            return
        line, parts, quote = self.line, [], ""
        while quote or not self._ends_word():
            if not (piece := self.take(self._PIECE)):
                raise self.unclosed_error("A quote", line)
            text = piece[0]
            if piece[1]:
                parts.append(self.variable(piece[1]))
            elif text.startswith("^") and text.endswith("\n"):
                parts.append("\n" if text.endswith("\n\n") else "")
            elif text == '""':
                parts.append('"' if quote else "")
            elif "\\" in text:
                slashes, closes = text.count("\\"), text.endswith('"')
                # Browsers double every backslash, though Windows halves only those before a quote.
                parts.append(
                    "\\" * (slashes // 2 if closes or (quote == '^"' and slashes % 2 == 0) else slashes)
                )
                if closes and slashes % 2:
                    parts.append('"')
                elif closes:
                    quote = "" if quote else '"'
            elif text == '"' or (text == '^"' and quote != '"'):
                quote = "" if quote else text
            elif text == '^"':
                parts.append("^")
                quote = ""
            else:
                parts.append(text if quote == '"' else text[-1])
        command.words.append("".join(parts))

    def _ends_word(self) -> bool:
        ends = _SPACE.match(self.text, self.at) or _SEPARATOR.match(self.text, self.at)
        return self.at >= len(self.text) or bool(ends)
