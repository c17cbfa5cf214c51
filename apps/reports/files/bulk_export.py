"""Many runs as one table: CSV, streamed, a row a run."""

from collections.abc import Iterable, Iterator
from itertools import chain
from typing import Any

from django.db.models import QuerySet, prefetch_related_objects
from django.http import HttpRequest, HttpResponseBase
from django.views.decorators.http import require_GET

from apps.accounts.visibility import as_this_request
from apps.rows import in_batches
from apps.runs import results
from apps.runs.models import Figures, Run
from apps.runs.pages import filters
from apps.runs.templatetags.impact import impact_words
from apps.spreadsheet import download, format_rows
from engine.formats.text import display_word

FIGURES = ("detect", "recover", "recover_healed", "uncertainty", "availability", "readings")
COLUMNS = (
    "run", "experiment", "version", "service", "target_version", "state", "verdict", "ending", "headline",
    "requested_by", "trigger", "created_at", "started_at", "finished_at", "time_to_detect",
    "time_to_recover_from_injected", "time_to_recover_from_healed", "uncertainty", "availability", "readings",
    "tags", "impact", "approved_by", "schedule", "state_text", "verdict_text", "ending_text", "trigger_text",
    "impact_text",
)  # fmt: skip
READ = (
    "version", "target", "target_version", "state", "verdict", "ending", "headline", "requested_by", "trigger",
    "created_at", "started_at", "finished_at", "impact", "impact_basis", "approved_by", "assessment_schedule",
    "involved",
)  # fmt: skip
BATCH = 500  # runs that are read at once
MAX_NAMED = 1000  # runs that a query may name one by one
MAX_KEPT = 2000  # versions of experiments whose names are kept for later batches

Names = dict[tuple[int, int], tuple[str, int, str]]  # three cells, by the keys of a version and a service


@require_GET
def export(request: HttpRequest) -> HttpResponseBase:
    return download("runs.csv", format_rows(rows(chosen(request))))


def chosen(request: HttpRequest) -> QuerySet[Run]:
    """`runs=1,2`, or a filter as the list of runs has it."""
    if wanted := request.GET.get("runs"):
        pks = filters.numbers(wanted.split(",")[:MAX_NAMED])
        return filters.ROWS.filter(pk__in=pks).order_by("-pk")
    return filters.Filter.of(request.GET).rows()


def rows(runs: QuerySet[Run]) -> Iterator[Iterable[Any]]:
    # A join would read a copy of the experiment and the service for each run.
    narrow = runs.select_related(None).only(*READ)
    names: Names = {}
    batches = as_this_request(_rows_of(batch, names) for batch in in_batches(narrow, BATCH))
    return chain([COLUMNS], chain.from_iterable(batches))


def _add_names(runs: list[Run], names: Names) -> None:
    """Reads the experiments and services that no earlier batch had."""
    if len(names) > MAX_KEPT:
        names.clear()
    new = {key: run for run in runs if (key := (run.version_id, run.target_id)) not in names}
    prefetch_related_objects(list(new.values()), "version__experiment", "target")
    names |= {key: (run.name, run.version.number, run.target.name) for key, run in new.items()}


def _rows_of(runs: list[Run], names: Names) -> list[list[Any]]:
    _add_names(runs, names)
    results.backfill_impact(runs)
    stored = Figures.objects.filter(run__in=[run.pk for run in runs]).values_list("run", *FIGURES)
    figures = {pk: values for pk, *values in stored}
    return [row(run, names, figures.get(run.pk, [None] * len(FIGURES))) for run in filters.with_tags(runs)]


def row(run: Run, names: Names, figures: Iterable[Any]) -> list[Any]:
    times = [
        moment.isoformat() if moment else "" for moment in (run.created_at, run.started_at, run.finished_at)
    ]
    origin = run.origin
    return [
        run.pk,
        *names[run.version_id, run.target_id],
        run.target_version,
        run.state,
        run.verdict,
        run.ending,
        run.headline,
        run.requested_by,
        run.trigger,
        *times,
        *figures,
        " ".join(run.tags),  # type: ignore[attr-defined]  # set by the review
        run.impact,
        origin.approved_by,
        origin.schedule,
        *map(display_word, (run.state, run.verdict, run.ending, run.shown_trigger)),
        impact_words(run.verdict, run.impact, run.impact_basis) if run.impact else "",
    ]
