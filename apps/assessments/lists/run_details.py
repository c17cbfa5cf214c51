"""Copies into each result what a recovery report says about its run, since data retention deletes runs."""

from collections.abc import Iterable

from django.db.models import F, Q, QuerySet

from apps.accounts.visibility import everything
from apps.assessments.lists.models import ListedResult
from apps.runs.models import Run, schedule_of
from apps.targets.hidden import as_team_of
from engine.formats.json_object import Json

MISSING = Q(details__isnull=True, run__isnull=False)
BATCH = 200  # results


def needed_runs() -> Iterable[int]:
    """Returns the runs that data retention must keep until their details are copied."""
    runs: Iterable[int] = ListedResult.objects.filter(MISSING).values_list("run", flat=True)
    return runs


def copy_missing_details() -> None:
    """Copies their runs' details into up to `BATCH` results that lack them, as those of earlier releases do."""
    store_missing(ListedResult._base_manager.all(), BATCH)


def store_missing(results: QuerySet[ListedResult], limit: int | None = None) -> None:
    keys = list(results.filter(MISSING).order_by().values_list("pk", flat=True)[:limit])
    with everything():
        for i in range(0, len(keys), BATCH):
            _store_details(keys[i : i + BATCH])


def _store_details(keys: list[int]) -> None:
    related = ("test__test_list__entry", "test__service", "test__dependency", "test__experiment__target")
    results = list(ListedResult.objects.filter(MISSING, pk__in=keys).select_related(*related))
    runs = _read_runs([result.run_id for result in results])
    titles = {}
    for result in results:
        if (run := runs.get(result.run_id)) is None:  # it was deleted just now
            continue
        test, entry = result.test, result.test.test_list.entry
        if test not in titles:
            with as_team_of(entry):
                titles[test] = test.title
        result.details = {"title": titles[test]} | (_details(run) if run["team"] == entry.team_id else {})
        result.run_number = result.run_id
        result.is_scheduled = bool(run["assessment_schedule"] or schedule_of(run["trigger"]))
        result.tests_alerts = run["alert_within"] is not None
    ListedResult.objects.bulk_update(results, ["details", "run_number", "is_scheduled", "tests_alerts"])


def _read_runs(keys: list[int | None]) -> dict[int | None, Json]:
    rows = Run.objects.filter(pk__in=keys).values(
        "pk",
        "requested_by",
        "approved_by",
        "trigger",
        "assessment_schedule",
        team=F("target__team"),
        alert_within=F("version__document__expect__alert_within"),
        clean=F("result__clean"),
        duration=F("result__duration"),
        operations=F("result__operations__attempted"),
        journeys=F("result__journeys"),
    )
    return {row["pk"]: row for row in rows}


def _details(run: Json) -> Json:
    done = (run["operations"] or 0) + sum(journey["passes"] for journey in run["journeys"] or ())
    return {
        "requested_by": run["requested_by"],
        "approved_by": run["approved_by"],
        "is_rolled_back": None if run["clean"] is None else bool(run["clean"]),
        "load": done / run["duration"] if run["duration"] else None,
    }
