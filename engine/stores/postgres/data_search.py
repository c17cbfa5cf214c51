"""Looks for the test IDs of a journey in the tables of PostgreSQL."""

from collections.abc import Sequence
from functools import partial

from engine.stores.sql.data_search import Table, search_tables

_COLUMNS = """
select n.nspname::text, c.relname::text, a.attname::text,
  case when t.typcategory in ('S', 'A') or t.typname in ('json', 'jsonb', 'xml', 'uuid', 'hstore') then 'text'
    else format_type(t.oid, null) end,
  exists (select from pg_index i where i.indrelid = c.oid and i.indisprimary and i.indkey[0] = a.attnum)
from pg_class c join pg_namespace n on n.oid = c.relnamespace
  join pg_attribute a on a.attrelid = c.oid and a.attnum > 0 and not a.attisdropped
  join pg_type t on t.oid = a.atttypid
where (c.relkind = 'p' or c.relkind = 'r' and pg_relation_size(c.oid) > 0) and not c.relispartition
  and c.relpersistence = 'p' and n.nspname not in ('pg_catalog', 'information_schema')
  and has_table_privilege(c.oid, 'select')
order by 1, 2, a.attnum"""
_DATABASES = """
select datname::text from pg_database
where datallowconn and not datistemplate and has_database_privilege(oid, 'connect')
order by datname <> current_database(), datname"""


class _Table(Table):
    databases_query, columns_query = _DATABASES, _COLUMNS
    quote = '"'
    matches = "~"

    @property
    def source(self) -> str:
        return (
            super().source if self.schema == "public" else f"{self.quote_name(self.schema)}.{super().source}"
        )

    def text(self, column: str) -> str:
        is_binary = self.types[column] == "bytea"
        return (
            f"encode({self.quote_name(column)}, 'escape')"
            if is_binary
            else f"{self.quote_name(column)}::text"
        )

    def join_texts(self, texts: Sequence[str]) -> str:
        return f"array_to_string(array[{', '.join(texts)}], ' ')"

    def column_expression(self, column: str) -> str:
        return self.text(column)


places = partial(search_tables, _Table)
