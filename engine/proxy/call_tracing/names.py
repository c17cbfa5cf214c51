"""What all protocols share: the name of an exchange, and the removal of values from paths, keys and SQL."""

import re
from collections.abc import Callable, Iterable
from typing import NamedTuple

ANY = "?"
MAX_PARTS = 3  # commands or statements of one exchange that its name lists
MAX_NAME = 120  # characters
MAX_SQL = 16_384  # characters that are read of a statement
ENCRYPTED, COMPRESSED = "encrypted", "compressed"  # why an exchange can't be read

Rewrite = Callable[[bytes], bytes]

_WORD = re.compile(
    r"[._]?[A-Za-z][a-z]{0,19}(?:(?:[._-][A-Za-z]|[A-Z][a-z])[a-z]{1,19}){0,3}|v\d{1,2}(?:\.\d)?|oauth2"
)
_LITERAL = re.compile(
    r"""[Ee]'(?:[^'\\]|\\.|'')*'?|'(?:[^'\\]|\\.|'')*'?|/\*.*?(?:\*/|\Z)|--[^\n]*|(\$\w*\$).*?(?:\1|\Z)""",
    re.DOTALL,
)
_TABLE = r"""\s+(?:ONLY\s+)?(?:[`"]?\w+[`"]?\.)?[`"]?([A-Za-z_]\w{0,62})"""
_WRITE = re.compile(
    r"\b(?:(INSERT|REPLACE|MERGE)(?:\s+(?:IGNORE|LOW_PRIORITY))*\s+INTO|(DELETE)\s+FROM|(UPDATE)(?:\s+IGNORE)?)"
    + _TABLE,
    re.IGNORECASE,
)
_FROM = re.compile(r"\bFROM" + _TABLE, re.IGNORECASE)
_VERB = re.compile(r"[\s(]*([A-Za-z]{2,12})\b")
_PREPOSITIONS = {"INSERT": " INTO", "REPLACE": " INTO", "MERGE": " INTO", "DELETE": " FROM", "UPDATE": ""}
_LOCK_CLAUSE = re.compile(r"\b(?:FOR(?:\s+NO\s+KEY)?|DO|KEY)\s+UPDATE\b", re.IGNORECASE)
# These hardly ever fail.
TRANSACTION = (
    "BEGIN",
    "START",
    "ROLLBACK",
    "ABORT",
    "SAVEPOINT",
    "RELEASE",
    "SET",
    "RESET",
    "DISCARD",
    "DEALLOCATE",
)


class Refusal(NamedTuple):
    """The protocol's own error for one exchange."""

    reply: bytes = b""  # for the caller
    closes: bool = True  # the connection ends, since the server's state would differ from the caller's
    instead: bytes = b""  # for the server, which then answers with an error itself
    answers: Rewrite | None = None  # applies to all later data of the server
    requests: Rewrite | None = None  # applies to all later data of the caller


class Named(NamedTuple):
    """What is known of an exchange. `name` is empty if its bytes are unreadable. Without a `refusal`, no server error is
    injected.
    """

    name: str = ""
    protocol: str = ""
    writes: bool = False
    refusal: Refusal | None = None
    unread: str = ""  # ENCRYPTED or COMPRESSED
    former: str = ""  # its name in release 0.3.0, which experiments may still have


def without_values(text: str, separators: str) -> str:
    """Replaces each part that is not a plain word by `?`, so `session:8f3a` becomes `session:?`."""
    parts = re.split(f"([{separators}]+)", text[: 4 * MAX_NAME])
    kept = "".join(
        part if i % 2 or not part or _WORD.fullmatch(part) else ANY for i, part in enumerate(parts)
    )
    return kept[:MAX_NAME]


def of_request(method: str, target: str) -> Named:
    """Names an HTTP/1 or HTTP/2 request by its method and path, without values, query and host."""
    path = re.sub(r"^\w+://[^/]*", "", re.split("[?#;]", target, maxsplit=1)[0])
    return Named(
        f"{method[:12]} {without_values(path, '/') or '/'}", "http", method not in ("GET", "HEAD", "OPTIONS")
    )


def of_sql(sql: str) -> list[tuple[str, bool]]:
    """Returns the name of each statement, and whether it writes."""
    statements = _LOCK_CLAUSE.sub(" ", _LITERAL.sub(" ", sql[:MAX_SQL])).split(";")
    return [_name_statement(verb[1].upper(), text) for text in statements if (verb := _VERB.match(text))]


def before_failure(sql: bytes) -> bytes:
    """Returns the statements before the first one that can fail: `BEGIN;` for `BEGIN; INSERT …`."""
    text, at = _LITERAL.sub(lambda found: " " * len(found[0]), sql[:MAX_SQL].decode("latin-1")), 0
    for statement in text.split(";")[:-1]:
        if (verb := _VERB.match(statement)) and verb[1].upper() not in TRANSACTION:
            break
        at += len(statement) + 1
    return sql[:at]


def _name_statement(verb: str, text: str) -> tuple[str, bool]:
    if verb in (*_PREPOSITIONS, "WITH") and (writes := _WRITE.findall(text)):
        *verbs, table = writes[-1] if verb == "WITH" else writes[0]
        verb = "".join(verbs).upper()
        return f"{verb}{_PREPOSITIONS[verb]} {_table(table)}", True
    if verb in ("SELECT", "WITH"):
        source = _FROM.search(text)
        return f"SELECT … FROM {_table(source[1])}" if source else "SELECT", False
    return verb, verb in (*_PREPOSITIONS, "COMMIT", "END", "CALL")


def _table(name: str) -> str:
    """Replaces long numbers in a table's name, as those of partitions and tenants, by `?`."""
    return re.sub(r"\d{3,}", ANY, name)


def join_names(names: Iterable[str]) -> str:
    different = list(dict.fromkeys(names))
    if len(different) > MAX_PARTS:
        different = [*different[:MAX_PARTS], "…"]
    return "; ".join(different)[:MAX_NAME]
