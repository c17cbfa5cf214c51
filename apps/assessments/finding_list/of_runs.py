"""Stores the findings of ordinary runs, and closes those that a run clears."""

import logging
import time
from contextlib import suppress

from django.db import DatabaseError, transaction
from django.db.models import Q, QuerySet
from django.db.models.functions import Coalesce

from apps.accounts.visibility import everything
from apps.assessments import findings
from apps.assessments.finding_states import later_runs, repeats, sources
from apps.assessments.models import Finding, Source, UnreadRun
from apps.runs.models import ASSESSMENT, Run
from apps.runs.results import MAX_DELAY, record_of, result_of
from apps.runs.visibility.involved import Involved, of_services
from apps.targets.models import Target
from engine.assessment.result import Finding as Found
from engine.assessment.runs import RunRecord, findings_of, sameness, timing, why_not_cleared
from engine.judge.result import Result

ORDINARY = ~Q(trigger__startswith="search ") & ~Q(trigger__startswith=ASSESSMENT)
log = logging.getLogger(__name__)


def store(run_id: int) -> None:
    """Repeating it changes nothing. An error here must not cost the run its result, so the tick tries once more."""
    try:
        with everything(), transaction.atomic():
            if run := _ordinary().filter(pk=run_id).first():
                _store(run)
                repeats.go_on(run)
    except Exception:
        log.exception("Can't store the findings of run %s", run_id)
        UnreadRun.objects.get_or_create(run_id=run_id)


def catch_up() -> None:
    """Reads the unread runs, as many as a page or a tick has time for."""
    deadline = time.monotonic() + MAX_DELAY
    with everything(), suppress(DatabaseError):  # the next call goes on
        while time.monotonic() < deadline and (unread := UnreadRun.objects.first()):
            with transaction.atomic():
                store(unread.run_id)
                unread.delete()


def involved_in(run: Run) -> list[Involved]:
    """With the names that the services had then. A run of a single service stores none."""
    if involved := run.involved_services():
        return list(involved)
    (own,) = of_services([run.target.name], environment=run.target.environment.name)
    return [own | {"name": run.target_document.get("name", own["name"])}]


def why_not(run: Run, record: RunRecord | None, source: Source | Finding) -> str:
    """Returns "" if the run has passed the test that showed the finding, even if by luck."""
    if record is None or run.ending != "finished":
        return "The run ended early."
    if run.verdict == "unknown":
        return "The run was inconclusive."
    found = findings.as_named(source, findings.by_key(involved_in(run)))
    if why := sameness.why_different(record, found):
        return why
    failed = Run.objects.filter(pk=source.run_id, version=run.version_id, verdict="violated")
    if run.verdict == "held" and any(_tested(result_of(old)) <= _tested(record.result) for old in failed):
        return ""  # the very test that failed has passed
    return why_not_cleared(record, found)


def _tested(result: Result) -> set[tuple[str, str]]:
    """Its faults and limits. Journeys can change while the experiment stays the same."""
    limits = {(each.name, each.expected) for each in (*result.expectations, *result.checks)}
    return limits | {(fault.id, fault.name) for fault in result.faults}


def _ordinary() -> QuerySet[Run]:
    rows: QuerySet[Run] = Run.objects.filter(ORDINARY).select_related("version__experiment", "target")
    return rows.alias(began=Coalesce("started_at", "created_at")).order_by("-began")


def _others(run: Run) -> QuerySet[Run]:
    """The passed and failed runs of the same experiment, the newest first."""
    same = _ordinary().filter(version__experiment=run.version.experiment_id)
    return same.filter(verdict__in=("held", "violated")).exclude(pk=run.pk)


def _store(run: Run) -> None:
    if (record := record_of(run)) is None:
        return
    present = dict(Target.objects.values_list("pk", "name"))
    shown, rows = _shown(run, record, present), dict[str, Finding]()
    for row in sources.in_reach(run.target, involved_in(run)).select_for_update():
        findings.follow_names(row, present)
        findings.follow_key(row, {key: findings.as_named(source, present) for key, source in shown.items()})
        if row.key not in shown:
            _not_shown(row, run, record, present)
        elif row.key not in rows or row.target_id == run.target_id:
            rows[row.key] = row
    for key, source in shown.items():
        row = rows.get(key) or Finding(target=run.target, key=key)
        if not _is_outdated(row, source, run):
            sources.add(row, source)
            findings.follow_names(row, present)


def _shown(run: Run, record: RunRecord | None, present: dict[int, str]) -> dict[str, Source]:
    """Unsaved, by their keys under the present names of the services."""
    if record is None or run.verdict == "unknown":
        return {}
    unsaved = (_source(run, record, found) for found in findings_of(record))
    return {findings.as_named(source, present).key: source for source in unsaved}


def _source(run: Run, record: RunRecord, found: Found) -> Source:
    return Source(
        experiment_id=run.version.experiment_id,
        run=run,
        seen_at=sources.began(run),
        data=found.to_dict(),
        involved=involved_in(run),
        fault=next((fault.name for fault in record.result.faults if fault.id == found.fault), ""),
    )


def _is_outdated(row: Finding, source: Source, run: Run) -> bool:
    """Whether a later run has decided already, as when an old run is analyzed again."""
    known = sources.of(row) if row.pk else []
    deciding = [s for s in known if s.experiment_id == source.experiment_id or row.state == row.State.CLOSED]
    if any((each.cleared_at or each.seen_at) > source.seen_at for each in deciding):
        return True
    is_known = any(each.run_id == run.pk for each in known)
    return not is_known and _others(run).filter(Q(began__gt=source.seen_at), verdict="held").exists()


def _not_shown(row: Finding, run: Run, record: RunRecord, present: dict[int, str]) -> None:
    known, began = sources.of(row), sources.began(run)
    if own := next((s for s in known if s.run_id == run.pk and not s.cleared_at), None):
        # A new analysis has acquitted the run, so the run before it counts again.
        before = _others(run).filter(Q(began__lt=began)).first()
        if not (earlier := _shown(before, record_of(before), present).get(row.key) if before else None):
            sources.withdraw(row, own, run)
            return
        sources.add(row, earlier)
    elif (once := [s for s in known if s.cleared_by_id == run.pk]) and all(
        why_not(run, record, source) for source in once
    ):
        # A new analysis has taken the pass back. A later one may stand in for it.
        later = _others(run).filter(Q(began__gt=began)).first()
        for source in once:
            if not later or source.trials or why_not(later, record_of(later), source):
                source.cleared_at = source.cleared_by = None
                sources.add(row, source)
    if row.state != Finding.State.CLOSED:
        waiting = row.sources.filter(cleared_at=None, seen_at__lt=began)
        if passed := [source for source in waiting if _proves_fix(run, record, source)]:
            sources.clear(row, passed, run)


def _proves_fix(run: Run, record: RunRecord, source: Source) -> bool:
    """Also counts the run for a finding that depends on timing."""
    if not later_runs.proof(source).situation:
        return not why_not(run, record, source)
    found = findings.as_named(source, findings.by_key(involved_in(run)))
    if run.verdict == "violated" and timing.has_same_loss(record, found):
        later_runs.add_failure(source, record.run, has_burst=bool(record.result.open_work))
        return False
    if why_not(run, record, source):
        later_runs.forget(source, run.pk)
        return False
    trial = timing.passed_trial(record, found)
    is_same_test = source.experiment_id == run.version.experiment_id  # another one has other odds
    return bool(is_same_test or trial.met) and later_runs.add_passes(source, [trial])
