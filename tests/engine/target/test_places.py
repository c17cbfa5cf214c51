"""A node's zone and host, and the selections that name them."""

import random

import pytest

from engine.errors import BadInput, Refused
from engine.formats.json_object import Json
from engine.target import Target, blast_radius
from engine.target.places import places_in
from engine.target.topology import Topology


def service(*nodes: Json) -> Target:
    listed = [{"name": f"n{i}", "address": f"127.0.0.1:{7000 + i}", **n} for i, n in enumerate(nodes, 1)]
    return Target.from_dict({"name": "db", "nodes": listed})


DB = service(
    {"zone": "a", "driver": {"ssh": {"host": "db-1"}}},
    {"zone": "a", "driver": {"agent": {"host": "db-2"}}, "tags": ["b"]},
    {"zone": 2, "host": "db-1", "driver": {"ssh": {"host": "192.0.2.7"}}},
    {"driver": {"ssh": {"host": "db-1", "port": 2222}}},
    {},
)


def test_the_host_follows_from_the_driver_unless_it_is_set() -> None:
    assert [node.runs_on for node in DB.nodes] == ["db-1", "db-2", "db-1", "db-1:2222", ""]
    assert ", ".join(map(str, places_in([DB]))) == "zone 2, zone a, host db-1, host db-1:2222, host db-2"


def test_a_document_keeps_only_what_was_set() -> None:
    document = DB.to_dict()
    assert [node.get("host") for node in document["nodes"]] == [None, None, "db-1", None, None]
    assert Target.from_dict(document) == DB


@pytest.mark.parametrize(
    ("word", "names"),
    [("zone:a", ["n1", "n2"]), ("zone:2", ["n3"]), ("host:db-1", ["n1", "n3"]), ("tag:b", ["n2"])],
)
def test_a_selection_names_a_zone_or_a_host(word: str, names: list[str]) -> None:
    assert blast_radius.resolve([word], DB, None, random.Random(0)) == names
    assert blast_radius.certain_nodes([word], DB) == set(names)
    assert [node.name for node in blast_radius.eligible_nodes([word], DB)] == names


def test_an_unknown_zone_is_refused_with_those_that_exist() -> None:
    with pytest.raises(Refused, match=r"matches no node of db.*Choose from: 2, a\."):
        blast_radius.max_nodes(["zone:b"], DB)


@pytest.mark.parametrize("text", ["zone-from-zone a 2", "zone-from-zone zone:a zone:2"])
def test_a_partition_separates_zones(text: str) -> None:
    assert Topology.read(text).example(DB) == {("n1", "n3"), ("n2", "n3"), ("n3", "n1"), ("n3", "n2")}


@pytest.mark.parametrize("value", ["eu west", "a,b", ["a"], True, "a" * 254, "a\x1b"])
@pytest.mark.parametrize("key", ["zone", "host"])
def test_a_name_is_one_word(key: str, value: object) -> None:
    with pytest.raises(BadInput, match=f"target.nodes.0.{key}: Enter one word"):
        service({key: value})
