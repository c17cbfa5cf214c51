"""The stored comparisons, as the present reader may see them."""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any

from django.db import DatabaseError
from django.db.models import OuterRef, Q, Subquery

from apps.accounts.visibility import everything
from apps.experiments.models import Experiment
from apps.runs.changes.metrics import FIGURES, too_few_runs
from apps.runs.changes.storing import CONCLUSIVE, Comparison, compare_pending
from apps.runs.models import Figures, Run
from apps.targets.models import Target
from engine.judge.change_points import Shift

COLUMNS = ("comparison", "experiment", "experiment__name", "target", "run")
NOT_COUNTED = Q(comparison={}, comparison__isnull=False)
MAX_DELAY = 1.0  # seconds that a page waits for runs to be compared


@dataclass(frozen=True)
class Change:
    experiment: int
    name: str  # of the experiment
    target: int
    run: int  # the latest that shows the change
    found_in: int  # the run that made it certain
    figure: str  # a key of FIGURES
    worse: bool
    text: str
    at: datetime  # of the first run that shows it
    version: str  # of the service in that run; empty if it is unknown or the same as before
    settings: str = ""  # the clause of `text` about the settings that changed before that run


@dataclass(frozen=True)
class Changes:
    """The numbers count experiments that ran in the period."""

    changes: list[Change]
    compared: int
    without_history: int
    pending: int  # still to be compared, after an upgrade
    undecided: list[str] = field(default_factory=list)  # a sentence for each compared one that may be worse


def changes_between(start: datetime, end: datetime) -> Changes:
    """Returns the changes of the period that still stood at its end: one of each experiment, the worst first."""
    own = Figures._base_manager.filter(CONCLUSIVE, experiment=OuterRef("pk"), at__lt=end).exclude(NOT_COUNTED)
    latest = Experiment.objects.values(last=Subquery(own.order_by("-run_id").values("run")[:1]))
    visible = set(Target.objects.order_by().values_list("pk", flat=True))
    with everything():  # with a team's condition, SQLite would try each pair of a service and a run
        rows = [
            row
            for row in _comparison_rows(run__in=latest, at__gte=start)
            if row[COLUMNS.index("target")] in visible
        ]
    changes, undecided = [], []
    for row in rows:
        comparison, _, name, *_ = row
        change = _most_important(change for change in _read_changes(*row) if change.at >= start)
        if comparison and "suspected" in comparison and not (change and change.worse):
            figure, before, after = comparison["suspected"]
            undecided.append(too_few_runs(figure, before, after, name))
        if change:
            changes.append(change)
    earlier = [row[0]["earlier"] for row in rows if row[0]]
    return Changes(
        sorted(changes, key=_rank),
        compared=len(earlier) - earlier.count(0),
        without_history=earlier.count(0),
        pending=sum(row[0] is None for row in rows),
        undecided=sorted(undecided),
    )


def main_change(run: Run) -> Change | None:
    """Returns the most important change that this run shows, even if an earlier run showed it first."""
    return _most_important(_shown_by(run))


def _shown_by(run: Run) -> list[Change]:
    return [change for row in _comparison_rows(run=run.pk) for change in _read_changes(*row)]


def change_brought_by(run: Run) -> Change | None:
    """Returns the main change that became certain with this run, or None. Figures that changed together are one change."""
    together: dict[tuple[datetime, bool], Change] = {}
    for change in sorted(_shown_by(run), key=_rank):
        together.setdefault((change.at, change.worse), change)
    return _most_important(change for change in together.values() if change.found_in == run.pk)


def describe_suspicion(run: Run) -> str:
    """Returns the sentence for a figure that rose in this run, where more runs must tell; "" if there is none."""
    for comparison, *_ in _comparison_rows(run=run.pk):
        if comparison and "suspected" in comparison:
            return too_few_runs(*comparison["suspected"])
    return ""


def _comparison_rows(**conditions: object) -> list[tuple[Any, ...]]:
    """Returns the matching comparisons, after briefly comparing any runs that have none yet."""
    rows = Figures.objects.filter(**conditions).values_list(*COLUMNS)
    if all(row[0] is not None for row in rows):
        return list(rows)
    with suppress(DatabaseError):  # the tick tries again
        compare_pending(MAX_DELAY)
    return list(rows.all())


def _read_changes(
    comparison: Comparison | None, experiment: int, name: str, target: int, run: int
) -> list[Change]:
    changes = []
    for figure, found in (comparison["figures"] if comparison else {}).items():
        shift, at = Shift(*found["shift"]), datetime.fromisoformat(found["at"])
        text = FIGURES[figure].sentence(shift.before, shift.after) + found.get("detail", "")
        if settings := found.get("settings", ""):
            text = f"{text}, after {settings}"
        changes.append(
            Change(
                experiment,
                name,
                target,
                run,
                found["found_in"],
                figure,
                shift.worse,
                text,
                at,
                found["version"],
                settings,
            )
        )
    return changes


def _most_important(changes: Iterable[Change]) -> Change | None:
    return min(changes, key=_rank, default=None)


def _rank(change: Change) -> tuple[bool, int, int]:
    return not change.worse, list(FIGURES).index(change.figure), -change.found_in
