"""Gathers the figures of one application in one period."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import datetime, timedelta

from django.db.models import Q

from apps.assessments.lists import history, run_details, states
from apps.assessments.lists.history import ObjectivesOverTime
from apps.assessments.lists.models import ListedResult, ListedTest
from apps.assessments.lists.period import parts
from apps.assessments.lists.period.findings import findings_between
from apps.assessments.lists.period.objectives import judge_objectives
from apps.assessments.lists.period.parts import RunOfTest
from apps.assessments.lists.period.runs import describe_run, results_between, totals_of
from apps.monitors import story
from apps.targets import hidden
from apps.targets.models import Target
from engine.formats.text import count

# Schedules add the runs that did not start: when, for which experiment (None for the whole list), and why.
SKIPPED: list[Callable[[Target, datetime, datetime], Iterable[tuple[datetime, int | None, str]]]] = []
LONGEST_ASSESSMENT = timedelta(days=1)  # the history of a list may begin only when its first one ends


def figures_of(entry: Target, start: datetime, end: datetime) -> parts.Figures:
    """Returns an application's tests, runs and findings in the period. The caller must check the reader's access."""
    members, objectives, listed = states.applications_at([entry.pk], end)[entry.pk]
    names, limits = history.names_at(entry, end), ObjectivesOverTime(entry.pk)
    in_period = results_between(start, end).filter(test__test_list__entry=entry)
    latest = {each.test.pk: each.result.pk for each in listed if each.result}
    wanted = ListedResult.objects.filter(Q(pk__in=in_period) | Q(pk__in=latest.values()))
    run_details.store_missing(wanted)
    results = list(wanted.defer("basis").order_by("at", "pk"))
    titles = {result.test_id: (result.details or {}).get("title", "An earlier test") for result in results}
    titles |= names.titles
    described = {
        each.pk: describe_run(each, titles[each.test_id], limits.objectives_at(each.at)) for each in results
    }
    described |= _hide_foreign_runs(entry, described)
    runs = tuple(run for run in described.values() if run.at >= start)
    by_test = defaultdict(list)
    for run in runs:
        by_test[run.test].append(run)
    tests = tuple(
        parts.FiguresOfTest(
            key := each.test.pk,
            titles[key],
            each.state,
            each.why_outdated,
            described.get(latest.get(key, 0)),
            tuple(by_test.pop(key, ())),
        )
        for each in listed
    )
    loads = [run.load for run in runs if run.load]
    return parts.Figures(
        entry=entry.pk,
        application=names.application,
        environment=names.environment,
        start=start,
        end=end,
        tests=tests,
        former_tests=tuple(parts.FormerTest(key, titles[key], tuple(own)) for key, own in by_test.items()),
        tally=states.tally(listed),
        **judge_objectives(listed, objectives),
        changes_of_objectives=tuple(
            parts.ChangeOfObjectives(*change) for change in limits.changes() if start <= change[0] < end
        ),
        runs=runs,
        totals=totals_of(in_period),
        findings=tuple(findings_between(members, start, end)),
        incidents=tuple(_real_incidents(members, start, end, limits, names.services)),
        not_covered=parts.NotCovered(
            never_run=tuple(test for test in tests if test.state == states.NEVER_RUN),
            not_run_in_period=tuple(test for test in tests if test.latest and not test.runs),
            skipped=tuple(_skipped_runs(entry, start, end, titles)),
            load=(min(loads), max(loads)) if loads else None,
            environment=names.environment,
            unknown=tuple(_describe_unrecorded_data(list(described.values()), limits.recorded_since)),
        ),
    )


def _real_incidents(
    services: Collection[int],
    start: datetime,
    end: datetime,
    limits: ObjectivesOverTime,
    names: Mapping[int, str],
) -> Iterator[parts.RealIncident]:
    overlaps = Q(target__in=services, began_at__lt=end) & ~Q(ended_at__lt=start)
    rows = story.main_incidents(story.TABS["real"] & overlaps).select_related("target").defer("logs")
    for summary in story.summaries(rows.order_by("began_at", "pk")):
        incident = summary.incident
        duration = min(incident.lasted, (end - incident.began_at).total_seconds())
        rto = limits.objectives_at(incident.began_at).rto
        yield parts.RealIncident(
            id=incident.pk,
            service=names.get(incident.target_id, incident.target.name),
            began_at=incident.began_at,
            ended_at=incident.ended_at if incident.ended_at and incident.ended_at < end else None,
            duration=duration,
            impact=summary.impact,
            rto=rto,
            exceeds_rto=rto is not None and duration > rto and summary.impact != "unaffected",
        )


def _hide_foreign_runs(entry: Target, runs: Mapping[int, parts.RunOfTest]) -> dict[int, parts.RunOfTest]:
    """Returns the runs of experiments that now belong to another team, without their headlines and their people."""
    tests = ListedTest._base_manager.filter(test_list__entry=entry).exclude(experiment=None)
    seen = hidden.known().seen
    foreign = {key for key, service in tests.values_list("pk", "experiment__target") if service not in seen}
    return {
        key: replace(run, text="", is_stored=False, requested_by=None, approved_by=None)
        for key, run in runs.items()
        if run.test in foreign
    }


def _skipped_runs(
    entry: Target, start: datetime, end: datetime, titles: Mapping[int, str]
) -> Iterator[parts.SkippedRun]:
    """Yields the scheduled runs that did not start, for the list and for the experiments on it."""
    tests = ListedTest._base_manager.filter(pk__in=titles).exclude(experiment=None)
    subjects: dict[int | None, str] = {None: ""}
    subjects |= {experiment: titles[key] for key, experiment in tests.values_list("pk", "experiment")}
    found = (skipped for find in SKIPPED for skipped in find(entry, start, end))
    for at, experiment, reason in sorted(found, key=lambda skipped: skipped[0]):
        if experiment in subjects:
            yield parts.SkippedRun(at, subjects[experiment], reason)


def _describe_unrecorded_data(runs: Sequence[RunOfTest], recorded_since: datetime | None) -> Iterator[str]:
    if recorded_since and runs and runs[0].at < recorded_since - LONGEST_ASSESSMENT:
        day = f"{recorded_since.day} {recorded_since:%B %Y}"
        yield (
            f"Changes of the tests and objectives before {day} were not recorded. "
            "Earlier runs are compared with the objectives of that day."
        )
    if without_people := sum(run.requested_by is None for run in runs):
        yield f"The requester, the approver and the rollback of {count(without_people, 'run')} are unknown."
    if without_span := sum(bool(run.lost) and run.lost_for is None for run in runs):
        yield f"The data loss of {count(without_span, 'run')} is known only as a count."
