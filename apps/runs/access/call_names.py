"""Removes the names of single calls. They tell of a service's code and tables, so only readers of its logs see them."""

from collections.abc import Collection, Iterable
from typing import Any

from engine.formats.json_object import Json
from engine.judge.calls.call_table import without_call_names

HEADLINES = ("headline", "details")  # keys of a result or a verdict whose sentences may name a call


def is_table(kind: str, data: Json) -> bool:
    """Whether an event has rows of the table of calls."""
    return kind == "fact" and data.get("name") == "calls"


def rows_without(rows: Iterable[Json], hidden: Collection[str]) -> list[Json]:
    """Returns the calls that involve no `hidden` service, without the responses that users got."""
    return [
        row | {"results": [result | {"request": None} for result in row["results"]]}
        for row in rows
        if row["service"] not in hidden and row["dependency"] not in hidden
    ]


in_text = without_call_names


def remove_from_headlines(value: Any, key: str = "") -> Any:
    if isinstance(value, dict):
        return {name: remove_from_headlines(item, name) for name, item in value.items()}
    if isinstance(value, list):
        return [remove_from_headlines(item) for item in value]
    return in_text(value) if key in HEADLINES and isinstance(value, str) else value
