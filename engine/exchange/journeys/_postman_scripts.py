"""The variables that a Postman script sets, as far as its text tells. Nothing is executed."""

import re
from collections.abc import Iterator
from typing import NamedTuple

from engine.exchange.journeys._postman_numbers import sample_number
from engine.exchange.journeys.calls import UNIQUE, identifier

MAX_SCRIPT = 50_000  # characters that are read
STRING = r"""(?:"(?:[^"\\\n]|\\.)*+"|'(?:[^'\\\n]|\\.)*+'|`(?:[^`\\]|\\.)*+`)"""
_COMMENT = re.compile(rf"({STRING})|//.*|/\*(?s:.*?)(?:\*/|\Z)")
_SCOPE = r"pm\.(?:environment|collectionVariables|globals|variables)"
_STATEMENT = re.compile(
    rf"(?:{_SCOPE}\.set|postman\.set(?:Environment|Global)Variable)\(\s*(?P<variable>{STRING})\s*,"
    r"|(?:(?<![\w$.])(?P<alias>[\w$]++)|\{(?P<unpacked>[\w$\s,:]*+)\})\s*=(?![=>])"
)
_TOKEN = re.compile(rf"{STRING}|\|\||\?\?|(?s:.)")
_BODY = re.compile(r"pm\.response\.json\(\)|JSON\.parse\(\s*(?:responseBody|pm\.response\.text\(\))\s*\)")
_ACCESS = re.compile(rf"\s*(?:\??\.([A-Za-z_$][\w$]*)|(?:\?\.)?\[\s*(?:(\d+)|({STRING}))\s*\])")
_CONVERSION = re.compile(r"(?:String|Number|parseInt)\((.*)\)|(.*)\.(?:toString|trim)\(\)")
_BESIDE_BODY = {
    "header": re.compile(rf"(?:pm\.response\.headers\.get|postman\.getResponseHeader)\(\s*({STRING})\s*\)"),
    "cookie": re.compile(rf"(?:pm\.cookies\.get|postman\.getResponseCookie)\(\s*({STRING})\s*\)(?:\.value)?"),
}
_VARIABLE = re.compile(rf"(?:{_SCOPE}\.get|postman\.get(?:Environment|Global)Variable)\(\s*({STRING})\s*\)")
_TEXT = re.compile(rf"(?:{_SCOPE}\.replaceIn\(\s*)?({STRING})\s*\)?|(-?\d+(?:\.\d+)?|true|false)")
_RANDOM = re.compile(r"Date\.now|getTime\(|[rR]andom|uuid|guid")
_CHOICE = re.compile(r"\[[^\]]*[rR]andom")  # of an entry of a list
_STATUS = re.compile(
    r"(?:\.to\.have\.status\(|responseCode\.code\s*===?|response\.code\)\.to\.(?:eql|equal)\()\s*(\d{3})"
)


class Value(NamedTuple):
    """A text, in which `{{name}}` is a variable. With `keep`, the answer has the rest of it there.

    `number` is a value that it can have, where the script draws a number.
    """

    text: str = ""
    keep: str = ""
    number: str = ""


def without_comments(text: str) -> str:
    return _COMMENT.sub(lambda found: found[1] or "", text)


def expected_statuses(script: str) -> set[int]:
    return set(map(int, _STATUS.findall(without_comments(script[:MAX_SCRIPT]))))


def assignments(script: str) -> dict[str, Value | None]:
    """Returns the value of each variable that a script sets, or None where the script computes it."""
    script = without_comments(script[:MAX_SCRIPT])
    aliases: dict[str, Value | None] = {}
    found: dict[str, Value | None] = {}
    for statement in _STATEMENT.finditer(script):
        value = _parse_value(script[statement.end() : statement.end() + 500].lstrip(), aliases)
        if statement["variable"]:
            name = statement["variable"][1:-1]
            earlier = found.get(name)  # as in the other branch of an `if`
            found[name] = earlier if earlier and earlier.keep else value
        elif statement["alias"]:
            aliases[statement["alias"]] = value or aliases.get(statement["alias"])
        for field, alias in re.findall(r"([\w$]+)(?:\s*:\s*([\w$]+))?", statement["unpacked"] or ""):
            aliases[alias or field] = _apply_accessors(value, f".{field}")
    return found


def _parts(text: str, separators: tuple[str, ...]) -> Iterator[str]:
    """Yields the first expression in `text`, split at the separators outside of brackets."""
    part, depth = "", 0
    for token in (found[0] for found in _TOKEN.finditer(text)):
        if token in ("(", "[", "{"):
            depth += 1
        elif token in (")", "]", "}"):
            depth -= 1
        if depth < 0 or (depth == 0 and token in (";", ",", "\n")):
            break
        if depth == 0 and token in separators:
            yield part.strip()
            part = ""
        else:
            part += token
    yield part.strip()


def _parse_value(text: str, aliases: dict[str, Value | None]) -> Value | None:
    choices = [_parse_concatenation(choice, aliases) for choice in _parts(text, ("||", "??"))]
    paths = [one.keep for one in choices if one and one.keep and not one.text and ":" not in one.keep]
    return Value(keep=" || ".join(paths)) if len(paths) > 1 else choices[0]


def _parse_concatenation(text: str, aliases: dict[str, Value | None]) -> Value | None:
    """Parses strings joined by `+` or a template. Only the last part may come from the response."""
    if number := sample_number(text, lambda name: (alias := aliases[name] or Value()).number or alias.text):
        return Value(UNIQUE, number=number)
    terms: list[Value | None] = []
    for term in _parts(text, ("+",)):
        if term.startswith("`"):
            pieces = re.split(r"\$\{([^{}]*)\}", term[1:-1])
            terms += [
                _parse_term(piece, aliases) if i % 2 else Value(piece)
                for i, piece in enumerate(pieces)
                if piece
            ]
        else:
            terms.append(_parse_term(term, aliases))
    known = [term for term in terms if term]
    if not known or len(known) < len(terms) or any(term.keep for term in known[:-1]):
        return None
    joined = "".join(term.text for term in known)[:MAX_SCRIPT]
    return Value(joined, known[-1].keep, "" if known[1:] else known[0].number)


def _parse_term(text: str, aliases: dict[str, Value | None]) -> Value | None:
    if converted := _CONVERSION.fullmatch(text):
        text = converted[1] or converted[2] or ""
    if literal := _TEXT.fullmatch(text):
        return Value(literal[2] or re.sub(r"\\(.)", r"\1", literal[1][1:-1]))
    if variable := _VARIABLE.fullmatch(text):
        return Value(f"{{{{{variable[1][1:-1]}}}}}")
    for source, pattern in _BESIDE_BODY.items():
        if named := pattern.fullmatch(text):
            return Value(keep=f"{source}:{named[1][1:-1]}")
    if body := _BODY.match(text):
        return _apply_accessors(Value(keep="@"), text[body.end() :])
    if (alias := re.match(r"[\w$]+", text)) and aliases.get(alias[0]):
        return _apply_accessors(aliases[alias[0]], text[alias.end() :])
    return Value(UNIQUE) if _RANDOM.search(text) and not _CHOICE.search(text) else None


def _apply_accessors(value: Value | None, rest: str) -> Value | None:
    """Extends a value's path by the fields and indexes in `rest`, as in `.items[0].id`."""
    if not rest or not value:
        return value
    if value.text or not value.keep or ":" in value.keep or _ACCESS.sub("", rest):
        return None
    path = f"({value.keep})" if " || " in value.keep else value.keep
    for field, index, quoted in _ACCESS.findall(rest):
        if field == "length":
            return None
        path += f"[{index}]" if index else f".{identifier(field or quoted[1:-1])}"
    return Value(keep=path.removeprefix("@").lstrip("."))
