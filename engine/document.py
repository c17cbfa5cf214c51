"""Documents that people write, as YAML or JSON. Of YAML, the line of each part is kept, so that errors can say where."""

from typing import Any

import yaml

from engine.errors import BadInput, Problem

Lines = dict[str, int]
MAX_CHARACTERS = 1_000_000
MAX_PARTS = 20_000  # values of a document, with each alias counted as all that it stands for
MAX_DEPTH = 30  # lists and mappings within one another
_SECRET_KEYS = ("password", "passphrase", "token", "statistics_login")
_TEXT = "tag:yaml.org,2002:str"
_NOT_TEXTS = tuple(f"tag:yaml.org,2002:{name}" for name in ("int", "float", "bool"))


class _Loader(getattr(yaml, "CSafeLoader", yaml.SafeLoader)):  # type: ignore[misc]  # one of two known classes
    """Dates stay texts, as in JSON."""

    yaml_implicit_resolvers = {
        first: [(tag, pattern) for tag, pattern in resolvers if not tag.endswith(":timestamp")]
        for first, resolvers in yaml.SafeLoader.yaml_implicit_resolvers.items()
    }


def load(text: str) -> tuple[Any, Lines]:
    """The document, and the line of each path in it (`faults.0.kill` -> 7, counted from 1). Raises BadInput."""
    if len(text) > MAX_CHARACTERS:
        raise _refusal(f"the document has {len(text):,} characters; at most {MAX_CHARACTERS:,} are read")
    lines: Lines = {}
    try:
        _measure(text)
        loader = _Loader(text)
        node = loader.get_single_node()
        if node is None:
            raise _refusal("the document is empty", 1)
        _walk(node, "", lines)
        data = loader.construct_document(node)
    except yaml.MarkedYAMLError as error:
        if text.lstrip().startswith("{"):  # JSON may be indented by tabs
            return load_json(text), {}
        mark = error.problem_mark
        problem = str(error.problem)
        if "for the tag" in problem or "undefined alias" in problem:
            # The parser's words would repeat a password such as !abc.
            problem = "unknown tag or alias. Put a text that begins with ! or * in quotes."
        raise _refusal(f"this is not YAML: {problem}", mark.line + 1 if mark else None) from None
    except (yaml.YAMLError, ValueError, TypeError, RecursionError) as error:
        raise _refusal(f"this is not YAML: {error}") from None
    _check_types(data)
    return data, lines


def load_json(text: str | bytes) -> Any:
    """The value in a JSON text. Raises BadInput, also for texts that no database stores."""
    import orjson  # not above: bare remote hosts have none

    try:
        data = orjson.loads(text)  # refuses halves of surrogate pairs
    except orjson.JSONDecodeError as error:
        raise _refusal(f"this is not JSON: {error}") from None
    _check_types(data)
    return data


def _measure(text: str) -> None:
    """Refuses what would grow or nest beyond reason, before it is built: `[&a [x, x], &b [*a, *a], …]`."""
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
                raise _refusal(f"*{anchor} stands within what it stands for", line)
            parts, depth = sizes.get(str(anchor), (1, 0))
        elif isinstance(event, yaml.ScalarEvent):
            parts, depth = 1, 0
            if "\0" in event.value:
                raise _refusal("a text has a NUL character, which no text has", line)
        else:
            continue
        if len(around) + depth > MAX_DEPTH:
            raise _refusal(f"lists and mappings are nested more than {MAX_DEPTH} deep", line)
        if anchor and parts:
            sizes[anchor] = parts, depth
        if around and parts:
            name, before, deepest = around[-1]
            around[-1] = name, before + parts, max(deepest, depth + 1)
            if before + parts > MAX_PARTS:
                raise _refusal(f"the document has more than {MAX_PARTS:,} parts, aliases filled in", line)


def _check_types(data: Any) -> None:
    """Refuses what JSON and the database cannot hold."""
    waiting, depth = [data], 0
    while waiting:
        if (depth := depth + 1) > MAX_DEPTH + 1:
            raise _refusal(f"lists and mappings are nested more than {MAX_DEPTH} deep")
        inner: list[Any] = []
        for value in waiting:
            if isinstance(value, dict):
                inner += (*value, *value.values())
            elif isinstance(value, list):
                inner += value
            elif isinstance(value, str):
                if "\0" in value:
                    raise _refusal("a text has a NUL character, which no text has")
            elif value is not None and not (isinstance(value, int | float) and abs(value) < 2**63):
                raise _refusal(f"{value!r} is neither a text nor a number")
        waiting = inner


def _refusal(message: str, line: int | None = None) -> BadInput:
    return BadInput([Problem("", message[:300], line)])


def _walk(node: yaml.Node, path: str, lines: Lines) -> None:
    if path not in lines:
        lines[path] = node.start_mark.line + 1
    if isinstance(node, yaml.MappingNode):
        seen = set()
        for key, value in node.value:
            place = f"{path}.{key.value}" if path else str(key.value)
            lines[place] = key.start_mark.line + 1
            if place in seen:
                raise BadInput(
                    [Problem(place, "is written twice; the second would win silently", lines[place])]
                )
            seen.add(place)
            if key.value in _SECRET_KEYS and value.tag in _NOT_TEXTS:
                value.tag = _TEXT  # as a number, the password 012345 would become 5349
            _walk(value, place, lines)
    elif isinstance(node, yaml.SequenceNode):
        for i, item in enumerate(node.value):
            place = f"{path}.{i}" if path else str(i)
            lines[place] = item.start_mark.line + 1
            _walk(item, place, lines)


def dump(data: Any) -> str:
    return yaml.safe_dump(data, sort_keys=False, allow_unicode=True, default_flow_style=None, width=100)


def line_of(lines: Lines, where: str) -> int | None:
    """The line of `where`, or of the nearest part around it."""
    while where and where not in lines:
        where = where.rpartition(".")[0]
    return lines.get(where) if where in lines and lines else None
