import re
from collections.abc import Mapping
from typing import NamedTuple

from engine.clients._usage.asking import refused_by
from engine.clients._usage.reader import FROM_REPLICAS, Reader, Usage, Volatile, first, words_of
from engine.errors import Refused
from engine.target import Node
from engine.target.client_options import postgres_options
from engine.wire.postgres import Postgres, ServerError

QUERY = """
SELECT current_setting('default_transaction_isolation'), current_user,
    coalesce(has_schema_privilege(current_schema(), 'CREATE'), false),
    (SELECT min(relname::text) FROM pg_class WHERE relpersistence = 'u' AND relkind = 'r')
"""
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
    unlogged: str | None  # the name of one such table


class PostgresReader(Reader[Facts]):
    async def read(self, node: Node) -> Facts:
        options = postgres_options(node.connection, node.host, node.port)
        server = Postgres(options | {"target_session_attrs": "any"})
        try:
            facts = Facts(*await server.ask(QUERY) or ())
        except ServerError as error:
            if REFUSED.search(str(error)):
                raise refused_by(node, str(error)) from None
            raise
        finally:
            await server.close()
        if not facts.may_create:
            raise Refused(
                f"The user {facts.user} can't create a table for the test data.",
                "Grant it CREATE on its schema, or use another user.",
            )
        return facts

    def usage(self, answers: Mapping[str, Facts]) -> Usage:
        facts, given, read_from = first(answers), self.url.get("options", ""), self._read_from()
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
        if facts and facts.unlogged:
            why = f"The table {facts.unlogged} is unlogged, so a crash of the primary empties it."
            return Usage(options, read_from, words, Volatile.LEADER, why)
        return Usage(options, read_from, words)

    def _read_from(self) -> str:
        wanted = self.url.get("target_session_attrs")
        if wanted in ("standby", "read-only"):
            raise Refused(
                f"With target_session_attrs={wanted}, a workload can't write.",
                "Replace it with read_from=replicas.",
            )
        return self.read_from(usual="replicas" if wanted == "prefer-standby" else "leader")
