"""The sentences and the key figures of a recovery report."""

import math
from collections import Counter, defaultdict
from collections.abc import Iterator

from apps.applications.recovery.content.words import (
    OBJECTIVES,
    day_in_words,
    is_loss_too_high,
    limit_in_words,
    list_in_words,
)
from apps.assessments.lists import states
from apps.assessments.lists.period import Figures, StateOfObjective
from apps.assessments.lists.period.findings import ACCEPTED, FIXED, OPEN
from apps.assessments.lists.period.parts import EXCEEDED, MET, NOT_SET
from apps.assessments.lists.period.parts import OPEN as OPEN_OBJECTIVE
from apps.dashboard.overview.key_figures import Tile
from apps.hours.periods import Period
from engine.formats.text import count, seconds, uncapitalize


def headline(figures: Figures) -> str:
    """Returns the report's headline, such as "shop met its objectives in all 5 tests".

    It names the objectives only if each passed test has also met them. A test may have limits of its own.
    """
    name, tally = figures.application, figures.tally
    if not tally.total:
        return f"{name} had no tests"
    if tally.never_run == tally.total:
        return f"{name} was not tested"
    tests = f"{tally.passed:,} of {count(tally.total, 'test')}"
    if tally.passed == tally.total:
        tests = "its test" if tally.total == 1 else f"all {tally.total:,} tests"
    passed = {test.id for test in figures.tests if test.state == states.PASSED}
    objectives = (figures.rto, figures.rpo, figures.max_lost_writes)
    met = {key for each in objectives for key in each.met_in}
    undecided = {key for each in objectives for key in each.open_in}
    is_each_measured = all(each.met_in for each in objectives if each.state != NOT_SET)
    if passed and passed <= met - undecided and is_each_measured:
        return f"{name} met its objectives in {tests}"
    return f"{name} passed {tests}"


def tiles(figures: Figures) -> list[Tile]:
    return [_recovery_tile(figures), _loss_tile(figures), _runs_tile(figures), _findings_tile(figures)]


def _recovery_tile(figures: Figures) -> Tile:
    rto, name = figures.rto, "Recovery time (RTO)"
    if rto.state != NOT_SET:
        name = f"Recovery time (RTO {limit_in_words('rto', rto.limit)})"
    if rto.worst is None:
        measured = "not measured"
    elif rto.worst == math.inf:
        measured = "a test did not recover"
    elif rto.worst:
        measured = f"at most {seconds(rto.worst)} in the latest runs"
    else:
        measured = "no outage in the latest runs"
    tile = _objective_tile("rto", name, rto, measured, sum(run.meets_rto is False for run in figures.runs))
    if incidents := sum(incident.exceeds_rto for incident in figures.incidents):
        return tile._replace(note=f"{tile.note} · {count(incidents, 'real incident')} lasted longer")
    return tile


def _loss_tile(figures: Figures) -> Tile:
    """Returns the tile *Data loss*, with the worse of the RPO and the limit on lost writes."""
    rpo, writes = figures.rpo, figures.max_lost_writes
    if writes.worst is None:
        measured = "not checked"
    elif writes.worst:
        most = seconds(rpo.worst) if rpo.worst else count(int(writes.worst), "write")
        measured = f"at most {most} in the latest runs"
    else:
        measured = "none lost in the latest runs"
    given = [each for each in (rpo, writes) if each.state != NOT_SET]
    limits = (f"{'RPO' if each is rpo else 'max'} {limit_in_words(each.key, each.limit)}" for each in given)
    worse = min(given, key=lambda each: (each.state != EXCEEDED, each.state == MET), default=rpo)
    name = f"Data loss ({', '.join(limits) or 'RPO'})"
    return _objective_tile("rpo", name, worse, measured, sum(map(is_loss_too_high, figures.runs)))


def _objective_tile(key: str, name: str, objective: StateOfObjective, measured: str, exceeding: int) -> Tile:
    """Returns an objective's tile. `exceeding` counts the runs that exceeded the limit of their time."""
    if objective.exceeded_in:
        notes = [f"in {count(len(objective.exceeded_in), 'test')}, at the end of the period"]
    else:
        notes = [f"undecided in {count(len(objective.open_in), 'test')}" if objective.open_in else measured]
        if exceeding:
            notes.append(f"exceeded in {count(exceeding, 'run')} of the period")
    tone = "" if objective.pill == "unknown" else objective.pill
    return Tile(key, name, objective.word, tone, " · ".join(notes))


def _runs_tile(figures: Figures) -> Tile:
    totals, skipped = figures.totals, len(figures.not_covered.skipped)
    counts = {"failed": totals.failed, "by schedule": totals.scheduled, "more skipped": skipped}
    return Tile("runs", "Runs", f"{totals.runs:,}", "", _counts_in_words(counts))


def _findings_tile(figures: Figures) -> Tile:
    found = Counter(finding.state for finding in figures.findings)
    note = _counts_in_words({"fixed and verified": found[FIXED], "accepted": found[ACCEPTED]})
    return Tile("findings", "Findings", f"{found[OPEN]:,} open" if found[OPEN] else "None open", "", note)


def _counts_in_words(counts: dict[str, int]) -> str:
    return " · ".join(f"{number:,} {words}" for words, number in counts.items() if number)


def describe_objective_changes(figures: Figures, period: Period) -> Iterator[str]:
    for change in figures.changes_of_objectives:
        day = day_in_words(change.at, period)
        for key, name in OBJECTIVES.items():
            before, after = getattr(change.before, key), getattr(change.after, key)
            if before == after:
                continue
            if before is None:
                yield f"The {name} was set to {limit_in_words(key, after)} on {day}."
            elif after is None:
                yield f"The {name} of {limit_in_words(key, before)} was removed on {day}."
            else:
                yield f"The {name} changed from {limit_in_words(key, before)} to {limit_in_words(key, after)} on {day}."


def describe_coverage_gaps(figures: Figures, period: Period) -> Iterator[str]:
    gaps = figures.not_covered
    groups = {
        "Never tested": [test for test in gaps.never_run if not test.runs],
        "Only inconclusive runs": [test for test in gaps.never_run if test.runs],
        "Not tested in this period": list(gaps.not_run_in_period),
        "Passed, but outdated": [
            test for test in figures.tests if test.state == states.OUTDATED and test.runs
        ],
    }
    for words, tests in groups.items():
        if tests:
            yield f"{words}: {', '.join(f'“{test.title}”' for test in tests)}."
    if unchecked := [test for test in figures.tests if test.latest and test.latest.lost is None]:
        named = list_in_words(f"“{test.title}”" for test in unchecked)
        yield f"Data loss was not checked in {'any test' if figures.max_lost_writes.worst is None else named}."
    for objective in (figures.rto, figures.rpo):
        if objective.state == OPEN_OBJECTIVE and objective.open_in:
            named = list_in_words(f"“{test.title}”" for test in figures.tests if test.id in objective.open_in)
            yield f"The {OBJECTIVES[objective.key]} stays open until it is met in {named}."
    yield from _describe_skipped_runs(figures, period)
    if figures.runs:
        yield f"All tests ran in the environment {gaps.environment}, {_load_in_words(gaps.load)}."
    yield f"{gaps.backups} Failures without a test were not measured."
    yield from gaps.unknown


def _describe_skipped_runs(figures: Figures, period: Period) -> Iterator[str]:
    days = defaultdict(list)
    for skipped in figures.not_covered.skipped:
        days[skipped.title, skipped.reason].append(day_in_words(skipped.at, period))
    for (title, reason), own in days.items():
        runs = f"{count(len(own), 'scheduled run')} of {f'“{title}”' if title else 'all tests'}"
        why = f" ({uncapitalize(reason).rstrip('.')})" if reason else ""
        yield f"{runs} {'was' if len(own) == 1 else 'were'} skipped, on {list_in_words(own)}{why}."


def _load_in_words(load: tuple[float, float] | None) -> str:
    if load is None:
        return "with no recorded load"
    rates = dict.fromkeys(f"{rate:,.0f}" if rate >= 10 else f"{rate:.2g}" for rate in load)
    return f"at a load of {' to '.join(rates)} journeys or operations a second"
