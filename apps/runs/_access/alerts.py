"""Hides the alerts that a run has recorded about the services of other teams. Their times stay, to explain the verdict."""

import re
from collections.abc import Callable, Iterable, Mapping
from functools import cached_property
from typing import Any

from apps.accounts.visibility import everything, once
from apps.targets import hidden
from apps.targets.services import complete
from engine import _alerts
from engine.json_object import Json

HIDDEN_NAME = "(hidden)"
SENTENCES = ("headline", "details", "expected", "measured", "ending_reason", "text")  # keys
WORD = "alert"  # in every headline that names one, so that a list need not load the alerts of each run


class HiddenAlerts:
    """For one run and the present reader. `recorded` loads the `name` and `labels` of each of its alerts.

    A shared link gives `own`, the names of the run's visible services, and then sees only the alerts about these.
    """

    def __init__(self, recorded: Callable[[], Iterable[Json]] = tuple, own: list[str] | None = None) -> None:
        self._recorded, self._own = recorded, own

    @cached_property
    def _alerts(self) -> list[Json]:
        return list(self._recorded())

    @cached_property
    def labels(self) -> list[Mapping[str, str]]:
        """Of each hidden alert. After the first read of this, nothing here needs the database."""
        every = (alert["labels"] for alert in self._alerts if alert.get("labels"))
        return [labels for labels in every if self._is_hidden(labels)]

    def _is_hidden(self, labels: Mapping[str, str]) -> bool:
        if self._own is not None and not any(
            _alerts.Subject.named(name).is_named_in(labels) for name in self._own
        ):
            return True
        return any(subject.is_named_in(labels) for subject in once(HiddenAlerts, _of_other_teams))

    def _text(self, text: str) -> str:
        """A name that a visible alert has too stays."""
        visible = {alert["name"] for alert in self._alerts if alert.get("labels") not in self.labels}
        names = sorted({alert["name"] for alert in self._alerts} - visible, key=len, reverse=True)
        cut_off = [f"{name[:end]}…" for name in names if "…" in text for end in range(1, len(name))]
        words = "|".join(map(re.escape, names + cut_off))
        return re.sub(rf"(?<!\w)(?:{words})(?!\w)", HIDDEN_NAME, text) if words else text

    def headline(self, text: str) -> str:
        return self._text(text) if WORD in text.lower() else text

    def result(self, stored: Json) -> Json:
        return dict(self._walk(stored)) if stored.get("alerting") and self.labels else stored

    def event(self, kind: str, data: Json) -> Json:
        if kind == "verdict":
            return {key: self.headline(item) if key in SENTENCES else item for key, item in data.items()}
        return dict(self._walk(data)) if data.keys() & {"alerting", "delivery"} else data

    def _walk(self, value: Any, key: str = "") -> Any:
        if isinstance(value, list):
            return [self._walk(item) for item in value]
        if not isinstance(value, dict):
            return self._text(value) if key in SENTENCES and isinstance(value, str) else value
        if value.get("labels") in self.labels:
            return _without_identity(value)
        return {name: self._walk(item, name) for name, item in value.items()}


def _without_identity(alert: Json) -> Json:
    """Keeps the times and the fixed words."""
    kept = {
        key: item
        for key, item in alert.items()
        if isinstance(item, int | float | None) or key in ("state", "muted", "delivery")
    }
    return {**kept, "name": HIDDEN_NAME, "labels": {}}


def _of_other_teams() -> "list[_alerts.Subject]":
    keys = list(hidden.known().hidden.values())
    with everything():
        return [_alerts.Subject.of(row.to_engine()) for row in complete().filter(pk__in=keys)]
