"""Finds the brokers of a Kafka cluster from some of its addresses, and keeps connections to them."""

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from typing import Self

from engine.stores.kafka.protocol.broker import Broker, Metadata, Partition, ServerError, Settings
from engine.wire import NotConnected, NotSent, Overload, WireError, reach

Address = tuple[str, int]
CONNECT_TIMEOUT = 5.0  # seconds, with TLS and the login
DETOUR_AFTER = 0.5  # seconds for an advertised address that is no node's, before the nodes are tried as well
MAX_CONNECTIONS = 16  # to one address


class Cluster:
    """A broker is reached at its advertised address, or else at that of the node which is this broker.

    So it works from outside a container network, whose names the brokers advertise. Its methods raise WireError.
    """

    def __init__(self, nodes: Sequence[Address], settings: Settings) -> None:
        self.nodes, self.settings = list(nodes), settings
        self.routes: dict[int, Address] = {}  # by a broker's id: where it was reached last
        self._idle: defaultdict[Address, list[Broker]] = defaultdict(list)
        self._busy: defaultdict[Address, int] = defaultdict(int)

    @asynccontextmanager
    async def at(self, address: Address) -> AsyncIterator[Broker]:
        """Lends a pooled connection to the address for exclusive use, since a broker answers in order."""
        idle = self._idle[address]
        while idle and not idle[-1].is_open:
            idle.pop().close()
        if self._busy[address] >= MAX_CONNECTIONS:
            raise Overload(f"all {MAX_CONNECTIONS} connections are busy")
        self._busy[address] += 1
        try:
            broker = idle.pop() if idle else await self._open(address)
            try:
                yield broker
            finally:
                idle.append(broker)
        finally:
            self._busy[address] -= 1

    async def _open(self, address: Address) -> Broker:
        try:
            async with asyncio.timeout(CONNECT_TIMEOUT):
                return await Broker.open(*address, self.settings)
        except TimeoutError:
            raise NotConnected("no connection in time") from None

    async def metadata(self, topics: list[str] | None, node: int = 0) -> Metadata:
        async with self.at(self.nodes[node]) as broker:
            return await broker.metadata(topics)

    @asynccontextmanager
    async def leader(self, partition: Partition, known: Metadata) -> AsyncIterator[Broker]:
        if partition.leader not in known.brokers:
            raise NotConnected(f"partition {partition} has no leader")
        async with self.broker(partition.leader, known) as broker:
            yield broker

    @asynccontextmanager
    async def broker(self, number: int, known: Metadata) -> AsyncIterator[Broker]:
        if number not in known.brokers:
            raise NotConnected("the broker that is needed is down")
        advertised = split(known.brokers[number])
        if advertised in self.nodes:
            self.routes[number] = advertised
        elif number not in self.routes:
            self.routes[number] = await self._route(number, known)
        try:
            async with self.at(self.routes[number]) as broker:
                yield broker
        except NotSent:
            self.routes.pop(number, None)
            raise

    async def _route(self, number: int, known: Metadata) -> Address:
        """Finds where a broker is reachable: at its advertised address, or else at a node with its id."""
        direct = asyncio.create_task(self._try_advertised(number, known))
        try:
            await asyncio.wait([direct], timeout=DETOUR_AFTER)
            if not direct.done() or direct.exception():
                for node in self.nodes:
                    with suppress(WireError):
                        if await self.id_at(node) == number:
                            return node
            return await direct
        except WireError as error:
            raise NotConnected(
                f"broker {number} is not reachable at its advertised address {known.brokers[number]} ({error}); "
                "start it, correct advertised.listeners, or add its address as a node"
            ) from None
        finally:
            direct.cancel()

    async def _try_advertised(self, number: int, known: Metadata) -> Address:
        async with self.at(advertised := split(known.brokers[number])) as broker:
            if broker.known.cluster != known.cluster:
                raise NotConnected("another cluster answers there")
        return advertised

    async def id_at(self, node: Address) -> int | None:
        """Works out the id of the broker at this address, which no Kafka answer states. None if unknown."""
        async with self.at(node) as broker:
            brokers = (await broker.metadata([])).brokers
            advertised = {split(text): number for number, text in brokers.items()}
            if node in advertised:
                return advertised[node]
            for number in brokers:
                with suppress(ServerError):  # a broker describes only itself
                    await broker.settings(number, "broker.id")
                    return number
        own = await _resolve_addresses(node)
        for other, number in advertised.items():
            if own & await _resolve_addresses(other):
                return number
        return min(brokers) if len(brokers) == 1 else None

    def close(self) -> None:
        for idle in self._idle.values():
            while idle:
                idle.pop().close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()


def split(advertised: str) -> Address:
    host, _, port = advertised.rpartition(":")
    return host.strip("[]"), int(port)


async def _resolve_addresses(address: Address) -> set[Address]:
    try:
        return {record[4][:2] for record in await reach.resolve(*address)}
    except OSError:
        return set()
