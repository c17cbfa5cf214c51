"""What the page of an application says about its tests."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import cached_property
from itertools import groupby
from typing import NamedTuple

from django.utils import timezone

from apps.accounts.visibility import everything
from apps.applications.lookup import Application
from apps.assessments import queries
from apps.assessments.lists import basis, period, proposals, running, states
from apps.assessments.lists.models import ListedResult, ListedTest, shown_name
from apps.assessments.lists.period.parts import EXCEEDED, MET, NOT_SET, OPEN
from apps.assessments.lists.states import StateOfTest, Tally, Version
from apps.assessments.models import Assessment
from apps.dashboard.overview.key_figures import Tile
from apps.dashboard.overview.objectives import limit_in_words
from apps.runs.models import Run
from apps.schedules import permitted
from apps.targets.applications import objectives
from engine.assessment.commands import estimates
from engine.assessment.lists import selection
from engine.formats.text import count, join, recovery_time, seconds
from engine.records.verdict import Verdict

BARS: dict[str, str] = {Verdict.HELD: "up", Verdict.VIOLATED: "down", Verdict.UNKNOWN: "part"}
WHOLE = "The whole application"  # the group of the tests that are about all services
LIMITS = {"rto": "RTO", "rpo": "RPO", "max_lost_writes": "max lost writes"}
MAX_TIMED = 5  # runs of the list that are searched for its duration
MAX_NAMED = 3  # services in the reason for new proposals


@dataclass(frozen=True)
class Row:
    """One listed test. `headline` is what its latest result with a verdict says."""

    state: StateOfTest
    headline: str

    @property
    def test(self) -> ListedTest:
        return self.state.test

    @property
    def problem(self) -> str:
        """Returns why the test can't run now, or ""."""
        if self.test.needs_consent:
            return "It now kills or changes more than when it was added. Review it below."
        if self.test.is_foreign:
            return "Only its team can run it."
        return str(self.test.experiment.problem if self.test.experiment else self.test.problem)

    @property
    def recovery(self) -> str:
        return recovery_in_words(self.state.result) if self.state.result else "–"

    @property
    def lost_data(self) -> str:
        return lost_in_words(self.state.result) if self.state.result else "–"

    @property
    def bars(self) -> list[str]:
        """Returns the CSS class of a bar for each recent verdict, padded with empty bars."""
        verdicts = [BARS[result.verdict] for result in self.state.recent]
        return ["none"] * (states.RECENT - len(verdicts)) + verdicts

    @property
    def bars_text(self) -> str:
        recent = self.state.recent
        passed = sum(result.verdict == Verdict.HELD for result in recent)
        return f"{passed} of the last {count(len(recent), 'run')} passed" if recent else "No runs"


class Offer(NamedTuple):
    """A test that a user may add. `value` names it together with what the user agrees to."""

    test: ListedTest
    value: str
    is_selected: bool


def recovery_in_words(result: ListedResult) -> str:
    if result.recovery_time is None and result.has_recovered:
        return "–"
    is_broken, is_wrong = not result.has_recovered, bool(result.lost)
    return recovery_time(
        result.recovery_time or None, broken=is_broken, measured=True, has_wrong_data=is_wrong
    )


def lost_in_words(result: ListedResult) -> str:
    if result.lost is None:
        return "Can't tell" if result.written else "Not checked"
    time = f", over {seconds(result.lost_for)}" if result.lost_for else ""
    if not result.written:
        return count(result.lost, "write") + time if result.lost else "None"
    return f"{f'{result.lost:,}' if result.lost else 'None'} of {count(result.written, 'write')}{time}"


def offer_value(test: ListedTest) -> str:
    """Returns the value of the test's checkbox, which changes with what needs consent."""
    return f"{test.pk}:{basis.checksum(test.needed)}"


def group_heading(test: ListedTest) -> str:
    is_of_all = not test.experiment_id and selection.is_of_whole_application(test.question)
    return WHOLE if is_of_all else shown_name(test.subject)


@dataclass(frozen=True)
class Content:
    """The tests on an application's page. With a `version`, only its results decide their states."""

    application: Application
    version: str = ""

    @cached_property
    def _tests(self) -> list[ListedTest]:
        test_list = self.application.test_list
        tests = list(ListedTest.objects.existing().filter(test_list=test_list)) if test_list.pk else []
        for test in tests:
            test.test_list = test_list
        return sorted(tests, key=lambda test: (group_heading(test) != WHOLE, group_heading(test), test.pk))

    @cached_property
    def listed(self) -> list[StateOfTest]:
        listed = (test for test in self._tests if test.state == ListedTest.State.LISTED)
        return states.states_of_tests(listed, self.version)

    @cached_property
    def tally(self) -> Tally:
        return states.tally(self.listed)

    @cached_property
    def _risks(self) -> dict[int, str]:
        """Returns the risk that each passed test has shown, by the key of the test."""
        passed = (each.result for each in self.listed if each.state == states.PASSED and each.result)
        return {result.test_id: result.text for result in passed if result.text}

    @cached_property
    def groups(self) -> list[tuple[str, list[Row]]]:
        """Returns the rows, grouped by the service that fails. Groups with a failed test come first."""
        own = (each for each in self.listed if not each.test.is_foreign)
        failed = [each.result for each in own if each.state == states.FAILED and each.result]
        runs = Run.objects.defer("result", "target_document").in_bulk(
            [result.run_id for result in failed if not result.assessment_id]
        )
        headlines = {
            result.test_id: runs[result.run_id].headline if result.run_id in runs else result.text
            for result in failed
        }
        headlines |= {key: f"Risk: {text}" for key, text in self._risks.items()}
        rows = (Row(each, headlines.get(each.test.pk, "")) for each in self.listed)
        groups = [(name, list(group)) for name, group in groupby(rows, lambda row: group_heading(row.test))]
        return sorted(groups, key=lambda group: all(row.state.state != states.FAILED for row in group[1]))

    @cached_property
    def proposed(self) -> list[ListedTest]:
        return [test for test in self._tests if test.state == ListedTest.State.PROPOSED or test.needs_consent]

    @property
    def offers(self) -> list[tuple[str, list[Offer]]]:
        """Returns the proposed and removed tests by service. Proposals are preselected only the first time."""
        removed = [
            test for test in self._tests if test.state == ListedTest.State.REMOVED and not test.problem
        ]
        offers = (
            Offer(test, offer_value(test), self.is_first and test in self.proposed)
            for test in self._tests
            if test in self.proposed or test in removed
        )
        return [(name, list(own)) for name, own in groupby(offers, lambda offer: group_heading(offer.test))]

    @cached_property
    def is_first(self) -> bool:
        """Returns whether no user has yet chosen among the proposed tests."""
        return all(test.experiment_id or test.state == ListedTest.State.PROPOSED for test in self._tests)

    @property
    def why_proposed(self) -> str:
        """Returns a phrase that names the services with proposals but no test yet, or ""."""
        known = {group_heading(test) for test in self._tests if test.state != ListedTest.State.PROPOSED}
        new = list(
            dict.fromkeys(name for name in map(group_heading, self.proposed) if name not in {*known, WHOLE})
        )
        if not new or len(new) > MAX_NAMED:
            return ""
        return f"{join(new)} {'has' if len(new) == 1 else 'have'} no test yet"

    @cached_property
    def needs_planning(self) -> bool:
        """Returns whether the map, guard rails or settings have changed since tests were proposed."""
        test_list = self.application.test_list
        return test_list.planned_for != proposals.checksum_of_map(test_list)

    @property
    def headline(self) -> str:
        name, tally = self.application.name, self.tally
        if not tally.total:
            return f"{name} has no tests yet"
        if self.latest and self.latest.state == Assessment.State.RUNNING:
            return f"{name} is being tested"
        if tally.failed:
            return f"{name} fails {tally.failed:,} of {count(tally.total, 'test')}"
        if tally.never_run == tally.total:
            return f"{name} has not been tested yet"
        passed = f"{tally.passed:,} of {count(tally.total, 'test')}"
        if tally.passed == tally.total:
            passed = "its test" if tally.total == 1 else f"all {tally.total:,} tests"
        return f"{name} passes {passed}" + (f", {len(self._risks):,} with a risk" if self._risks else "")

    @property
    def tiles(self) -> list[Tile]:
        tally = self.tally
        tone = tally.pill if tally.pill in ("ok", "bad") else ""
        decided, (rto, *of_data) = [each for each in self.listed if each.result], self.objectives
        return [
            Tile("passed", "Tests passed", f"{tally.passed:,} of {tally.total:,}", tone, tally.others),
            _with_objective(Tile("recovery", "Longest recovery", *_longest_recovery(decided)), [rto]),
            _with_objective(Tile("data", "Lost data", *_most_lost(decided)), of_data),
        ]

    @cached_property
    def objectives(self) -> list[period.StateOfObjective]:
        """Returns the states of the RTO, the RPO and the limit on lost writes."""
        with everything():  # another team's service may hold them
            limits = objectives.of_application(self.application.entry)
        return list(period.judge_objectives(self.listed, limits).values())

    @property
    def duration(self) -> str:
        """Returns how long *Run all* last took with as many tests, or else the plan's estimate."""
        done = Assessment.objects.filter(
            target=self.application.entry, is_list=True, state=Assessment.State.DONE
        )
        latest = done.filter(resumed_by="").values_list("since", "finished_at", "report__tests")[:MAX_TIMED]
        for began, ended, results in latest:
            if len(results) == len(self.listed):
                return estimates.format_estimate((ended - began).total_seconds())
        return estimates.format_estimate(running.estimate_duration([each.test for each in self.listed]))

    @cached_property
    def versions(self) -> list[Version]:
        key = self.application.test_list.pk
        return states.versions_of([key])[key] if key else []

    @cached_property
    def next_run(self) -> datetime | None:
        schedule = getattr(self.application.test_list, "schedule", None)
        if not (schedule and schedule.enabled and self.listed):
            return None
        return next(iter(permitted.upcoming(schedule, timezone.now(), 1, permitted.freezes())), None)

    @cached_property
    def latest(self) -> Assessment | None:
        """Returns the newest assessment unless it is done. A user may have to approve, stop or resume it."""
        rows = Assessment.objects.filter(target=self.application.entry, finding=None).defer("plan", "report")
        newest: Assessment | None = rows.first()
        return newest if newest and newest.state != Assessment.State.DONE else None

    @property
    def current_run(self) -> Run | None:
        return queries.current_run(self.latest) if self.latest else None


def _with_objective(tile: Tile, candidates: Sequence[period.StateOfObjective]) -> Tile:
    """Returns the tile changed to show the worst state of its objectives, or as it is if none is set."""
    if not (given := [each for each in candidates if each.state != NOT_SET]):
        return tile
    worst = min(given, key=lambda each: (EXCEEDED, OPEN, MET).index(each.state))
    limits = ", ".join(f"{LIMITS[each.key]} {limit_in_words(each)}" for each in given)
    name = "Recovery time" if worst.key == "rto" else "Data loss"
    undecided = (
        f"not shown by {count(len(worst.open_in), 'test')}" if worst.state == OPEN and worst.open_in else ""
    )
    note = " · ".join(filter(None, (tile.value, undecided or tile.note)))
    return Tile(tile.key, f"{name} ({limits})", worst.word, "" if worst.state == OPEN else worst.pill, note)


def _longest_recovery(decided: Sequence[StateOfTest]) -> tuple[str, str, str]:
    """Returns the value, tone and note of the tile *Longest recovery*."""
    results = [(each.result, each.test) for each in decided if each.result]
    measured = [pair for pair in results if pair[0].recovery_time is not None or not pair[0].has_recovered]
    if not measured:
        return "Not measured", "unknown", ""
    result, test = max(measured, key=lambda pair: (not pair[0].has_recovered, pair[0].recovery_time or 0.0))
    note = test.title if result.recovery_time != 0 else f"in {count(len(measured), 'test')}"
    return recovery_in_words(result), "" if result.has_recovered else "bad", note


def _most_lost(decided: Sequence[StateOfTest]) -> tuple[str, str, str]:
    """Returns the value, tone and note of the tile *Lost data*."""
    checked = [(each.result, each.test) for each in decided if each.result and each.result.lost is not None]
    if not checked:
        return "Not checked", "unknown", ""
    result, test = max(checked, key=lambda pair: (pair[0].lost_for or 0.0, pair[0].lost or 0))
    if result.lost:
        return lost_in_words(result), "bad", test.title
    return "None", "ok", f"in {count(len(checked), 'test')} with a data check"
