"""Completes a Kafka cluster of which discovery has found only some brokers."""

import asyncio
from contextlib import suppress
from dataclasses import replace

from engine.inspection.endpoint import Endpoint
from engine.inspection.ports.offered_ports import Port
from engine.parameters import build
from engine.stores.kafka.client_options import kafka_cluster
from engine.target import Node
from engine.target.connection import Connection
from engine.wire import WireError

TIMEOUT = 3.0  # seconds for one cluster


async def regroup(kind: str, ports: list[Port]) -> list[Port]:
    """Adds the other brokers at their advertised addresses, without a driver. A selector finds its nodes by itself."""
    clusters: dict[str, list[Port]] = {}
    for endpoint, spoken in ports:
        if spoken.kind == kind and spoken.well and spoken.cluster and not endpoint.balances:
            clusters.setdefault(spoken.cluster, []).append((endpoint, spoken))
    open_ended = (found for found in clusters.values() if not any(e.selector for e, _ in found))
    taken = {endpoint.address for endpoint, _ in ports}
    added = await asyncio.gather(*map(_find_missing_brokers, open_ended))
    return [*ports, *(port for found in added for port in found if port[0].address not in taken)]


async def _find_missing_brokers(found: list[Port]) -> list[Port]:
    """Returns the cluster's undiscovered brokers, or none if a found one can't be identified among them."""
    first, spoken = found[0]
    members = {(e.group, e.member): (e, own) for e, own in reversed(found)}.values()
    ids, brokers = set(), dict[int, str]()
    with suppress(WireError, TimeoutError):
        async with asyncio.timeout(TIMEOUT):
            for endpoint, own in members:
                node = Node("", endpoint.address, connection=build(Connection, own.connection))
                with kafka_cluster([node]) as cluster:
                    ids.add(await cluster.id_at(cluster.nodes[0]))
                    brokers = (await cluster.metadata([])).brokers if endpoint is first else brokers
        if None not in ids:
            like = Endpoint(
                first.service, "", first.group, program=first.program, kind=spoken.kind, project=first.project
            )
            missing = (address for number, address in brokers.items() if number not in ids)
            return [(replace(like, address=address, member=address), spoken) for address in missing]
    return []
