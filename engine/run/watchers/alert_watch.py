"""Records the alerts of a run that expects one, or none: from Alertmanager's API, or else from its webhook."""

import time
from collections import Counter
from collections.abc import Callable, Sequence

from engine.alerts import (
    FIRING,
    RESOLVED,
    Labels,
    Scope,
    Sighting,
    Subject,
    Tracker,
    alertmanager,
    delivery,
    key_of,
)
from engine.errors import Refused
from engine.experiment import Expect
from engine.run.interventions import AlertMessage
from engine.run.reporter import Reporter
from engine.target import Target

MAX_ALERTS = 50  # that are recorded of each kind: expected, already firing, and with other labels
MAX_SILENCE = 5.0  # seconds between two answers of the API; an alert may have come and gone in a longer gap
MAX_DELIVERY = (
    5.0  # seconds; an alert that shows up later than that counts from then, since a clock may be wrong
)
ONLY_WEBHOOK = f"Without {alertmanager.URL}, chaosboard can't see alerts that are sent to other receivers."


class AlertWatch:
    """Does nothing for an experiment without such an expectation. For `permit`, see `runner.run`."""

    def __init__(
        self,
        expect: Expect,
        services: Sequence[Target],
        report: Reporter,
        permit: Callable[[Labels], bool] | None,
    ) -> None:
        self._expect, self._report, self._permit = expect, report, permit
        subjects = [Subject.from_service(service.to_dict()) for service in services]
        self._scope = Scope(subjects, dict(expect.alert_labels or ()), bool(expect.no_alerts))
        self._tracker: Tracker | None = None
        self._poller: alertmanager.Poller | None = None
        self._began = self._heard = time.time()  # `_heard`: the latest answer or message
        self._error = ""  # of the latest request that failed
        self._gaps: list[tuple[float, float]] = []
        self._open: dict[str, Sighting] = {}  # by their labels
        self._ignored: set[str] = set()
        self._recorded = Counter[tuple[bool, bool]]()  # by whether they are expected, and old
        self._deliveries: dict[str, str] = {}  # the state of each expected alert that may still be sent
        self._truncated: float | None = None  # when an alert that may count was last left out
        self._is_delivered = self._has_unrelated = False

    def start(self, *, has_webhook: bool) -> None:
        """Starts to poll Alertmanager, if it is set. Raises Refused if the run needs alerts and has no source."""
        if not self._expect.is_about_alerts:
            return
        if alertmanager.is_set():
            poller = alertmanager.Poller(checks_delivery=not self._expect.no_alerts)
            if (first := poller.ask()).error:
                raise Refused(
                    f"Can't read alerts from Alertmanager: {first.error}.",
                    f"Start it, or check {alertmanager.URL}, {alertmanager.TOKEN} and {alertmanager.TENANT}.",
                )
            self._began = self._heard = first.at
            self._tracker = Tracker(first)
            self._take(first, is_first=True)
            self._poller = poller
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
        """Records what has changed by one answer of Alertmanager: new, muted, resolved and delivered alerts."""
        if answer.error:
            self._error = answer.error
            return
        listed = {key_of(alert): alert for alert in answer.alerts}
        self._ignored &= listed.keys()
        if self._tracker:
            self._tracker.take(answer)
        follows_gap = answer.at - self._heard > MAX_SILENCE
        # The API does not say when an alert has ended. It may have fired until the end of a gap.
        ended = answer.at if follows_gap else (self._heard + answer.at) / 2
        for key in self._open.keys() - listed.keys():
            self._follow_delivery(key)
            self._note_state_change({**self._open[key], "state": RESOLVED}, ended)
        for alert in listed.values():
            starts = alert["starts"] or answer.at
            is_prompt = key_of(alert) not in self._open and starts > self._heard - MAX_DELIVERY
            self._note_state_change(
                alert, min(starts, answer.at) if is_prompt else answer.at, is_old=is_first
            )
            if alert["state"] == FIRING:
                self._follow_delivery(key_of(alert))
            else:  # it may have been muted while it waited to be sent
                self._note_delivery(
                    key_of(alert),
                    delivery.Delivery(
                        delivery.MUTED, answer.at, detail=f"The alert was {alert['state']} after it fired."
                    ),
                )
        if follows_gap:
            self._gaps.append((self._heard, answer.at))
        self._heard = answer.at

    def receive(self, message: AlertMessage) -> None:
        if self._poller or not self._expect.is_about_alerts:
            return
        self._heard = message.arrived
        self._has_unrelated |= message.has_unrelated
        if message.is_truncated:
            self._truncated = self._to_run_seconds(message.arrived)
        for alert in message.alerts:
            starts = min(alert["starts"] or message.arrived, message.arrived)
            if alert["state"] == FIRING:
                self._note_state_change(alert, starts, is_old=starts < self._began)
                self._note_delivery(
                    key_of(alert), delivery.Delivery(delivery.WEBHOOK, message.arrived, detail=ONLY_WEBHOOK)
                )
            else:
                self._note_state_change(alert, min(alert["ends"] or message.arrived, message.arrived))

    def _note_state_change(self, alert: Sighting, at: float, *, is_old: bool = False) -> None:
        """Writes a note if a relevant alert is new, has resolved, or is no longer muted."""
        key, labels, state = key_of(alert), alert["labels"], alert["state"]
        if key in self._ignored:
            if state == RESOLVED:
                self._ignored.remove(key)
            return
        is_expected = self._scope.counts(labels)
        if known := self._open.get(key):
            if state != RESOLVED and (known["state"] == FIRING or state != FIRING):
                return
        elif state == RESOLVED:
            return
        elif not self._admit_alert(labels, is_expected=is_expected, is_old=is_old):
            self._ignored.add(key)
            return
        self._open[key] = alert
        if state == RESOLVED:
            del self._open[key]
            self._deliveries.pop(key, None)
        elif state == FIRING and is_expected and not is_old and not self._expect.no_alerts:
            self._deliveries[key] = ""
        name = _name(labels)
        words = {FIRING: "was already firing" if is_old else "fired", RESOLVED: "resolved"}.get(state)
        self._report.log.add(
            "note",
            0.0 if is_old else self._to_run_seconds(at),
            level="info" if state == RESOLVED else "warn",
            text=f"Alert {name} {words or f'fired, but is {state}'}",
            alerting={"name": name, "labels": labels, "state": state, "expected": is_expected},
        )

    def _admit_alert(self, labels: Labels, *, is_expected: bool, is_old: bool) -> bool:
        """Returns whether to record a new alert, and counts it. One from before the run must match fully."""
        is_related = self._scope.is_related(labels)
        if (is_old and not (is_expected and is_related)) or (self._permit and not self._permit(labels)):
            return False
        if not is_expected and not is_related:
            self._has_unrelated = True
            return False
        self._recorded[is_expected, is_old] += 1
        is_full = self._recorded[is_expected, is_old] > MAX_ALERTS
        if is_full and is_expected:
            self._truncated = self._report.at()
        return not is_full

    def _follow_delivery(self, key: str, *, is_last: bool = False) -> None:
        if self._tracker and key in self._deliveries:
            outcome = self._tracker.delivery_of(self._open[key], is_last=is_last)
            is_over = is_last or outcome.state == delivery.ENDED
            if not (
                is_over and self._deliveries[key] == delivery.MUTED
            ):  # keeps the reason why it was not sent
                self._note_delivery(key, outcome)

    def _note_delivery(self, key: str, outcome: delivery.Delivery) -> None:
        """Writes a note if the state of an expected alert's delivery has changed."""
        if self._deliveries.get(key) in (None, outcome.state):
            return
        self._deliveries[key], labels = outcome.state, self._open[key]["labels"]
        if outcome.state in (delivery.SENT, *delivery.NOT_CHECKED):
            del self._deliveries[key]
            self._is_delivered = True
        self._report.log.add(
            "note",
            self._to_run_seconds(outcome.at),
            level="info",
            text=f"Alert {_name(labels)} {delivery.WORDS[outcome.state]}",
            delivery={
                "labels": labels,
                "state": outcome.state,
                "receivers": list(outcome.receivers),
                "detail": outcome.detail,
                "earliest": outcome.earliest and self._to_run_seconds(outcome.earliest),
            },
        )

    def is_awaited(self, since_injection: float) -> bool:
        """Returns whether the expected alert may still be sent in time, or has yet to resolve."""
        if (within := self._expect.alert_within) is None:
            return False
        if not self._is_delivered:
            return since_injection < within + 2 * alertmanager.INTERVAL or bool(self._deliveries)
        return any(
            alert["state"] == FIRING and self._scope.counts(alert["labels"]) for alert in self._open.values()
        )

    def close(self) -> None:
        """Stops polling, and records when the source of the alerts worked."""
        if self._poller:
            self._poller.closed.set()
        if not self._expect.is_about_alerts or self._report.started is None:
            return
        if self._poller:
            self.follow()
            if (
                self._expect.no_alerts
            ):  # the webhook may have aborted the run for an alert since the last answer
                self._take(self._poller.ask())
            for key in list(self._deliveries):
                self._follow_delivery(key, is_last=True)
            if time.time() - self._heard > MAX_SILENCE:
                self._gaps.append((self._heard, time.time()))
        value = {
            "source": "api" if self._poller else "webhook",
            "heard": self._to_run_seconds(self._heard),
            "gaps": [[self._to_run_seconds(start), self._to_run_seconds(end)] for start, end in self._gaps],
            "error": self._error,
            "truncated": self._truncated,
            "has_unrelated": self._has_unrelated,
        }
        text = "asked Alertmanager for alerts" if self._poller else "took alerts from the webhook"
        self._report.emit("fact", name="alerts", value=value, text=text)

    def _to_run_seconds(self, epoch: float) -> float:
        return round(max(self._report.at() - max(time.time() - epoch, 0.0), 0.0), 6)


def _name(labels: Labels) -> str:
    return labels.get("alertname", "")[:100] or "unnamed"
