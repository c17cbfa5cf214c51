"""A run as a shared link shows it: without the logs, stacks, responses and single calls of any service."""

from collections import Counter
from typing import Any

from apps.runs._access import call_names
from apps.runs.veil import FAILED_REQUESTS, Veil, numbers_of
from engine.json_object import Json
from engine.wire._errors import quoted_bodies


class PublicVeil(Veil):
    """Hides the services of other teams too, as its base does."""

    def text(self, text: str) -> str:
        return quoted_bodies.without_bodies(super().text(text))

    def headline(self, text: str) -> str:
        return self.text(call_names.in_text(text))

    def result(self, stored: Json) -> Json:
        result = call_names.in_headlines(super().result(stored | {"traced_calls": []}))
        measurements = {
            name: [row if name == "exits" else _without_text(row) for row in rows if isinstance(row, dict)]
            for name, rows in result.get("measurements", {}).items()
            if isinstance(rows, list)
        }
        return {**_withheld(result), "measurements": measurements, "load_output": ""}

    def event(self, kind: str, data: Json) -> Json:
        if call_names.is_table(kind, data):
            return {**data, "value": []}
        shown = super().event(kind, call_names.in_headlines(data) if kind == "verdict" else data)
        if kind != "interval":
            return shown if shown.get("by") else dict(_withheld(shown))
        errors: Counter[str] = Counter()
        for error, times in shown.get("errors", {}).items():
            errors[quoted_bodies.status_only(error) or "errors"] += times
        return {**shown, "errors": dict(errors), "errors_by_service": {}} if errors else shown

    def events(self, events: Any) -> list[Any]:
        return [event | {"data": self.event(event["kind"], event["data"])} for event in events]


def _without_text(row: Json) -> Json:
    return numbers_of(row) | {key: row[key] for key in ("service", "node") if key in row}


def _withheld(value: Any, key: str = "") -> Any:
    if key in FAILED_REQUESTS:
        return None
    if isinstance(value, str):
        return (
            quoted_bodies.status_only(value)
            if key in ("error", "blocked", "refused_login")
            else quoted_bodies.without_bodies(value)
        )
    if isinstance(value, list):
        return [_withheld(item) for item in value]
    if isinstance(value, dict):  # `checks` are about the operations of the workload
        return {name: item if name == "checks" else _withheld(item, name) for name, item in value.items()}
    return value
