"""Records the alerts of a run that expects one, or none: from Alertmanager's API, or else from its webhook."""

import json
import time
from collections.abc import Sequence

from engine._alerts import FIRING, RESOLVED, Sighting, alertmanager
from engine.errors import Refused
from engine.experiment import Expect
from engine.run.interventions import AlertMessage
from engine.run.reporter import Reporter

MAX_ALERTS = 50  # that are recorded of those without the expected labels, and as many with them
MAX_SILENCE = 5.0  # seconds between two answers of the API; an alert may have come and gone in a longer gap
MAX_DELIVERY = (
    5.0  # seconds; an alert that shows up later than that counts from then, since a clock may be wrong
)


class AlertWatch:
    """Does nothing for an experiment without such an expectation. `services` are the names of those in the run."""

    def __init__(self, expect: Expect, services: Sequence[str], report: Reporter) -> None:
        self._expect, self._services, self._report = expect, services, report
        self._poller: alertmanager.Poller | None = None
        self._began = self._heard = time.time()  # `_heard`: the latest answer or message
        self._error = ""  # of the latest request that failed
        self._gaps: list[tuple[float, float]] = []
        self._open: dict[str, Sighting] = {}  # by their labels
        self._ignored: set[str] = set()  # unrelated ones that fired before the run
        self._recorded = {True: 0, False: 0}  # by whether they are expected
        self._has_fired = False

    def start(self, *, has_webhook: bool) -> None:
        """Raises Refused without a source."""
        if not self._expect.is_about_alerts:
            return
        if alertmanager.is_set():
            if (first := alertmanager.ask()).error:
                raise Refused(
                    f"Can't read alerts from Alertmanager: {first.error}.",
                    f"Start it, or correct {alertmanager.URL}.",
                )
            self._began = self._heard = first.at
            self._take(first, is_first=True)
            self._poller = alertmanager.Poller()
            self._poller.start()
        elif not has_webhook:
            raise Refused(
                "Can't read alerts: no source is set.",
                f"Set {alertmanager.URL} to the address of Alertmanager.",
            )

    def follow(self) -> None:
        while self._poller and not self._poller.answers.empty():
            self._take(self._poller.answers.get())

    def _take(self, answer: alertmanager.Answer, *, is_first: bool = False) -> None:
        if answer.error:
            self._error = answer.error
            return
        listed = {_key(alert): alert for alert in answer.alerts}
        self._ignored &= listed.keys()
        for key in self._open.keys() - listed.keys():
            self._change({**self._open[key], "state": RESOLVED}, (self._heard + answer.at) / 2)
        for alert in listed.values():
            starts = alert["starts"] or answer.at
            is_prompt = _key(alert) not in self._open and starts > self._heard - MAX_DELIVERY
            self._change(alert, min(starts, answer.at) if is_prompt else answer.at, is_old=is_first)
        if answer.at - self._heard > MAX_SILENCE:
            self._gaps.append((self._heard, answer.at))
        self._heard = answer.at

    def receive(self, message: AlertMessage) -> None:
        if self._poller or not self._expect.is_about_alerts:
            return
        self._heard = message.arrived
        for alert in message.alerts:
            starts = min(alert["starts"] or message.arrived, message.arrived)
            if alert["state"] == FIRING:
                self._change(alert, starts, is_old=starts < self._began)
            else:
                self._change(alert, min(alert["ends"] or message.arrived, message.arrived))

    def _change(self, alert: Sighting, at: float, *, is_old: bool = False) -> None:
        """Writes a note where a known alert has ended or is no longer muted, and where a new one concerns the run."""
        key, labels, state = _key(alert), alert["labels"], alert["state"]
        is_expected = self._expect.covers_alert(labels, self._services)
        if key in self._ignored:
            return
        if known := self._open.get(key):
            if state != RESOLVED and (known["state"] == FIRING or state != FIRING):
                return
        elif state == RESOLVED or not self._concerns(labels, is_expected=is_expected, is_old=is_old):
            if is_old:
                self._ignored.add(key)
            return
        else:
            self._recorded[is_expected] += 1
        self._open[key] = alert
        if state == RESOLVED:
            del self._open[key]
        name = labels.get("alertname", "")[:100] or "unnamed"
        words = {FIRING: "was already firing" if is_old else "fired", RESOLVED: "resolved"}.get(state)
        self._has_fired |= is_expected and state == FIRING and not is_old
        self._report.log.add(
            "note",
            0.0 if is_old else self._at(at),
            level="info" if state == RESOLVED else "warn",
            text=f"Alert {name} {words or f'fired, but is {state}'}",
            alerting={"name": name, "labels": labels, "state": state, "expected": is_expected},
        )

    def _concerns(self, labels: dict[str, str], *, is_expected: bool, is_old: bool) -> bool:
        """Alerts with other labels explain a miss. An old one matters only if the expectation means just that one."""
        service = labels.get("service")
        if self._recorded[is_expected] >= MAX_ALERTS:
            return False
        if is_old:
            return is_expected and bool(self._expect.alert_labels or service)
        return is_expected or service is None or service in self._services

    def is_awaited(self, since_injection: float) -> bool:
        """Whether the expected alert may still fire in time, or has yet to resolve."""
        if (within := self._expect.alert_within) is None:
            return False
        if not self._has_fired:
            return since_injection < within + 2 * alertmanager.INTERVAL
        firing = (alert["labels"] for alert in self._open.values() if alert["state"] == FIRING)
        return any(self._expect.covers_alert(labels, self._services) for labels in firing)

    def close(self) -> None:
        """Writes down when the source worked."""
        if self._poller:
            self._poller.closed.set()
        if not self._expect.is_about_alerts or self._report.started is None:
            return
        if self._poller:
            self.follow()
            if time.time() - self._heard > MAX_SILENCE:
                self._gaps.append((self._heard, time.time()))
        value = {
            "source": "api" if self._poller else "webhook",
            "heard": self._at(self._heard),
            "gaps": [[self._at(start), self._at(end)] for start, end in self._gaps],
            "error": self._error,
        }
        text = "asked Alertmanager for alerts" if self._poller else "took alerts from the webhook"
        self._report.emit("fact", name="alerts", value=value, text=text)

    def _at(self, epoch: float) -> float:
        return round(max(self._report.at() - max(time.time() - epoch, 0.0), 0.0), 6)


def _key(alert: Sighting) -> str:
    return json.dumps(alert["labels"], sort_keys=True)
