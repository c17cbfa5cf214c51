"""When a NATS cluster is whole, by answers that nats-server 2.9.10 gave after a restart."""

from types import SimpleNamespace
from typing import Any

import pytest

from engine.stores.nats import lab as nats

FOLLOWER = {"leader": "n3", "cluster_size": 2}


def leader(*current: bool) -> dict[str, Any]:
    return {"leader": "n3", "cluster_size": 3, "replicas": [{"current": each} for each in current]}


@pytest.mark.parametrize(
    ("views", "ready"),
    [
        ([FOLLOWER, FOLLOWER, leader(True, True)], True),
        ([FOLLOWER, FOLLOWER, leader(True, False)], False),
        ([FOLLOWER, FOLLOWER, leader(True)], False),
        ([{}, FOLLOWER, leader(True, True)], False),
        ([{}, {}, {}], False),
    ],
)
def test_the_leader_tells_whether_all_members_are_there(
    views: list[dict[str, Any]], ready: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(nats, "_read_meta_cluster", lambda node: node.view)
    cluster: Any = SimpleNamespace(
        nodes=[SimpleNamespace(name=f"n{i}", view=v) for i, v in enumerate(views, 1)]
    )
    assert nats.Nats().ready(cluster) is ready
