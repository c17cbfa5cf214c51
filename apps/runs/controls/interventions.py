"""What people ask of a run while it goes on: stored here, fetched by the run's recorder, answered by the engine."""

import time
from collections.abc import Mapping, Sequence

from django.utils import timezone

from apps.experiments import other_services
from apps.runs.models import Intervention, Run
from apps.targets.guard_rails import why_too_long
from engine.alerts import Sighting
from engine.errors import BadInput, Problem, Refused
from engine.formats.units import parse
from engine.run import interventions

MAX_ALERT_MESSAGES = 5000  # of one run
KINDS: dict[str, type[interventions.Intervention]] = {
    "note": interventions.Note,
    "alert": interventions.Alert,
    "alerts": interventions.AlertMessage,
    "extension": interventions.Extension,
}


def note(run: Run, text: str, by: str, at: str | float | None = None) -> None:
    """Adds a note at a moment, in seconds since the baseline began; None is now. Raises BadInput, Refused."""
    text = text.strip()
    if not text:
        raise BadInput([Problem("text", "Enter a note.")])
    if len(text) > interventions.MAX_NOTE_LENGTH:
        raise BadInput([Problem("text", f"Use at most {interventions.MAX_NOTE_LENGTH} characters.")])
    _store(run, "note", by, {"text": text, "at": None if at in (None, "") else _moment(at)})


def alert(run: Run, name: str) -> None:
    """Notes when an alert arrived first; Alertmanager sends it again while it fires."""
    if not run.interventions.filter(kind="alert", by=name).exists():
        Intervention.objects.create(run=run, kind="alert", by=name, data={"arrived": time.time()})


def alert_message(
    run: Run, alerts: Sequence[Sighting], *, is_truncated: bool = False, has_unrelated: bool = False
) -> None:
    """Passes a webhook on to a run that expects an alert, or none."""
    if run.interventions.filter(kind="alerts").count() < MAX_ALERT_MESSAGES:
        left_out = {"is_truncated": is_truncated, "has_unrelated": has_unrelated}
        Intervention.objects.create(
            run=run, kind="alerts", by="", data={"arrived": time.time(), "alerts": alerts, **left_out}
        )


def extend(run: Run, what: str, seconds: str | float, by: str) -> None:
    """Asks for more time for the fault `what` or for the recovery; an event of the run says what became of it."""
    length = _length(seconds)
    if not 0 < length <= interventions.MAX_EXTENSION:
        raise BadInput([Problem("seconds", f"Enter a duration up to {interventions.MAX_EXTENSION:g} s.")])
    other_services.check_other_services(run.version, run.target)
    if why := _why_too_long(run, str(what), length):
        raise Refused(why)
    _store(run, "extension", by, {"what": str(what), "seconds": length})


def _why_too_long(run: Run, what: str, more: float) -> str:
    """What the environment says against `more` seconds for the fault `what`, such as `f0` or, of several periods, `f0.2`.

    An extension of one part of a lost zone or host extends all its parts.
    """
    number = what.removeprefix("f").partition(".")[0]
    steps = run.version.to_engine().faults
    if not number.isdecimal() or int(number) >= len(steps):
        return ""
    parts = [f"f{i}" for i, step in enumerate(steps) if step.loss and step.goes_with(steps[int(number)])]
    extensions = run.interventions.filter(kind="extension", data__what__in=parts or [what])
    earlier = extensions.values_list("data__seconds", flat=True)
    return why_too_long(steps[int(number)].duration + sum(earlier) + more, run.target.environment)


def _store(run: Run, kind: str, by: str, data: Mapping[str, object]) -> None:
    if run.state != Run.State.RUNNING:
        over = "has ended" if run.done else "has not started"
        raise Refused(f"Run {run.pk} {over}. You can only extend a run or add notes here while it is active.")
    Intervention.objects.create(run=run, kind=kind, by=by, data=data)


def take(run: Run) -> list[interventions.Intervention]:
    """The interventions since the last call, oldest first; each is returned only once."""
    rows = list(run.interventions.filter(taken_at=None))
    if not rows:
        return []
    run.interventions.filter(pk__in=[row.pk for row in rows]).update(taken_at=timezone.now())
    return [KINDS[row.kind](by=row.by, **row.data) for row in rows]


def _moment(value: object) -> float:
    try:
        return max(float(str(value)), 0.0)
    except ValueError:
        raise BadInput([Problem("at", f"{value!r} is not a time in seconds")]) from None


def _length(value: object) -> float:
    try:
        return parse(value, "duration")
    except ValueError as error:
        raise BadInput([Problem("seconds", str(error))]) from None
