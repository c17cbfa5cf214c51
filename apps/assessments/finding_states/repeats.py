"""Repeats the experiments that showed a finding for Verify fix: one after the other, each as often as its proof needs."""

from contextlib import suppress

from django.db import transaction
from django.db.models import Q

from apps.accounts.visibility import everything
from apps.assessments.finding_states import later_runs
from apps.assessments.models import Assessment, Repeat, Source
from apps.audit.origin import acting
from apps.experiments.models import Experiment
from apps.runs.controls.approvals import ApprovalNeeded
from apps.runs.models import Run
from apps.runs.results import result_of
from apps.runs.services import request_run
from engine.assessment.result import Finding as Found
from engine.assessment.runs import timing
from engine.errors import EngineError
from engine.experiment import Experiment as Definition

MAX_INCONCLUSIVE = 5  # from this run of an experiment on, an inconclusive run ends the verification


def start_repeat(
    repeat: Repeat, experiment: Experiment, by: str, trigger: str, confirmation: str = ""
) -> None:
    """Requests a run, and saves `repeat` before a worker can get that run. Raises as `request_run`."""
    needed = None
    with transaction.atomic():
        try:
            repeat.run = request_run(experiment, by=by, trigger=trigger, confirmation=confirmation)
        except ApprovalNeeded as error:  # the request for the approval must outlast this transaction
            repeat.approval, needed = error.approval, error
        repeat.save()
    if needed:
        raise needed


def adjust_to_finding(run: Run, definition: Definition) -> Definition:
    """Returns the experiment to perform. For Verify fix, it recreates the timing of the finding."""
    with everything():
        repeat = _find_repeat(run)
        if not (repeat and (source := _waiting_source(repeat, run))):
            return definition
        # An approval covers only the nodes that its experiment names.
        return timing.recreate_situation(
            definition, Found.from_dict(source.data), may_move=not repeat.approval_id
        )


def start_next_run(run: Run) -> None:
    """Continues *Verify fix*: repeats an inconclusive or possibly lucky run, or starts the next experiment."""
    if not (repeat := _find_repeat(run)):
        return
    Repeat.objects.filter(pk=repeat.pk).delete()
    if run.stop_reason:
        return
    experiment, source = run.version.experiment, _waiting_source(repeat, run)
    if source is None:
        if _is_rolled_back(run):
            _start_next_experiment(repeat, run.requested_by, run.trigger)
        return
    proof = later_runs.proof_of_fix(source)
    is_unproven = proof.needs_run(repeat.number) and proof.passes[0].run == str(run.pk)
    needs_run = is_unproven or (_is_inconclusive(run) and repeat.number < MAX_INCONCLUSIVE)
    if needs_run and experiment.current == run.version:
        _start_follow_up(repeat, experiment, run.requested_by, run.trigger, number=repeat.number + 1)


def follow_assessment(assessment: Assessment) -> None:
    """Continues *Verify fix* with the finding's experiments, if the assessment's own test has passed."""
    if not (repeat := Repeat.objects.filter(assessment=assessment).first()):
        return
    Repeat.objects.filter(pk=repeat.pk).delete()
    if not repeat.finding.sources.filter(is_assessment=True, cleared_at=None).exists():
        _start_next_experiment(repeat, assessment.created_by, assessment.trigger)


def _start_next_experiment(repeat: Repeat, by: str, trigger: str) -> None:
    """Starts the next experiment that still shows the finding and that Verify fix covered.

    One that was edited after the click, or has shown the finding only since then, needs a new click.
    """
    for source in repeat.finding.sources.filter(cleared_at=None):
        if (
            (experiment := source.experiment)
            and experiment.current
            and experiment.current.pk in repeat.versions
        ):
            _start_follow_up(repeat, experiment, by, trigger, number=1)
            return


def _start_follow_up(last: Repeat, experiment: Experiment, by: str, trigger: str, number: int) -> None:
    """Starts a further run, unless the environment needs an approval or confirmation for each run."""
    if experiment.target.environment.confirmation:
        return
    # After a refusal, as by a halt, the finding says how far the runs have come.
    with suppress(EngineError), acting(by, f"finding {last.finding_id}"):
        start_repeat(
            Repeat(finding=last.finding, versions=last.versions, number=number), experiment, by, trigger
        )


def _is_inconclusive(run: Run) -> bool:
    """Returns whether the run ended without a verdict, as on a busy host, and was rolled back."""
    return run.verdict == "unknown" and run.ending in ("finished", "failed") and _is_rolled_back(run)


def _is_rolled_back(run: Run) -> bool:
    """Returns whether each rollback was verified. No further fault follows one that is in doubt."""
    return all(fault.state == "clean" for fault in result_of(run).faults)


def _waiting_source(repeat: Repeat, run: Run) -> Source | None:
    """Returns what the run's experiment has shown of the finding, unless that experiment has passed since."""
    waiting = repeat.finding.sources.filter(cleared_at=None)
    source: Source | None = waiting.filter(experiment=run.version.experiment_id).first()
    return source


def _find_repeat(run: Run) -> Repeat | None:
    repeat: Repeat | None = Repeat.objects.filter(Q(run=run) | Q(approval__run=run)).first()
    return repeat
