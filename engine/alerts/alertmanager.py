"""Asks the Alertmanager in ALERTMANAGER_URL once a second for its alerts, and for what it has sent."""

import json
import os
import threading
import time
from collections import Counter
from contextlib import suppress
from queue import SimpleQueue
from typing import NamedTuple

from engine.alerts.messages import Sighting, read_api_alerts
from engine.alerts.routing import UNREADABLE, Routing

URL, TOKEN, TENANT = "ALERTMANAGER_URL", "ALERTMANAGER_TOKEN", "ALERTMANAGER_TENANT"
INTERVAL = 1.0  # seconds
TIMEOUT = 4.0  # seconds for an answer
REQUESTS = "alertmanager_notification_requests_"
TEMPORARY = (429, 502, 503, 504)  # statuses


class Requests(NamedTuple):
    """Counts of finished notification requests, by integration and receiver. By default the receiver is ""."""

    total: Counter[tuple[str, str]]
    failed: Counter[tuple[str, str]]


class Answer(NamedTuple):
    asked: float  # epoch seconds before the first request
    at: float  # and after the last
    alerts: list[Sighting]
    routing: Routing | None = None
    requests: Requests | None = None
    error: str = ""


def is_set() -> bool:
    return bool(os.environ.get(URL, "").strip())


class Poller(threading.Thread):
    def __init__(self, *, checks_delivery: bool) -> None:
        super().__init__(name="alerts", daemon=True)
        self.answers: SimpleQueue[Answer] = SimpleQueue()
        self.closed = threading.Event()
        self._needs_status = checks_delivery
        self._routing: Routing | None = None
        self._has_counters = False

    def run(self) -> None:
        while not self.closed.wait(INTERVAL):
            self.answers.put(self.ask())

    def ask(self) -> Answer:
        """Asks Alertmanager once for its alerts and counters. A failure is in the answer's `error`."""
        from engine.wire import WireError

        asked = time.time()
        try:
            if self._needs_status:
                self._read_status()
            # The counters come first, so that they never include an alert that is not listed yet.
            requests = _parse_request_counts(_get("metrics")) if self._has_counters else None
            alerts = read_api_alerts(json.loads(_get("api/v2/alerts")))
            return Answer(asked, time.time(), alerts, self._routing, requests)
        except WireError as error:
            return Answer(asked, time.time(), [], error=str(error))
        except ValueError:
            return Answer(asked, time.time(), [], error="its answer is not a list of alerts")

    def _read_status(self) -> None:
        """Reads once which routes and counters the server shows.

        So a later failure counts as a gap, and not as a weaker check.
        """
        with suppress(*UNREADABLE):
            status = json.loads(_get("api/v2/status", is_optional=True))
            self._routing = Routing(status["config"]["original"])
            is_alone = len(status.get("cluster", {}).get("peers") or ()) <= 1  # else another member may send
            self._has_counters = is_alone and bool(
                _parse_request_counts(_get("metrics", is_optional=True)).total
            )
        self._needs_status = False


def _get(path: str, *, is_optional: bool = False) -> bytes:
    """Returns the body of a page of Alertmanager. An optional one that is refused for good is empty."""
    from engine.wire import web  # loads httpx

    url, token, tenant = (os.environ.get(name, "").strip() for name in (URL, TOKEN, TENANT))
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    headers |= {"X-Scope-OrgID": tenant} if tenant else {}
    try:
        return web.ask("GET", f"{url.rstrip('/')}/{path}", patience=TIMEOUT, headers=headers)
    except web.ErrorStatus as error:
        if is_optional and error.status not in TEMPORARY:
            return b""
        raise


def _parse_request_counts(metrics: bytes) -> Requests:
    from prometheus_client.parser import text_string_to_metric_families

    requests = Requests(Counter(), Counter())
    counters = {f"{REQUESTS}total": requests.total, f"{REQUESTS}failed_total": requests.failed}
    lines = [line for line in metrics.decode().splitlines() if line.partition("{")[0] in counters]
    for family in text_string_to_metric_families("\n".join(lines)):
        for sample in family.samples:
            key = sample.labels.get("integration", ""), sample.labels.get("receiver_name", "")
            counters[sample.name][key] += int(sample.value)
    return requests
