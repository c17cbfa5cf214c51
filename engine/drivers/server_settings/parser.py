"""Turns options and configuration files into a list of settings, each as `name` or `name=value`. The last one counts.

It uses no YAML library, because it also runs on remote hosts, which have none.
"""

import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import pairwise

UNREAD = "(unread)"  # stands for the settings of a file that can't be read
MAX_INCLUDES = 8  # within each other

Reader = Callable[[str], str | None]  # returns the text of a file; None if it can't be read

_FILE = re.compile(r"(?i)(?:-[\w.-]+=)?([^=]+\.(?:conf|cfg|cnf|ya?ml|properties))")
_NAME = r"[\w.-]+"
_KEY = rf"""["']?({_NAME})["']?(?:[ \t]*[=:]|[ \t](?![ \t]*[=:]))[ \t]*"""
_COMMENT = r"(?:#|//).*"
_OPENS_BRACES = re.compile(r"(?:^|[\s:])\{")
# Where a value without quotes ends:
_TO_SEPARATOR = r"[^\s,;{}]+"  # NATS, Redis, and everything between braces
_TO_END = r"\S.*?(?=\s*$)"  # Java's properties
_TO_COMMENT = r"[^\s#].*?(?=\s+#|\s*$)"  # YAML and INI
_UNQUOTED = {".conf": _TO_SEPARATOR, ".cfg": _TO_END, ".properties": _TO_END}


def config_files_of(words: Sequence[str], programs: Sequence[str] = ()) -> list[str]:
    """Returns the configuration files of a command: the first argument of its server, and those with a usual suffix."""
    files = []
    for before, word in pairwise(["", *words]):
        if (named := _FILE.fullmatch(word)) and before not in ("--include", "--cluster-config-file"):
            files.append(named[1])
        elif os.path.basename(before) in programs and re.fullmatch(r"[\w./][^=]*", word):
            files.append(word)
    return files


def parse_command(
    words: Sequence[str], files: Iterable[str], read: Reader, variables: Mapping[str, str] | None = None
) -> list[str]:
    """Returns the settings of the files, then the variables, then the options. Included files stand in their place."""
    variables = variables or {}

    def expand_includes(settings: Iterable[str], depth: int) -> Iterator[str]:
        for setting in settings:
            name, _, file = setting.partition("=")
            if name.lower() != "include":
                yield setting
            elif depth and (text := read(file)) is not None:
                yield from expand_includes(parse_file(file, text, variables), depth - 1)
            else:
                yield UNREAD

    return [
        *expand_includes((f"include={file}" for file in files), MAX_INCLUDES),
        *(f"{name}={value}" for name, value in variables.items()),
        *expand_includes(_parse_options(words), MAX_INCLUDES),
    ]


def parse_file(file: str, text: str, variables: Mapping[str, str] | None = None) -> Iterator[str]:
    """Yields the settings in the text of a file. An earlier setting or a variable replaces `$NAME`, as in NATS."""
    known = dict(variables or {})
    by_suffix = _UNQUOTED.get(os.path.splitext(file)[1].lower(), _TO_COMMENT)
    for line in text.splitlines():
        if bare := re.fullmatch(rf"\s*({_NAME})\s*(?:#.*)?", line):
            yield bare[1]
        unquoted = _TO_SEPARATOR if _OPENS_BRACES.search(line) else by_suffix
        pattern = rf"""{_COMMENT}|{_KEY}(?:"([^"]*)"|'([^']*)'|({unquoted}))"""
        for name, double_quoted, single_quoted, plain in re.findall(pattern, line):
            if plain.startswith("$"):
                plain = known.get(plain[1:], plain)
            if name:  # a comment has none
                known[name] = double_quoted or single_quoted or plain
                yield f"{name}={known[name]}"


def last_value(name: str, settings: Sequence[str]) -> str:
    """Returns the value of the setting with this pattern: "" for none, and UNREAD if an unread file may set it."""
    for setting in reversed(settings):
        if setting == UNREAD:
            return UNREAD
        key, _, value = setting.partition("=")
        if value and re.fullmatch(name, key, re.IGNORECASE):
            return value
    return ""


def _parse_options(words: Sequence[str]) -> Iterator[str]:
    """Yields each option with its value, also from a variable such as `ARGS=--option`, and each `name=value`."""
    for word, following in pairwise([*words, ""]):
        if option := re.fullmatch(rf"(?s)(?:{_NAME}=)?-+(\w[\w.-]*)(?:=(.*))?", word):
            name, value = option.groups()
            if value is None:
                value = "" if following.startswith("-") else following
            yield f"{name}={value}"
        elif "=" in word:
            yield word
