"""Where a request has secrets that the name of their field does not give away."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from engine.secrets import shapes
from engine.secrets.names import is_password

LOGIN_METHOD = re.compile(r"log_?[io]n|sign_?in|authenticate|(^|[._])auth$", re.IGNORECASE)
_ARGUMENT = re.compile(r"(\w{1,64})\s{0,9}:\s{0,9}\$(\w+)")  # of GraphQL, given by a variable
_NO_VALUE = re.compile(r"\$\w+[),]*|(String|ID)[!),]*")  # a variable of GraphQL, or its type
_QUOTED = re.compile(r"""(?<![\w.-])([\w.-]{1,64})\\?["']?\s{0,9}[:=]\s{0,9}"((?:[^"\\]|\\.)+)\"""")
_ELEMENT = re.compile(r"<(?:\w+:)?([\w.-]{1,64})(?:\s[^<>]{0,400})?>(<!\[CDATA\[.{1,999}?\]\]>|[^<]+)")
_MEMBER = re.compile(r"<name>([^<]{1,64})</name>\s*<value>\s*(?:<string>)?([^<]+)")  # of XML-RPC
_METHOD = re.compile(r"<methodName>([^<]*)<")
_PARAMETER = re.compile(r"<(?:string|value)>([^<\s][^<]*)<")


def implied_fields(fields: Mapping[Any, Any]) -> set[str]:
    """Returns the keys that a neighbor shows to be secret, such as `value` beside `"name": "password"`."""
    found = set()
    if any(is_password(str(fields.get(key, ""))) for key in ("name", "key", "type", "field", "id")):
        found.add("value")
    if LOGIN_METHOD.search(str(fields.get("method", ""))):  # the arguments of a remote login have no names
        found |= {key for key in ("params", "args") if isinstance(fields.get(key), list)}
    arguments = _ARGUMENT.findall(query) if isinstance(query := fields.get("query"), str) else ()
    if any(is_password(name) and not is_password(variable) for name, variable in arguments):
        found.add("variables")
    return found


def field_spans(text: str, filled: Sequence[tuple[int, int]]) -> Iterator[tuple[int, int]]:
    """Yields the spans of secrets in a request's body, in order and without overlaps. None touches a span that is
    `filled`.
    """
    blank = text
    for start, end in filled:
        blank = blank[:start] + "x" * (end - start) + blank[end:]
    found = [*shapes.spans(blank)]
    for pattern in (_QUOTED, _ELEMENT, _MEMBER):
        found += [one.span(2) for one in pattern.finditer(blank) if is_password(one[1]) and one[2].strip()]
    if (method := _METHOD.search(blank)) and LOGIN_METHOD.search(method[1]):
        found += [one.span(1) for one in _PARAMETER.finditer(blank)]
    done = 0
    for start, end in sorted(found, key=lambda span: (span[0], -span[1])):
        is_free = all(end <= left or right <= start for left, right in filled)
        if is_free and end > done and not _NO_VALUE.fullmatch(text, start, end):
            yield max(start, done), end
            done = end
