"""What the active run of an assessment is doing."""

from django.db.models import Q

from apps.runs.models import Run
from engine.assessment import _wording
from engine.events import StoredEvent

_BEGINS_ACTIVITY = (
    Q(kind="phase") | Q(kind="fact", data__name="calls") | (Q(kind="fault") & ~Q(data__state="planned"))
)


def latest_event(run: Run) -> StoredEvent | None:
    """The last one that began an activity, as the present reader may see it."""
    number = run.events.filter(_BEGINS_ACTIVITY).order_by("n").values_list("n", flat=True).last()
    return next(iter(run.shown_events(n=number)), None) if number else None


def activity(run: Run) -> str:
    event = latest_event(run)
    if not event:
        return ""
    faults = {
        each["data"]["id"]: each["data"]
        for each in run.shown_events(kind="fault")
        if event["kind"] == "fault"
    }
    active = [fault["line"] for fault in faults.values() if fault["state"] == "active"]
    return _wording.activity(event["kind"], event["data"], active)
