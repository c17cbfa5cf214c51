"""What the tests of Kafka do as its other users, with aiokafka's own producer, consumer and admin client."""

import asyncio
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from typing import Any

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.admin import AIOKafkaAdminClient, NewTopic

from engine.clients import Failed
from engine.inspection.dependencies import call_learning
from engine.lab.cluster import Cluster
from engine.target import Node, Target
from tests.support.harness.deadline import DEADLINE

CALLER = """
import socket, sys
held = [socket.create_connection((a.rpartition(":")[0], int(a.rpartition(":")[2]))) for a in sys.argv[1:]]
print(flush=True)
input()
"""


def peers(cluster: Cluster) -> str:
    """The address of a listener that needs no login."""
    return cluster.nodes[0].doors[0].listen


@asynccontextmanager
async def admin(cluster: Cluster) -> AsyncIterator[Any]:
    client = AIOKafkaAdminClient(bootstrap_servers=peers(cluster))
    await client.start()
    try:
        yield client
    finally:
        await client.close()


async def create(cluster: Cluster, topic: str, *replicas: list[int]) -> None:
    """With one partition for each list of brokers, of which the first is its leader."""
    async with admin(cluster) as client:
        await client.create_topics([NewTopic(topic, -1, -1, dict(enumerate(replicas)))])


async def topics(cluster: Cluster) -> set[str]:
    async with admin(cluster) as client:
        return {name for name in await client.list_topics() if not name.startswith("__")}


async def produce(
    cluster: Cluster, topic: str, values: Sequence[bytes], partition: int = 0, **options: Any
) -> None:
    async with AIOKafkaProducer(bootstrap_servers=peers(cluster), **options) as producer:
        for value in values:
            await producer.send_and_wait(topic, value, partition=partition)


async def commit(cluster: Cluster, group: str, topic: str, offset: int) -> None:
    async with AIOKafkaConsumer(
        bootstrap_servers=peers(cluster), group_id=group, enable_auto_commit=False
    ) as consumer:
        consumer.assign([TopicPartition(topic, 0)])
        await consumer.commit({TopicPartition(topic, 0): offset})


@contextmanager
def caller(addresses: Sequence[str], *needs: str, **environ: str) -> Iterator[Target]:
    """A worker that holds a connection to each address."""
    pipes: Any = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", CALLER, *addresses], env=environ, **pipes) as process:
        try:
            process.stdout.readline()
            node = Node("app", "", control="process", control_params={"pid": process.pid})
            yield Target("app", (node,), "worker", depends_on=needs)
        finally:
            process.kill()


def learnt(app: Target, *others: Target) -> call_learning.Learnt:
    with call_learning.watch_calls(app, others) as watch:
        pass
    return call_learning.learn(watch)


async def eventually(act: Any, is_good: Any) -> None:
    """A broker learns of a new or deleted topic a moment after the controller's answer."""
    async with asyncio.timeout(DEADLINE):
        while True:
            with suppress(Failed):
                if is_good(await act()):
                    return
            await asyncio.sleep(0.05)
