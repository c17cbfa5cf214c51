"""Stores the results of tests, from assessments and from the runs of saved experiments."""

from collections.abc import Iterable
from dataclasses import replace
from datetime import datetime
from functools import cache

from django.db import transaction
from django.db.models import F, Q

from apps.accounts.visibility import everything
from apps.assessments.lists import basis, history, proposals, run_details
from apps.assessments.lists.models import ListedResult, ListedTest, ListOfTests
from apps.assessments.models import Assessment, Repeat
from apps.experiments.models import ExperimentVersion
from apps.runs.models import Figures, Run
from apps.runs.results import backfill_certainty, result_of
from apps.runs.scoring.certainty import Certainty, certainty
from apps.targets.hidden import as_team_of
from engine.assessment import Plan
from engine.assessment.lists import results, selection
from engine.assessment.result import Report, ResultOfTest
from engine.formats.json_object import Json
from engine.judge.result import Result
from engine.records.verdict import Verdict

SEARCH = "search "  # begins the trigger of runs that change their experiment's faults
OF_RESULT = ("faults", "limits", "outage_ended_by", "lost_for")  # the keys that a run's figures lack


def store_assessment(assessment: Assessment, plan: Plan, report: Report) -> None:
    """Stores what the assessment has shown so far of each question. Repeating it changes nothing."""
    with everything(), transaction.atomic():
        test_list = proposals.list_of(assessment.target)
        tests = proposals.store_tests(test_list, plan, plan.steps, assessment.involved, only_new=True)
        _fill_first_list(test_list, assessment, plan, tests.values())
        by_list = replace(report, fail_on=test_list.options.fail_on)
        shown = {
            test: results.with_verdict(result, by_list)
            for result in report.tests
            if (test := tests.get(proposals.key_of(result.place, assessment.involved)))
        }
        counted = {
            test: result for test, result in shown.items() if _is_final_result(result, assessment, plan)
        }
        ListedResult.objects.filter(assessment=assessment).exclude(test__in=list(counted)).delete()
        present = basis.Present([assessment.target_id])
        runs = Run.objects.only("started_at", "created_at").in_bulk(
            [r.run for r in counted.values() if r.run]
        )
        for test, result in counted.items():
            run = runs.get(int(result.run or 0))
            began = _start_time(run) if run else assessment.created_at
            text = proposals.as_team_reads(result.text, test_list, assessment.involved)
            values = _result_columns(result) | {"run": run, "at": began, "text": text}
            first = {"version": assessment.target_version, "basis": present.of_test(test, None, began)}
            ListedResult.objects.update_or_create(
                test=test, assessment=assessment, defaults=values, create_defaults=values | first
            )
        stored = ListedResult.objects.filter(assessment=assessment)
        stored.exclude(run=None).exclude(run_number=F("run")).update(details=None)  # a later run gave these
        run_details.store_missing(stored)


def _fill_first_list(
    test_list: ListOfTests, assessment: Assessment, plan: Plan, tests: Iterable[ListedTest]
) -> None:
    """Fills a list that no user has chosen tests for with the assessment's tests, unless it has a schedule."""
    decided = test_list.tests.filter(experiment=None).exclude(state=ListedTest.State.PROPOSED)
    is_special = (
        plan.is_list or plan.verifies or assessment.finding_id or assessment.options.get("failover_command")
    )
    if is_special or test_list.is_scheduled or decided.exists():
        return
    risky = (test.place for test in selection.tests_in(plan, plan.steps) if test.step.may_lose_data)
    left_out = {proposals.key_of(place, assessment.involved) for place in risky}
    keys = [t.pk for t in tests if (t.service_id, t.dependency_id, t.question) not in left_out]
    ListedTest.objects.filter(pk__in=keys).update(
        state=ListedTest.State.LISTED, agreed=F("needed"), added_at=assessment.created_at
    )
    history.note_change()
    if not test_list.settings:
        chosen = ("restart", "tipping_point", "locks", "like")
        test_list.settings = {name: value for name in chosen if (value := assessment.options.get(name))}
        test_list.save(update_fields=["settings"])


def _is_final_result(result: ResultOfTest, assessment: Assessment, plan: Plan) -> bool:
    """Returns whether to store the result: not if its test may be repeated, or passed for only some calls."""
    if result.verdict is Verdict.UNKNOWN:
        return bool(result.run) and not assessment.active
    of_all_calls = selection.is_of_all_calls(result.question)
    is_narrowed = assessment.options["only"] or plan.verifies or plan.time_limit or plan.budget is not None
    return result.verdict is Verdict.VIOLATED or not (of_all_calls and is_narrowed)


def store_run(run_id: int) -> None:
    """Stores or replaces the result of a run for each test of its experiment."""
    with everything():
        of_run = ListedTest.objects.filter(experiment__versions__runs=run_id).select_related("test_list")
        if not (tests := list(of_run)):
            return
        run = Run.objects.select_related("version").get(pk=run_id)
        if run.trigger.startswith(SEARCH) or run.started_at is None:
            return
        result = result_of(run)
        measured = _result_columns(results.result_of_run(run.name, str(run.pk), result))
        effects = (effect.acknowledged for journey in result.journeys for effect in journey.effects)
        measured["written"] = measured["written"] or max(
            effects, default=0
        )  # also where they may still be queued
        values = _without_doubts(measured, certainty(run, result, measured["lost"])) | {
            "at": _start_time(run)
        }
        present = basis.Present({test.test_list.entry_id for test in tests})
        is_repeat = Repeat.objects.filter(Q(run=run) | Q(approval__run=run), number__gt=1).exists()
        for test in tests:
            is_member = run.target_id in present.members[test.test_list.entry_id]
            if not is_member and test.state != ListedTest.State.LISTED:
                continue  # the experiment has moved to another application
            own = values | {"text": "" if run.verdict == Verdict.HELD else _headline(run, test.test_list)}
            first = {
                "version": run.target_version,
                "basis": present.of_test(test, run.version, _start_time(run)),
            }
            ListedResult.objects.update_or_create(
                test=test, run=run, defaults=own, create_defaults=own | first | {"is_repeat": is_repeat}
            )
        run_details.store_missing(ListedResult.objects.filter(run=run))


def _headline(run: Run, test_list: ListOfTests) -> str:
    """Returns the headline as the application's team reads it, or "" for a run of another team."""
    with as_team_of(test_list.entry):
        return str(run.headline) if run.target.team_id == test_list.entry.team_id else ""


def store_earlier_runs(test: ListedTest) -> None:
    """Gives a new test the results of its experiment's earlier runs, without the count of writes."""
    figures = Figures.objects.filter(experiment=test.experiment_id).exclude(run__trigger__startswith=SEARCH)
    computed = backfill_certainty(list(figures.filter(certainty__isnull=True).values_list("run", flat=True)))
    columns = ("run", "at", "verdict", "recover", "broken", "availability", "lost_writes", "certainty")
    of_run = ("run__version", "run__target_version", *(f"run__result__{key}" for key in OF_RESULT))
    if not (rows := list(figures.values(*columns, "is_scheduled", *of_run))):
        return
    present = basis.Present([test.test_list.entry_id])
    version_of = cache(lambda key: ExperimentVersion.objects.defer("text").get(pk=key))
    ListedResult.objects.bulk_create(
        ListedResult(
            test=test,
            run_id=row["run"],
            run_number=row["run"],
            is_scheduled=row["is_scheduled"],
            at=row["at"],
            **_without_doubts(_columns_of_figures(row), row["certainty"] or computed.get(row["run"])),
            version=row["run__target_version"],
            basis=present.of_test(test, version_of(row["run__version"]), row["at"]),
        )
        for row in rows
    )


def _columns_of_figures(figures: Json) -> Json:
    stored = {key: figures[f"run__result__{key}"] for key in OF_RESULT}
    result = Result.from_dict({key: value for key, value in stored.items() if value is not None})
    seconds = figures["recover"] if figures["broken"] else 0.0
    return {
        "verdict": figures["verdict"],
        "recovery_time": None if figures["availability"] is None else seconds,
        "has_recovered": seconds is not None,
        "needed_rollback": result.needed_rollback,
        "lost": figures["lost_writes"],
        "lost_for": 0.0 if figures["lost_writes"] == 0 else result.lost_for,
    }


def _without_doubts(columns: Json, known: Certainty | None) -> Json:
    """Returns the columns without figures that may be too low, unless these show why the run failed."""
    has_failed, certain = columns["verdict"] == Verdict.VIOLATED, dict(columns)
    if known and known["may_miss_downtime"] and not (has_failed and known["least_downtime"]):
        certain |= {"recovery_time": None, "has_recovered": True}
    if known and known["may_miss_writes"] and not (has_failed and known["least_writes"]):
        certain |= {"lost": None, "lost_for": None}
    return certain


def _result_columns(result: ResultOfTest) -> Json:
    figures = ("recovery_time", "has_recovered", "needed_rollback", "lost", "lost_for", "written")
    return {name: getattr(result, name) for name in figures} | {"verdict": result.verdict.value}


def _start_time(run: Run) -> datetime:
    began: datetime = run.started_at or run.created_at
    return began
