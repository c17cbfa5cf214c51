"""Reads many rows in batches, and writes them at a small part of the cost of `bulk_update` and `bulk_create`.

The statements hold nothing but the quoted names of a model, so `noqa` stands beside them.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache, partial
from operator import attrgetter
from typing import Any

import orjson
from django.db import DEFAULT_DB_ALIAS, connection, connections
from django.db.models import DateTimeField, JSONField, Model, Q, QuerySet

Row = Sequence[Any]


def in_fixed_order(rows: QuerySet[Any]) -> QuerySet[Any]:
    """Adds the key to the order, so that no two rows are equal in it. Groups must be ordered by what they share."""
    order = [str(column) for column in rows.query.order_by or rows.model._meta.ordering]
    is_fixed = rows.query.group_by or {"pk", "id"} & {column.lstrip("-") for column in order}
    return rows.order_by(*order) if is_fixed else rows.order_by(*order, "pk")


def position_of(row: Any, rows: QuerySet[Any]) -> list[Any]:
    """Returns the values of a row in the columns that order `rows`. None of these columns may be null."""
    names = [str(column).lstrip("-") for column in rows.query.order_by]
    return [
        row[name] if isinstance(row, dict) else attrgetter(name.replace("__", "."))(row) for name in names
    ]


def after(rows: QuerySet[Any], position: Sequence[Any]) -> QuerySet[Any]:
    """Returns the rows that follow a position. Unlike an offset, it stays in place when rows come and go."""
    later, equal = Q(), Q()
    for column, value in zip(map(str, rows.query.order_by), position, strict=True):
        name, comparison = (column[1:], "lt") if column.startswith("-") else (column, "gt")
        later |= equal & Q((f"{name}__{comparison}", value))
        equal &= Q((name, value))
    return rows.filter(later)


def in_batches(rows: QuerySet[Any], size: int) -> Iterator[list[Any]]:
    """`rows.iterator(size)` would hold all rows in memory without a server-side cursor. PgBouncer allows none."""
    remaining = rows = in_fixed_order(rows)
    while batch := list(remaining[:size]):
        remaining = after(rows, position_of(batch[-1], rows))
        yield batch


def update(model: type[Model], fields: Sequence[str], rows: Iterable[Row]) -> None:
    """Sets `fields` of stored rows. Each of `rows` has their values, and then the primary key."""
    (key,) = _columns(model, ["pk"])
    values = ", ".join(f"{column} = %s" for column in _columns(model, fields))
    statement = f"UPDATE {_table(model)} SET {values} WHERE {key} = %s"  # noqa: S608 - only names from the model
    _write(model, [*fields, "pk"], statement, rows)


def upsert(model: type[Model], unique: Sequence[str], fields: Sequence[str], rows: Iterable[Row]) -> None:
    """Stores rows, or sets their `fields` where one with the same `unique` fields is stored. Each has the values of both."""
    columns, changed = _columns(model, [*unique, *fields]), _columns(model, fields)
    places, names = ", ".join(["%s"] * len(columns)), ", ".join(columns)
    insert = f"INSERT INTO {_table(model)} ({names}) VALUES ({places})"  # noqa: S608 - only names from the model
    values = ", ".join(f"{column} = EXCLUDED.{column}" for column in changed)
    conflict = f"ON CONFLICT ({', '.join(_columns(model, unique))}) DO UPDATE SET {values}"
    _write(model, [*unique, *fields], f"{insert} {conflict}", rows)


def _write(model: type[Model], fields: Sequence[str], statement: str, rows: Iterable[Row]) -> None:
    adapters = [(i, adapt) for i, name in enumerate(fields) if (adapt := _adapter(_field(model, name)))]
    prepared = [list(row) for row in rows]
    for row in prepared:
        for i, adapt in adapters:
            row[i] = adapt(row[i])
    if prepared:
        with connection.cursor() as cursor:
            cursor.executemany(statement, prepared)


def _adapter(field: Any) -> Callable[[Any], Any] | None:
    """What converts values of a field for the database; None for numbers and texts, which it takes as they are."""
    adapt = partial(field.get_db_prep_save, connection=connections[DEFAULT_DB_ALIAS])
    if isinstance(field, DateTimeField):
        return cache(adapt)  # it takes long, and rows often share their times
    return _json if isinstance(field, JSONField) else None


def _json(value: Any) -> str | None:
    return None if value is None else orjson.dumps(value).decode()


def _field(model: type[Model], name: str) -> Any:
    return model._meta.pk if name == "pk" else model._meta.get_field(name)


def _table(model: type[Model]) -> str:
    return connection.ops.quote_name(model._meta.db_table)


def _columns(model: type[Model], fields: Sequence[str]) -> list[str]:
    return [connection.ops.quote_name(_field(model, name).column) for name in fields]
