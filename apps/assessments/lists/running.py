"""*Run all*, and *Run* for some tests: an assessment whose plan is the list."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import replace

from apps.accounts.visibility import everything
from apps.assessments import agreed_kills, services
from apps.assessments.lists import basis, editing, proposals
from apps.assessments.lists.models import ListedTest, ListOfTests
from apps.assessments.models import Assessment
from apps.assessments.planning import Planned
from apps.experiments import following, outgoing, risk
from apps.rights import By
from apps.runs import gate
from apps.runs.visibility.involved import Involved, of_services
from apps.targets.models import Target
from engine.assessment import NotTested, Step
from engine.assessment.lists import selection
from engine.errors import EngineError, Refused

AGREE = "Review it under the proposals on the application's page."


def propose(test_list: ListOfTests, by: By) -> Planned:
    """Plans all tests of the application, and stores them as proposals. It waits for the live nodes."""
    with everything():
        asked = test_list.tests.filter(state=ListedTest.State.LISTED).values_list("question", flat=True)
        options = replace(test_list.options, also=tuple(sorted(set(asked) - {""})))
    planned = services.prepare(test_list.entry, options, by)
    proposals.store_proposals(test_list, planned)
    return planned


def prepare(test_list: ListOfTests, by: By, chosen: Sequence[int] | None = None) -> Planned:
    """Plans the list, or the tests with the `chosen` keys. Call it outside a transaction. Raises EngineError."""
    rows = ListedTest.objects.listed().filter(test_list=test_list)
    rows = rows if chosen is None else rows.filter(pk__in=chosen)
    if not rows.exists():
        raise Refused("Tests not started: there is no test to run.", "Add a test to the list first.")
    planned = propose(test_list, by)
    with everything():
        tests = list(rows.all())
        questions = [test for test in tests if not test.experiment_id]
        steps, skipped, keys = _plan_experiments(test_list, tests, planned.operator)
        keys |= {key for test in questions for key in (test.service_id, test.dependency_id)}
        agreed = {token for test in questions for token in test.agreed}
        plan = agreed_kills.limit_to_agreed(planned, agreed, AGREE).plan
        plan = selection.narrow_plan(plan, list(map(proposals.place_of, questions)), steps, skipped)
        involved = [_with_experiments(service, tests) for service in _with_services(planned.involved, keys)]
        return Planned(plan, involved, planned.operator)


def start(
    test_list: ListOfTests,
    *,
    by: By,
    chosen: Sequence[int] | None = None,
    trigger: str = "hand",
    confirmation: str = "",
    version: str = "",
    prepared: Planned | None = None,
) -> Assessment:
    """Starts the tests, or asks for the approval that the environment requires. Raises EngineError.

    `version` names the version of the application under test. The other arguments are those of `services.begin`.
    """
    gate.check_early(gate.Request(test_list.entry, trigger=trigger))
    prepared = prepared or prepare(test_list, by, chosen)
    if not prepared.plan.all_steps:
        gap = prepared.plan.not_tested[0]
        why = proposals.as_team_reads(f"{gap.reason} {gap.remedy}".rstrip(), test_list, prepared.involved)
        raise Refused(f"Tests not started: none of them can run. {why}")
    return services.begin(
        test_list.entry,
        test_list.options,
        by=by,
        trigger=trigger,
        confirmation=confirmation,
        prepared=prepared,
        target_version=version,
    )


def find_risks(tests: Iterable[ListedTest]) -> list[risk.Risk]:
    """Returns what the Run button of each saved experiment would ask the user to confirm."""
    runnable = [test for test in tests if test.experiment and not test.experiment.problem]
    return [
        found
        for version in basis.current_versions(runnable).values()
        for found in risk.risks_to_confirm(
            outgoing.bind_services(version.to_engine(), version.experiment.target), version.experiment.target
        )
    ]


def estimate_duration(tests: Sequence[ListedTest]) -> float:
    """Returns the seconds that these tests usually take, without those that can't run."""
    seconds: float = sum(test.duration for test in tests if not test.problem)
    for version in basis.current_versions(tests).values():
        with suppress(EngineError):
            seconds += selection.experiment_step(version.to_engine()).duration
    return seconds


def _plan_experiments(
    test_list: ListOfTests, tests: Sequence[ListedTest], operator: str
) -> tuple[list[Step], list[NotTested], set[int | None]]:
    """Returns the steps of the saved experiments, the reasons for those that can't run, and their services' keys."""
    present, steps, skipped, keys = basis.Present([test_list.entry_id]), [], [], set[int | None]()
    for experiment in filter(None, (test.experiment for test in tests)):
        version = following.follow_names(experiment)
        own = [experiment.target_id, *version.fault_services.values_list("target", flat=True)]
        keys.update(own)
        why = editing.why_foreign(test_list, experiment, present) or experiment.problem
        try:
            if why := why or gate.why_not_permitted(operator, own):
                raise Refused(why)
            steps.append(selection.experiment_step(version.to_engine(), version.pk))
        except EngineError as error:
            skipped.append(selection.skipped_experiment(experiment.name, experiment.target.name, str(error)))
    return steps, skipped, keys


def _with_services(involved: Sequence[Involved], keys: set[int | None]) -> list[Involved]:
    """Adds the services of tests that the application's plan does not name."""
    missing = Target.objects.filter(pk__in=keys - {service["key"] for service in involved})
    return [*involved, *(of_services([row.name], environment=row.environment.name)[0] for row in missing)]


def _with_experiments(service: Involved, tests: Sequence[ListedTest]) -> Involved:
    """Adds the names of the service's experiments, which only its team may read."""
    own = [
        test.experiment for test in tests if test.experiment and test.experiment.target_id == service["key"]
    ]
    return {**service, "experiments": [experiment.name for experiment in own]} if own else service
