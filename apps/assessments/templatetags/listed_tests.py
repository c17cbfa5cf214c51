"""What the pages of experiments say about the lists of tests."""

from collections.abc import Iterable
from typing import NamedTuple

from django import template

from apps.assessments.lists import states
from apps.assessments.lists.models import ListedTest, ListOfTests
from apps.experiments.models import Experiment
from apps.targets.applications import applications_with
from apps.targets.models import Target
from apps.targets.templatetags.service_names import application_name

register = template.Library()


class Membership(NamedTuple):
    """`test` is None if the experiment is not on the list of this application."""

    entry: Target
    name: str
    test: ListedTest | None
    is_scheduled: bool


@register.simple_tag
def outdated_runs(experiments: Iterable[Experiment] | Experiment) -> dict[int | None, str]:
    """Returns why each outdated pass of these experiments is outdated, by the key of its run.

    An experiment that is on no list still has a test, which is a proposal or was taken off.
    """
    rows = [experiments] if isinstance(experiments, Experiment) else list(experiments)
    tests = ListedTest.objects.existing().filter(experiment__in=rows).select_related("test_list")
    listed_last = sorted(tests, key=lambda test: test.state == ListedTest.State.LISTED)
    found = states.states_of_tests({test.experiment_id: test for test in listed_last}.values())
    return {each.result.run_id: each.why_outdated for each in found if each.result and each.why_outdated}


@register.filter
def of_run(reasons: dict[int | None, str], key: int) -> str:
    """Returns the reason that `outdated_runs` has for the run with this key, or ""."""
    return reasons.get(key, "")


@register.simple_tag
def memberships_of(experiment: Experiment) -> list[Membership]:
    """Returns the applications whose lists have the experiment, and those that could add it."""
    listed = ListedTest.objects.listed().filter(experiment=experiment).select_related("test_list")
    tests = {test.test_list.entry_id: test for test in listed}
    names = {one.entry: one.label for one in applications_with(experiment.target_id)}
    entries = list(Target.objects.filter(pk__in={*tests, *names}))
    with_schedule = ListOfTests.objects.filter(entry__in=entries, schedule__isnull=False)
    scheduled = set(with_schedule.values_list("entry", flat=True))
    return [
        Membership(row, names.get(row.pk) or application_name(row), tests.get(row.pk), row.pk in scheduled)
        for row in entries
        if row.pk in tests or row.environment_id == experiment.target.environment_id
    ]
