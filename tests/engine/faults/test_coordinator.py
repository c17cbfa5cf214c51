"""Which nodes of a partition lose their link to the store that holds the leader's lock."""

from random import Random
from typing import Any

import pytest

from engine.errors import BadInput
from engine.faults import partition
from engine.faults.partition import Partition
from engine.parameters import build
from engine.target import Target


@pytest.mark.parametrize(
    ("kind", "nodes", "params", "cut"),
    [
        ("postgres", 3, {"topology": "leader-alone"}, {"n2"}),
        ("postgres", 2, {"topology": "leader-alone"}, {"n2"}),
        ("postgres", 3, {"nodes": "n3", "between": "peers"}, {"n3"}),
        ("postgres", 3, {"links": ["leader <-> followers"], "coordinator": "cut"}, {"n2"}),
        ("postgres", 3, {"links": ["leader <-> followers"]}, set()),
        ("postgres", 3, {"topology": "leader-alone", "coordinator": "keep"}, set()),
        ("postgres", 3, {"topology": "one-way leader"}, set()),
        ("postgres", 5, {"topology": "majorities-ring"}, set()),
        ("postgres", 3, {"nodes": "leader"}, set()),
        ("redis", 3, {"topology": "leader-alone"}, {"n2"}),
        ("etcd", 3, {"topology": "leader-alone"}, set()),
    ],
)
def test_only_nodes_without_a_majority_lose_it(
    kind: str, nodes: int, params: dict[str, Any], cut: set[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(partition, "why_not_supported", lambda node, needs: "")
    members = [{"name": f"n{i}", "address": f"127.0.0.{i}:5432"} for i in range(1, nodes + 1)]
    target = Target.from_dict({"name": "db", "kind": kind, "nodes": members})
    pieces = build(Partition, params).aim(target, "n2", Random(0)).pieces
    assert {piece.node.name for piece in pieces if vars(piece.fault)["coordinator"] == "cut"} == cut


def test_a_cut_from_clients_has_none() -> None:
    with pytest.raises(BadInput, match="needs a partition between nodes"):
        build(Partition, {"coordinator": "cut"})
