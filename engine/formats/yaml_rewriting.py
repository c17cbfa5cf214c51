"""Writes a changed document into the YAML that it came from, and keeps the comments and the layout."""

import io
import re
import textwrap
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import suppress
from difflib import SequenceMatcher
from typing import Any, NamedTuple

import yaml
from ruamel.yaml import YAML
from ruamel.yaml.error import YAMLError

from engine.errors import BadInput
from engine.formats.document import dump, load


class _Remark(NamedTuple):
    """A comment or an empty line. `row` counts from 0."""

    row: int
    text: str
    is_alone: bool  # nothing else is on its line


def rewrite(text: str, wanted: Any, normalize: Callable[[Any], Any] = lambda document: document) -> str:
    """Returns YAML for `wanted` with all comments of `text`, in which only the changed parts are written anew.

    `normalize` gives a document the form of `wanted`, so that a default or another spelling is not a change.
    """
    try:
        written, _ = load(text)
        remarks = list(_find_remarks(text))
    except (BadInput, yaml.YAMLError):
        return dump(wanted)
    before = normalize(written)
    if before == wanted:
        return text
    if text == dump(written):
        return dump(wanted)
    for edited in _candidate_texts(_remove_remark_lines(text, remarks), (before, written), wanted):
        with suppress(BadInput, yaml.YAMLError):
            result = _restore_remarks(remarks, text, edited)
            if normalize(load(result)[0]) == wanted:
                return result
    return dump_below_comments(text, wanted)


def find_comments(text: str) -> list[str]:
    """Returns the comments of the YAML, or none if it can't be read."""
    try:
        return [remark.text.strip() for remark in _find_remarks(text) if remark.text]
    except yaml.YAMLError:
        return []


def dump_below_comments(text: str, wanted: Any) -> str:
    """Returns new YAML for `wanted` that begins with all comments of `text`."""
    return "".join(f"{comment}\n" for comment in find_comments(text)) + dump(wanted)


def nest_as_item(text: str, wanted: Any) -> str:
    """Returns `wanted` as an item of a list, with the comments of `text`. It can stand beside any other item."""

    def nest(whole: str) -> str:
        start = re.match(r"(?: *(?:#.*)?\n)*", whole).end()  # type: ignore[union-attr]  # it always matches
        above = textwrap.dedent(whole[:start]).lstrip("\n")
        return f"{above}- {textwrap.indent(whole[start:].rstrip(), '  ')[2:]}\n"

    item = nest(rewrite(text, wanted))
    with suppress(BadInput, yaml.YAMLError):
        has_anchor = any(isinstance(token, yaml.AnchorToken) for token in yaml.scan(item, yaml.SafeLoader))
        if load(item)[0] == [wanted] and not has_anchor:
            return item
    return nest(dump_below_comments(text, wanted))


def cut_item(text: str, line: int) -> str:
    """Returns the item of a list that begins at this line, with the comments above it, as a document of its own.

    The result is empty for an item within brackets.
    """
    rows, first = text.splitlines(), line - 1  # YAML also has other line breaks than \n
    while first and not (has_dash := re.match(r" *-( |$)", rows[first])) and _is_before_keys(rows[first - 1]):
        first -= 1
    if not (first and has_dash):
        return ""
    column, top, end = rows[first].index("-"), first, first + 1
    while top and re.match(rf" {{0,{column}}}#", rows[top - 1]):
        top -= 1
    for i in range(first + 1, len(rows)):
        if rows[i][: column + 1].isspace() and rows[i].strip():
            end = i + 1
        elif rows[i].strip()[:1] not in ("", "#"):
            break
    own = [rows[first].replace("-", " ", 1), *rows[first + 1 : end]]
    above = [row.strip() for row in rows[top:first]]
    return "\n".join([*above, *(re.sub(rf"^ {{0,{column + 2}}}", "", row) for row in own), ""])


def _is_before_keys(row: str) -> bool:
    """Returns whether the line has at most a dash and a comment."""
    return bool(re.fullmatch(r" *-? *(#.*)?", row))


def _candidate_texts(text: str, originals: tuple[Any, ...], wanted: Any) -> Iterator[str]:
    """Yields YAML texts for `wanted`, the closest to `text` first. Check each, since an alias may spoil it."""
    editor = YAML()
    editor.preserve_quotes, editor.width = True, len(text) + 100
    if not re.search(r"^- ", text, re.MULTILINE):
        editor.indent(mapping=2, sequence=4, offset=2)
    is_json = text.lstrip().startswith("{")
    for original in () if is_json else originals:
        with suppress(YAMLError, KeyError, ValueError), io.StringIO() as edited:
            editor.dump(_merge(editor.load(text), original, wanted), edited)
            yield edited.getvalue()
    yield dump(wanted)


def _merge(part: Any, old: Any, new: Any) -> Any:
    """Returns `part`, the parsed YAML of `old` with its comments, edited to equal `new`."""
    if old == new:
        return part
    if all(isinstance(each, dict) for each in (part, old, new)):
        for key in old.keys() - new.keys():
            part.pop(key, None)
        for key in (key for key in new if key not in old or old[key] != new[key]):
            part[key] = _merge(part.get(key), old.get(key), new[key])
        return part
    if all(isinstance(each, list) for each in (part, old, new)) and len(part) == len(old):
        for source, place in reversed(_align(list(map(repr, old)), list(map(repr, new)))):
            for i in reversed(source[len(place) :]):
                del part[i]
            for j in reversed(place[len(source) :]):
                part.insert(source.stop, _merge(None, None, new[j]))
            for i, j in zip(source, place, strict=False):
                part[i] = _merge(part[i], old[i], new[j])
        return part
    reader = YAML()
    reader.preserve_quotes = True
    return reader.load(dump(new))


def _align(old: list[str], new: list[str]) -> list[tuple[range, range]]:
    """Divides both lists into stretches, and pairs each of `old` with the one of `new` that takes its place."""
    return [(range(a, b), range(c, d)) for _, a, b, c, d in SequenceMatcher(None, old, new).get_opcodes()]


def _find_remarks(text: str) -> Iterator[_Remark]:
    """Yields the comments and empty lines between the tokens, since a string may contain both too."""
    position = 0
    for token in yaml.scan(text, yaml.SafeLoader):  # unlike the parser in C, it counts characters
        for found in re.compile(r"(?m)^ *(#.*|(?=\n))|#.*").finditer(text, position, token.start_mark.index):
            yield _Remark(text.count("\n", 0, found.start()), found[0].rstrip(), found[1] is not None)
        position = max(position, token.end_mark.index)


def _remove_remark_lines(text: str, remarks: list[_Remark]) -> str:
    """Removes comment lines and empty lines, since the library would delete them with the value above."""
    rows = {remark.row for remark in remarks if remark.is_alone}
    return "\n".join(line for row, line in enumerate(text.split("\n")) if row not in rows)


def _restore_remarks(remarks: list[_Remark], text: str, edited: str) -> str:
    """Returns `edited` with the comments and empty lines of `text` that it lacks, each at its former place."""
    old, new = _remove_remark_lines(text, remarks).split("\n"), edited.split("\n")
    stretches = _align([line.strip() for line in old], [line.strip() for line in new])
    places = [min(place.start + i, place.stop) for source, place in stretches for i in range(len(source))] + [
        len(new)
    ]
    kept = {remark.text for remark in _find_remarks(edited)}
    above: dict[int, list[str]] = defaultdict(list)
    removed = 0
    for remark in remarks:
        if remark.is_alone or remark.text not in kept:
            above[min(places[remark.row - removed], len(new) - 1)].append(remark.text)
        removed += remark.is_alone
    return "\n".join(each for row, line in enumerate(new) for each in (*above[row], line))
