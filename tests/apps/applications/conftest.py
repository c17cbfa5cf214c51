from dataclasses import replace

import pytest

from apps.assessments import services
from apps.assessments.lists import editing, proposals, running, states
from apps.assessments.lists.models import ListedTest
from apps.experiments.services import save_experiment
from engine.judge.result import Result
from engine.records.verdict import Verdict
from tests.apps.assessments.conftest import _no_check_by_itself as _no_check_by_itself
from tests.apps.assessments.conftest import shop as shop
from tests.apps.assessments.conftest import state as state
from tests.support.rows import factories, stored_assessments

PASSED = Result(verdict=Verdict.HELD, ending="finished", headline="Recovered in 1 s")
FAILED = replace(PASSED, verdict=Verdict.VIOLATED, headline="Recovery took 9 s (limit 5 s)")


@pytest.fixture
def test_list(shop):
    """Has the questions `down` of cache and db, and the saved experiment “sale”."""
    found = proposals.list_of(shop)
    running.propose(found, "ada")
    editing.add(found, ListedTest.objects.filter(test_list=found, question="down"), "ada")
    save_experiment(factories.document("db", name="sale"), by="ada")
    return found


def perform(assessment, changes=None, experiments=None):
    """Ends each run as a worker would. `experiments` has results by name, and the other experiments pass."""
    while run := services.current_run(assessment):
        if run.assessment_id:
            result = stored_assessments.result_of(run, changes or {})
        else:
            result = (experiments or {}).get(run.name, PASSED)
        stored_assessments.end(run, result)
    assessment.refresh_from_db()
    return assessment


def states_of(entry, version=""):
    """Returns the state of each listed test by its title, with the reason if it is outdated."""
    found = states.states_by_application([entry.pk], version)[entry.pk]
    return {each.test.title: each.why_outdated or each.state for each in found}
