"""Any input gives a result or a named error, in bounded memory. FORMAT_ROUNDS=5000 tries more."""

import json
import os
import random
import re
import tracemalloc
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from engine import inspection
from engine.errors import BadInput, Unreachable
from engine.inspection.formats.ssh_config import hosts
from tests.engine.inspection.formats.test_compose import SHOP, write
from tests.engine.inspection.formats.test_manifests import TILL, service
from tests.engine.inspection.formats.test_ssh_config import CONFIG

ROUNDS = int(os.environ.get("FORMAT_ROUNDS", "100"))
PIECES = [
    *"[]{}:,-#&*!|>'\"$%=\\/\n\t\0\ufeffé²",
    *(
        "",
        "null",
        "[]",
        "{}",
        "[[a]]",
        "{a: b}",
        "!reset ",
        "!override ",
        "!!binary ",
        "&a ",
        "*a",
        "<<: ",
        "\n---\n",
    ),
    *(
        "${",
        "${A",
        "${A:-",
        "${A:?}",
        '"\\0"',
        '"\\ud800"',
        "-1",
        "0",
        "65536",
        "1-65535",
        "9" * 5000,
        "..",
        "~x/",
    ),
    *(
        "services",
        "include",
        "extends",
        "ports",
        "deploy",
        "scale",
        "environment",
        "name",
        "kind",
        "List",
        "items",
    ),
]
COMPOSE = """
name: shop
x-base: &base {image: "redis:${TAG:-8}", command: [redis-server, --port, 1], environment: {A: b, C: null}}
services:
  db: {<<: *base, ports: ["127.0.0.1:1-2:3-4/tcp", {target: 5, published: "6"}], container_name: db}
  web: {extends: {service: db}, deploy: {replicas: 2}, depends_on: {db: {}}, environment: [D=e], profiles: []}
---
services: {web: {ports: !reset [], links: ["db:a"], network_mode: host}}
"""


def mutations(text: str, rounds: int = ROUNDS) -> Iterator[str]:
    for seed in range(rounds):
        chance = random.Random(seed)
        parts = re.findall(r"\w+|\{[^{}]*\}|\[[^][]*\]|\W" if seed % 2 else r"\w+|\W", text)
        words = [index for index, part in enumerate(parts) if part.strip(" \n:,")]
        for _ in range(chance.randint(1, 2)):
            index, piece = chance.choice(words), chance.choice(chance.choice([PIECES, parts]))
            parts[index] = chance.choice([piece, piece, piece + parts[index]])
        yield "".join(parts)


@pytest.mark.slow
@pytest.mark.parametrize(
    "text", [COMPOSE, f"{TILL}---\n{service('till', '{port: 80, targetPort: sql}')}"], ids=len
)
def test_a_changed_text_is_read_or_refused(text: str) -> None:
    results, errors = [], []
    for changed in mutations(text):
        try:
            results.append(json.dumps(inspection.read_text(changed).to_dict()))
        except BadInput as error:
            errors.append(str(error).encode())
    assert {"\\u0000" in result for result in results} == {False}  # no database stores it
    assert {0 < len(error) < 2_000 for error in errors} == {True}


@pytest.mark.slow
@pytest.mark.parametrize("name", [".env", "compose.yaml", "compose.override.yaml", "base/web.yaml"])
def test_a_changed_project_is_read_or_refused(tmp_path: Path, name: str) -> None:
    write(tmp_path, SHOP)
    for changed in mutations(SHOP[name], ROUNDS // 4):
        with suppress(BadInput):
            assert inspection.read_files(write(tmp_path, {name: changed}), environment={}).services


@pytest.mark.slow
def test_a_changed_ssh_configuration_is_read_or_refused(tmp_path: Path) -> None:
    for changed in mutations(CONFIG[CONFIG.index("Host matched") :], ROUNDS // 10):
        with suppress(Unreachable):
            assert all(host.name for host in hosts(write(tmp_path, {"config": changed}) / "config"))


def doubling(first: str, line: str) -> str:
    return "\n".join([first, *(line.format(n=n + 1, m=n) for n in range(60))])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("files", "error"),
    [
        ({"compose.yaml": doubling("a0: &a0 [x]", "a{n}: &a{n} [*a{m}, *a{m}]")}, "behind aliases"),
        ({"compose.yaml": "services: &a {web: *a}"}, "unknown alias"),
        ({"compose.yaml": "services: " + "[" * 100_000}, "nested more than"),
        ({"compose.yaml": "services: {a: {image: '" + "${A:-" * 999 + "}" * 999 + "'}}"}, "Invalid variable"),
        ({"compose.yaml": "services: {}", ".env": doubling("A0=x", "A{n}=$A{m}$A{m}")}, "behind aliases"),
        ({"compose.yaml": "include: [other.yaml]", "other.yaml": "include: [compose.yaml]"}, "Circular"),
        ({"compose.yaml": "services: {a: {extends: {file: compose.yaml, service: a}}}"}, "Circular"),
        ({"compose.yaml": "services:" + "".join(f"\n  s{n}: {{}}" for n in range(501))}, "500 services"),
        (
            {"compose.yaml": "services:" + "".join(f"\n  s{n}: {{scale: 999999}}" for n in range(11))},
            "addresses",
        ),
        (
            {f"{n or 'compose'}.yaml": f"include: [{n + 1}.yaml, {n + 1}.yaml]" for n in range(25)},
            "500 files",
        ),
    ],
)
def test_input_that_would_grow_is_refused(tmp_path: Path, files: dict[str, str], error: str) -> None:
    write(tmp_path, files)
    tracemalloc.start()
    try:
        with pytest.raises(BadInput, match=error):
            inspection.read_files(tmp_path, environment={})
        assert tracemalloc.get_traced_memory()[1] < 50_000_000
    finally:
        tracemalloc.stop()


def test_an_endless_file_is_refused() -> None:
    with pytest.raises(BadInput, match="more than 10,000,000 characters"):
        inspection.read_files(Path("/dev/zero"), environment={})


def test_notes_stay_short() -> None:
    notes = inspection.read_text(TILL + "---\nword\n" * 100).problems
    assert notes["Text"].endswith("Document 13 skipped: no `kind`. And 88 more.")
