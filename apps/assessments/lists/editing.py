"""Changes of a list that a user makes, for the pages, the API and `apply`."""

from collections.abc import Callable, Iterable, Mapping, Sequence

from django.db import transaction
from django.utils import timezone

from apps.accounts.visibility import everything
from apps.assessments.lists import basis, results
from apps.assessments.lists.models import SETTINGS, ListedTest, ListOfTests
from apps.assessments.options import options_from
from apps.assessments.steps import experiments
from apps.audit.log import difference, record
from apps.audit.models import Entry
from apps.experiments.models import Experiment
from apps.rights import By
from apps.targets.hidden import as_team_of
from apps.targets.models import Target
from engine.errors import BadInput, Problem, Refused, suggest
from engine.experiment import objectives

KIND, CHANGED = "list of tests", Entry.Action.CHANGED  # in the audit log
MAX_NAME = 100  # characters

State = ListedTest.State
# Other apps add what follows when a user changes which faults a list injects.
ON_CHANGE: list[Callable[[ListOfTests, By], None]] = []


@transaction.atomic
def add(test_list: ListOfTests, tests: Iterable[ListedTest], by: By) -> list[ListedTest]:
    """Puts these tests on the list, and agrees to what each of them kills or changes. Returns the changed ones."""
    changed = [test for test in tests if test.state != State.LISTED or test.needs_consent]
    for test in changed:
        test.state, test.agreed = State.LISTED, test.needed
        test.added_at, test.removed_at = test.added_at or timezone.now(), None
        test.save(update_fields=["state", "agreed", "added_at", "removed_at"])
    _record_change(test_list, "added", changed, by)
    return changed


@transaction.atomic
def remove_tests(test_list: ListOfTests, tests: Iterable[ListedTest], by: By) -> list[ListedTest]:
    """Takes these tests off the list, or declines them if they are proposals. Their results stay."""
    tests = list(tests)
    listed = [test for test in tests if test.state == State.LISTED]
    for test in tests:
        test.removed_at = timezone.now() if test in listed else test.removed_at
        test.state = State.REMOVED
        test.save(update_fields=["state", "removed_at"])
    _record_change(test_list, "removed", listed, by)
    return listed


def test_of_experiment(test_list: ListOfTests, experiment: Experiment) -> ListedTest:
    """Returns the experiment's test in this list. A new one is a proposal, with the results of earlier runs."""
    with everything(), transaction.atomic():
        test: ListedTest
        test, is_new = ListedTest.objects.get_or_create(test_list=test_list, experiment=experiment)
        if is_new:
            results.store_earlier_runs(test)
    return test


def add_experiment(test_list: ListOfTests, experiment: Experiment, by: By) -> None:
    """Adds the experiment to the list. Raises Refused if it is not about this application."""
    if why := why_foreign(test_list, experiment, basis.Present([test_list.entry_id])):
        raise Refused(f"Can't add {experiment.name}: {why}")
    add(test_list, [test_of_experiment(test_list, experiment)], by)


def why_foreign(test_list: ListOfTests, experiment: Experiment, present: basis.Present) -> str:
    """Returns why the experiment does not belong to the list's application, or "" if it does."""
    if experiment.target.environment_id != test_list.entry.environment_id:
        return "Its service is in another environment."
    is_member = experiment.target_id in present.members[test_list.entry_id]
    return "" if is_member else "Its service is not part of this application."


@transaction.atomic
def save_settings(test_list: ListOfTests, given: Mapping[str, object], by: By) -> bool:
    """Changes the given options of the list's runs, and returns whether any differs. Raises BadInput."""
    if unknown := [
        Problem(key, f"unknown key; {suggest(key, SETTINGS)}") for key in given if key not in SETTINGS
    ]:
        raise BadInput(unknown)
    before = {name: getattr(test_list.options, name) for name in SETTINGS}
    options = options_from(before | dict(given))
    after = {name: getattr(options, name) for name in SETTINGS}
    if after == before:
        return False
    test_list.settings = after
    test_list.save(update_fields=["settings"])
    record(CHANGED, KIND, str(test_list), difference(before, after), by=str(by), edited=test_list)
    announce_change(test_list, by)
    return True


@transaction.atomic
def save_objectives(test_list: ListOfTests, given: Mapping[str, object], by: By) -> None:
    """Changes the given objectives of the entry service. An empty value removes one. Raises BadInput."""
    entry, limits = test_list.entry, objectives.read(given)
    if changed := {key: limit for key, limit in limits.items() if limit != getattr(entry, key)}:
        before = {key: getattr(entry, key) for key in changed}
        vars(entry).update(changed)
        entry.save(update_fields=list(changed))
        record(CHANGED, KIND, str(test_list), difference(before, changed), by=str(by), edited=test_list)


@transaction.atomic
def save_name(test_list: ListOfTests, name: str, by: By) -> bool:
    """Names the application, and returns whether it had another name. "" removes the name. Raises BadInput."""
    entry, name = test_list.entry, name.strip()
    if name == (before := entry.application_name):
        return False
    if len(name) > MAX_NAME or not name.isprintable():
        raise BadInput([Problem("name", f"Enter one line of at most {MAX_NAME} characters.")])
    others = Target._base_manager.filter(environment=entry.environment_id).exclude(pk=entry.pk)
    if name and others.filter(application_name=name).exists():
        raise BadInput([Problem("name", f"Another application in {entry.environment} has this name.")])
    entry.application_name = name
    Target._base_manager.filter(pk=entry.pk).update(application_name=name)
    if test_list.is_scheduled:
        experiments.placeholder_for_list(entry, str(by))  # renames the schedule
    record(CHANGED, KIND, str(test_list), {"name": [before, name]}, by=str(by), edited=test_list)
    return True


def announce_change(test_list: ListOfTests, by: By) -> None:
    for follow in ON_CHANGE:
        follow(test_list, by)


def _record_change(test_list: ListOfTests, what: str, tests: Sequence[ListedTest], by: By) -> None:
    if tests:
        with as_team_of(test_list.entry):
            titles = [test.title for test in tests]
        record(CHANGED, KIND, str(test_list), {what: [None, titles]}, by=str(by))
        announce_change(test_list, by)
