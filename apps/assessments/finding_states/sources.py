"""Opens and closes a finding by what its sources show. Assessments and ordinary runs both go through here."""

from collections.abc import Sequence
from datetime import datetime

from django.db.models import Q, QuerySet
from django.utils import timezone

from apps.assessments.finding_states import later_runs
from apps.assessments.models import Assessment, Finding, FindingEvent, Source
from apps.runs.models import Run
from apps.runs.visibility.involved import Involved, of_services
from apps.targets.models import Target
from engine.assessment.result import Finding as Found
from engine.assessment.rules import About

State, Kind = Finding.State, FindingEvent.Kind


def start_time(run: Run) -> datetime:
    """Returns when the run began. This orders runs, since a queued run with a lower ID can be overtaken."""
    return run.started_at or run.created_at


def updatable_findings(target: Target, involved: Sequence[Involved]) -> QuerySet[Finding]:
    """Returns the findings that a test of `target` may update, all in its team and environment."""
    peers = Target.objects.filter(team=target.team_id, environment=target.environment_id)
    rows: QuerySet[Finding] = Finding.objects.filter(target__in=peers).order_by("pk")
    return rows.filter(Q(target=target) | Q(service__in=[service["key"] for service in involved]))


def load_sources(row: Finding) -> list[Source]:
    """Returns the finding's sources, the newest first. Creates one for a finding of an earlier release."""
    if sources := list(row.sources.select_related("experiment")):
        return sources
    same = {name: getattr(row, name) for name in ("run_id", "seen_at", "data", "involved", "fault")}
    return [row.sources.create(**same, is_assessment=True, cleared_at=row.closed_at)]


def add_source(row: Finding, source: Source, assessment: Assessment | None = None) -> None:
    """Saves the source in place of an earlier one of the same origin, and opens the finding.

    Both may be unsaved.
    """
    others = load_sources(row) if row.pk else []
    origin = source.is_assessment, source.experiment_id
    if earlier := next((s for s in others if (s.is_assessment, s.experiment_id) == origin), None):
        source.pk = earlier.pk
        later_runs.carry_over_trials(earlier, source)
    if all(s.cleared_at or s.pk == source.pk or s.seen_at <= source.seen_at for s in others):
        _copy_into_finding(row, source)
    row.assessment = assessment or row.assessment
    if not row.pk or row.state == State.CLOSED:
        kind = Kind.BACK if row.pk else Kind.NEW
        at = timezone.now() if row.pk or assessment else row.seen_at
        row.state, row.opened_in, row.opened_at, row.is_withdrawn = State.OPEN, assessment, at, False
        row.closed_in = row.closed_at = row.closed_by = row.accepted_at = None
        row.reason = row.accepted_by = ""
        row.save()
        row.history.create(
            kind=kind, at=at, run_id=source.run_id, run_number=source.run_id, assessment=assessment
        )
    else:
        row.save()
    source.finding = row
    source.save()


def clear_sources(
    row: Finding, passed: Sequence[Source], run: Run, assessment: Assessment | None = None
) -> None:
    """Marks the `passed` sources as cleared, and closes the finding unless another source still shows it."""
    for source in load_sources(row):
        is_covered = source.seen_at < start_time(run) and any(covers(one, source) for one in passed)
        if not source.cleared_at and (source in passed or is_covered):
            source.cleared_by, source.cleared_at = run, start_time(run)
            source.save()
    _close_or_show_next(row, Kind.FIXED, run, assessment)


def withdraw_source(row: Finding, source: Source, run: Run) -> None:
    """Clears a source whose run no longer shows the finding after a new analysis."""
    source.cleared_at = source.seen_at
    source.save()
    _close_or_show_next(row, Kind.WITHDRAWN, run)


def covers(passed: Source, other: Source) -> bool:
    """Returns whether a pass of `passed` also clears `other`: it is the same test, or `other` can't run any more."""
    if not other.is_assessment and (other.experiment is None or other.experiment.archived):
        return True
    one, two = Found.from_dict(passed.data), Found.from_dict(other.data)
    if passed.is_assessment == other.is_assessment or two.is_risk or two.other_cases:
        return False
    if later_runs.proof_of_fix(other).situation not in ("", later_runs.proof_of_fix(passed).situation):
        return False
    is_same_fault = (
        one.question == two.question if one.question and two.question else passed.fault == other.fault
    )
    is_same_work = one.effect == two.effect and len({one.journey, two.journey} - {""}) < 2
    is_timeout = one.is_about(About.TIMEOUT) or two.is_about(About.TIMEOUT)  # any hang proves one
    is_as_hard = two.role in ("", one.role) and one.fault_duration >= two.fault_duration
    return is_same_work and ((is_same_fault and is_as_hard) or is_timeout)


def _close_or_show_next(row: Finding, kind: str, run: Run, assessment: Assessment | None = None) -> None:
    if waiting := row.sources.filter(cleared_at=None).first():
        _copy_into_finding(row, waiting)
    else:
        row.state, row.closed_at, row.is_withdrawn = State.CLOSED, timezone.now(), kind == Kind.WITHDRAWN
        row.closed_in, row.closed_by = assessment, None if row.is_withdrawn else run
        row.history.create(kind=kind, at=row.closed_at, run=run, run_number=run.pk, assessment=assessment)
    row.save()


def _copy_into_finding(row: Finding, source: Source) -> None:
    """Copies the source's data, services and run into the finding, without saving it."""
    found, keys = Found.from_dict(source.data), {each["name"]: each["key"] for each in source.involved}
    services = Target.objects.in_bulk(keys.values())
    names = found.service, found.dependency, found.affected
    row.service, row.dependency, row.affected = (services.get(keys.get(name)) for name in names)
    row.data, row.harm, row.is_risk, row.fault = source.data, found.harm, found.is_risk, source.fault
    row.experiment_id, row.run = source.experiment_id, source.run
    row.seen_at = (source.run.finished_at if source.run else None) or source.seen_at
    # The veil never hides the first service, so that must be the one whose team reads the row.
    first = [each for each in source.involved if each["key"] == row.target_id] or of_services(
        [row.target.name], environment=row.target.environment.name
    )
    row.involved = [*first, *(each for each in source.involved if each not in first)]
