"""A cluster of RabbitMQ 3.10 that stayed partitioned after n1 was frozen, with the answers that its nodes gave."""

import asyncio
from types import SimpleNamespace
from typing import Any
from urllib.parse import urlsplit

import orjson
import pytest

from engine import kinds
from engine.probes import View
from engine.stores.rabbitmq import queues as rabbitmq_queues
from engine.stores.rabbitmq.queues import Queues
from tests.support.harness.deadline import DEADLINE

NODES = N1, N2, N3 = "rabbit@n1", "rabbit@n2", "rabbit@n3"


@pytest.fixture(autouse=True)
def wait_for_nodes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(rabbitmq_queues, "NODES_WAIT", DEADLINE)


def quorum_queue(leader: str, members: tuple[str, ...] = NODES) -> dict[str, Any]:
    return {"type": "quorum", "leader": leader, "members": members, "online": members}


async def view_of(me: str, running: set[str], queue: Any, nodes: tuple[str, ...] = NODES) -> View:
    answers = {
        "/api/overview": {"node": me},
        "/api/nodes": [{"name": name, "type": "disc", "running": name in running} for name in nodes],
        "/api/queues/%2F/orders": queue,
    }

    async def get(path: str) -> SimpleNamespace:
        answer = answers[urlsplit(path).path]
        return SimpleNamespace(status=200 if answer else 404, body=orjson.dumps(answer))

    api: Any = SimpleNamespace(get=get)
    return await Queues(api, "/", "orders").view()


async def test_a_partitioned_node_is_behind_and_no_second_leader() -> None:
    """Its record of the queue still names it as the leader, with all members online."""
    view = await view_of(N1, {N1}, quorum_queue(N1))
    assert (view.leader, view.behind) == (None, "it counts rabbit@n2 and rabbit@n3 as down")


async def test_the_majority_keeps_its_leader() -> None:
    assert [await view_of(me, {N2, N3}, quorum_queue(N3)) for me in (N2, N3)] == [View(N2, N3), View(N3, N3)]


async def test_a_partition_also_shows_between_two_runs_when_there_is_no_queue() -> None:
    assert (await view_of(N1, {N1}, None)).behind
    assert await view_of(N2, {N2, N3}, None) == View(N2, None)


@pytest.mark.parametrize("queue", [{"type": "classic", "node": N1}, quorum_queue(N1, (N1,))])
async def test_a_partitioned_node_still_leads_a_queue_that_only_it_has(queue: Any) -> None:
    view = await view_of(N1, {N1}, queue)
    assert view.leader == N1
    assert view.behind


async def test_of_two_partitioned_nodes_the_one_without_the_leader_is_behind() -> None:
    pair = (N1, N2)
    views = [await view_of(me, {me}, quorum_queue(N1, pair), pair) for me in pair]
    assert views == [View(N1, N1), View(N2, N1, behind="it counts rabbit@n1 as down")]


async def test_the_new_leader_is_found_while_a_frozen_node_blocks_the_list_of_nodes(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(rabbitmq_queues, "NODES_WAIT", 0.01)
    listings = []

    async def get(path: str) -> SimpleNamespace:
        if path.startswith("/api/nodes"):
            listings.append(path)
            await asyncio.Event().wait()
        return SimpleNamespace(status=200, body=orjson.dumps({"node": N2, **quorum_queue(N3)}))

    api: Any = SimpleNamespace(get=get)
    queues = Queues(api, "/", "orders")
    async with asyncio.timeout(DEADLINE):
        assert [await queues.view() for _ in range(2)] == [View(N2, N3)] * 2
    queues.close()
    assert len(listings) == 1


@pytest.mark.parametrize("finding", ["no-recovery", "catch-up"])
def test_the_advice_names_the_setting_that_also_helps_after_a_freeze(finding: Any) -> None:
    assert "cluster_partition_handling = autoheal" in kinds.facts_of("rabbitmq").advice[finding].words
