"""PostgreSQL: streaming replication, and the members that a failover manager lists."""

from contextlib import suppress
from dataclasses import replace
from ipaddress import ip_address

from engine import managers
from engine.probes import ODD_ANSWER
from engine.probes.membership import NO_ELECTION, Membership, with_delay
from engine.stores.postgres.client_options import postgres_options
from engine.stores.postgres.followers import DELAY
from engine.stores.postgres.protocol import ServerError, ask_once
from engine.target import Node
from engine.target.reported_addresses import address_of
from engine.wire import Lost

GRANT = "Grant pg_read_all_stats to the user, or enter a URL that lists all hosts."
# Without pg_read_all_stats, the rows of both views have no addresses.
QUERY = f"""
SELECT pg_is_in_recovery(), {managers.label_in_sql()}, current_setting('cluster_name'),
    extract(epoch FROM pg_postmaster_start_time())::text, sender_host, sender_port, {DELAY},
    host(inet_server_addr()), current_setting('port'),
    ARRAY(
        SELECT ARRAY[coalesce(host(client_addr), ''), application_name] FROM pg_stat_replication r
        WHERE state IS DISTINCT FROM 'backup' AND application_name !~ 'basebackup|receive_?wal'
        AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE active_pid = r.pid AND slot_type = 'logical')
    )
FROM (SELECT) AS me LEFT JOIN pg_stat_wal_receiver ON true
"""


async def read(node: Node) -> Membership:
    try:
        row = await ask_once(postgres_options(node.connection, node.host, node.port), QUERY)
    except ServerError as error:
        raise Lost(str(error)) from None
    if row is None:
        return Membership()
    is_standby, label, scope, started, source, source_port, delay, ip, port, standbys = row
    manager = managers.manager_of(node, label) if label else None
    hosts = list(dict.fromkeys(filter(None, (ip, node.host))))
    # A pooler on the server's own host reaches it through loopback or a Unix socket.
    own_hosts = hosts if not ip or ip_address(ip).is_loopback else [ip]
    own = Membership(node_id=started, own_addresses=tuple(address_of(host, port) for host in own_hosts))
    if not (is_standby or manager or standbys):
        return own
    # Under a manager, a standby connects under its member's name, which is often that of its host.
    is_listed = bool(manager and not manager.is_operator)
    names = {
        address_of(host or name): name if manager else "" for host, name in standbys if host or is_listed
    }
    members = [*names, address_of(source, source_port)] if source and not source.startswith("/") else [*names]
    found = replace(
        own,
        role=with_delay("replica", (delay or 0) / 1000) if is_standby else "primary",
        members=tuple(members),
        election=f"{manager.label} elects the leader." if manager else NO_ELECTION,
        size=1 + len(standbys) + (is_standby and not node.control),
        cluster_name=scope if manager else "",
        names={f"{host}:{port}": name for host, name in names.items() if name},
        is_read_only=is_standby,
        remedy=GRANT if (is_standby and not source) or not all(host for host, _ in standbys) else "",
    )
    with suppress(*ODD_ANSWER):
        if manager and (listing := await manager.members(node, hosts, scope)):
            return _apply_manager_listing(found, listing, has_driver=bool(node.control))
    if manager and is_listed and not node.control:
        return replace(
            found,
            note=f"The API of {manager.label} was not found. Set `manager` in the service's connection to its URL.",
        )
    return found


async def of_api(api: Node) -> Membership:
    """Returns the servers of a web server that is the API of a failover manager."""
    url = f"{'https' if api.connection.tls else 'http'}://{api.address}"
    for manager in managers.of_kind("postgres"):
        if listing := await manager.members_at(url, api.connection):
            return _apply_manager_listing(Membership(), listing)
    return Membership()


def _apply_manager_listing(
    own: Membership, listing: managers.Listing, *, has_driver: bool = False
) -> Membership:
    """Replaces the members with the manager's list. Adds its URL unless a driver can find that locally."""
    return replace(
        own,
        members=tuple(listing.names),
        size=len(listing.names),
        names=listing.names,
        cluster_name=listing.cluster_name,
        connection={"manager": listing.urls} if listing.urls and not has_driver else {},
        note=listing.note,
        remedy="",
    )
