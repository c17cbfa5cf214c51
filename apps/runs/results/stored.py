"""Reads the result of a stored run, and adds the figures on users that earlier releases did not store.

They are added once, when the run is first shown or by the tick. Verdicts and other figures never change.
"""

import logging
import math
import time
from collections.abc import Iterable, Sequence
from contextlib import suppress

from django.db import DatabaseError, transaction

from apps import sites
from apps.accounts.visibility import everything
from apps.runs import changes
from apps.runs.models import Figures, Run
from apps.runs.scoring import metrics
from apps.runs.scoring.certainty import Certainty, certainty
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.judge import recording, users
from engine.judge.result import Result
from engine.judge.users import writes
from engine.records.events import Event
from engine.target import Target

MAX_DELAY = 1.0  # seconds that a page or a tick may spend on adding figures
BATCH = 200  # runs that are read at a time
UNREADABLE = (EngineError, OSError, ValueError, LookupError, TypeError)

log = logging.getLogger(__name__)


def result_of(run: Run) -> Result:
    """Returns the run's result as the present reader may see it, with the impact on users."""
    backfill_impact([run])
    return Result.from_dict(run.result or {})


def backfill_impact(runs: Iterable[Run], seconds: float = math.inf) -> None:
    """Computes the impact on users for each finished run that lacks it, and updates both the object and its row.

    It stops after `seconds`, and leaves the remaining runs as they are.
    """
    pending = {run.pk: run for run in runs if run.done and run.impact is None}
    if not pending:
        return
    deadline, without_impact = time.monotonic() + seconds, []
    with everything():
        for row in Run.objects.filter(pk__in=pending).select_related("version"):
            if time.monotonic() > deadline:
                break
            run = pending[row.pk]
            run.result = _result_with_impact(row)  # unredacted, since `per_reader` redacts it on each read
            run.impact = (run.result or {}).get("impact", "")
            run.impact_basis = (run.result or {}).get("impact_basis", "")
            has_files_here = (
                row.site in sites.here()
            )  # if not, the run's own site replaces the estimate later
            if run.result != row.result or (run.impact and has_files_here):
                _store_impact(run, run.impact if has_files_here else None)
            elif has_files_here:
                without_impact.append(run.pk)
        with suppress(DatabaseError), transaction.atomic():
            Run.objects.filter(pk__in=without_impact, impact=None).update(impact="")


def backfill_newest_runs() -> None:
    """Adds the missing impact and comparisons to a few of the newest runs. Each tick continues the work."""
    pending = Run.objects.filter(impact=None, state=Run.State.DONE, site__in=sites.here())
    backfill_impact(pending.only("state", "impact")[:BATCH], MAX_DELAY)
    changes.compare_pending(MAX_DELAY)


def backfill_certainty(run_ids: Sequence[int]) -> dict[int, Certainty]:
    """Computes and stores how far the figures of these runs can be trusted, and returns that by run id.

    Earlier releases did not store it. Runs that are not reached within `MAX_DELAY` are left out.
    """
    deadline, by_run = time.monotonic() + MAX_DELAY, {}
    with everything():
        for start in range(0, len(run_ids), BATCH):
            rows = list(
                Figures.objects.filter(run__in=run_ids[start : start + BATCH]).select_related("run__version")
            )
            for row in rows:
                result = Result.from_dict(
                    {**(row.run.result or {}), "verdict": row.verdict, "ending": row.ending}
                )
                if any(effect.stalled for journey in result.journeys for effect in journey.effects):
                    row.lost_writes = writes.count(result).lost  # earlier releases counted queued writes
                row.certainty = by_run[row.pk] = certainty(row.run, result, row.lost_writes)
            with suppress(DatabaseError), transaction.atomic():
                Figures.objects.filter(certainty__isnull=True).bulk_update(rows, ["certainty", "lost_writes"])
            if time.monotonic() > deadline:
                break
    return by_run


def _result_with_impact(run: Run) -> Json | None:
    """Returns the run's stored result with the figures on users added, or unchanged if they can't be improved."""
    stored: Json | None = run.result
    if not stored or not stored.get("phases_measured"):
        return stored
    can_replace_estimate = (stored.get("users") or {}).get("estimated") and run.site in sites.here()
    if "impact" in stored and not can_replace_estimate:
        return stored
    try:
        computed = _measure_users(run, Result.from_dict(stored)).to_dict()
    except UNREADABLE as error:
        log.warning("Can't compute the impact of run %s: %r", run.pk, error)
        return stored
    pairs = zip(stored.get("faults", ()), computed["faults"], strict=True)
    faults = [{**old, "summary": new["summary"]} for old, new in pairs]
    return {
        **stored,
        "faults": faults,
        **{key: computed[key] for key in ("impact", "impact_basis", "users", "nodes")},
    }


def _measure_users(run: Run, result: Result) -> Result:
    """Returns `result` with the figures on users: exact from the run's files, or else estimated from its events."""
    with suppress(*UNREADABLE):
        if (exact := users.from_recording(recording.load(run.directory), result)).users:
            return exact
    rows = run.events.filter(kind__in=("run", "phase", "fault", "interval")).order_by("n")
    events = [Event(*row) for row in rows.values_list("n", "at", "kind", "data")]
    experiment, target = run.version.to_engine(), Target.from_dict(run.target_document)
    return users.from_events(recording.Recording(run.directory, experiment, target, events), result)


def _store_impact(run: Run, impact: str | None) -> None:
    """Saves the run's new result and figures, unless a new analysis has stored an impact in the meantime.

    A database error is ignored, since the next reader computes the figures again.
    """
    with suppress(DatabaseError), transaction.atomic():
        pending = Run.objects.filter(pk=run.pk, impact=None)
        if pending.update(impact=impact, impact_basis=run.impact_basis, result=run.result):
            of_users = metrics.of_users(Result.from_dict(run.result or {}))
            Figures.objects.filter(run=run.pk).update(**of_users, certainty=None)
            changes.reset_comparisons([run.pk])
            run._state.fields_cache.pop("figures", None)  # drops the outdated row that a list has prefetched
