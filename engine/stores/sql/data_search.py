"""Looks for passes in the newest rows of each table of PostgreSQL, MySQL or MariaDB."""

import asyncio
import re
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, ClassVar

from engine.journeys import Effect, stores
from engine.journeys.content import server_ids
from engine.journeys.recording.effects.parts import Place, Trace, why_not_lasting
from engine.journeys.sending import Failure
from engine.target import Target

MAX_DATABASES = 10
MAX_TABLES = 500  # of each database
MAX_ROWS = 5000  # of each table, by its primary key from the highest
MAX_UNORDERED = 200_000  # rows of a table whose key is no counter, so that the newest may be anywhere
MAX_MATCHES = 100  # rows of each table
AT_ONCE = 4  # connections
_OF_QUEUES = re.compile(r"(?i)attempts|(locked|reserved|claimed)_(at|by|until)|run_at|retry_?count")
_OF_CACHES = re.compile(r"(?i)expir|exptime|(^|_)ttl$")
_NUMBERS = ("bigint", "numeric", "decimal")


@dataclass
class Table(ABC):
    """A table that is searched. Each dialect of SQL has a subclass."""

    databases_query: ClassVar[str]
    # Each row: schema, table, column, type, whether the column begins the primary key
    columns_query: ClassVar[str]
    quote: ClassVar[str]
    matches: ClassVar[str]  # the operator for a regular expression

    schema: str
    name: str
    types: dict[str, str] = field(default_factory=dict)  # by column
    key: str = ""

    def quote_name(self, name: str) -> str:
        return f"{self.quote}{name.replace(self.quote, 2 * self.quote)}{self.quote}"

    @property
    def source(self) -> str:
        return self.quote_name(self.name)

    @abstractmethod
    def text(self, column: str) -> str:
        """Returns the expression that gives the column as a text."""

    @abstractmethod
    def join_texts(self, texts: Sequence[str]) -> str:
        """Returns the expression that gives all these texts, with spaces between them."""

    def column_expression(self, column: str) -> str:
        """Returns the expression with which a data check reads the column."""
        return self.quote_name(column)

    def columns(self, *, numbers: bool) -> list[str]:
        """Returns the columns that can hold a traced value: texts, and with `numbers` also large numbers."""
        return [
            name
            for name, kind in self.types.items()
            if re.search("char|text|blob|binary|bytea|json|uuid", kind) or (numbers and kind in _NUMBERS)
        ]

    def why_not(self) -> str:
        """Returns why the table's rows may not last, as in a queue or a cache, or "" if they do."""
        if any(map(_OF_QUEUES.search, self.types)) and re.search(r"(?i)job|task|message|work", self.name):
            return "it seems to be a queue"
        if any(map(_OF_CACHES.search, self.types)) and len(self.types) <= 6:
            return "its rows expire"
        return why_not_lasting(self.name)


async def search_tables(
    dialect: type[Table], service: Target, traces: Sequence[Trace]
) -> AsyncIterator[Place]:
    """Yields the tables in which the traces appear. Raises Failure or Refused if the server can't be read."""

    async def ask(sql: str, database: str = "") -> list[Any]:
        return await stores.entries(Effect("search", sql=sql, database=database), service, "{prefix}")

    async def search_table(table: Table, database: str) -> Place | None:
        columns = table.columns(numbers=any(trace.is_number for trace in traces))
        async with turn:
            with suppress(Failure):  # a table that can't be read is no place for an effect
                rows = await ask(_search_query(table, columns, traces), database) if columns else []
                found = [cell for row in rows for cell in zip(columns, row, strict=True)]
                for trace in traces:
                    if column := trace.best_field(found):
                        return _describe_place(service, database, table, column, trace)
        return None

    turn = asyncio.Semaphore(AT_ONCE)
    databases = list(server_ids.scalars(await ask(dialect.databases_query)))
    for database in databases[:MAX_DATABASES]:
        tables: dict[tuple[str, str], Table] = {}
        with suppress(Failure):
            for *texts, is_key in await ask(dialect.columns_query, database):
                schema, name, column, kind = (t.decode() if isinstance(t, bytes) else t for t in texts)
                table = tables.setdefault((schema, name), dialect(schema, name))
                table.types[column] = kind
                table.key = table.key or (column if is_key else "")
        looks = [
            asyncio.create_task(search_table(table, database)) for table in list(tables.values())[:MAX_TABLES]
        ]
        try:
            for task in looks:
                if place := await task:
                    yield place
        finally:
            for task in looks:
                task.cancel()


def _search_query(table: Table, columns: Sequence[str], traces: Sequence[Trace]) -> str:
    """Returns a query for the newest rows with a traced value. These values need no escaping."""
    newest = f" order by {table.quote_name(table.key)} desc" if table.key else ""
    limit = MAX_ROWS if "int" in table.types.get(table.key, "") else MAX_UNORDERED
    names = ", ".join(map(table.quote_name, columns))
    texts = [table.text(column) for column in columns]
    pattern = "|".join(value.lower() for trace in traces for value in trace.values)
    return (
        f"select {', '.join(texts)} from (select {names} from {table.source}{newest} limit {limit}) newest"
        f" where lower({table.join_texts(texts)}) {table.matches} '{pattern}' limit {MAX_MATCHES}"
    )


def _describe_place(service: Target, database: str, table: Table, column: str, trace: Trace) -> Place:
    sql = f"select {table.column_expression(column)} from {table.source}"
    if not (trace.by or trace.is_number):
        sql += f" where lower({table.text(column)}) like '%{{prefix}}%'"
    effect = {"service": service.name, "database": database, "sql": sql, **trace.keys}
    return Place(table.name, f"table {table.name} of {service.name}", effect, table.why_not())
