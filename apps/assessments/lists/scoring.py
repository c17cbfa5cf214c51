"""Makes resilience scores follow the states of tests, so that a score never contradicts an application's page."""

from dataclasses import replace

from apps.accounts.visibility import everything
from apps.assessments.lists import states
from apps.assessments.lists.models import ListedTest
from apps.reports.resilience import Trial
from apps.reports.trials import Trials


def apply_test_states(trials: Trials) -> Trials:
    """Marks the trials of Failed experiments as failed, and those of Outdated tests as outdated."""
    runs = {trial.run for own in trials.values() for trial in own}
    with everything():  # a score is the same for each reader
        tests = ListedTest.objects.listed().filter(results__run__in=runs).select_related("test_list")
        found = states.states_of_tests(dict.fromkeys(tests), recent=0)
    decided = [(each, each.result.run_id) for each in found if each.result]
    failed = {run for each, run in decided if each.state == states.FAILED and each.test.experiment_id}
    outdated = {run for each, run in decided if each.state == states.OUTDATED}

    def apply_state(trial: Trial) -> Trial:
        return replace(trial, held=trial.held and trial.run not in failed, is_outdated=trial.run in outdated)

    return {key: list(map(apply_state, own)) for key, own in trials.items()}
