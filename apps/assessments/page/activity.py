"""What the active run of an assessment is doing."""

from django.db.models import Q

from apps.runs.models import Run
from engine.assessment import wording
from engine.records.events import StoredEvent
from engine.target.progress_labels import NodeLabels

_BEGINS_ACTIVITY = (
    Q(kind="phase")
    | Q(kind="note", data__has_key="activity")
    | Q(kind="fact", data__name="calls")
    | (Q(kind="fault") & ~Q(data__state="planned"))
)


def latest_event(run: Run) -> StoredEvent | None:
    """Returns the run's last event that began an activity, as the present reader may see it."""
    number = run.events.filter(_BEGINS_ACTIVITY).order_by("n").values_list("n", flat=True).last()
    return next(iter(run.shown_events(n=number)), None) if number else None


def activity(run: Run) -> str:
    """Returns a line that says what the run is doing now, or ""."""
    event = latest_event(run)
    if not event:
        return ""
    if event["kind"] != "fault":
        return wording.activity(event["kind"], event["data"])
    return labels(run).in_text(wording.activity("fault", event["data"], _active_fault_lines(run)))


def labels(run: Run) -> NodeLabels:
    return NodeLabels([run.target.to_engine()])


def _active_fault_lines(run: Run) -> list[str]:
    latest = {event["data"]["id"]: event["data"] for event in run.shown_events(kind="fault")}
    return [fault["line"] for fault in latest.values() if fault["state"] == "active"]
