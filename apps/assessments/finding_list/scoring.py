"""Makes resilience scores follow findings, whichever experiment or assessment opened or closed them."""

from dataclasses import replace
from typing import Any

from django.db.models import Q
from django.db.models.functions import Coalesce
from django.utils import timezone

from apps.accounts.visibility import everything
from apps.assessments.models import Finding
from apps.reports.resilience import Trial
from apps.reports.trials import Trials
from engine.assessment import rules

COLUMNS = ("pk", "key", "state", "is_risk", "fault", "run", "sources__run", "seen_at", "service", "noticed")


def apply_findings_to_trials(trials: Trials) -> Trials:
    """Returns the trials with a failure for each unclosed defect, and with the runs of fixed ones as passed."""
    if not trials:
        return trials
    with everything():  # a score is the same for each reader
        stored = Finding.objects.filter(is_withdrawn=False).annotate(noticed=Coalesce("affected", "target"))
        runs = {trial.run for own in trials.values() for trial in own}
        relevant = Q(service__in=trials) | Q(noticed__in=trials) | Q(run__in=runs) | Q(sources__run__in=runs)
        rows = list(stored.filter(relevant).values_list(*COLUMNS, named=True))
    unclosed = [row for row in rows if row.state != Finding.State.CLOSED]
    fixed = _run_ids(rows) - _run_ids(unclosed)
    found = {
        key: [_as_passed_trial(t) if t.run in fixed or (t.held and t.data is False) else t for t in own]
        for key, own in trials.items()
    }
    for row in unclosed:
        if row.fault and not row.is_risk:
            for key in {row.service, row.noticed} & found.keys():
                found[key].append(_as_failed_trial(row, found[key]))
    return found


def _run_ids(rows: list[Any]) -> set[int]:
    return {run for row in rows for run in (row.run, row.sources__run)}


def _as_passed_trial(trial: Trial) -> Trial:
    """Returns the trial as passed. What had failed earns no points until a run measures it again."""
    return replace(trial, held=True, recovers=trial.recovers or None, data=trial.data or None)


def _as_failed_trial(row: Any, trials: list[Trial]) -> Trial:
    """Returns the newest trial of the finding's fault, marked as failed."""
    kind, age = row.key.partition(":")[0], (timezone.now() - row.seen_at).total_seconds() / 86400
    category = rules.get_rule(kind).category
    same = [trial for trial in trials if row.fault in trial.faults] or [Trial(0, (), False, age)]
    newest = min(reversed(same), key=lambda trial: trial.age)
    return replace(
        newest,
        run=row.run or 0,
        faults=(row.fault,),
        held=False,
        recovers=False if category == rules.RECOVERY else newest.recovers,
        data=False if category == rules.DATA else None,
        finding=row.pk,
    )
