"""Puts each saved experiment on the list of its application, and fills the lists from earlier releases' data."""

import logging
import time
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from itertools import takewhile

from django.db import DatabaseError, transaction
from django.db.models import Case, Model, Q, When

from apps.accounts.visibility import everything
from apps.assessments import course
from apps.assessments.lists import basis, editing, history, proposals, results
from apps.assessments.lists.models import ListedTest
from apps.assessments.models import Assessment
from apps.experiments import outgoing, risk
from apps.experiments.models import Experiment
from apps.rights import By
from apps.runs.results import MAX_DELAY
from apps.targets.applications import entries_by_service
from apps.targets.dependencies import needed_by
from apps.targets.hidden import as_team_of
from apps.targets.models import Target
from engine.assessment import Plan
from engine.assessment.lists import results as of_tests
from engine.assessment.reports import reporting
from engine.assessment.result import Report
from engine.assessment.signs.observations import list_observations

BATCH = 200  # experiments or assessments that one call looks at

log = logging.getLogger(__name__)


def follow_save(experiment: Experiment, by: By, has_changed: bool, application: Target | None) -> None:
    """Moves a saved experiment to the list of its application. One that a user took off that list stays off."""
    with everything():
        tests = list(experiment.tests.select_related("test_list__entry"))
        present = basis.Present({test.test_list.entry_id for test in tests})
        moved = [test for test in tests if editing.why_foreign(test.test_list, experiment, present)]
        listed = [test for test in tests if test.state == ListedTest.State.LISTED]
        for test in tests:
            if test in moved:
                editing.remove_tests(test.test_list, [test], by)
            elif has_changed and test in listed:
                editing.announce_change(test.test_list, by)
        if set(listed or tests) <= set(moved):  # it has left every list that it was on
            _add_to_matching_lists(experiment, by, application)


@contextmanager
def follow_deletion(experiment: Experiment, by: By) -> Iterator[None]:
    """Announces a change of each list that had the experiment, after the block has deleted it."""
    with everything():
        lists = [test.test_list for test in ListedTest.objects.listed().filter(experiment=experiment)]
    yield
    for test_list in lists:
        editing.announce_change(test_list, by)


def follow_undo(row: Model, by: By) -> None:
    """Puts a restored experiment back on its lists, so that their schedules run it."""
    if isinstance(row, Experiment):
        follow_save(row, by, True, None)


def add_to_list(application: Target, experiment: Experiment, by: By) -> None:
    editing.add_experiment(proposals.list_of(application), experiment, by)


def _add_to_matching_lists(experiment: Experiment, by: By | None, application: Target | None = None) -> None:
    """Adds the experiment to its application's list, or only proposes it if several lists fit.

    For a scheduled list it is also only proposed if `by` is None, or if a risk to data needs confirming.
    """
    is_chosen = application and not editing.why_foreign(
        proposals.list_of(application), experiment, basis.Present([application.pk])
    )
    entries = [application] if application and is_chosen else _entries_of(experiment)
    for entry in entries:
        test = editing.test_of_experiment(test_list := proposals.list_of(entry), experiment)
        if len(entries) > 1 or (by is not None and test_list.is_scheduled and _risks_data(experiment)):
            continue
        if by is not None:
            editing.add(test_list, [test], by)
        elif not test_list.is_scheduled:
            test.state, test.added_at = ListedTest.State.LISTED, experiment.created_at
            test.save(update_fields=["state", "added_at"])
            history.note_change()


def _risks_data(experiment: Experiment) -> bool:
    version = experiment.current
    return bool(
        version
        and risk.risks_to_confirm(
            outgoing.bind_services(version.to_engine(), experiment.target), experiment.target
        )
    )


def _entries_of(experiment: Experiment) -> list[Target]:
    """Returns the entry services of the experiment's applications, preferring those that the experiment names."""
    target, version = experiment.target, experiment.current
    with as_team_of(target):
        keys = entries_by_service(needed_by()).get(target.pk, set())
    entries = list(Target.objects.filter(pk__in=keys, environment=target.environment_id))
    named = version.references.get("services", {}).values() if version else ()
    return [entry for entry in entries if entry.pk in named] or entries or [target]


def catch_up(services: Collection[int] | None = None) -> bool:
    """Adds the experiments and assessments that no list has yet, for up to `MAX_DELAY` seconds. Returns whether there
    were any.
    """
    deadline, scope = time.monotonic() + MAX_DELAY, Q() if services is None else Q(target__in=services)
    with everything():
        experiments = Experiment.objects.filter(
            scope, archived=False, tests=None, search=None
        ).select_related("target")
        unread = Assessment.objects.filter(scope, is_in_list=False).exclude(state__in=Assessment.ACTIVE)
        is_partial = Case(When(options__only=[], options__quick=False, finding=None, then=0), default=1)
        in_order = unread.order_by(is_partial, "-pk")  # the first of each application fills its list
        work: list[Callable[[], None]] = [
            partial(_add_to_matching_lists, each, None) for each in experiments[:BATCH]
        ]
        work += [
            partial(_store_assessment_results, key) for key in in_order.values_list("pk", flat=True)[:BATCH]
        ]
        for read in takewhile(lambda _: time.monotonic() < deadline, work):
            with transaction.atomic():
                read()
    return bool(work)


def _store_assessment_results(key: int) -> None:
    assessment = course.lock_assessment(key)
    try:
        with transaction.atomic():
            plan, tries = Plan.from_dict(assessment.plan), course.tries_of(assessment)
            report = Report.from_dict(assessment.report)
            if report.coverage_table:
                report = replace(
                    report,
                    tests=tuple(
                        of_tests.list_test_results(plan, report, list_observations(plan, tries), tries)
                    ),
                )
            else:  # release 0.5.0 added that table
                report = reporting.build_report(plan, tries)
            if assessment.steps_done:
                results.store_assessment(assessment, plan, report)
    except DatabaseError:
        raise
    except Exception:  # one unreadable assessment must not keep all others from their lists
        log.exception("Can't read the tests of assessment %s", key)
    Assessment.objects.filter(pk=key).update(is_in_list=True)
