"""Runs told to other tools: faults as annotations in Grafana, and traces. Sent after a run, and again until accepted."""

from datetime import datetime, timedelta
from typing import Any

from django.conf import settings
from django.db.models import F
from django.urls import reverse
from django.utils import timezone
from django.utils.html import format_html

from apps import links
from apps.notifications.models import Severity
from apps.notifications.services import notify
from apps.runs.models import Run
from engine.formats.json_object import Json
from engine.formats.text import capitalize
from engine.judge.result import Fault, Result
from engine.wire import WireError

RETRY_AFTER = timedelta(minutes=1)
MAX_DELAY = timedelta(minutes=10)  # after which people are told
KEPT = timedelta(days=1)  # after which a run is given up
MAX_RUNS = 20  # at once


GRAFANA = "Grafana does not accept annotations", "Check GRAFANA_URL and GRAFANA_TOKEN."
TRACES = "Traces are not accepted", "Check the settings OTEL_EXPORTER_OTLP_…"


def wanted(result: Json) -> bool:
    return bool(settings.OTLP_ENDPOINT) or (_grafana() and bool(result.get("faults")))


def _grafana() -> bool:
    return bool(settings.GRAFANA_URL and settings.GRAFANA_TOKEN)


def send_due(now: datetime | None = None) -> int:
    """Sends what is due and returns the number of its runs. Several workers may do so at once."""
    now = now or timezone.now()
    if not _grafana() and not settings.OTLP_ENDPOINT:
        return 0
    due = Run.objects.filter(annotate_at__lte=now)
    rows = due.select_related("version__experiment", "target__environment").order_by("annotate_at")
    claimed = [run for run in rows[:MAX_RUNS] if due.filter(pk=run.pk).update(annotate_at=now + RETRY_AFTER)]
    retried = set()
    # Grafana goes first: a failing trace endpoint may outlast the claim, and annotations must not be sent twice.
    for receiver, send in ((GRAFANA, _send_annotations), (TRACES, _send_trace)):
        for run in claimed:
            try:
                send(run)
            except WireError as error:
                if not _fail(run, receiver, str(error), now):
                    retried.add(run.pk)
    Run.objects.filter(pk__in={run.pk for run in claimed} - retried).update(annotate_at=None)
    return len(claimed)


def _send_annotations(run: Run) -> None:
    """Sends the faults that Grafana lacks. Raises WireError."""
    from engine.wire import web  # loads httpx, which most commands don't need

    if not _grafana():
        return
    url = f"{settings.GRAFANA_URL}/api/annotations"
    headers = {"Authorization": f"Bearer {settings.GRAFANA_TOKEN}"}
    for fault in Result.from_dict(run.result or {}).faults[run.annotated :]:
        web.ask("POST", url, headers=headers, json=annotation(run, fault))
        Run.objects.filter(pk=run.pk).update(annotated=F("annotated") + 1)


def _send_trace(run: Run) -> None:
    """Raises WireError."""
    if settings.OTLP_ENDPOINT and not run.traced:
        from apps.runs.integrations import (
            traces,  # its libraries take a while to import, and few boards need them
        )

        traces.send(run)
        Run.objects.filter(pk=run.pk).update(traced=True)


def annotation(run: Run, fault: Fault) -> dict[str, Any]:
    """As Grafana's API takes it, with times in ms. A fault whose rollback was not verified ends with its run."""
    started = run.result.get("started_at") or run.started_at.isoformat()
    zero = datetime.fromisoformat(started).timestamp()
    end = run.finished_at.timestamp() if fault.healed_at is None else zero + fault.healed_at
    report = links.absolute(reverse("runs:report", args=[run.pk]))
    service = fault.service or run.target.name
    return {
        "time": round((zero + fault.injected_at) * 1000),
        "timeEnd": round(end * 1000),
        "tags": ["chaosboard", service, run.target.environment.name, fault.name],
        "text": format_html('{}: {}<br><a href="{}">{}</a>', service, fault.line, report, run.name),
    }


def _fail(run: Run, receiver: tuple[str, str], problem: str, now: datetime) -> bool:
    """Whether the run is given up. Tells people, once a day."""
    (title, remedy), delay = receiver, now - run.finished_at
    if delay > MAX_DELAY:
        notify(
            Severity.WARNING,
            title,
            f"{capitalize(problem)}. {remedy}",
            target=None,
            key=f"{title} {now:%Y-%m-%d}",
        )
    return delay > KEPT
