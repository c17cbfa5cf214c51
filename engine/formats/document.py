"""Documents that people write, as YAML or JSON. Of YAML, the line of each part is kept, so that errors can say where."""

import json
import re
from typing import IO, Any

import yaml

from engine.errors import BadInput, Problem

Lines = dict[str, int]
MAX_CHARACTERS = 1_000_000  # also with each alias counted as all that it stands for
MAX_PARTS = 20_000  # values of a document, with each alias counted as all that it stands for
MAX_DEPTH = 30  # lists and mappings within one another
_MAX_PATH = 300  # characters that are kept of the path of a part
_TEXT_PATHS = ("name", "seed")
_SECRET_KEYS = ("password", "passphrase", "token", "statistics_login", "manager_login")
_TEXT = "tag:yaml.org,2002:str"
_NOT_TEXTS = tuple(f"tag:yaml.org,2002:{name}" for name in ("int", "float", "bool"))


class _Loader(getattr(yaml, "CSafeLoader", yaml.SafeLoader)):  # type: ignore[misc]  # one of two known classes
    """Dates stay texts, as in JSON."""

    yaml_implicit_resolvers = {
        first: [(tag, pattern) for tag, pattern in resolvers if not tag.endswith(":timestamp")]
        for first, resolvers in yaml.SafeLoader.yaml_implicit_resolvers.items()
    }


def read_text(file: IO[bytes], name: str) -> str:
    """Returns the file's text with Unix line ends. Raises BadInput, and never reads a large file whole."""
    most = 4 * (MAX_CHARACTERS + 1)  # bytes, in any encoding
    data = file.read(most + 1)
    try:
        text = data.decode(json.detect_encoding(data), "strict" if len(data) <= most else "replace")
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        raise BadInput([Problem(name, "is not a text file in UTF-8. Save it as UTF-8.", line)]) from None
    if len(text) > MAX_CHARACTERS:
        raise BadInput([Problem(name, f"has more than {MAX_CHARACTERS:,} characters, which is the limit.")])
    return text.replace("\r\n", "\n").replace("\r", "\n")


def load(text: str) -> tuple[Any, Lines]:
    """Parses YAML or JSON, and returns it with the line of each path (`faults.0.kill` -> 7).

    Lines are counted from 1. Raises BadInput.
    """
    if len(text) > MAX_CHARACTERS:
        raise _bad_input(f"the document has {len(text):,} characters; at most {MAX_CHARACTERS:,} are read")
    lines: Lines = {}
    try:
        _check_expanded_size(text)
        loader = _Loader(text)
        node = loader.get_single_node()
        if node is None:
            raise _bad_input("the document is empty", 1)
        _record_lines(node, "", lines)
        data = loader.construct_document(node)
    except yaml.MarkedYAMLError as error:
        if text.lstrip().startswith("{"):  # JSON may be indented by tabs
            return load_json(text), {}
        mark = error.problem_mark
        problem = str(error.problem)
        if "for the tag" in problem or "undefined alias" in problem:
            # The parser's words would repeat a password such as !abc.
            problem = "unknown tag or alias. Put a value that begins with ! or * in quotes."
        raise _bad_input(f"this is not YAML: {problem}", mark.line + 1 if mark else None) from None
    except (yaml.YAMLError, UnicodeError):
        raise _bad_input(
            "this is not YAML: it has control characters or invalid Unicode. Remove them."
        ) from None
    except (LookupError, AttributeError, ValueError, TypeError, RecursionError):  # as for `!!bool maybe`
        raise _bad_input(
            "this is not YAML: a number, date or tagged value is not valid. Put it in quotes."
        ) from None
    _check_types(data)
    check_size(data)
    return data, lines


def load_large(text: str, parts: int) -> Any:
    """Parses YAML that a program wrote, with up to `parts` values of any type. Raises BadInput."""
    try:
        _check_expanded_size(text, parts)
        return _Loader(text).get_single_data()
    except (yaml.YAMLError, LookupError, AttributeError, ValueError, TypeError) as error:
        mark = getattr(error, "problem_mark", None)
        raise _bad_input("this is not YAML", mark.line + 1 if mark else None) from None


def load_json(text: str | bytes) -> Any:
    """Parses JSON. Raises BadInput if it is invalid, or has values that no database stores."""
    import orjson  # not above: bare remote hosts have none

    try:
        data = orjson.loads(text)  # refuses halves of surrogate pairs
    except orjson.JSONDecodeError as error:
        raise _bad_input(f"this is not JSON: {error}") from None
    _check_types(data)
    json.loads(
        text, object_pairs_hook=_dict_without_conflicts
    )  # orjson keeps the last value of a repeated key
    return data


def _dict_without_conflicts(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """Returns the pairs as a dict. Raises BadInput if a key has two different values."""
    result: dict[str, Any] = {}
    for key, value in pairs:
        if result.setdefault(key, value) != value:
            raise _bad_input(f"The key {key[:100]!r} has two values. Keep one of them.")
    return result


def check_depth(data: Any) -> None:
    """Raises BadInput for a document that nests too deeply, as one that was joined from several may."""
    level = [data]
    for _ in range(MAX_DEPTH + 1):
        nested = (value for value in level if isinstance(value, dict | list))
        level = [part for value in nested for part in (value.values() if isinstance(value, dict) else value)]
    if level:
        raise _bad_input(f"lists and mappings are nested more than {MAX_DEPTH} deep")


def check_size(data: Any) -> None:
    """Raises BadInput for a document with too many parts, or too much text, wherever it comes from."""
    waiting, characters = [data], 0
    for value in waiting:
        if isinstance(value, dict):
            waiting += (*value, *value.values())
        elif isinstance(value, list):
            waiting += value
        elif isinstance(value, str):
            characters += len(value)
        if len(waiting) > MAX_PARTS:
            raise _bad_input(f"the document has more than {MAX_PARTS:,} parts")
    if characters > MAX_CHARACTERS:
        raise _bad_input(
            f"the document has more than {MAX_CHARACTERS:,} characters after its aliases are expanded"
        )


def _check_expanded_size(text: str, most: int = MAX_PARTS) -> None:
    """Raises BadInput if the YAML would be too large or too deep once its aliases are expanded.

    It builds nothing, since a text like `[&a [x, x], &b [*a, *a], …]` grows exponentially.
    """
    sizes: dict[str, tuple[int, int]] = {}  # of what has an anchor: its parts, and its depth
    around: list[tuple[str | None, int, int]] = []  # the open lists and mappings, as far as they were read
    for event in yaml.parse(text, Loader=_Loader):
        line = event.start_mark.line + 1
        anchor: str | None = getattr(event, "anchor", None)
        if isinstance(event, yaml.CollectionStartEvent):
            around.append((anchor, 1, 1))
            parts, depth = 0, 0
        elif isinstance(event, yaml.CollectionEndEvent):
            anchor, parts, depth = around.pop()
        elif isinstance(event, yaml.AliasEvent):
            if any(anchor == name for name, _, _ in around):
                raise _bad_input(f"the alias *{anchor} refers to itself", line)
            parts, depth = sizes.get(str(anchor), (1, 0))
        elif isinstance(event, yaml.ScalarEvent):
            parts, depth = 1, 0
            if "\0" in event.value:
                raise _bad_input("a value contains a NUL character, which is not allowed", line)
        else:
            continue
        if len(around) + depth > MAX_DEPTH:
            raise _bad_input(f"lists and mappings are nested more than {MAX_DEPTH} deep", line)
        if anchor and parts:
            sizes[anchor] = parts, depth
        if around and parts:
            name, before, deepest = around[-1]
            around[-1] = name, before + parts, max(deepest, depth + 1)
            if before + parts > most:
                raise _bad_input(
                    f"the document has more than {most:,} parts after its aliases are expanded", line
                )


def _check_types(data: Any) -> None:
    """Raises BadInput for values that JSON and the database can't hold."""
    waiting, depth = [data], 0
    while waiting:
        if (depth := depth + 1) > MAX_DEPTH + 1:
            raise _bad_input(f"lists and mappings are nested more than {MAX_DEPTH} deep")
        inner: list[Any] = []
        for value in waiting:
            if isinstance(value, dict):
                inner += (*value, *value.values())
            elif isinstance(value, list):
                inner += value
            elif isinstance(value, str):
                if "\0" in value:
                    raise _bad_input("a value contains a NUL character, which is not allowed")
            elif value is not None and not (isinstance(value, int | float) and abs(value) < 2**63):
                raise _bad_input(f"{value!r} is neither a string nor a number")
        waiting = inner


def _bad_input(message: str, line: int | None = None) -> BadInput:
    return BadInput([Problem("", message[:300], line)])


def _record_lines(node: yaml.Node, path: str, lines: Lines) -> None:
    """Records the line of each path, refuses repeated keys, and keeps names and secrets as strings."""
    if path not in lines:
        lines[path] = node.start_mark.line + 1
    if isinstance(node, yaml.ScalarNode):
        if node.tag in _NOT_TEXTS and (path in _TEXT_PATHS or ":" in node.value):
            node.tag = _TEXT  # as numbers, the seed 0123 would become 83, and 22:22 would become 1342
    elif isinstance(node, yaml.MappingNode):
        seen = set()
        for key, value in node.value:
            if not isinstance(key, yaml.ScalarNode):
                raise _bad_input(
                    "a key must be a string. Put a value that begins with { or [ in quotes.", lines[path]
                )
            _record_lines(key, path, lines)
            place = f"{path}.{key.value[:_MAX_PATH]}"[:_MAX_PATH] if path else key.value[:_MAX_PATH]
            lines[place] = key.start_mark.line + 1
            if key.value in seen:
                raise BadInput([Problem(place, "is written twice; remove one of them", lines[place])])
            seen.add(key.value)
            if key.value in _SECRET_KEYS and value.tag in _NOT_TEXTS:
                value.tag = _TEXT  # as a number, the password 012345 would become 5349
            _record_lines(value, place, lines)
    elif isinstance(node, yaml.SequenceNode):
        for i, item in enumerate(node.value):
            place = f"{path}.{i}" if path else str(i)
            lines[place] = item.start_mark.line + 1
            _record_lines(item, place, lines)


def dump(data: Any) -> str:
    options: dict[str, Any] = {"sort_keys": False, "default_flow_style": None, "width": 100}
    text: str = yaml.safe_dump(data, allow_unicode=True, **options)
    # PyYAML writes U+0085 as it is, and reads it as a line break. A command can't print overrides of direction.
    needs_escapes = re.search(r"[\x85\u202a-\u202e\u2066-\u2069]", text)
    return str(yaml.safe_dump(data, **options)) if needs_escapes else text


def line_of(lines: Lines, where: str) -> int | None:
    """Returns the line of the path `where`, or of the nearest part around it."""
    while where and where not in lines:
        where = where.rpartition(".")[0]
    return lines.get(where) if where in lines and lines else None
