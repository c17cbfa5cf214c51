"""Lists as people type them into one field."""

from typing import Any

import pytest

from engine.clients.http import Http
from engine.drivers import selectors
from engine.drivers.linked import Linked
from engine.faults import REGISTRY as FAULTS
from engine.host.network.ports import is_among
from engine.inspection.catalogue import FAMILIES
from engine.parameters import build, parameters

SPLIT_BY_THEIR_PLUG_IN = {"command", "undo", "restart_command", "links", "doors", "kinds"}


def read(cls: type, name: str, value: object) -> Any:
    return next(p for p in parameters(cls) if p.name == name).read(value)


@pytest.mark.parametrize(
    "typed", ["a, b, c", "a,b,c", "a b c", "a\r\nb\nc\n", " a ,b  c,", ["a,", "b,", "c"]]
)
def test_commas_spaces_and_lines_separate_names(typed: object) -> None:
    for cls, name in (
        (selectors()["docker"], "service"),
        (FAULTS.get("rolling-restart"), "nodes"),
        (FAULTS.get("dns-failure"), "names"),
        (Http, "fails"),
    ):
        assert read(cls, name, typed) == ["a", "b", "c"]


def test_a_stored_list_keeps_a_node_with_a_comma_in_its_name() -> None:
    assert read(FAULTS.get("kill"), "nodes", ["db, old", "n2"]) == ["db, old", "n2"]
    assert read(selectors()["docker"], "service", ["pg1,pg2"]) == ["pg1", "pg2"]


def test_each_list_says_how_it_is_split() -> None:
    plug_ins = [*selectors().values(), *(cls for family in FAMILIES.values() for _, cls in family)]
    plain = {p.name for cls in plug_ins for p in parameters(cls) if p.kind == "list"}
    assert plain <= SPLIT_BY_THEIR_PLUG_IN


@pytest.mark.parametrize(
    ("typed", "paths"),
    [
        ("*.wal, wal/*", ["*.wal", "wal/*"]),
        ("*.wal,*.log", ["*.wal", "*.log"]),
        (["*.wal,", "*.log"], ["*.wal", "*.log"]),
        ("data,v 'my files, old/*'", ["data,v", "my files, old/*"]),
    ],
)
def test_paths_keep_the_commas_within_them(typed: object, paths: list[str]) -> None:
    assert read(FAULTS.get("corrupt-files"), "files", typed) == paths


def test_a_command_keeps_its_commas() -> None:
    assert read(FAULTS.get("exec"), "command", "cut -d, -f1,2") == ["cut", "-d,", "-f1,2"]


def test_doors_need_no_quotes() -> None:
    linked = build(Linked, {"pid": 1, "doors": "a:1 -> a:2, b:1->b:2"})
    assert linked.proxy_addresses() == ["a:1", "b:1"]


@pytest.mark.parametrize("typed", ["80,8000-8002", "80 8000-8002", "80, 8000 - 8002\n"])
def test_ports_and_ranges(typed: str) -> None:
    assert [port for port in (80, 81, 8001, 8003) if is_among(port, typed)] == [80, 8001]
