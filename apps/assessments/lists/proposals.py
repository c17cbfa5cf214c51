"""Keeps the tests that a plan offers. They stay proposals until a user adds them to the list."""

from collections.abc import Iterable, Mapping, Sequence

from django.db import transaction

from apps.accounts.visibility import everything
from apps.assessments import agreed_kills, veiled
from apps.assessments.lists import basis
from apps.assessments.lists.models import ListedTest, ListOfTests
from apps.assessments.planning import Planned
from apps.runs.visibility.involved import Involved
from apps.targets.hidden import as_team_of
from apps.targets.models import Target
from engine.assessment import Plan, Step, placement, wording
from engine.assessment.lists import selection
from engine.assessment.plan_parts import Place, Service, place_lost_in

Key = tuple[int | None, int | None, str]  # of a question's test: its caller, its dependency and the question


def list_of(entry: Target) -> ListOfTests:
    """Returns the list of the application with this entry service. A new one is empty."""
    with everything():
        found: ListOfTests = ListOfTests.objects.get_or_create(entry=entry)[0]
    return found


def checksum_of_map(test_list: ListOfTests, present: basis.Present | None = None) -> str:
    """Returns a checksum of the map, guard rails and settings, which decide what can be tested."""
    entry = test_list.entry
    rails = [
        getattr(entry.environment, name) for name in ("pk", "max_down", "max_duration", "allowed_faults")
    ]
    return basis.checksum(
        [(present or basis.Present([entry.pk])).map_checksum(entry.pk), rails, test_list.settings]
    )


def key_of(place: Place, involved: Sequence[Involved]) -> Key:
    keys = {service["name"]: service["key"] for service in involved}
    return keys.get(place.service), keys.get(place.dependency), place.question


def questions_of(test_list: ListOfTests) -> dict[Key, ListedTest]:
    rows = ListedTest.objects.existing().filter(test_list=test_list, experiment=None)
    return {(row.service_id, row.dependency_id, row.question): row for row in rows}


def place_of(test: ListedTest) -> Place:
    """Returns the test's caller, dependency and question, with present names that the reader may not be allowed to see."""
    assert test.service
    assert test.dependency
    return Place(test.service.name, test.dependency.name, test.question)


def store_proposals(test_list: ListOfTests, planned: Planned) -> None:
    """Stores the tests that the application's full plan offers, and deletes the proposals that it lacks."""
    plan, involved, _ = planned
    with everything(), transaction.atomic():
        offered = store_tests(test_list, plan, plan.steps, involved)
        missing = [row for key, row in questions_of(test_list).items() if key not in offered]
        kept = [row for row in missing if row.state != ListedTest.State.PROPOSED]
        for row in missing:
            if row.state == ListedTest.State.PROPOSED:
                row.delete()
        gaps = [selection.why_not_planned(plan, place_of(row)) for row in kept]
        problems = _all_as_team_reads(
            [f"{gap.reason} {gap.remedy}".rstrip() for gap in gaps], test_list, involved
        )
        for row, problem in zip(kept, problems, strict=True):
            row.problem = problem
            row.save(update_fields=["problem"])
        ListOfTests.objects.filter(pk=test_list.pk).update(
            planned_for=checksum_of_map(test_list), warnings=_warnings_about_places(test_list, planned)
        )


def _warnings_about_places(test_list: ListOfTests, planned: Planned) -> list[str]:
    """Returns the warnings about zones and hosts, and why the loss of one can't be tested."""
    with as_team_of(test_list.entry):
        shown = veiled.redact_value(
            {"services": [each.to_dict() for each in planned.plan.services]}, planned.involved
        )
    warnings = placement.warnings_of([Service.from_dict(each) for each in shown["services"]])
    for gap in planned.plan.not_tested:
        if place := place_lost_in(gap.question):
            why = as_team_reads(f"{gap.reason} {gap.remedy}".rstrip(), test_list, planned.involved)
            warnings.append(f"“{place.loss}” can't run. {why}")
    return warnings


def store_tests(
    test_list: ListOfTests,
    plan: Plan,
    steps: Sequence[Step],
    involved: Sequence[Involved],
    *,
    only_new: bool = False,
) -> Mapping[Key, ListedTest]:
    """Stores and returns the test of each question in these steps. Call it in a transaction and in `everything()`."""
    ListOfTests.objects.select_for_update().get(pk=test_list.pk)  # so that two plans take turns
    known, found = questions_of(test_list), {}
    existing = set(
        Target.objects.filter(pk__in=[each["key"] for each in involved]).values_list("pk", flat=True)
    )
    tests = list(selection.tests_in(plan, steps))
    warnings = _all_as_team_reads([_warning_of(test.step) for test in tests], test_list, involved)
    for test, warning in zip(tests, warnings, strict=True):
        caller, dependency, question = key = key_of(test.place, involved)
        if not existing.issuperset((caller, dependency)):
            continue
        row = found[key] = known.get(key) or ListedTest(
            test_list=test_list, service_id=caller, dependency_id=dependency, question=question
        )
        if not (only_new and row.pk):
            row.pattern, row.duration, row.problem = test.pattern, test.duration, ""
            row.needed = sorted(agreed_kills.kills_in_steps([test.step], involved))
            row.warning = warning
            row.save(update_fields=_OF_PLAN if row.pk else None)
    return found


_OF_PLAN = ("pattern", "duration", "problem", "needed", "warning")


def as_team_reads(text: str, test_list: ListOfTests, involved: Iterable[Involved]) -> str:
    """Returns the text with neutral names for the services of other teams."""
    return _all_as_team_reads([text], test_list, list(involved))[0]


def _all_as_team_reads(
    texts: Sequence[str], test_list: ListOfTests, involved: Sequence[Involved]
) -> list[str]:
    """Returns the texts with neutral names for the services of other teams."""
    with as_team_of(test_list.entry):
        return [text and str(veiled.redact_value({"reason": text}, involved)["reason"]) for text in texts]


def _warning_of(step: Step) -> str:
    labels = [label for warning in wording.warnings_of([step]) for label in warning.labels]
    return " · ".join([*labels, *(["Writes test data"] if step.writes_data else [])])
