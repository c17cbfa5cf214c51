import random

import pytest

from engine.errors import Refused
from engine.target import Node, Target, blast_radius

FIVE = Target("five", tuple(Node(f"n{i}", f"127.0.0.1:{i}") for i in range(1, 6)))


@pytest.mark.parametrize(
    ("wanted", "count"),
    [
        (["one"], 1),
        (["minority"], 2),
        (["majority"], 3),
        (["all"], 5),
        (["50%"], 2),
        (["2"], 2),
        (["n1", "n4"], 2),
        (["followers"], 4),
    ],
)
def test_as_many_are_hit_as_was_said(wanted: list[str], count: int) -> None:
    assert (
        len(blast_radius.resolve(wanted, FIVE, "n2", random.Random(1)))
        == count
        == blast_radius.max_nodes(wanted, FIVE)
    )


@pytest.mark.parametrize(
    ("wanted", "most"),
    [
        (["2", "n1"], 3),
        (["one", "one"], 2),
        (["leader", "n1"], 2),
        (["<=50%"], 2),
        (["followers", "n1"], 5),
        (["n1", "10%"], 1),
    ],
)
def test_the_most_nodes_are_known_whatever_the_dice_say(wanted: list[str], most: int) -> None:
    hits = [len(blast_radius.resolve(wanted, FIVE, "n2", random.Random(seed))) for seed in range(100)]
    assert max(hits) <= blast_radius.max_nodes(wanted, FIVE) == most


@pytest.mark.parametrize(("wanted", "hit"), [("one", 0), ("2", 0), ("majority", 1), ("all", 3), ("n1", 1)])
def test_the_dice_choose_busy_nodes_last(wanted: str, hit: int) -> None:
    busy = {"n1", "n2", "n3"}
    for seed in range(20):
        chosen = blast_radius.resolve([wanted], FIVE, None, random.Random(seed), busy)
        assert len(busy & set(chosen)) == hit


def test_two_nodes_have_no_minority() -> None:
    two = Target("two", FIVE.nodes[:2])
    with pytest.raises(Refused, match="A minority needs at least 3 nodes"):
        blast_radius.max_nodes(["minority"], two)


def test_the_leader_is_the_leader() -> None:
    assert blast_radius.resolve(["leader"], FIVE, "n2", random.Random(1)) == ["n2"]
    assert "n2" not in blast_radius.resolve(["followers"], FIVE, "n2", random.Random(1))


@pytest.mark.parametrize(
    ("wanted", "part"),
    [
        (["leader"], "No leader found"),
        (["n9"], "no node called 'n9'"),
        (["10%"], "matches no node"),
        ([], "matches no node"),
    ],
)
def test_whom_it_cannot_hit_is_said(wanted: list[str], part: str) -> None:
    with pytest.raises(Refused, match=part):
        blast_radius.resolve(wanted, FIVE, None, random.Random(1))
