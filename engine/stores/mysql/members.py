"""MySQL and MariaDB: Galera, Group Replication, or a source with replicas."""

from dataclasses import replace

from engine.probes.membership import NO_ELECTION, Membership, with_delay
from engine.runtime import extras
from engine.stores.mysql.client_options import mariadb_options
from engine.stores.mysql.protocol import ServerError
from engine.stores.mysql.role import Member, connect_member
from engine.target import Node
from engine.target.reported_addresses import address_of
from engine.wire import Lost

NO_LEADER = "{} has no leader: every node takes writes."
IDENTITY = "SELECT @@hostname, @@port, @@server_id, @@datadir, @@report_host"
GROUP = "SELECT member_host, member_port FROM performance_schema.replication_group_members WHERE member_port"
READERS = "SELECT host FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'"


async def read(node: Node) -> Membership:
    extras.need(node.kind)
    try:
        async with connect_member(mariadb_options(node.connection, node.host, node.port, "", "")) as member:
            found = (
                await _galera_membership(member)
                or await _group_membership(member)
                or await _replication_membership(member)
            )
            (identity,) = await member.server.ask(IDENTITY)
    except ServerError as error:
        raise Lost(str(error)) from None
    host, port, *_, reported = identity
    return replace(
        found, node_id=found.node_id or str(identity), own_addresses=(address_of(reported or host, port),)
    )


async def _galera_membership(member: Member) -> Membership | None:
    status = dict(await member.rows_if_allowed("SHOW GLOBAL STATUS LIKE 'wsrep%'"))
    if not (member.all_write and status.get("wsrep_cluster_state_uuid")):
        return None
    listed = status.get("wsrep_incoming_addresses", "").split(",")  # an arbitrator's entry is empty
    ((cluster_name, name),) = await member.server.ask("SELECT @@wsrep_cluster_name, @@wsrep_node_name")
    node_id, is_read_only = status.get("wsrep_gcomm_uuid", ""), bool(await member.why_not_source())
    return Membership(
        "read-only" if is_read_only else "primary",
        tuple(address.removesuffix(":0") for address in listed if address not in ("", "AUTO")),
        NO_LEADER.format("Galera"),
        cluster=status["wsrep_cluster_state_uuid"],
        node_id=node_id,
        cluster_name="" if cluster_name == "my_wsrep_cluster" else cluster_name,  # the default says nothing
        names={node_id: name},
        is_read_only=is_read_only,
        size=len(list(filter(None, listed))),
    )


async def _group_membership(member: Member) -> Membership | None:
    if member.expel_timeout is None:
        return None
    ((group,),) = await member.server.ask("SELECT @@group_replication_group_name")
    members = tuple(address_of(*row) for row in await member.rows_if_allowed(GROUP))
    is_read_only = await member.is_read_only()
    return Membership(
        "secondary" if is_read_only else "primary",
        members,
        NO_LEADER.format("This group") if member.all_write else "Group Replication elects the leader.",
        cluster=str(group),
        is_read_only=is_read_only,
        note="" if members else "Nodes on other hosts may be missing. Grant SELECT on performance_schema.",
    )


async def _replication_membership(member: Member) -> Membership:
    channels = await member.channels()
    if channels is None:
        raise Lost("the database user is not allowed to see the status of replication")
    members = [*(channel.source for channel in channels), *await _replica_addresses(member)]
    if not (members or await member.is_followed()):
        return Membership()
    is_replica = bool(channels and await member.why_not_source())
    replica = with_delay("replica", max((channel.delay for channel in channels), default=0))
    return Membership(
        replica if is_replica else "primary", tuple(members), NO_ELECTION, is_read_only=is_replica
    )


async def _replica_addresses(member: Member) -> list[str]:
    """Returns the replicas' addresses. For one without `report_host`, the host comes from its connection."""
    rows = await member.rows_if_allowed("SHOW REPLICAS") or await member.rows_if_allowed("SHOW SLAVE HOSTS")
    ports = {row[2] for row in rows if not row[1]}
    readers = await member.rows_if_allowed(READERS) if ports else []
    hosts = {reader.rpartition(":")[0] for (reader,) in readers} - {""}
    unnamed = (address_of(host, port) for host in sorted(hosts) for port in sorted(ports))
    return [*(address_of(row[1], row[2]) for row in rows if row[1]), *unnamed]
