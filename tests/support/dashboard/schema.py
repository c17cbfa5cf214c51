"""The tables of a database, in a form that does not depend on how they came to be."""

from typing import Any

from django.db.utils import ConnectionHandler

from chaosboard import environment

TRIGGERS = {
    "sqlite": "SELECT name, tbl_name FROM sqlite_master WHERE type = 'trigger'",
    "postgresql": "SELECT tgname, tgrelid::regclass::text FROM pg_trigger WHERE NOT tgisinternal",
}
OF_A_CONSTRAINT = ("columns", "primary_key", "unique", "foreign_key", "check")


def schema_of(url: str) -> set[str]:
    """A line for each column, constraint, index and trigger."""
    connection: Any = ConnectionHandler({"default": environment.database_at("url", url)})["default"]
    read, lines = connection.introspection, set()
    with connection.cursor() as cursor:
        for table in read.table_names(cursor):
            for column in read.get_table_description(cursor, table):
                kind = column.type_code, column.display_size, column.null_ok, column.default
                lines.add(f"{table}.{column.name}: {kind}")
            for found in read.get_constraints(cursor, table).values():
                lines.add(f"{table}: {[found[key] for key in OF_A_CONSTRAINT]}")
        cursor.execute(TRIGGERS[connection.vendor])
        lines.update(map(" on ".join, cursor.fetchall()))
    connection.close()
    return lines
