"""Asks nodes for their membership, with the reader that their kind names."""

import asyncio
import pkgutil
from collections.abc import Sequence
from dataclasses import replace

from engine import kinds
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.inspection.checks import ODD, ask, probe_for
from engine.inspection.endpoint import Endpoint
from engine.inspection.ports.offered_ports import Port
from engine.inspection.ports.protocols import Spoken, spoken_from_answer
from engine.parameters import build
from engine.probes import ODD_ANSWER
from engine.probes.membership import Membership
from engine.target import Node
from engine.target.connection import Connection
from engine.wire import WireError

TIMEOUT = 5.0  # seconds for each question to a node
FAILURES = (EngineError, WireError, OSError, *ODD_ANSWER)


def node_at(endpoint: Endpoint, kind: str, connection: Json) -> Node:
    driver, parameters = next(iter(endpoint.driver.items()), ("", {}))
    return Node(
        "", endpoint.address, "", driver, parameters, kind=kind, connection=build(Connection, connection)
    )


async def check(endpoint: Endpoint, kind: str, connection: Json) -> Spoken:
    """Checks a node with exactly this connection. Unlike `recognize`, it never relaxes TLS."""
    answer = await ask(probe_for(kind), node_at(endpoint, kind, connection), TIMEOUT, views=False)
    return spoken_from_answer(kind, connection, answer)


async def with_memberships(ports: Sequence[Port]) -> list[Port]:
    return list(await asyncio.gather(*(with_membership(*port) for port in ports)))


async def with_membership(endpoint: Endpoint, spoken: Spoken, *, any_software: bool = False) -> Port:
    """Asks the node for its role and members, and adds the answer or problem. `any_software` tries all readers."""
    # The check of a Sentinel goes on to its primary, so the Sentinel may answer although the check has failed.
    if endpoint.balances or not (spoken.heard or spoken.connection.get("sentinel")):
        return endpoint, spoken
    for software, reader in kinds.facts_of(spoken.kind).membership.items():
        if any_software or software in endpoint.software:
            node = node_at(endpoint, spoken.kind, spoken.connection)
            try:
                membership = await asyncio.wait_for(pkgutil.resolve_name(reader)(node), TIMEOUT)
                return await _apply_membership(endpoint, spoken, membership)
            except FAILURES as error:
                why = ODD if isinstance(error, ODD_ANSWER) else str(error) or "no answer in time"
                spoken = replace(spoken, problem=spoken.problem or why)
    return endpoint, spoken


async def _apply_membership(endpoint: Endpoint, spoken: Spoken, membership: Membership) -> Port:
    if not all(isinstance(address, str) for address in (*membership.members, *membership.own_addresses)):
        raise TypeError("not an address")
    connection = spoken.connection | membership.connection
    if connection != spoken.connection:
        spoken = await check(endpoint, spoken.kind, connection)
    if membership.is_helper:
        if endpoint.noun in ("", "pid") and membership.role not in endpoint.service:
            endpoint = replace(endpoint, service=f"{endpoint.service}-{membership.role}")
        if not spoken.well:  # its servers have another login, or names that work only inside their network
            spoken = Spoken(spoken.kind, connection, well=True, heard=True)
            membership = replace(membership, own_connection=membership.own_connection | {"port_only": True})
    return endpoint, replace(spoken, membership=membership)
