"""Remembers the later runs of a finding that depends on timing, so that no single lucky run closes it."""

from collections.abc import Iterable
from datetime import timedelta

from apps.assessments.models import Source
from engine.assessment import rules
from engine.assessment.plan_parts import Trial
from engine.assessment.result import Finding as Found
from engine.assessment.signs.proof import situations, trials

MAX_KEPT = 200  # the latest
RELAPSE = timedelta(days=7)  # a finding that is back sooner may have been closed by luck


def proof_of_fix(source: Source) -> trials.Proof:
    """Returns the source's later runs, with the situation that decides how many must pass."""
    found = Found.from_dict(source.data)
    known = found.trials if source.trials is None else [Trial.from_dict(each) for each in source.trials]
    return trials.Proof(situations.situation_needed(found), known)


def add_passes(source: Source, passes: Iterable[Trial]) -> bool:
    """Saves the passed runs, each only once, and returns whether the fix is proven now."""
    _keep_newest_trials(source, [*proof_of_fix(source).trials, *passes])
    source.save(update_fields=["trials"])
    return proof_of_fix(source).is_fixed


def add_failure(source: Source, run: str, *, has_burst: bool) -> None:
    """Records a run that showed the same data loss as another finding. Earlier passes no longer count."""
    _keep_newest_trials(
        source, [*proof_of_fix(source).trials, Trial(run, is_shown=True, has_burst=has_burst)]
    )
    source.save(update_fields=["trials"])


def forget_run(source: Source, run_id: int) -> None:
    """Removes a run from the source's trials, as when a new analysis shows that it proves nothing."""
    known = proof_of_fix(source).trials
    if (kept := [trial for trial in known if trial.run != str(run_id)]) != known:
        _keep_newest_trials(source, kept)
        source.save(update_fields=["trials"])


def carry_over_trials(earlier: Source, source: Source) -> None:
    """Copies the trials of `earlier` to the unsaved `source` that replaces it, unless `earlier` is long closed."""
    before = _before_relapse(earlier, source) if earlier.cleared_at else proof_of_fix(earlier)
    if not (before and before.situation):
        return
    if source.data.get("step") != earlier.data.get("step"):  # another fault has other odds
        return
    if proof_of_fix(source).situation in (
        "",
        situations.MARGIN,
    ):  # these say nothing about the fault's moment
        source.data = source.data | {"situation": before.situation}
    source.trials = earlier.trials
    if source.run and source.seen_at > earlier.seen_at:
        has_burst = bool((source.run.result or {}).get("open_work"))
        _keep_newest_trials(
            source, [*before.trials, Trial(str(source.run_id), is_shown=True, has_burst=has_burst)]
        )


def _before_relapse(closed: Source, source: Source) -> trials.Proof | None:
    """Returns the runs that closed a finding if it came back soon, since they may have passed by luck."""
    if not (closed.cleared_by_id and closed.cleared_at):
        return None
    if not closed.cleared_at < source.seen_at < closed.cleared_at + RELAPSE:
        return None
    if (before := proof_of_fix(closed)).situation:
        return before
    found = Found.from_dict(source.data)
    # The run itself tells whether wrong data or a missing timeout depends on timing.
    is_decided = rules.get_rule(found.kind).category == rules.DATA or found.is_about(rules.About.TIMEOUT)
    if is_decided or found.is_risk or found.call:
        return None
    return trials.Proof(situations.CHANCE, [Trial(str(closed.cleared_by_id))])


def _keep_newest_trials(source: Source, all_trials: Iterable[Trial]) -> None:
    """Sets the source's trials to the newest `MAX_KEPT` of these, one for each run, without saving the source."""
    by_run = {int(trial.run): trial for trial in all_trials}
    source.trials = [by_run[run].to_dict() for run in sorted(by_run)[-MAX_KEPT:]]
