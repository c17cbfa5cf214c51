"""Gives each test its state. Every page, file and message takes the state from here."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import NamedTuple

from django.db.models import F, Max, Min, QuerySet, Window
from django.db.models.functions import RowNumber
from django.utils import timezone

from apps.assessments.lists import basis, history
from apps.assessments.lists.models import ListedResult, ListedTest
from engine.experiment.objectives import Objectives
from engine.records.verdict import Verdict

PASSED, FAILED, OUTDATED, NEVER_RUN = "passed", "failed", "outdated", "never-run"
WORDS = {PASSED: "Passed", FAILED: "Failed", OUTDATED: "Outdated", NEVER_RUN: "Never run"}
PILLS = {PASSED: "ok", FAILED: "bad", OUTDATED: "warn", NEVER_RUN: "unknown"}
MAX_AGE = timedelta(days=30)  # of a pass
RECENT = 6  # results of each test that are read


@dataclass(frozen=True)
class StateOfTest:
    """A test with its state. `result` is the latest with a verdict, and `recent` the latest of any kind.

    `recent` has the oldest first, and is empty unless it was read.
    """

    test: ListedTest
    state: str
    why_outdated: str
    result: ListedResult | None
    recent: list[ListedResult]

    @property
    def word(self) -> str:
        return WORDS[self.state]

    @property
    def pill(self) -> str:
        return PILLS[self.state]

    @property
    def inconclusive(self) -> ListedResult | None:
        """The latest result, if it has no verdict."""
        return next((result for result in self.recent[-1:] if result.verdict == Verdict.UNKNOWN), None)


class ApplicationAtMoment(NamedTuple):
    members: set[int]
    objectives: Objectives
    tests: list[StateOfTest]


class Version(NamedTuple):
    """A version of an application, with the times of its first and its latest result."""

    name: str
    first_at: datetime
    last_at: datetime


def states_of_tests(
    tests: Iterable[ListedTest], version: str = "", recent: int = RECENT
) -> list[StateOfTest]:
    """Returns the present state of each test, with a fixed number of queries. Each must have its `test_list` loaded.

    With `version`, only the results of that version count, and no later version outdates them.
    """
    if not (tests := list(tests)):
        return []
    return _find_states(
        basis.Present({test.test_list.entry_id for test in tests}).bases_of_tests(tests),
        version,
        recent=recent,
    )


def states_by_application(entries: Iterable[int], version: str = "") -> dict[int, list[StateOfTest]]:
    """Returns the present states of the listed tests, by the key of each application's entry service."""
    tests = ListedTest.objects.listed().filter(test_list__entry__in=list(entries)).select_related("test_list")
    return _group_by_entry(states_of_tests(tests, version))


def applications_at(entries: Collection[int], moment: datetime) -> dict[int, ApplicationAtMoment]:
    """Returns the tests that each application had at this moment, each in the state that it had then."""
    contents = history.contents_at(entries, moment)
    bases = {test: own for content in contents.values() for test, own in content.bases.items()}
    found = _group_by_entry(_find_states(bases, moment=moment))
    return {
        entry: ApplicationAtMoment(content.members, content.objectives, found[entry])
        for entry, content in contents.items()
    }


def _group_by_entry(states: Iterable[StateOfTest]) -> dict[int, list[StateOfTest]]:
    found = defaultdict(list)
    for state in states:
        found[state.test.test_list.entry_id].append(state)
    return found


def _find_states(
    bases: Mapping[ListedTest, basis.Basis],
    version: str = "",
    moment: datetime | None = None,
    recent: int = 0,
) -> list[StateOfTest]:
    """Returns each test's state at `moment`, or now. `bases` has each test's checksums at that time."""
    if not bases:
        return []
    results = _results_before(moment).filter(test__in=[test.pk for test in bases])
    results = results.filter(version=version) if version else results
    latest, decided = (
        _newest_results(results, recent),
        _newest_results(results.exclude(verdict=Verdict.UNKNOWN), 1),
    )
    versions = {} if version else versions_of({test.test_list_id for test in bases}, moment)
    then = min(moment, timezone.now()) if moment else timezone.now()

    def why_outdated(test: ListedTest, result: ListedResult) -> str:
        running = next(iter(versions.get(test.test_list_id, ())), None)
        return basis.first_change(result.basis, bases[test]) or _why_too_old(result, running, then)

    def state_of(test: ListedTest) -> StateOfTest:
        result, why = next(iter(decided[test.pk]), None), ""
        if result is None:
            state = NEVER_RUN
        elif result.verdict == Verdict.VIOLATED:  # a failure never ages away
            state = FAILED
        else:
            state = OUTDATED if (why := why_outdated(test, result)) else PASSED
        return StateOfTest(test, state, why, result, latest[test.pk])

    return [state_of(test) for test in bases]


def _results_before(moment: datetime | None) -> QuerySet[ListedResult]:
    return ListedResult._base_manager.filter(at__lt=moment) if moment else ListedResult._base_manager.all()


def versions_of(lists: Iterable[int], moment: datetime | None = None) -> dict[int, list[Version]]:
    """Returns the application versions that each list has results for, the most recently tested first."""
    named = _results_before(moment).filter(test__test_list__in=list(lists)).exclude(version="")
    rows = named.values_list("test__test_list", "version").annotate(first=Min("at"), last=Max("at"))
    found = defaultdict(list)
    for key, *version in rows.order_by("-last"):
        found[key].append(Version(*version))
    return found


class Tally(NamedTuple):
    passed: int
    failed: int
    outdated: int
    never_run: int

    @property
    def total(self) -> int:
        return sum(self)

    @property
    def pill(self) -> str:
        """Returns the color of the worst state."""
        counts = {FAILED: self.failed, OUTDATED: self.outdated, NEVER_RUN: self.never_run}
        return PILLS[next((state for state, number in counts.items() if number), PASSED)]

    @property
    def others(self) -> str:
        """Returns the counts of the tests that have not passed, as in `1 failed · 2 never run`."""
        counts = zip(self[1:], (FAILED, OUTDATED, NEVER_RUN), strict=True)
        return " · ".join(f"{number:,} {WORDS[state].lower()}" for number, state in counts if number)


def tally(states: Sequence[StateOfTest]) -> Tally:
    counts = Counter(each.state for each in states)
    return Tally(*(counts[state] for state in WORDS))


def _newest_results(results: QuerySet[ListedResult], number: int) -> dict[int, list[ListedResult]]:
    rank = Window(RowNumber(), partition_by="test", order_by=[F("at").desc(), F("pk").desc()])
    ranked = results.order_by().annotate(rank=rank).filter(rank__lte=number)
    keys = list(ranked.values_list("pk", flat=True)) if number else []
    found = defaultdict(list)
    for result in ListedResult._base_manager.filter(pk__in=keys).order_by("at", "pk"):
        found[result.test_id].append(result)
    return found


def _why_too_old(result: ListedResult, running: Version | None, moment: datetime) -> str:
    if running and result.version not in ("", running.name):
        return f"Tested on version {result.version}, and {running.name} runs now"
    if running and not result.version and result.at < running.first_at:
        return f"Tested before version {running.name}"
    return f"Tested more than {MAX_AGE.days} days ago" if moment - result.at > MAX_AGE else ""
