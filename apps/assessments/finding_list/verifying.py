"""Verify fix: starts the tests that showed a finding, and says how their latest repeat went."""

from dataclasses import replace
from datetime import datetime
from typing import NamedTuple

from django.utils import timezone

from apps.accounts.visibility import everything
from apps.assessments import services
from apps.assessments.finding_list.of_runs import ORDINARY, why_not_passed
from apps.assessments.finding_states import later_runs, repeats, sources
from apps.assessments.models import Assessment, Finding, Repeat, Source
from apps.experiments.models import Experiment
from apps.rights import By
from apps.runs.controls.approvals import ApprovalNeeded
from apps.runs.models import Approval, Run
from apps.runs.results import record_of
from engine.assessment.signs.proof import clean_runs, situations
from engine.errors import Refused

WAITING, RUNNING, FIXED, FOUND, UNVERIFIED = "waiting", "running", "fixed", "found", "unverified"
WORDS = {  # with the class of the pill
    WAITING: ("Waiting", "warn"),
    RUNNING: ("Verifying", "go"),
    FIXED: ("Fixed", "ok"),
    FOUND: ("Not fixed", "bad"),
    UNVERIFIED: ("Not verified", "warn"),
}
UNDER_WAY = "The fault is being tested again. The finding closes if the test passes."
GONE = "The same fault was tested again, and the problem is gone."
STAYS_OPEN = "The finding stays open. Select Verify fix to make the remaining runs."
NEEDS_APPROVAL = "The test starts once it is approved."
STILL_THERE = "The latest test showed the same problem again."


class Verification(NamedTuple):
    state: str
    text: str
    run: Run | None = None
    assessment: Assessment | None = None
    approval: Approval | None = None

    @property
    def is_active(self) -> bool:
        return self.state in (WAITING, RUNNING)

    @property
    def pill(self) -> tuple[str, str]:
        return WORDS[self.state]


class Tests(NamedTuple):
    """What one Verify fix repeats: the faults of an assessment first, and then the experiments."""

    assessed: Source | None
    experiments: list[Experiment]


def tests_to_repeat(row: Finding) -> Tests:
    """Returns the tests that can verify the fix and that the user can start. Raises Refused if none."""
    if row.state == Finding.State.CLOSED:
        raise Refused(f"Finding {row.pk} is already closed.")
    known = sources.load_sources(row)
    waiting = [source for source in known if not source.cleared_at]
    startable = Experiment.objects.filter(archived=False).in_bulk([each.experiment_id for each in waiting])
    repeated = [source for source in waiting if source.experiment_id in startable]
    assessed = next((source for source in known if source.is_assessment), None)
    if repeated and assessed and not _needs_own_test(assessed, repeated):
        assessed = None
    if not (repeated or assessed):
        raise Refused(
            f"Can't verify the fix: {_why_not_startable(row)}.",
            "Test the same fault again, or accept the finding.",
        )
    return Tests(assessed, [startable[source.experiment_id] for source in repeated])


def _needs_own_test(assessed: Source, repeated: list[Source]) -> bool:
    """Returns whether the assessment's test must be repeated, as no later experiment covers it."""
    later = (source for source in repeated if source.seen_at > assessed.seen_at)
    return not (assessed.cleared_at or any(sources.covers(source, assessed) for source in later))


def _why_not_startable(row: Finding) -> str:
    if Experiment.objects.filter(pk=row.experiment_id, archived=True).exists():
        return "its experiment is archived"
    return "you can't start its experiment" if row.experiment_id else "its experiment was deleted"


def verify(
    row: Finding, by: By, confirmation: str = "", trigger: str = "hand", *, allow_data_loss: bool = False
) -> None:
    """Starts the finding's tests unless one is in progress. Raises BadInput, Refused or ApprovalNeeded."""
    if (now := latest_verification(row)) and now.state == RUNNING:
        return
    assessed, experiments = tests_to_repeat(row)
    repeat = Repeat(finding=row, versions=[each.current.pk for each in experiments if each.current])
    if not assessed:
        repeats.start_repeat(repeat, experiments[0], str(by), trigger, confirmation)
        return
    repeat.assessment = check = services.run_again(
        row, by, confirmation, trigger, allow_data_loss=allow_data_loss
    )
    repeat.save()
    if check.state == Assessment.State.ASKED and check.approval:
        raise ApprovalNeeded(check.approval)


def latest_verification(row: Finding) -> Verification | None:
    """Returns the state of the finding's latest *Verify fix*, or None if there was none."""
    if row.state == Finding.State.CLOSED:
        proofs = map(later_runs.proof_of_fix, row.sources.exclude(trials=None))
        text = next((f"{GONE} {proof.reason}" for proof in proofs if proof.is_fixed), GONE)
        run = Run.objects.filter(pk=row.closed_by_id).first()
        return None if row.is_withdrawn else Verification(FIXED, text, run, row.closed_in)
    check = row.checks.filter(created_at__gt=row.opened_at).first()
    if check and check.active:
        return _active_verification(row, check)
    waiting = row.sources.filter(cleared_at=None).values("experiment")
    runs = Run.objects.filter(ORDINARY)
    if active := runs.filter(version__experiment__in=waiting, state__in=Run.ACTIVE).last():
        return Verification(RUNNING, _progress_text(row), active)
    asked = Approval.objects.filter(state=Approval.State.ASKED, ends_at__gt=timezone.now())
    if approval := asked.filter(version__experiment__in=waiting).first():
        return Verification(WAITING, NEEDS_APPROVAL, approval=approval)
    return _finished_verification(row, runs.filter(version__experiment__findings=row).first(), check)


def _unproven_verification(row: Finding, since: datetime) -> Verification | None:
    """Returns the state of a timing-dependent finding's unproven fix, or None without a run after `since`."""
    for proof in map(later_runs.proof_of_fix, row.sources.filter(cleared_at=None).exclude(trials=None)):
        run = Run.objects.filter(pk__in=[trial.run for trial in proof.trials[-1:]]).first()
        if run and sources.start_time(run) >= since:
            if not proof.passes:
                return Verification(FOUND, STILL_THERE, run)
            return Verification(UNVERIFIED, f"{proof.summary}. {proof.reason} {STAYS_OPEN}", run)
    return None


def _progress_text(row: Finding, check: Assessment | None = None) -> str:
    source = row.sources.filter(cleared_at=None).first()
    if not (source and (proof := later_runs.proof_of_fix(source)).situation):
        return UNDER_WAY
    if check:  # its passes are stored only at its end
        runs = services.report_of(check).clean_runs
        proof = clean_runs.build_proof(
            replace(row.shown, situation=proof.situation, trials=tuple(proof.trials)), runs
        )
    return (
        f"{proof.summary}. One pass may be luck, because {situations.get_situation(proof.situation).clause}."
    )


def _active_verification(row: Finding, check: Assessment) -> Verification:
    if check.state == Assessment.State.RUNNING:
        return Verification(RUNNING, _progress_text(row, check), services.current_run(check), check)
    return Verification(WAITING, check.reason or NEEDS_APPROVAL, assessment=check)


def _why_unclear(row: Finding, check: Assessment) -> str:
    """Returns the reason why one of the finding's faults has no result."""
    report, questions = services.report_of(check), {case.question for case in row.shown.cases}
    if gap := next((gap for gap in report.not_tested if gap.question in questions), None):
        return f"{gap.reason.rstrip('.')}. {gap.remedy}".strip()
    if any(cleared.is_inconclusive for cleared in report.cleared):
        return "The run was inconclusive. Open it to see why."
    return "The test gave no clear result."


def _finished_verification(row: Finding, run: Run | None, check: Assessment | None) -> Verification | None:
    """Returns the outcome of the latest finished run or check of a finding that is still open."""
    checked_at = (check.finished_at if check else None) or row.seen_at
    ran_at = max(sources.start_time(run), row.seen_at) if run else row.seen_at
    passed = row.sources.filter(cleared_at__gt=ran_at).exclude(cleared_by=None).order_by("cleared_at").last()
    if passed and passed.cleared_at and not (check and check.created_at > passed.cleared_at):
        text = "One test has passed, but a second test also found this problem. Select Verify fix to repeat the second test."
        return Verification(UNVERIFIED, text, Run.objects.filter(pk=passed.cleared_by_id).first())
    if unproven := _unproven_verification(row, since=max(ran_at, check.created_at) if check else ran_at):
        return unproven
    if check and checked_at > ran_at:
        if row.assessment_id == check.pk:
            return Verification(FOUND, STILL_THERE, assessment=check)
        return Verification(UNVERIFIED, check.reason or _why_unclear(row, check), assessment=check)
    if run is None or sources.start_time(run) <= row.opened_at:
        return None
    if run.pk == row.run_id:
        return Verification(FOUND, STILL_THERE, run)
    if sources.start_time(run) < row.seen_at:  # the run that showed it last was deleted
        return None
    with everything():
        why = why_not_passed(run, record_of(run), row) or STAYS_OPEN
    return Verification(UNVERIFIED, run.veil.text(why) if run.verdict != "unknown" else run.headline, run)
