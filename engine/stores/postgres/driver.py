"""Faults that PostgreSQL carries out itself: a switch-over, and a standby that follows nobody."""

import uuid
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

from engine import credentials, managers
from engine.drivers import Driver, control
from engine.drivers.local.node_pids import known_pids
from engine.drivers.shared.stores import why_needed_by_chaosboard
from engine.errors import Refused, Unreachable
from engine.formats.text import join
from engine.host import managers as starters
from engine.host import processes
from engine.stores.postgres.read_only import PostgresStore
from engine.stores.postgres.switching import follow
from engine.stores.postgres.switching.servers import (
    Servers,
    Standby,
    check_replication_allowed,
    seal_conninfo,
)
from engine.stores.postgres.switching.switch import Switch
from engine.target import Node
from engine.target.capabilities import Captured, Family, Host, ReadBack, Restart, Server

# Every user may ask this. Cloud SQL is known by its role for administrators.
IDENTITY = """SELECT concat(host(inet_server_addr()), ':', inet_server_port()),
    extract(epoch FROM pg_postmaster_start_time())::text,
    extract(epoch FROM now() - pg_postmaster_start_time())::float,
    NOT pg_is_in_recovery(), to_regrole('cloudsqlsuperuser') IS NOT NULL"""


@dataclass(frozen=True)
class Postgres(PostgresStore, Driver):
    """Switchover, replication, locks and sessions of PostgreSQL. Included with services of type postgres.

    Uses the sign-in of the service's connection. Switchover and replication need superuser rights.
    """

    chosen: ClassVar[bool] = False
    kinds: ClassVar[tuple[str, ...]] = ("postgres",)

    def why_not_inject(self, node: Node) -> str:
        return why_needed_by_chaosboard(node, _address(node))

    def identify(self, node: Node) -> Server:
        return Server(*Servers(node.connection).ask(node.own_address, IDENTITY, timeout=1)[0])

    # Lead

    def capture_lead(self, node: Node, to: str, back: bool) -> Captured:
        return self.capture_lead_among(node, (), to, back)

    def capture_lead_among(self, node: Node, peers: Sequence[Node], to: str, back: bool) -> Captured:
        """Records what a switchover needs. Raises Refused if it could lose data or make two primaries.

        That is the old primary's address `me`, its directory `data`, its `control`, the new primary's address `to`, and
        the primary_conninfo `source` by which the old one will follow it. A failover manager records its own.
        """
        servers, me = Servers(node.connection), _address(node)
        _refuse_standby(servers, node, me)
        if manager := managers.manager_of(node, servers.ask(me, f"SELECT {managers.label_in_sql()}")[0][0]):
            return manager.capture(node, peers, known_pids(node), to, back)
        to = next((_address(peer) for peer in peers if peer.name == to), to)
        stopped = _capture_primary_process(servers, node, me)
        if back:
            raise Refused(
                f"{node.name} can't become the primary again: chaosboard does not control the new primary's process.",
                "Leave out `back`, and transfer the leader again afterwards.",
            )
        standby = _choose_standby(servers, node, me, to)
        source = servers.source_for(standby.address)
        _refuse_unfit(servers, node, me, standby, source)
        data = Path(servers.show(me, "data_directory")[0])
        if (data / "standby.signal").exists():
            raise Refused(
                f"{data}/standby.signal exists, although {node.name} is the primary.", "Remove it first."
            )
        return {
            "id": uuid.uuid4().hex,
            "me": me,
            "to": standby.address,
            "data": str(data),
            "source": credentials.seal(source),
            "before": seal_conninfo(servers.read_conninfo(me, str(data))),
            **servers.captured,
            "control": stopped,
            "pg_controldata": _pg_controldata(stopped),
            "node": {
                "name": node.name,
                "address": node.address,
                "upstream": node.upstream,
                "control": node.control,
                "params": node.control_params,
            },
        }

    def hand_over(self, captured: Captured) -> str:
        """Switches over to the standby, and returns its address when the old primary follows it."""
        if switchover := managers.switchover(captured):
            return switchover.hand_over()
        switch = Switch(captured)
        switch.prepare()
        switch.stop()
        switch.finish()
        return switch.to

    def successor(self, captured: Captured) -> str:
        if switchover := managers.switchover(captured):
            return switchover.successor()
        return str(captured["to"]) if Servers.of(captured).is_standby(captured["to"]) is False else ""

    def settle(self, captured: Captured) -> None:
        if not managers.switchover(captured):
            Switch(captured).settle()

    def hand_back(self, captured: Captured) -> None:
        """Asks the failover manager to switch back. Without one, the capture has already refused `back`."""
        if switchover := managers.switchover(captured):
            switchover.hand_back()

    def led(self, captured: Captured) -> ReadBack:
        return (managers.switchover(captured) or Switch(captured)).led()

    # Follow

    def capture_following(self, node: Node) -> Captured:
        return follow.capture(Servers(node.connection), node.name, _address(node))

    def detach(self, captured: Captured) -> str:
        return follow.detach(captured)

    def attach(self, captured: Captured) -> None:
        follow.attach(captured)

    def follows(self, captured: Captured) -> ReadBack:
        return follow.verify_following(captured)


def _address(node: Node) -> str:
    return (node.upstream or node.address).replace("localhost:", "127.0.0.1:")


def _refuse_standby(servers: Servers, node: Node, me: str) -> None:
    if servers.ask(me, "SELECT pg_is_in_recovery()")[0][0]:
        port = servers.source_of(me)
        leads = f": it follows the server on port {port}" if port else ": it is a standby"
        raise Refused(f"{node.name} is not the leader{leads}.", "Choose the leader.")


def _capture_primary_process(servers: Servers, node: Node, me: str) -> Captured:
    """Records how to stop and restart the primary. Raises Refused unless the driver controls the server itself."""
    driver = control(node)
    able = isinstance(driver, Host) and isinstance(driver, Family) and isinstance(driver, Restart)
    captured: Captured = driver.capture(node) if isinstance(driver, Family) and able else {}
    manager = starters.from_captured(captured) if "manager" in captured else None
    if manager or "repmgr" in servers.show(me, "shared_preload_libraries")[0]:
        name = manager.name if manager else "repmgr"
        raise Refused(
            f"{name} manages {node.name}, and promoting a standby without it could split the cluster.",
            f"Switch over with {name}, or use kill.",
        )
    if driver and captured and (why := driver.why_not_restart(node)):
        raise Refused(why)
    if not captured.get("how"):
        raise Refused(
            f"A switchover of {node.name} needs to restart its process as a standby.",
            "Control it with the process driver, on its own host.",
        )
    _check_is_server_process(servers, node, me, captured["family"][0]["pid"])
    return dict(captured)


def _check_is_server_process(servers: Servers, node: Node, me: str, main: int) -> None:
    data = servers.show(me, "data_directory")[0]
    own = Path(data, "postmaster.pid")
    try:
        runs = int(own.read_text().split()[0])
    except (OSError, ValueError, IndexError):
        runs = 0
    if runs != main:
        raise Refused(
            f"{processes.short(main)} is not the PostgreSQL server that uses {data} and listens at {me}."
        )
    if Path(node.control_params.get("pid_file") or "/").resolve() == own.resolve():
        raise Refused(
            f"{own} is the server's own pid file, which chaosboard would overwrite on restart.",
            "Identify the process by its port instead.",
        )


def _pg_controldata(stopped: Captured) -> str:
    program = Path(stopped["how"]["program"]).with_name("pg_controldata")
    if not program.exists():
        raise Refused(
            f"{program} is missing: chaosboard needs it to find the end of the primary's WAL.", "Install it."
        )
    return str(program)


def _choose_standby(servers: Servers, node: Node, me: str, to: str) -> Standby:
    standbys = servers.standbys_of(me)
    if not standbys:
        raise Refused(f"{node.name} has no standby that streams from it over TCP and runs on this host.")
    wanted = [standby for standby in standbys if to in ("", standby.address)]
    if not wanted:
        known = join([standby.address for standby in standbys])
        raise Refused(f"{node.name} has no standby {to}.", f"Choose from: {known}.")
    if why := processes.why_not_inject(wanted[0].pid):
        raise Refused(why)
    if servers.is_standby(wanted[0].address) is None:
        raise Unreachable(f"{wanted[0].address} is not responding.", "Start it and try again.")
    return wanted[0]


def _refuse_unfit(servers: Servers, node: Node, me: str, standby: Standby, source: str) -> None:
    """Raises Refused if a switchover would lose slots, block commits, or leave the old primary unable to follow."""
    to = standby.address
    slots = [
        name for (name,) in servers.ask(me, "SELECT slot_name FROM pg_replication_slots WHERE NOT temporary")
    ]
    if slots:
        raise Refused(f"{node.name} has replication slots, which a switchover would lose: {join(slots)}.")
    waits = servers.show(to, "synchronous_standby_names")[0]
    if waits:
        raise Refused(
            f"If {to} became the primary, its commits would wait for synchronous standbys: {waits}."
        )
    if less := servers.settings_too_low(me, to):
        raise Refused(
            f"{node.name} could not run as a standby of {to}, because it has a lower {join(less)} setting."
        )
    check_replication_allowed(source, to, servers.connection)
