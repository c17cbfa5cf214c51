"""The consistency checks of runs, to list beside uploaded histories."""

from collections.abc import Iterable
from typing import NamedTuple

from django.core.paginator import Paginator
from django.db.models import Q, QuerySet, Value
from django.http import QueryDict

from apps import paging
from apps.experiments.models import ExperimentVersion
from apps.histories.models import History
from apps.runs.models import LISTED, Run
from engine.formats.json_object import Json
from engine.formats.text import capitalize, count
from engine.inspection import catalogue
from engine.records.verdict import Verdict

SEARCHED = ("target__name", "version__experiment__name", "requested_by")
HAS_EFFECTS = Q(involved__icontains='"effects": ["')  # SQLite has no lookup for a key inside a JSON array
WORST_FIRST = (Verdict.VIOLATED, Verdict.UNKNOWN, Verdict.HELD)


class Check(NamedTuple):
    """The consistency check of a run. Its verdict is only about the data, and empty while the run is active."""

    run: Run
    workload: str
    verdict: str
    headline: str

    @property
    def title(self) -> str:
        return catalogue.title("workloads", self.workload) if self.workload else "Data saved by journeys"


def runs_with_data_checks() -> QuerySet[Run]:
    """Returns the runs with a workload or journeys' data checks. An assessment's run needs a workload or a failure."""
    of_journeys = HAS_EFFECTS & (LISTED | Q(verdict=Verdict.VIOLATED))
    with_workload = ExperimentVersion._base_manager.filter(document__has_key="workload")
    rows: QuerySet[Run] = Run.objects.filter(Q(version__in=with_workload) | of_journeys, archived=False)
    return rows.select_related("target", "version__experiment").defer("result", "target_document")


def checks_of_runs(rows: Iterable[Run]) -> list[Check]:
    """Returns the consistency check of each run, reading only the needed parts of its result."""
    by_key = {run.pk: run for run in rows}
    results = Run.objects.filter(pk__in=by_key).values_list(
        "pk", "result__checks", "result__operations", "result__journeys"
    )
    return [
        _summarize_checks(by_key[pk], [*(checks or ()), *_visible_effects(by_key[pk], journeys)], operations)
        for pk, checks, operations, journeys in results
    ]


def _visible_effects(run: Run, journeys: list[Json] | None) -> list[Json]:
    """Returns the results of the journeys' data checks, without the names of other teams' services."""
    shown = run.veil.result({"journeys": journeys})["journeys"] if journeys else ()
    return [effect for journey in shown for effect in journey.get("effects", ())]


def _summarize_checks(run: Run, stored: list[Json], operations: Json | None) -> Check:
    workload = next(iter(run.version.document.get("workload") or ()), "")
    if not run.done:
        return Check(run, workload, "", "")
    if not stored:
        return Check(run, workload, Verdict.UNKNOWN, "The run ended before its data was checked")
    counted = [check for check in stored if check.get("counted", True)]
    worst = min(counted or stored[:1], key=lambda check: WORST_FIRST.index(check["verdict"]))
    verdict, headline = worst["verdict"], capitalize(worst["headline"])
    if verdict == Verdict.VIOLATED and not counted:
        return Check(run, workload, Verdict.HELD, f"{headline} (allowed by the experiment)")
    if verdict == Verdict.HELD and operations and operations.get("lost") == 0:
        headline = f"None of {count(operations['acknowledged'], 'acknowledged write')} lost"
    return Check(run, workload, verdict, headline)


def list_checks_and_histories(query: QueryDict) -> tuple[paging.Listing, list[Check | History]]:
    """Returns one page of the runs' checks and the uploaded histories, the newest first."""
    q, histories = paging.search_text(query.get("q", "")), History.objects.defer("result")
    of_checks, of_uploads = (
        paging.matching(rows, q, *columns)
        .order_by()
        .annotate(is_run=Value(rows.model is Run))
        .values_list("created_at", "id", "is_run")
        for rows, columns in (
            (runs_with_data_checks(), SEARCHED),
            (histories, ("name", "note", "headline", "uploaded_by")),
        )
    )
    both = of_checks.union(of_uploads, all=True).order_by("-created_at", "-id")
    page = Paginator(both, paging.PAGE_SIZE).get_page(query.get("page"))
    checks = {
        c.run.pk: c
        for c in checks_of_runs(
            runs_with_data_checks().filter(pk__in=[pk for _, pk, is_run in page if is_run])
        )
    }
    uploads = histories.in_bulk([pk for _, pk, is_run in page if not is_run])
    found = ((checks if is_run else uploads).get(pk) for _, pk, is_run in page)
    return paging.Listing(page, q, {}), [row for row in found if row]
