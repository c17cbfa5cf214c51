import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any

from engine.drivers.shared.stores import LEASE, LOCK_TIMEOUT, RENEW_INTERVAL, connection_to
from engine.errors import EngineError, Refused, Unreachable
from engine.stores.postgres.switching.servers import Servers
from engine.target import Node, normalize_address
from engine.target.capabilities import Captured

SETTING = "default_transaction_read_only"
TABLE = """SELECT oid::regclass::text, has_table_privilege(oid, 'UPDATE, DELETE, TRUNCATE'), current_user
FROM pg_class WHERE oid = to_regclass(%s) AND relkind IN ('r', 'p') AND relnamespace != 'pg_catalog'::regnamespace"""
HOLDERS = """SELECT pid FROM pg_locks JOIN pg_stat_activity USING (pid)
WHERE application_name = %s AND mode = 'ExclusiveLock' AND locktype = 'relation'"""
# An ordinary user may end its own sessions, and only a superuser those of a superuser.
ROLE = """SELECT role.rolname, quote_ident(role.rolname), quote_ident(current_database()), role.rolsuper,
    me.rolsuper OR NOT role.rolsuper AND (pg_has_role(role.oid, 'USAGE') OR pg_has_role('pg_signal_backend', 'USAGE'))
FROM pg_roles AS role, pg_roles AS me
WHERE role.rolname = coalesce(nullif(%s, ''), current_user) AND me.rolname = current_user"""
VALUE = f"""SELECT split_part(entry, '=', 2) FROM pg_db_role_setting, unnest(setconfig) AS entry
WHERE setrole = (SELECT oid FROM pg_roles WHERE rolname = %s) AND entry LIKE '{SETTING}=%%'
AND setdatabase = (SELECT oid FROM pg_database WHERE datname = current_database())"""
CLIENTS = "FROM pg_stat_activity WHERE datname = current_database() AND usename = %s"
NOT_THIS = "AND pid != pg_backend_pid()"
NOT_OURS = f"{NOT_THIS} AND application_name NOT LIKE 'chaosboard%%'"
SESSION = "pid || ' ' || coalesce(extract(epoch FROM backend_start)::text, '')"  # a pid is used again
ROWS_WRITTEN = rf"""SELECT coalesce(sum(n_tup_ins + n_tup_upd + n_tup_del), 0) FROM pg_stat_user_tables
WHERE relname NOT LIKE 'chaosboard\_%%' HAVING NOT EXISTS (
    SELECT FROM pg_stat_activity WHERE datname = current_database() AND usename != %s {NOT_OURS}
)"""
POOLED_TRIES = 3


def _servers(node: Node, database: str) -> Servers:
    return Servers(connection_to(node, database))


def _ask(captured: Captured, query: str, *values: object) -> list[tuple[Any, ...]]:
    """Runs a query on the fault's server. Retries behind a pooler, which may lend a session that has ended."""
    servers = Servers.of(captured)
    for _ in range(POOLED_TRIES - 1 if captured.get("is_pooled") else 0):
        with suppress(Unreachable):
            return servers.ask(captured["me"], query, *values, timeout=LOCK_TIMEOUT)
    return servers.ask(captured["me"], query, *values)


class PostgresStore:
    def capture_lock(self, node: Node, table: str, database: str) -> Captured:
        servers, me = _servers(node, database), normalize_address(node.own_address)
        if not (found := servers.ask(me, TABLE, table) if table else []):
            raise Refused(f"{node.name} has no table {table!r}.", "Set `table`, and its `database`.")
        name, may_lock, user = found[0]
        if not may_lock:
            raise Refused(
                f"Can't lock {name}: {user} lacks permission.", f"Grant UPDATE on {name} to {user}."
            )
        if servers.is_pooled(me) and not _allows_transactions(servers, me):
            raise Refused(
                f"Can't lock {name}: the pooler at {me} allows no transactions.",
                "Set the node's address to the database server itself, not the pooler.",
            )
        return {"me": me, "table": name, **servers.captured}

    def hold_lock(
        self, captured: Captured, mark: str, alive: Callable[[], bool], ready: Callable[[], None]
    ) -> None:
        """Locks the table while `alive()`, in a transaction, so that no setting stays behind in a pooler."""
        with (
            Servers.of(captured).session(captured["me"]) as session,
            session.transaction(force_rollback=True),
        ):
            for name, value in (
                ("application_name", f"chaosboard {mark}"),
                ("lock_timeout", f"{LOCK_TIMEOUT}s"),
                ("idle_in_transaction_session_timeout", f"{LEASE}s"),
            ):
                session.execute("SELECT set_config(%s, %s, true)", (name, value))
            session.execute(f"LOCK TABLE {captured['table']} IN EXCLUSIVE MODE")  # the server has quoted it
            ready()
            while alive():
                session.execute("SELECT 1")
                time.sleep(RENEW_INTERVAL)  # the server ends the lock if these queries stop

    def is_locked(self, captured: Captured, mark: str) -> bool:
        return bool(Servers.of(captured).ask(captured["me"], HOLDERS, f"chaosboard {mark}", timeout=1))

    def unlock(self, captured: Captured, mark: str) -> None:
        """Ends the fault's sessions, since one that waits for the lock does not notice that its client left."""
        query = f"SELECT pg_terminate_backend(pid) FROM ({HOLDERS}) AS holders"
        Servers.of(captured).ask(captured["me"], query, f"chaosboard {mark}")

    def offers_tls(self, node: Node) -> bool:
        query = "SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()"
        return _servers(node, "").ask(normalize_address(node.own_address), query) == [(True,)]

    def capture_sessions(self, node: Node, user: str, database: str) -> Captured:
        """Records the role and its current setting. Raises Refused if the login can't change and end its sessions."""
        servers, me = _servers(node, database), normalize_address(node.own_address)
        if not (found := servers.ask(me, ROLE, user)):
            raise Refused(
                f"{node.name} has no user {user!r}.", "Set `user` to the application's database user."
            )
        user, role, own_database, is_superuser, may_end = found[0]
        place, failure = f"{role} IN DATABASE {own_database}", f"Can't make the sessions of {user} read-only"
        if servers.is_standby(me):
            raise Refused(f"{failure}: {node.name} is a standby.", "Select the leader.")
        if is_superuser and not may_end:
            raise Refused(
                f"{failure}: that user is a superuser, and chaosboard's login is not.", f"Log in as {user}."
            )
        if not may_end or not _may_change(servers, me, place):
            raise Refused(
                f"{failure}: the login lacks permission.",
                f"Log in as {user}, or grant CREATEROLE, pg_signal_backend, "
                f"and since PostgreSQL 16 the ADMIN OPTION on {user}.",
            )
        before = next((value for (value,) in servers.ask(me, VALUE, user)), None)
        if before not in (None, "off", "false"):
            raise Refused(f"{SETTING} is already set for {user}.", "Reset it first.")
        captured = {"me": me, "user": user, "role": place, "before": before, **servers.captured}
        return captured | {"is_pooled": servers.is_pooled(me)}

    def set_read_only(self, captured: Captured, *, on: bool) -> None:
        """Sets or restores the role's default, in a read-write transaction, as this session may be read-only."""
        value = "on" if on else captured["before"]
        change = f"SET {SETTING} = '{value}'" if value else f"RESET {SETTING}"
        _ask(captured, f"BEGIN READ WRITE; ALTER ROLE {captured['role']} {change}; COMMIT")

    def is_read_only(self, captured: Captured) -> bool:
        return _ask(captured, VALUE, captured["user"]) == [("on",)]

    def sessions(self, captured: Captured) -> list[str]:
        """Returns the application's sessions. Behind a pooler that includes chaosboard's, as they are shared."""
        return _sessions(captured, "" if captured.get("is_pooled") else NOT_OURS)

    def exposed_sessions(self, captured: Captured) -> list[str]:
        return _sessions(captured, "" if captured.get("is_pooled") else NOT_THIS)

    def write_marker(self, captured: Captured) -> str:
        """Returns the number of rows written in the database, or "" while another user has a session there."""
        return "".join(str(rows) for (rows,) in _ask(captured, ROWS_WRITTEN, captured["user"]))

    def end_sessions(self, captured: Captured, sessions: Sequence[str]) -> None:
        """Terminates the sessions. Behind a pooler, the query's own session ends last, and it is sent again."""
        query = f"""SELECT pg_terminate_backend(pid) {CLIENTS} AND {SESSION} = ANY(%s)
        ORDER BY pid = pg_backend_pid()"""
        _ask(captured, query, captured["user"], list(sessions))


def _sessions(captured: Captured, condition: str) -> list[str]:
    rows = _ask(captured, f"SELECT {SESSION} {CLIENTS} {condition}", captured["user"])
    return [session for (session,) in rows]


def _may_change(servers: Servers, address: str, place: str) -> bool:
    """Returns whether the login may alter the role, by trying it and rolling back, as the rules vary."""
    try:
        servers.ask(address, f"BEGIN READ WRITE; ALTER ROLE {place} SET {SETTING} = on; ROLLBACK")
    except Unreachable:
        raise
    except EngineError:
        return False
    return True


def _allows_transactions(servers: Servers, address: str) -> bool:
    """Returns whether a transaction works, which it does not with PgBouncer in statement mode."""
    try:
        with servers.session(address) as session, session.transaction(force_rollback=True):
            session.execute("SELECT 1")
    except EngineError:
        return False
    return True
