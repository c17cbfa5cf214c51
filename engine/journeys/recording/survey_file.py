"""The services and the journey of `init` as a file for `assess`, with the comments that help to change it."""

import json
import textwrap
from collections.abc import Iterator, Sequence
from typing import Any

import yaml

from engine import credentials
from engine.formats.json_object import Json
from engine.journeys.recording.survey import Behind, Played, needs_login
from engine.target import Target

WIDTH = 110  # characters of a comment


def text_of(journeys: Sequence[tuple[Played, str]], behind: Behind, file: str) -> str:
    """Returns the YAML of the file for `assess`. Each journey comes with the name of its test, or ""."""
    return "".join(_lines(journeys, behind, file))


def _lines(journeys: Sequence[tuple[Played, str]], behind: Behind, file: str) -> Iterator[str]:
    entry, documents = behind.services[0], [played.journey for played, _ in journeys]
    yield _comment(f"Run: chaosboard assess {file}")
    if credentials.SEALED in json.dumps([documents, *(each.to_dict() for each in behind.services)]):
        yield _comment(
            "Only this user on this host can decrypt a sealed: value. Elsewhere, write env:NAME instead."
        )
    yield _block({"target": entry.name})
    yield "fail_on: defects  # risks, such as a single node, pass\n\ntargets:\n"
    for service in behind.services:
        yield from _service(service, behind.outside.get(service.name, []), is_entry=service is entry)
    if any(documents):
        yield "\njourneys:\n" + "".join(_comment(text, 2) for text in behind.advice)
    for played, source in journeys:
        if played.journey:
            yield _comment(source and f"From {source}", 2)
            yield _comment(played.error and f"Not proved: {played.error}", 2)
            yield from _journey(played.journey)


def _service(service: Target, outside: list[str], *, is_entry: bool) -> Iterator[str]:
    described: Json = dict(service.to_dict())
    yield f"  - {_block({'name': service.name})}"
    yield _block({"kind": service.kind}, 4)
    if needs_login(service):
        yield _comment(
            "Replace port_only with user, password and database to enable full health checks and data checks.",
            4,
        )
    if "connection" in described:
        yield _entry("connection", described["connection"], 4)
    if service.depends_on or outside:
        yield "    depends_on:\n"
        yield "".join(f"      - {_inline(name)}\n" for name in service.depends_on)
        for address in outside:
            yield f"      # - {_inline(address)}  # on another host: uncomment to allow faults on these calls\n"
    if is_entry and service.depends_on:
        yield "    optional: []  # the dependencies that it should survive without\n"
    for key in ("selector", "entry"):
        if key in described:
            yield _entry(key, described[key], 4)
    if "kubernetes" in service.selector:  # its pods are others at the next rollout
        return
    yield "    nodes:\n"
    for node in described["nodes"]:
        yield _item({key: value for key, value in node.items() if value}, 6)


def _journey(journey: Json) -> Iterator[str]:
    yield f"  - {_block({'name': journey['name']})}"
    for key, value in journey.items():
        if isinstance(value, list) and value:
            yield f"    {key}:\n" + "".join(_item(part, 6) for part in value)
        elif key != "name":
            yield _entry(key, value, 4)


def _item(mapping: Json, indent: int) -> str:
    lines = "".join(_entry(key, value, indent + 2) for key, value in mapping.items())
    return f"{' ' * indent}- {lines[indent + 2 :]}"


def _entry(key: str, value: Any, indent: int) -> str:
    """Returns a key and its value as YAML, in one line if that fits."""
    line = f"{' ' * indent}{key}: {_inline(value)}\n"
    return line if len(line) <= WIDTH or not isinstance(value, dict | list) else _block({key: value}, indent)


def _inline(value: Any) -> str:
    return _dump([value], is_inline=True).strip()[1:-1]


def _block(mapping: Json, indent: int = 0) -> str:
    return textwrap.indent(_dump(mapping, is_inline=False), " " * indent)


class _Dumper(yaml.SafeDumper):
    """Writes each text in one line, so that lines can be indented, and repeats no value by an alias."""

    def ignore_aliases(self, data: Any) -> bool:
        return True

    def represent_text(self, text: str) -> yaml.ScalarNode:
        return self.represent_scalar("tag:yaml.org,2002:str", text, None if text.isprintable() else '"')


_Dumper.add_representer(str, _Dumper.represent_text)


def _dump(data: Any, *, is_inline: bool) -> str:
    return yaml.dump(
        data, Dumper=_Dumper, default_flow_style=is_inline, sort_keys=False, allow_unicode=True, width=2**30
    )


def _comment(text: str, indent: int = 0) -> str:
    printable = "".join(character if character.isprintable() else " " for character in text)
    return "".join(f"{' ' * indent}# {line}\n" for line in textwrap.wrap(printable, WIDTH))
