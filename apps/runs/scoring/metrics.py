"""The figures of a run in a narrow row, which trends, comparisons and baselines read."""

import hashlib
import json
from collections.abc import Sequence
from datetime import datetime

from apps.runs import changes
from apps.runs.models import Figures, Label, Run
from apps.runs.scoring import outcomes
from apps.runs.scoring.certainty import certainty
from apps.runs.scoring.outcomes import evidence as evidence
from engine.experiment import Experiment
from engine.judge.result import Result
from engine.judge.users import writes
from engine.target import TargetDocument


def measured(run: Run, result: Result) -> dict[str, object]:
    """The columns of a run's row; None for figures that the result does not have."""
    return {
        "experiment_id": run.version.experiment_id,
        "target_id": run.target_id,
        "at": run.started_at or _time(result.started_at) or run.created_at,
        "version": run.version.number,
        "target_version": run.target_version or target_version(result),
        "target_print": target_print(run.target_document),
        "verdict": result.verdict.value,
        "ending": result.ending,
        **of_users(result),
        "lost_writes": (lost := writes.count(result).lost),
        "certainty": certainty(run, result, lost),
        "evidence": evidence(result),
        "shared": outcomes.is_shared(result),
        "is_scheduled": run.is_scheduled,
    }


def of_users(result: Result) -> dict[str, object]:
    """The columns with the recovery and the availability of the run."""
    recovery = result.user_recovery
    return {
        "detect": recovery.time_to_detect,
        "recover": recovery.time_to_recover_from_injected,
        "recover_healed": recovery.time_to_recover_from_healed,
        "uncertainty": recovery.uncertainty,
        "broken": recovery.broken,
        "availability": recovery.availability,
        "readings": result.users.samples
        if result.users
        else sum(phase.samples for phase in result.phases_measured),
    }


def complete(rows: Sequence[Figures]) -> None:
    """Adds the evidence and the outcomes to rows that a version of chaosboard without them has written."""
    by_run = {row.run_id: row for row in rows}
    for pk, stored in Run.objects.filter(pk__in=by_run).values_list("pk", "result").iterator(200):
        result = Result.from_dict(stored or {})
        by_run[pk].evidence, by_run[pk].shared = evidence(result), outcomes.is_shared(result)
        if by_run[pk].shared:
            outcomes.store(Run.objects.defer("result").get(pk=pk), result)
    Figures.objects.bulk_update(rows, ["evidence", "shared"], batch_size=500)


def _time(iso: str | None) -> datetime | None:
    return datetime.fromisoformat(iso) if iso else None


def target_version(result: Result) -> str:
    """The versions of the nodes, "8.1", or "8.0, 8.1" where they differ; "" where they are unknown."""
    versions = result.versions.target.values() if result.versions else ()
    return ", ".join(sorted({str(version) for version in versions if version}))[:100]


def target_print(document: TargetDocument) -> str:
    """Twelve characters that change with any change of the registered target."""
    return hashlib.sha256(json.dumps(document, sort_keys=True).encode()).hexdigest()[:12]


def store(run: Run, result: Result) -> None:
    """Writes or replaces the row of a run. The runs of an assessment have none: it sums them up itself."""
    if run.assessment_id is None:
        Figures.objects.update_or_create(run_id=run.pk, defaults=measured(run, result))
        changes.reset_comparisons([run.pk])
        changes.compare(run.version.experiment_id)
        if outcomes.is_shared(result):
            outcomes.store(run, result)


def label_faults(run: Run, experiment: Experiment) -> None:
    """Labels the run with the kinds of its planned faults, by which it can be found."""
    kinds = sorted({step.kind for step in (*experiment.faults, *experiment.entries)})
    Label.objects.bulk_create([Label(run=run, sort=Label.Sort.FAULT, name=kind) for kind in kinds])
