import asyncio
import re
from collections.abc import Mapping
from contextlib import suppress
from typing import NamedTuple

from engine.clients.usage.asking import TIMEOUT, refused_by
from engine.clients.usage.reader import FROM_REPLICAS, Reader, Usage, Volatile, first, words_of
from engine.errors import Refused
from engine.stores.postgres.client_options import postgres_options
from engine.stores.postgres.protocol import ServerError, ask_once
from engine.target import Node
from engine.wire import Options, WireError

UNLOGGED = """
SELECT min(CASE relkind WHEN 'r' THEN 'table ' ELSE 'sequence ' END || relname) || ' in the database '
    || current_database() FROM pg_class WHERE relpersistence = 'u' AND relkind IN ('r', 'S')
"""
# A standby has no unlogged data, so only a primary lists its other databases.
QUERY = f"""
SELECT current_setting('default_transaction_isolation'), current_user,
    coalesce(has_schema_privilege(current_schema(), 'CREATE'), false), ({UNLOGGED}),
    ARRAY(SELECT datname::text FROM pg_database
        WHERE datname NOT IN ('template0', current_database()) AND NOT pg_is_in_recovery() ORDER BY 1)
"""
SCAN_TIMEOUT = TIMEOUT - 0.2  # seconds from the first connection to the last database
SCANS_AT_ONCE = 4
# libpq gives no code for an error during the login.
REFUSED = re.compile(
    r"does not exist|pg_hba\.conf|permission denied|not permitted|no such|authentication failed"
)
SETTING = re.compile(r"(?:-c\s*|--)([\w.-]+)=((?:\\.|\S)*)")
ISOLATION = "default_transaction_isolation"
SHOWN = (ISOLATION, "synchronous_commit")  # any other setting may hold a secret


class Facts(NamedTuple):
    isolation: str
    user: str
    may_create: bool
    unlogged: str | None  # one such relation, as in "table carts in the database shop"
    unread: list[str]  # the databases that were not searched for one


class PostgresReader(Reader[Facts]):
    async def read(self, node: Node) -> Facts:
        deadline = asyncio.get_running_loop().time() + SCAN_TIMEOUT
        options = postgres_options(node.connection, node.host, node.port) | {"target_session_attrs": "any"}
        try:
            facts = Facts(*await ask_once(options, QUERY) or ())
        except ServerError as error:
            if REFUSED.search(str(error)):
                raise refused_by(node, str(error)) from None
            raise
        return facts if facts.unlogged else await _scan_other_databases(facts, options, deadline)

    def volatile(self, answers: Mapping[str, Facts]) -> tuple[Volatile, str]:
        name = self.service.name
        if unlogged := next((facts.unlogged for facts in answers.values() if facts.unlogged), None):
            why = f"The {unlogged} is unlogged, so a crash or a failover of {name} resets it."
        elif unread := next((facts.unread for facts in answers.values() if facts.unread), None):
            others = f", and {len(unread) - 1:,} more" if unread[1:] else ""
            why = f"Can't check whether {name} has unlogged tables. Can't read the database {unread[0]}{others}."
        else:
            why = self.unread(answers, "has unlogged tables")
        return Volatile.UNREPLICATED if why else Volatile.NONE, why

    def usage(self, answers: Mapping[str, Facts]) -> Usage:
        facts, given, read_from = first(answers), self.url.get("options", ""), self._read_from()
        if facts and not any(each.may_create for each in answers.values()):
            raise Refused(
                f"The user {facts.user} can't create a table for the test data.",
                "Grant it CREATE on its schema, or use another user.",
            )
        settings = {
            name.lower().replace("-", "_"): value.replace("\\", "") for name, value in SETTING.findall(given)
        }
        asked = [f"`{name}={settings[name]}`" for name in SHOWN if name in settings]
        asked += ["the session's `options`"] if given and not asked else []
        asked += [FROM_REPLICAS] if read_from == "replicas" else []
        level = settings.get(ISOLATION, facts.isolation if facts else "read committed").lower()
        default = f"{'the server' if facts else 'PostgreSQL'}'s default isolation level, {level}"
        words = words_of(asked, "" if ISOLATION in settings else default)
        # PostgreSQL treats read uncommitted as read committed.
        options = {"isolation": level.replace("uncommitted", "committed").replace(" ", "-")}
        options |= {"options": given} if given else {}
        return Usage(options, read_from, words)

    def _read_from(self) -> str:
        wanted = self.url.get("target_session_attrs")
        if wanted in ("standby", "read-only"):
            raise Refused(
                f"With target_session_attrs={wanted}, a workload can't write.",
                "Replace it with read_from=replicas.",
            )
        return self.read_from(usual="replicas" if wanted == "prefer-standby" else "leader")


async def _scan_other_databases(facts: Facts, options: Options, deadline: float) -> Facts:
    """Searches the unread databases for unlogged relations, since each database has a catalog of its own."""
    found: dict[str, str | None] = {}
    waiting = iter(facts.unread)

    async def scan() -> None:
        for database in waiting:
            with suppress(ServerError, WireError):
                (found[database],) = await ask_once(options | {"dbname": database}, UNLOGGED) or ()

    with suppress(TimeoutError):
        async with asyncio.timeout_at(deadline):
            await asyncio.gather(*(scan() for _ in range(SCANS_AT_ONCE)))
    return facts._replace(
        unlogged=min(filter(None, found.values()), default=None),
        unread=[database for database in facts.unread if database not in found],
    )
