from collections.abc import Mapping
from typing import NamedTuple

from engine.clients._usage.asking import refused_by
from engine.clients._usage.reader import FROM_REPLICAS, Reader, Usage, Volatile, first, words_of
from engine.clients.mariadb import SYSTEM_DATABASES, _use_default_database
from engine.target import Node
from engine.target.client_options import mariadb_options
from engine.wire.mysql import Mysql, ServerError

UNKNOWN_DATABASE = 1049
ISOLATION = "SHOW SESSION VARIABLES WHERE Variable_name IN ('transaction_isolation', 'tx_isolation')"
IN_MEMORY = (
    "SELECT table_name FROM information_schema.tables"
    f" WHERE table_schema NOT IN {tuple(sorted(SYSTEM_DATABASES))} AND engine = 'MEMORY' LIMIT 1"
)


class Facts(NamedTuple):
    isolation: str
    in_memory: str  # the name of one such table, or ""


class MariadbReader(Reader[Facts]):
    """Also for MySQL."""

    async def read(self, node: Node) -> Facts:
        options = mariadb_options(node.connection, node.host, node.port)
        try:
            server = await Mysql.connect(options)
        except ServerError as error:
            if error.code == UNKNOWN_DATABASE:
                raise refused_by(node, f"it has no database {options['db']}") from None
            raise
        try:
            if not options["db"]:
                await _use_default_database(server)
            (_, isolation), *_ = await server.ask(ISOLATION)
            tables = await server.ask(IN_MEMORY)
        finally:
            server.close()
        return Facts(isolation.lower(), tables[0][0] if tables else "")

    def usage(self, answers: Mapping[str, Facts]) -> Usage:
        facts, read_from = first(answers), self.read_from()
        level = facts.isolation if facts else "repeatable-read"
        default = (
            f"{'the server' if facts else 'InnoDB'}'s default isolation level, {level.replace('-', ' ')}"
        )
        words = words_of([FROM_REPLICAS] if read_from == "replicas" else [], default)
        if facts and facts.in_memory:
            why = f"The table {facts.in_memory} uses the MEMORY engine, so a restart empties it."
            return Usage({"isolation": level}, read_from, words, Volatile.ANY_NODE, why)
        return Usage({"isolation": level}, read_from, words)
