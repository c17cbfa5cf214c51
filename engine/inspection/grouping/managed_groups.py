"""Groups servers by the API of their failover manager. That API is no service of its own."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from engine import managers
from engine.formats.json_object import Json
from engine.inspection.endpoint import Endpoint, as_name
from engine.inspection.ports.admin_pages import Auxiliary
from engine.inspection.ports.protocols import Spoken
from engine.parameters import build
from engine.probes import ODD_ANSWER
from engine.target import split_address
from engine.target.connection import Connection

Port = tuple[Endpoint, Spoken]


@dataclass(frozen=True)
class Member:
    """What the manager at the port `api` says of itself. `port` is that of its server."""

    api: Port
    name: str
    scope: str
    system: str  # the system identifier, which tells clusters of the same scope apart
    host: str
    port: int
    manager: str = ""  # its label


async def regroup(kind: str, ports: Sequence[Port]) -> list[Port]:
    """Asks the failover managers, and returns the ports with each server named after its cluster, and each API as a
    further port of its server.
    """
    servers = [endpoint for endpoint, spoken in ports if spoken.kind == kind and not endpoint.balances]
    known = [manager for manager in managers.of_kind(kind) if manager.label]
    asked = [
        _identify_member(manager, port)
        for manager in known
        for port in ports
        if _may_be_api(manager, *port, servers)
    ]
    members = {
        server.key: (server, member)
        for member in await asyncio.gather(*asked)
        if member and (server := _server_of(member, servers))
    }
    changed: dict[str, Port] = {}
    for endpoint, spoken in ports:
        if endpoint.key in members:
            member = members[endpoint.key][1]
            cluster = [pair for pair in members.values() if pair[1].system == member.system]
            changed[endpoint.key] = _as_member(endpoint, spoken, member, cluster)
            api = replace(member.api[0], group=endpoint.group, member=endpoint.member)
            changed[api.key] = api, replace(member.api[1], auxiliary=Auxiliary.YES)
    return [changed.get(port[0].key, port) for port in ports]


def _may_be_api(
    manager: managers.Manager, endpoint: Endpoint, spoken: Spoken, servers: Sequence[Endpoint]
) -> bool:
    if not servers or spoken.kind != "http" or endpoint.balances or endpoint.noun not in ("pid", "container"):
        return False
    return manager.label.lower() in endpoint.software or any(
        _is_beside(endpoint, server) for server in servers
    )


def _is_beside(one: Endpoint, other: Endpoint) -> bool:
    return (one.group, one.member) == (other.group, other.member)


def _server_of(member: Member, servers: Sequence[Endpoint]) -> Endpoint | None:
    """Returns the server that a manager runs: the one in its container, or the process at the port that the cluster
    knows.
    """
    api = member.api[0]
    near = [s for s in servers if (s.noun == "pid" if api.noun == "pid" else _is_beside(s, api))]
    at_port = [server for server in near if server.own_port == member.port]
    if len(at_port) > 1:  # each at an address of its own
        hosts = member.host, split_address(api.address)[0]
        at_port = [server for server in at_port if split_address(server.address)[0] in hosts]
    return next(iter(at_port or (near if api.noun != "pid" else ())), None)


def _as_member(
    server: Endpoint, spoken: Spoken, member: Member, cluster: Sequence[tuple[Endpoint, Member]]
) -> Port:
    api, answer = member.api
    connection: Json = {"manager": sorted({_api_url(*pair) for pair in cluster})}
    if answer.connection.get("verify") is False and not spoken.connection.get("tls"):
        connection["verify"] = False
    named = replace(
        server,
        service=as_name(member.scope) or server.service,
        node=as_name(member.name),
        program=member.manager,
        calls=server.calls | api.calls,
    )
    cluster_name = f"{server.project} {member.scope} {member.system}"
    return named, replace(spoken, connection=spoken.connection | connection, cluster=cluster_name)


def _api_url(server: Endpoint, member: Member) -> str:
    """Returns the URL of a manager's API. It has no host if that is a container's own address, which may change."""
    api, answer = member.api
    follows = api.noun == "container" and api.address == f"{split_address(server.address)[0]}:{api.inside}"
    return f"{'https' if answer.connection.get('tls') else 'http'}://{f':{api.port}' if follows else api.address}"


async def _identify_member(manager: managers.Manager, api: Port) -> Member | None:
    """Asks the port who it is, and returns None unless this manager answers there."""
    endpoint, connection = api[0], build(Connection, api[1].connection)
    url = f"{'https' if connection.tls else 'http'}://{endpoint.address}"
    with suppress(*ODD_ANSWER):
        if told := await manager.identity(url, connection, endpoint.names(endpoint), endpoint.own_port):
            return Member(api, *told, manager.label)
    return None
