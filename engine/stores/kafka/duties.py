"""Finds the nodes that coordinate Kafka's consumer groups, and those that lead its partitions."""

import asyncio
from contextlib import suppress
from typing import NamedTuple

from engine.runtime import extras
from engine.stores.kafka import names as kafka_names
from engine.stores.kafka.client_options import kafka_cluster
from engine.stores.kafka.protocol import broker as kafka_broker
from engine.stores.kafka.protocol import groups, records
from engine.target import Node, Target
from engine.wire import WireError


class _Answer(NamedTuple):
    node: str
    broker: int
    groups: list[str]  # that it coordinates


async def read(service: Target, timeout: float) -> dict[str, str]:
    """Maps each group's coordinator and each partition's leader to its node. Omits a coordinator that is down."""
    extras.need("kafka")
    answers = [
        *filter(None, await asyncio.gather(*(_ask_for_groups(node, timeout) for node in service.nodes)))
    ]
    if not answers:
        return {}
    coordinators = dict(sorted((group, answer.node) for answer in answers for group in answer.groups))
    holders = {f"{kafka_names.COORDINATOR}:{group}": node for group, node in coordinators.items()}
    own = str(service.connection.options.get("group", "")).split() or list(coordinators)
    if len(own) == 1:
        holders[kafka_names.COORDINATOR] = coordinators.get(own[0], "")
    nodes = {answer.broker: answer.node for answer in answers}
    if known := await _all_topics(service.node(answers[0].node), timeout):
        for topic, partitions in sorted(known.topics.items()):
            if not (topic.startswith("__") or records.OWN_TOPIC.fullmatch(topic)):
                holders |= {
                    f"{kafka_names.PARTITION_LEADER}:{each}": nodes.get(each.leader, "")
                    for each in partitions
                }
    return holders


async def _ask_for_groups(node: Node, timeout: float) -> _Answer | None:
    answer = None
    with suppress(WireError, TimeoutError), kafka_cluster([node]) as cluster:
        async with asyncio.timeout(timeout):
            if (number := await cluster.id_at(cluster.nodes[0])) is not None:
                answer = _Answer(node.name, number, [])  # it still leads partitions if it lists no groups
                answer.groups.extend(await groups.list_groups(cluster, await cluster.metadata([]), number))
    return answer


async def _all_topics(node: Node, timeout: float) -> kafka_broker.Metadata | None:
    with suppress(WireError, TimeoutError), kafka_cluster([node]) as cluster:
        async with asyncio.timeout(timeout):
            return await cluster.metadata(None)
    return None
