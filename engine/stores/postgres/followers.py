"""Reads which PostgreSQL standbys are synchronous or delayed, as far as the user may see that."""

import re

from engine.stores.postgres.protocol import Postgres
from engine.target.followers import ANY_NAME, Follower, FollowerKind

DELAY = "(SELECT setting::int FROM pg_settings WHERE name = 'recovery_min_apply_delay')"  # ms
# After a start, a delayed standby streams only once it has applied the log that it already has.
WAITS_OUT_DELAY = """
CASE WHEN pg_is_in_recovery() AND current_setting('recovery_min_apply_delay', true) != '0' THEN NOT EXISTS (
    SELECT FROM pg_stat_activity WHERE backend_type = 'startup' AND wait_event = 'RecoveryRetrieveRetryInterval'
) ELSE false END
"""
# Without pg_read_all_stats, conninfo is null. Every user can still match a standby by its replication slot.
QUERY = f"""
SELECT pg_is_in_recovery(), {DELAY},
    (SELECT substring(conninfo FROM 'application_name=''?([^ '']+)') FROM pg_stat_wal_receiver),
    current_setting('primary_slot_name', true), current_setting('synchronous_standby_names'),
    ARRAY(
        SELECT ARRAY[lower(application_name), coalesce(slot_name::text, '')]
        FROM pg_stat_replication LEFT JOIN pg_replication_slots ON active_pid = pid
    )
"""
_METHOD = re.compile(r"^\s*(?:first|any)?\s*\d+\s*\(")
_NAME = re.compile(r'"([^"]+)"|([^\s,()"]+)')


async def read(client: Postgres) -> Follower:
    """Returns a standby's kind and names, or the standbys that a primary waits for. Raises WireError."""
    is_standby, delay, name, slot, setting, senders = await client.ask(QUERY) or ()
    if not is_standby:
        return Follower(waits_for=waits_for(setting, senders))
    names = frozenset(filter(None, [name and name.lower(), slot and _slot_label(slot)]))
    kind = FollowerKind.DELAYED if delay else FollowerKind.ORDINARY
    return Follower(kind, delay=(delay or 0) / 1000, names=names)


def waits_for(setting: str, senders: list[list[str]]) -> frozenset[str]:
    """Returns the standbys that synchronous_standby_names (`setting`) lists. `senders` has (name, slot) pairs."""
    listed = {quoted or plain for quoted, plain in _NAME.findall(_METHOD.sub("", setting.lower()))}
    if senders and all(name in listed for name, _ in senders):
        return frozenset({ANY_NAME})
    return frozenset(listed | {_slot_label(slot) for name, slot in senders if slot and name in listed})


def _slot_label(slot: str) -> str:
    return f"slot {slot}"
