"""The labels that an expected alert must have, as a mapping and as one line: `severity=page, team="a, b"`."""

import json
import re
from collections.abc import Mapping

MAX_LENGTH = 200  # characters of a name or a value
_QUOTED = r""""(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|`[^`]*`"""
_BARE = r"""(?![\s'`\u2018-\u201f])[^,"=]*?"""  # begins with no quote, nor with a typographic one
_PAIR = re.compile(rf"""\s*([^\s=,"'`!~{{}}]+)\s*=(?!~)\s*({_QUOTED}|{_BARE})\s*(?:,|$)""")
_EXAMPLE = "Write them like severity=page, team=shop."


def read(given: object) -> dict[str, str]:
    """Returns the labels in a mapping or a line, with or without braces. Raises ValueError."""
    pairs = _parse_line(given) if isinstance(given, str) else given
    if not isinstance(pairs, Mapping):
        raise ValueError(f"Invalid labels. {_EXAMPLE}")
    for name, value in pairs.items():
        if isinstance(value, bool | list | dict | None) or not str(value):
            raise ValueError(f"The label {name} needs a string value. Put the value in quotes.")
        if max(len(str(name)), len(str(value))) > MAX_LENGTH or not f"{name}{value}".isprintable():
            raise ValueError(f"A label must have at most {MAX_LENGTH} printable characters. Shorten it.")
    return {str(name): str(value) for name, value in pairs.items()}


def _parse_line(line: str) -> dict[str, str]:
    rest, pairs = line.strip(), {}
    if rest.startswith("{") and rest.endswith("}"):
        rest = rest[1:-1].strip()
    while rest:
        if not (pair := _PAIR.match(rest)):
            raise ValueError(
                f"Can't read {rest!r}: only = is supported, and a quoted value needs straight quotes at both ends. {_EXAMPLE}"
            )
        name, value = pair.groups()
        pairs[name], rest = _strip_quotes(value), rest[pair.end() :]
    return pairs


def _strip_quotes(value: str) -> str:
    if value.startswith("'"):
        return re.sub(r"\\(['\\])", r"\1", value[1:-1])
    if value.startswith("`"):
        return value[1:-1]
    return str(json.loads(value)) if value.startswith('"') else value


def line(labels: Mapping[str, object]) -> str:
    """Returns the labels as one line that `read` accepts, such as `severity=page, team=shop`."""

    def quote_if_needed(value: str) -> str:
        return value if re.fullmatch(r"[\w.:/-]+", value) else json.dumps(value, ensure_ascii=False)

    return ", ".join(f"{name}={quote_if_needed(str(value))}" for name, value in labels.items())
