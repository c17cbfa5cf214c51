"""A PostgreSQL standby taken from its primary: it follows nobody, and what it serves gets old.

Its primary_conninfo is emptied by ALTER SYSTEM. So that it finds all of the log when it follows again, its
primary keeps that meanwhile for a replication slot `chaosboard_<id>`, but where the standby has its own.
"""

import time
import uuid

from engine.drivers.shared.processes import wait_until
from engine.drivers.shared.stores import LacksRight
from engine.errors import EngineError, Refused
from engine.stores.postgres.switching.servers import Servers, reveal_conninfo, seal_conninfo
from engine.target import split_address
from engine.target.capabilities import Captured, ReadBack

POLL_INTERVAL = 0.05  # seconds
DETACH_TIMEOUT = 5.0  # seconds for the standby to stop streaming
ATTACH_TIMEOUT = 15.0  # seconds for the standby to stream again: it tries every five
LATE_ORDER_TIME = 0.5  # seconds in which an order of a killed process may still take effect
NOBODY = ""  # the primary_conninfo of a standby that follows nobody
MIN_VERSION = 130_000  # before version 13, a standby needs a restart to follow another primary


def capture(servers: Servers, name: str, me: str) -> Captured:
    """Records the standby's primary and settings. Raises Refused if it does not stream over TCP, or could not again."""
    if not servers.is_standby(me):
        raise Refused(f"{name} is not a standby, so it can't be detached.", "Select the followers.")
    _require_rights(servers, name, me)
    primary = servers.sender_of(me)
    if primary is None:
        raise Refused(
            f"{name} does not stream from a primary over TCP.", "Check that its primary is running."
        )
    version, directory, own_slot = servers.show(
        me, "server_version_num", "data_directory", "primary_slot_name"
    )
    if int(version) < MIN_VERSION:
        raise Refused(f"Detaching {name} without a restart needs PostgreSQL 13 or newer.")
    servers.ask(primary, "SELECT 1")  # the primary must answer: it keeps its log for the standby
    slot = "" if own_slot else f"chaosboard_{uuid.uuid4().hex}"
    return {
        "me": me,
        "primary": primary,
        "data": directory,
        "before": seal_conninfo(servers.read_conninfo(me, directory)),
        "slot": slot,
        **servers.captured,
    }


def _require_rights(servers: Servers, name: str, me: str) -> None:
    """Raises LacksRight unless the login may run ALTER SYSTEM, which 15 can grant and 17 can turn off."""
    version, is_superuser, allowed = servers.show(
        me, "server_version_num", "is_superuser", "allow_alter_system"
    )
    if allowed == "off":
        raise LacksRight(f"Can't detach {name}: allow_alter_system is off.", "Turn it on for the test.")
    granted = "SELECT has_parameter_privilege('primary_conninfo', 'ALTER SYSTEM')"
    if is_superuser != "on" and not (int(version) >= 150_000 and servers.ask(me, granted)[0][0]):
        raise LacksRight(
            f"Can't detach {name}: the login is not allowed to run ALTER SYSTEM.",
            "Log in as a superuser. Managed services usually don't allow that.",
        )


def detach(captured: Captured) -> str:
    """Stops the standby's replication, while a slot keeps its WAL. Returns a note if it still restores WAL."""
    servers, me, slot = Servers.of(captured), captured["me"], captured["slot"]
    if slot:
        servers.ask(captured["primary"], "SELECT pg_create_physical_replication_slot(%s, true)", slot)
    servers.write_conninfo(me, NOBODY)
    servers.ask(me, "SELECT pg_reload_conf()")
    if not wait_until(lambda: servers.source_of(me) is None, DETACH_TIMEOUT, POLL_INTERVAL):
        raise EngineError(f"{me} still follows {captured['primary']} after {DETACH_TIMEOUT:.0f} s.")
    return "it is still restoring its WAL from the archive" if servers.show(me, "restore_command")[0] else ""


def attach(captured: Captured) -> None:
    """Lets the standby follow its primary again, unless somebody changed that meanwhile. Idempotent."""
    servers, me, directory = Servers.of(captured), captured["me"], captured["data"]
    if servers.read_conninfo(me, directory) != NOBODY:
        time.sleep(LATE_ORDER_TIME)
    if servers.read_conninfo(me, directory) == NOBODY:
        servers.write_conninfo(me, reveal_conninfo(captured["before"]))
    servers.ask(me, "SELECT pg_reload_conf()")
    if not wait_until(
        lambda: not servers.is_standby(me) or servers.source_of(me) is not None, ATTACH_TIMEOUT, POLL_INTERVAL
    ):
        raise EngineError(f"{me} does not follow {captured['primary']} yet.", "chaosboard will try again.")
    _drop_slot(captured)


def _drop_slot(captured: Captured) -> None:
    """Drops the fault's replication slot, which made the primary keep its WAL for the standby."""
    query = "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = %s"
    if captured["slot"]:
        Servers.of(captured).ask(captured["primary"], query, captured["slot"])


def verify_following(captured: Captured) -> ReadBack:
    servers = Servers.of(captured)
    me, primary, slot = captured["me"], captured["primary"], captured["slot"]
    if slot and servers.ask(primary, "SELECT 1 FROM pg_replication_slots WHERE slot_name = %s", slot):
        is_detached = servers.is_standby(me) and servers.source_of(me) is None
        return ReadBack(False, f"{primary} still keeps its log for the slot {slot}", replaced=not is_detached)
    if servers.is_standby(me) is False:
        return ReadBack(True, f"{me} is now the primary")
    if servers.read_conninfo(me, captured["data"]) == NOBODY or servers.source_of(me) is None:
        return ReadBack(False, f"{me} does not replicate yet")
    if servers.source_of(me) == split_address(primary)[1]:
        return ReadBack(True, f"{me} follows {primary}")
    return ReadBack(True, f"{me} follows {servers.sender_of(me)}")
