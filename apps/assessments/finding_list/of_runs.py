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


def store_run_findings(run_id: int) -> None:
    """Stores the findings of a run that is not part of an assessment or search. Repeating it is harmless.

    An error here must not cost the run its result, so the tick tries once more.
    """
    try:
        with everything(), transaction.atomic():
            if run := _ordinary_runs().filter(pk=run_id).first():
                _update_findings(run)
                repeats.start_next_run(run)
    except Exception:
        log.exception("Can't store the findings of run %s", run_id)
        UnreadRun.objects.get_or_create(run_id=run_id)


def store_unread_runs() -> None:
    """Stores the findings of the runs whose findings are still missing, for up to `MAX_DELAY` seconds."""
    deadline = time.monotonic() + MAX_DELAY
    with everything(), suppress(DatabaseError):  # the next call goes on
        while time.monotonic() < deadline and (unread := UnreadRun.objects.first()):
            with transaction.atomic():
                store_run_findings(unread.run_id)
                unread.delete()


def involved_services(run: Run) -> list[Involved]:
    """Returns the run's services under the names that they had during the run."""
    if involved := run.involved_services():
        return list(involved)
    (own,) = of_services([run.target.name], environment=run.target.environment.name)
    return [own | {"name": run.target_document.get("name", own["name"])}]


def why_not_passed(run: Run, record: RunRecord | None, source: Source | Finding) -> str:
    """Returns why the run has not passed the finding's test, or "" if it has, even by luck."""
    if record is None or run.ending != "finished":
        return "The run ended early."
    if run.verdict == "unknown":
        return "The run was inconclusive."
    found = findings.with_service_names(source, findings.names_by_key(involved_services(run)))
    if why := sameness.why_different(record, found):
        return why
    failed = Run.objects.filter(pk=source.run_id, version=run.version_id, verdict="violated")
    if run.verdict == "held" and any(
        _faults_and_limits(result_of(old)) <= _faults_and_limits(record.result) for old in failed
    ):
        return ""  # the very test that failed has passed
    return why_not_cleared(record, found)


def _faults_and_limits(result: Result) -> set[tuple[str, str]]:
    """Returns the run's faults and limits, which can change with a journey while the experiment does not."""
    limits = {(each.name, each.expected) for each in (*result.expectations, *result.checks)}
    return limits | {(fault.id, fault.name) for fault in result.faults}


def _ordinary_runs() -> QuerySet[Run]:
    rows: QuerySet[Run] = Run.objects.filter(ORDINARY).select_related("version__experiment", "target")
    return rows.alias(began=Coalesce("started_at", "created_at")).order_by("-began")


def _other_decided_runs(run: Run) -> QuerySet[Run]:
    """Returns the other passed and failed runs of the same experiment, the newest first."""
    same = _ordinary_runs().filter(version__experiment=run.version.experiment_id)
    return same.filter(verdict__in=("held", "violated")).exclude(pk=run.pk)


def _update_findings(run: Run) -> None:
    """Opens or renews the findings that the run shows, and closes those whose fix it proves."""
    if (record := record_of(run)) is None:
        return
    present = dict(Target.objects.values_list("pk", "name"))
    shown, rows = _sources_shown_by(run, record, present), dict[str, Finding]()
    for row in sources.updatable_findings(run.target, involved_services(run)).select_for_update():
        findings.follow_names(row, present)
        findings.follow_key(
            row, {key: findings.with_service_names(source, present) for key, source in shown.items()}
        )
        if row.key not in shown:
            _update_unshown_finding(row, run, record, present)
        elif row.key not in rows or row.target_id == run.target_id:
            rows[row.key] = row
    for key, source in shown.items():
        row = rows.get(key) or Finding(target=run.target, key=key)
        if not _is_outdated(row, source, run):
            sources.add_source(row, source)
            findings.follow_names(row, present)


def _sources_shown_by(run: Run, record: RunRecord | None, present: dict[int, str]) -> dict[str, Source]:
    """Returns an unsaved source for each finding of the run, by its key under today's service names."""
    if record is None or run.verdict == "unknown":
        return {}
    unsaved = (_build_source(run, record, found) for found in findings_of(record))
    return {findings.with_service_names(source, present).key: source for source in unsaved}


def _build_source(run: Run, record: RunRecord, found: Found) -> Source:
    return Source(
        experiment_id=run.version.experiment_id,
        run=run,
        seen_at=sources.start_time(run),
        data=found.to_dict(),
        involved=involved_services(run),
        fault=next((fault.name for fault in record.result.faults if fault.id == found.fault), ""),
    )


def _is_outdated(row: Finding, source: Source, run: Run) -> bool:
    """Returns whether a later run has already shown or cleared the finding, as when an old run is analyzed again."""
    known = sources.load_sources(row) if row.pk else []
    deciding = [s for s in known if s.experiment_id == source.experiment_id or row.state == row.State.CLOSED]
    if any((each.cleared_at or each.seen_at) > source.seen_at for each in deciding):
        return True
    is_known = any(each.run_id == run.pk for each in known)
    return (
        not is_known and _other_decided_runs(run).filter(Q(began__gt=source.seen_at), verdict="held").exists()
    )


def _update_unshown_finding(row: Finding, run: Run, record: RunRecord, present: dict[int, str]) -> None:
    """Updates a finding that the run does not show: withdraws it, reopens it, or closes it as fixed."""
    known, began = sources.load_sources(row), sources.start_time(run)
    if own := next((s for s in known if s.run_id == run.pk and not s.cleared_at), None):
        # A new analysis has acquitted the run, so the run before it counts again.
        before = _other_decided_runs(run).filter(Q(began__lt=began)).first()
        if not (
            earlier := _sources_shown_by(before, record_of(before), present).get(row.key) if before else None
        ):
            sources.withdraw_source(row, own, run)
            return
        sources.add_source(row, earlier)
    elif (once := [s for s in known if s.cleared_by_id == run.pk]) and all(
        why_not_passed(run, record, source) for source in once
    ):
        # A new analysis has taken the pass back. A later one may stand in for it.
        later = _other_decided_runs(run).filter(Q(began__gt=began)).first()
        for source in once:
            if not later or source.trials or why_not_passed(later, record_of(later), source):
                source.cleared_at = source.cleared_by = None
                sources.add_source(row, source)
    if row.state != Finding.State.CLOSED:
        waiting = row.sources.filter(cleared_at=None, seen_at__lt=began)
        if passed := [source for source in waiting if _proves_fix(run, record, source)]:
            sources.clear_sources(row, passed, run)


def _proves_fix(run: Run, record: RunRecord, source: Source) -> bool:
    """Returns whether the run proves the fix. If the finding depends on timing, also records the run."""
    if not later_runs.proof_of_fix(source).situation:
        return not why_not_passed(run, record, source)
    found = findings.with_service_names(source, findings.names_by_key(involved_services(run)))
    if run.verdict == "violated" and timing.has_same_loss(record, found):
        later_runs.add_failure(source, record.run, has_burst=bool(record.result.open_work))
        return False
    if why_not_passed(run, record, source):
        later_runs.forget_run(source, run.pk)
        return False
    trial = timing.passed_trial(record, found)
    is_same_test = source.experiment_id == run.version.experiment_id  # another one has other odds
    return bool(is_same_test or trial.met) and later_runs.add_passes(source, [trial])
