"""Current runs for the Overview."""

from functools import lru_cache

from django.utils import timezone

from apps.accounts.visibility import everything
from apps.experiments import outgoing
from apps.live.relay import Relay
from apps.runs.models import Run
from engine.errors import EngineError
from engine.experiment.plan import plan
from engine.target import Target as EngineTarget

MAX_ACTIVE = 20  # runs


def running() -> dict[str, object]:
    active = Run.objects.filter(state__in=Run.ACTIVE).select_related("version__experiment", "target")
    active = active.defer("result").order_by("-state", "created_at")  # running before queued
    shown = list(active[: MAX_ACTIVE + 1])
    more = active.count() - MAX_ACTIVE if len(shown) > MAX_ACTIVE else 0
    return {
        "running": [_running(run) for run in shown[:MAX_ACTIVE]],
        "more_running": more,
    }


def _running(run: Run) -> dict[str, object]:
    """A queued or running run with its progress through the plan, in percent."""
    row: dict[str, object] = {"run": run, "watching": Relay.watching(run.channel)}
    planned = _plan(Planned(run)) if run.started_at else None
    if planned is None:
        return row
    total, faults = planned
    passed = min((timezone.now() - run.started_at).total_seconds(), total)
    return {**row, "passed": passed, "total": total, "done": _share(passed, total), "faults": faults}


class Planned:
    """A run as the key of its plan, which never changes."""

    def __init__(self, run: Run) -> None:
        self.run = run
        self.key = (run.pk, run.version_id, run.created_at)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Planned) and self.key == other.key

    def __hash__(self) -> int:
        return hash(self.key)


@lru_cache(maxsize=200)
def _plan(planned: Planned) -> tuple[float, list[dict[str, float]]] | None:
    """How long a run lasts at most, and its faults as shares of that time; None where it cannot be planned."""
    run = planned.run
    try:
        with everything():  # the result has only times, and is kept for all readers
            definition = outgoing.bind_services(run.version.to_engine(), run.target)
        steps = plan(definition, EngineTarget.from_dict(run.target_document), str(run.pk)).to_dict()
    except EngineError:  # a plug-in that it needs is gone
        return None
    total = steps["duration"] or 1.0
    faults = [
        {"from": _share(step["start"], total), "wide": _share(step["end"] - step["start"], total)}
        for step in steps["steps"]
    ]
    return total, faults


def _share(part: float, whole: float) -> float:
    return round(100 * part / whole, 2)
