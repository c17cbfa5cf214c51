"""Hides the alerts that a run has recorded about the services of other teams. Their times stay, to explain the verdict."""

import re
from collections.abc import Callable, Iterable
from functools import cached_property
from typing import Any

from engine.alerts import Labels
from engine.formats.json_object import Json

HIDDEN_NAME = "(hidden)"
SENTENCES = ("headline", "details", "expected", "measured", "ending_reason", "text")  # keys
WORD = "alert"  # in every headline that names one, so that a list need not load the alerts of each run


class HiddenAlerts:
    """Hides alerts of one run from the present reader. `recorded` loads the `name` and `labels` of its alerts."""

    def __init__(
        self,
        recorded: Callable[[], Iterable[Json]] = tuple,
        permits: Callable[[Labels], bool] = lambda _: False,
    ) -> None:
        self._recorded, self._permits = recorded, permits

    @cached_property
    def _alerts(self) -> list[Json]:
        return list(self._recorded())

    @cached_property
    def hidden_labels(self) -> list[Labels]:
        """Returns the labels of the alerts that this reader may not see.

        The first call loads the alerts from the database. After it, this object is safe to use in async code.
        """
        all_labels = (alert["labels"] for alert in self._alerts if alert.get("labels"))
        return [labels for labels in all_labels if not self._permits(labels)]

    def _hide_names(self, text: str) -> str:
        """Replaces the names of hidden alerts in a text, except for a name that a visible alert has too."""
        visible = {alert["name"] for alert in self._alerts if alert.get("labels") not in self.hidden_labels}
        names = sorted({alert["name"] for alert in self._alerts} - visible, key=len, reverse=True)
        cut_off = [f"{name[:end]}…" for name in names if "…" in text for end in range(1, len(name))]
        words = "|".join(map(re.escape, names + cut_off))
        return re.sub(rf"(?<!\w)(?:{words})(?!\w)", HIDDEN_NAME, text) if words else text

    def headline(self, text: str) -> str:
        return self._hide_names(text) if WORD in text.lower() else text

    def result(self, stored: Json) -> Json:
        return dict(self._hide_in_json(stored)) if stored.get("alerting") and self.hidden_labels else stored

    def event(self, kind: str, data: Json) -> Json:
        if kind == "verdict":
            return {key: self.headline(item) if key in SENTENCES else item for key, item in data.items()}
        return dict(self._hide_in_json(data)) if data.keys() & {"alerting", "delivery"} else data

    def _hide_in_json(self, value: Any, key: str = "") -> Any:
        """Returns a copy of a JSON value in which the hidden alerts have no names or labels."""
        if isinstance(value, list):
            return [self._hide_in_json(item) for item in value]
        if not isinstance(value, dict):
            return self._hide_names(value) if key in SENTENCES and isinstance(value, str) else value
        if value.get("labels") in self.hidden_labels:
            return _without_identity(value)
        return {name: self._hide_in_json(item, name) for name, item in value.items()}


def _without_identity(alert: Json) -> Json:
    """Returns the alert with only its times and fixed words, and no name or labels."""
    kept = {
        key: item
        for key, item in alert.items()
        if isinstance(item, int | float | None) or key in ("state", "muted", "delivery")
    }
    return {**kept, "name": HIDDEN_NAME, "labels": {}}
