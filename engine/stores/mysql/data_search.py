"""Looks for the test IDs of a journey in the tables of MySQL or MariaDB."""

from collections.abc import Sequence
from functools import partial

from engine.stores.sql.data_search import Table, search_tables

_COLUMNS = """
select c.table_schema, c.table_name, c.column_name, c.data_type, c.column_key = 'PRI'
from information_schema.columns c
where c.table_schema = database() and c.table_name in (
  select table_name from information_schema.tables
  where table_schema = database() and table_type <> 'VIEW' and engine <> 'MEMORY')
order by c.table_name, c.ordinal_position"""
_DATABASES = """
select schema_name from information_schema.schemata
where schema_name not in ('information_schema', 'mysql', 'performance_schema', 'sys')
order by not schema_name <=> database(), schema_name"""


class _Table(Table):
    databases_query, columns_query = _DATABASES, _COLUMNS
    quote = "`"
    matches = "regexp"

    def text(self, column: str) -> str:
        """Returns SQL that reads a column as Latin-1 text, which suffices since test IDs are ASCII."""
        return f"convert({self.quote_name(column)} using latin1)"

    def join_texts(self, texts: Sequence[str]) -> str:
        return f"concat_ws(' ', {', '.join(texts)})"


places = partial(search_tables, _Table)
