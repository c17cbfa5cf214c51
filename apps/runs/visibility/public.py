"""A run as a shared link shows it: without the logs, stacks, responses and single calls of any service."""

from collections import Counter
from typing import Any

from apps.runs.access import call_names, result_fields
from apps.runs.visibility.veil import Veil, numbers_of
from engine.formats.json_object import Json
from engine.wire.errors import quoted_bodies


class PublicVeil(Veil):
    """Hides the services of other teams too, as its base does."""

    is_anonymous = True

    def text(self, text: str) -> str:
        return quoted_bodies.without_bodies(super().text(text))

    def result(self, stored: Json) -> Json:
        result = call_names.remove_from_headlines(super().result(stored))
        measurements = {
            name: [_public_measurement(name, row) for row in rows if isinstance(row, dict)]
            for name, rows in result.get("measurements", {}).items()
            if isinstance(rows, list)
        }
        return {**_without_response_bodies(result), "measurements": measurements}

    def event(self, kind: str, data: Json) -> Json:
        if call_names.is_table(kind, data):
            data = {**data, "value": []}
        shown = super().event(kind, call_names.remove_from_headlines(data) if kind == "verdict" else data)
        if kind != "interval":
            return shown if shown.get("by") else dict(_without_response_bodies(shown))
        errors: Counter[str] = Counter()
        for error, times in shown.get("errors", {}).items():
            errors[quoted_bodies.status_only(error) or "errors"] += times
        return {**shown, "errors": dict(errors)} if errors else shown


def _public_measurement(collector: str, row: Json) -> Json:
    texts = result_fields.PUBLIC_TEXTS_OF_EXITS if collector == "exits" else result_fields.PUBLIC_TEXTS
    return numbers_of(row) | {key: row[key] for key in texts if key in row}


def _without_response_bodies(value: Any, key: str = "") -> Any:
    """Removes the bodies of responses from the sentences that quote them."""
    if isinstance(value, str):
        return (
            quoted_bodies.status_only(value)
            if key in ("error", "blocked", "refused_login")
            else quoted_bodies.without_bodies(value)
        )
    if isinstance(value, list):
        return [_without_response_bodies(item) for item in value]
    if isinstance(value, dict):  # `checks` are about the operations of the workload
        return {
            name: item if name == "checks" else _without_response_bodies(item, name)
            for name, item in value.items()
        }
    return value
