import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

from engine.drivers.shared.stores import LEASE, LOCK_TIMEOUT, RENEW_INTERVAL, connection_to
from engine.errors import Refused
from engine.formats.text import join
from engine.stores.mysql.blocking import Servers
from engine.stores.mysql.protocol import Rows, ServerError
from engine.stores.mysql.rights import missing_rights
from engine.stores.mysql.role import Member, is_on
from engine.target import Node, normalize_address
from engine.target.capabilities import Captured

DENIED = 1044
SETTINGS = "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('transaction_read_only', 'tx_read_only')"
SESSIONS = """SELECT id, user, db FROM information_schema.processlist WHERE id != connection_id()
AND user NOT IN ('system user', 'event_scheduler') AND command != 'Daemon' AND command NOT LIKE 'Binlog Dump%'"""
LAST_WRITE = r"""SELECT max(update_time) FROM information_schema.tables
WHERE table_schema = database() AND table_name NOT LIKE 'chaosboard\_%'"""
LONGEST = 86400.0  # seconds; the lease ends a fault


def _ask(captured: Captured, query: str, *values: Any) -> Rows:
    return Servers.of(captured).ask(captured["me"], lambda member: member.server.ask(query, *values))


def _capture_server(node: Node, database: str) -> Captured:
    return {"me": normalize_address(node.own_address), **Servers(connection_to(node, database)).captured}


class MysqlStore:
    def capture_lock(self, node: Node, table: str, database: str) -> Captured:
        """Records the table, and checks the right to lock it on a table that does not exist. Raises Refused."""
        if not table:
            raise Refused(f"Can't lock a table of {node.name}: no table is specified.", "Set `table`.")
        *schema, name = (f"`{part.strip('`').replace('`', '``')}`" for part in table.split(".", 1))
        captured = {**_capture_server(node, database), "table": ".".join((*schema, name))}
        _ask(captured, f"SELECT 1 FROM {captured['table']} LIMIT 0")

        async def may_lock(member: Member) -> bool:
            try:
                await member.server.execute(f"LOCK TABLES {'.'.join((*schema, 'chaosboard_none'))} READ")
            except ServerError as error:
                return error.code != DENIED
            return True

        if not Servers.of(captured).ask(captured["me"], may_lock):
            raise Refused(
                f"Can't lock {table}: the login lacks permission.", "Grant LOCK TABLES on its database."
            )
        return captured

    def hold_lock(
        self, captured: Captured, mark: str, alive: Callable[[], bool], ready: Callable[[], None]
    ) -> None:
        """Locks the table while `alive()`. A named lock shows other sessions that the holder is there."""

        async def hold(member: Member) -> None:
            await member.server.execute(f"SET lock_wait_timeout = {LOCK_TIMEOUT}, wait_timeout = {LEASE}")
            await member.server.execute("SELECT GET_LOCK(%s, 0)", f"chaosboard {mark}")
            await member.server.execute(f"LOCK TABLES {captured['table']} READ")
            ready()
            while alive():
                await member.server.execute("SELECT 1")
                await asyncio.sleep(RENEW_INTERVAL)

        Servers.of(captured).ask(captured["me"], hold, LONGEST)

    def is_locked(self, captured: Captured, mark: str) -> bool:
        return _ask(captured, "SELECT IS_USED_LOCK(%s)", f"chaosboard {mark}") != [(None,)]

    def unlock(self, captured: Captured, mark: str) -> None:
        if holder := _ask(captured, "SELECT IS_USED_LOCK(%s)", f"chaosboard {mark}")[0][0]:
            _kill_sessions(captured, [holder])

    def offers_tls(self, node: Node) -> bool:
        rows = _ask(_capture_server(node, ""), "SHOW GLOBAL STATUS LIKE 'Ssl_accepts'")
        return any(int(accepted) for _, accepted in rows)

    def capture_sessions(self, node: Node, user: str, database: str) -> Captured:
        """Records the setting and scope of the fault. Raises Refused unless the login can end all sessions."""
        captured = _capture_server(node, database)
        setting, value = min(_ask(captured, SETTINGS))
        if is_on(value):
            raise Refused(f"{setting} is already on in {node.name}.", "Turn it off first.")
        if missing := Servers.of(captured).ask(captured["me"], partial(missing_rights, setting=setting)):
            raise Refused(
                f"Can't make the sessions in {node.name} read-only: the login lacks {join(missing)}.",
                "Grant that privilege. If a managed service does not allow it, use the fault `refuse-writes`.",
            )
        ((own, database),) = _ask(captured, "SELECT substring_index(user(), '@', 1), database()")
        if not user and not database:
            raise Refused(
                f"read-only would end every session in {node.name}.",
                "Set `user` or `database` in the fault, or a database in the service's connection.",
            )
        captured |= {"setting": setting, "user": user, "own": own, "database": database}
        return captured | self.starting_point(captured)

    def starting_point(self, captured: Captured) -> Captured:
        ((newest, now),) = _ask(captured, "SELECT connection_id(), unix_timestamp()")
        return {"newest": newest, "server_time": now}

    def set_read_only(self, captured: Captured, *, on: bool) -> None:
        _ask(captured, f"SET GLOBAL {captured['setting']} = {int(on)}")

    def is_read_only(self, captured: Captured) -> bool:
        return is_on(min(_ask(captured, SETTINGS))[1])

    def sessions(self, captured: Captured) -> list[str]:
        """Returns the ids of the targeted sessions. chaosboard's own login counts only if no other has one."""
        selected = [session for session in _all_sessions(captured) if _is_selected(captured, session)]
        of_others = [session for session in selected if session.user != captured.get("own")]
        return [str(session.id) for session in of_others or selected]

    def exposed_sessions(self, captured: Captured) -> list[str]:
        """Returns the ids of the targeted sessions, and of all that opened since the fault began.

        In an undo record of 0.3.0, any session may be newer than the fault.
        """
        if _has_restarted(captured):
            return []
        return [
            str(session.id)
            for session in _all_sessions(captured)
            if _is_selected(captured, session) or session.id > captured.get("newest", 0)
        ]

    def write_marker(self, captured: Captured) -> str:
        """Returns the database's last write time, or "" while sessions older than the fault could write."""

        async def last_write(member: Member) -> Rows:
            with suppress(ServerError):  # only MySQL 8 caches the statistics
                await member.server.execute("SET information_schema_stats_expiry = 0")
            return await member.server.ask(LAST_WRITE)

        older = (each for each in _all_sessions(captured) if each.id < captured["newest"])
        if any(session.database == captured["database"] for session in older):
            return ""
        return str(Servers.of(captured).ask(captured["me"], last_write, LEASE))

    def end_sessions(self, captured: Captured, sessions: Sequence[str]) -> None:
        _kill_sessions(captured, [int(id) for id in self.exposed_sessions(captured) if id in sessions])


class _Session(NamedTuple):
    id: int
    user: str
    database: str | None


def _all_sessions(captured: Captured) -> list[_Session]:
    return [_Session(*row) for row in _ask(captured, SESSIONS)]


def _is_selected(captured: Captured, session: _Session) -> bool:
    """Returns whether the session has the fault's user and database. False if a 0.4.0 record names neither."""
    user, database = captured["user"], captured.get("database")
    return bool(user or database) and user in ("", session.user) and database in (None, session.database)


def _has_restarted(captured: Captured) -> bool:
    """Returns whether the server restarted since the capture, which ends the fault and reuses session ids."""

    async def started_at(member: Member) -> int:
        ((now,),) = await member.server.ask("SELECT unix_timestamp()")  # first, so a delay fakes no restart
        ((_, uptime),) = await member.server.ask("SHOW GLOBAL STATUS LIKE 'Uptime'")
        return int(now) - int(uptime)

    began = captured.get("server_time")
    return began is not None and Servers.of(captured).ask(captured["me"], started_at) > began


def _kill_sessions(captured: Captured, sessions: Sequence[int]) -> None:
    async def kill(member: Member) -> None:
        for id in sessions:
            with suppress(ServerError):  # it has ended, or the read-back shows that it is left
                await member.server.execute(f"KILL {id:d}")

    Servers.of(captured).ask(captured["me"], kill, LEASE)
