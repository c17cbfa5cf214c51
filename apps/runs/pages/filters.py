"""The filter of the list of runs. It is part of the address, so that it can be shared."""

from collections.abc import Iterable
from dataclasses import asdict, dataclass, fields
from datetime import date, datetime, time, timedelta
from functools import cached_property
from typing import Any
from urllib.parse import urlencode

from django.db import connection
from django.db.models import Model, Q, QuerySet, Value
from django.db.models.functions import StrIndex, Upper
from django.db.models.lookups import GreaterThan
from django.http import QueryDict
from django.utils import timezone

from apps.accounts.visibility import is_limited
from apps.experiments.models import Experiment, ExperimentVersion
from apps.runs.access import alerts
from apps.runs.models import ASSESSMENT, LIST_RUN, LISTED, Label, Run
from apps.targets import hidden
from apps.targets.models import Target
from apps.targets.names import find_row
from engine.errors import BadInput

PAGE_SIZE = 50
MAX_VEILED = 2000  # newest runs with several services whose headlines a search of a team converts
ROWS = Run.objects.select_related("version__experiment", "target").defer(
    "result", "target_document", "version__text"
)
VERDICTS = ("held", "violated", "unknown")


def number(text: str) -> int | None:
    """The number of a row from a form or an address; None where `text` is none, or too large for the database."""
    return int(text) if text.isdecimal() and len(text) < 18 else None


def numbers(texts: Iterable[str]) -> list[int]:
    return [pk for text in texts if (pk := number(text)) is not None]


@dataclass(frozen=True)
class Filter:
    """Each field is a parameter of the address; "" does not filter."""

    q: str = ""
    state: str = ""
    verdict: str = ""
    service: str = ""
    experiment: str = ""
    by: str = ""
    since: str = ""
    until: str = ""
    fault: str = ""
    tag: str = ""
    archived: str = ""
    assessment: str = ""

    @classmethod
    def of(cls, asked: QueryDict) -> "Filter":
        return cls(**{field.name: asked.get(field.name, "").strip()[:200] for field in fields(cls)})

    @property
    def given(self) -> dict[str, str]:
        return {name: value for name, value in asdict(self).items() if value}

    @property
    def query(self) -> str:
        return urlencode(self.given)

    @cached_property
    def problem(self) -> str:
        """Says which name is ambiguous, or is empty."""
        try:
            for model, name in ((Target, self.service), (Experiment, self.experiment)):
                if name and (model is Target or number(name) is None):
                    find_row(model.objects.all(), name)
        except BadInput as error:
            return error.problems[0].message
        return ""

    def rows(self) -> QuerySet[Run]:
        """The runs that match, newest first. Those of assessments are left out unless they are asked for."""
        if self.problem:
            return ROWS.none()
        rows = ROWS.all() if self.archived else ROWS.filter(archived=False)
        if not (self.assessment or self.experiment or self.tag or number(self.q)):
            rows = rows.filter(LISTED)
        for name, value in self.given.items():
            if name != "archived":
                rows = getattr(self, f"_{name}")(rows, value)
        return rows.order_by("-pk")

    def _q(self, rows: QuerySet[Run], value: str) -> QuerySet[Run]:
        """Searches headline, person, experiment, service and tags; a number also finds the run of that number."""
        match = in_headline(value) | Q(requested_by__icontains=value) | in_names(value) | _tagged(value)
        if (pk := number(value)) is not None:
            match |= Q(pk=pk)
        return rows.filter(match)

    def _state(self, rows: QuerySet[Run], value: str) -> QuerySet[Run]:
        return rows.filter(state=value)

    def _verdict(self, rows: QuerySet[Run], value: str) -> QuerySet[Run]:
        return rows.filter(verdict=value)

    def _service(self, rows: QuerySet[Run], value: str) -> QuerySet[Run]:
        return rows.filter(target__in=list(_named(Target, value).values_list("pk", flat=True)))

    def _experiment(self, rows: QuerySet[Run], value: str) -> QuerySet[Run]:
        pk = number(value)
        experiments = _named(Experiment, value) if pk is None else Experiment.objects.filter(pk=pk)
        return rows.filter(version__in=list(_versions(experiments)))

    def _assessment(self, rows: QuerySet[Run], value: str) -> QuerySet[Run]:
        """Its number, or `any`."""
        if value == "any":
            return rows.filter(trigger__startswith=ASSESSMENT)
        return rows.filter(trigger__in=(f"{ASSESSMENT}{value}", f"{LIST_RUN}{value}"))

    def _by(self, rows: QuerySet[Run], value: str) -> QuerySet[Run]:
        return rows.filter(requested_by=value)

    def _since(self, rows: QuerySet[Run], value: str) -> QuerySet[Run]:
        day = day_of(value)
        return rows.filter(created_at__gte=day) if day else rows

    def _until(self, rows: QuerySet[Run], value: str) -> QuerySet[Run]:
        day = day_of(value)
        return rows.filter(created_at__lt=day + timedelta(days=1)) if day else rows

    def _fault(self, rows: QuerySet[Run], value: str) -> QuerySet[Run]:
        return rows.filter(labels__sort=Label.Sort.FAULT, labels__name=value)

    def _tag(self, rows: QuerySet[Run], value: str) -> QuerySet[Run]:
        return rows.filter(_tagged(value))


def in_names(text: str) -> Q:
    """The runs whose experiment or service has `text` in its name. A join would compare each run with each service."""
    versions = _versions(Experiment.objects.filter(name__icontains=text))
    services = Target.objects.filter(name__icontains=text).values_list("pk", flat=True)
    return Q(version__in=list(versions)) | Q(target__in=list(services))


def in_headline(text: str) -> Q:
    """The runs whose headline has `text` as the reader sees it: a search must not confirm a hidden name."""
    # For `icontains`, PostgreSQL expects one match, and then compares each match with each service.
    stored = Q(GreaterThan(StrIndex(Upper("headline"), Upper(Value(text))), 0))
    if not is_limited() or not hidden.known().hidden:
        return stored
    alone = Q(involved=[]) & Q(involved__isnull=False) & ~Q(headline__icontains=alerts.WORD)
    others = Run.objects.exclude(alone).only("state", "headline", "involved").order_by("-pk")
    candidates = others if hidden.is_part_of_neutral(text) else others.filter(stored)
    shown = [run.pk for run in candidates[:MAX_VEILED] if text.lower() in run.headline.lower()]
    return (stored & alone) | Q(pk__in=shown)


def _named(model: type[Model], name: str) -> QuerySet[Any]:
    """The row of that name, or else those whose names contain it."""
    exact = find_row(model.objects.all(), name)
    return model.objects.filter(pk=exact.pk) if exact else model.objects.filter(name__icontains=name)


def _tagged(name: str) -> Q:
    """By a subquery, which is evaluated only once, not for each run."""
    return Q(pk__in=Label.objects.filter(sort=Label.Sort.TAG, name=name.lower()).values("run"))


def _versions(experiments: QuerySet[Experiment]) -> Any:
    return ExperimentVersion.objects.filter(experiment__in=experiments).values_list("pk", flat=True)


def day_of(text: str) -> datetime | None:
    """The first moment of that day in the board's time zone; None where it is no day."""
    try:
        day = date.fromisoformat(text)
    except ValueError:
        return None
    margin = timedelta(days=2)  # for the end of that day, and for another time zone
    return timezone.make_aware(datetime.combine(min(max(day, date.min + margin), date.max - margin), time()))


@dataclass(frozen=True)
class Page:
    """Some runs, and the numbers at which the older and the newer page begin; None where there is none."""

    runs: list[Run]
    older: int | None
    newer: int | None


def page(
    rows: QuerySet[Run], before: int | None = None, after: int | None = None, size: int = PAGE_SIZE
) -> Page:
    """The runs below number `before`, or above `after`: an offset would make the last pages slow."""
    if after is not None:
        fetched = _first_runs(rows.filter(pk__gt=after).order_by("pk"), size + 1)
        runs = fetched[:size][::-1]
        return Page(runs, runs[-1].pk if runs else None, runs[0].pk if len(fetched) > size else None)
    fetched = _first_runs(rows if before is None else rows.filter(pk__lt=before), size + 1)
    runs = fetched[:size]
    newer = runs[0].pk if before is not None and runs else None
    return Page(runs, runs[-1].pk if len(fetched) > size else None, newer)


def _first_runs(rows: QuerySet[Run], count: int) -> list[Run]:
    """Chooses them by their keys alone. A database that has to sort would read the result of every match."""
    return list(rows.filter(pk__in=rows.values("pk")[:count]))


def with_tags(runs: list[Run]) -> list[Run]:
    """The runs, each with its `tags`: one query for all."""
    tags: dict[int, list[str]] = {run.pk: [] for run in runs}
    for pk, name in Label.objects.filter(run__in=list(tags), sort=Label.Sort.TAG).values_list(
        "run_id", "name"
    ):
        tags[pk].append(name)
    for run in runs:
        run.tags = tags[run.pk]  # type: ignore[attr-defined]  # for the list alone
    return runs


def choices() -> dict[str, list[str]]:
    """The choices of each field, at most `MAX_CHOICES` of each: other names of services and experiments are typed."""
    return {
        "services": [row.label for row in Target.objects.only("name")[:MAX_CHOICES]],
        "experiments": [row.label for row in Experiment.objects.listed().only("name")[:MAX_CHOICES]],
        "faults": _distinct(Label, "name", sort=Label.Sort.FAULT),
        "tags": _distinct(Label, "name", sort=Label.Sort.TAG),
        "people": _distinct(Run, "requested_by"),
        "verdicts": list(VERDICTS),
        "states": list(Run.State.values),
    }


MAX_CHOICES = 200
NEXT = "SELECT MIN({column}) FROM {table} WHERE {column} > {after} {condition}"
DISTINCT = """
WITH RECURSIVE known(value) AS (
    SELECT ({first})
    UNION ALL
    SELECT ({following}) FROM known WHERE known.value IS NOT NULL
)
SELECT value FROM known WHERE value IS NOT NULL LIMIT {limit}
"""


def _distinct(model: type[Model], column: str, **equal: str) -> list[str]:
    """The values of a column, each found by one step in its index, however many rows share it. None is empty."""
    if is_limited() and hidden.known().hidden:  # the steps below would not know of teams
        rows = model._default_manager.filter(**equal).exclude(**{column: ""}).order_by(column)
        return list(rows.values_list(column, flat=True).distinct()[:MAX_CHOICES])
    name = connection.ops.quote_name
    condition = "".join(f" AND {name(other)} = %s" for other in equal)
    of = {"column": name(column), "table": name(model._meta.db_table), "condition": condition}
    first, following = (NEXT.format(after=after, **of) for after in ("''", "known.value"))
    query = DISTINCT.format(first=first, following=following, limit=MAX_CHOICES)
    with connection.cursor() as cursor:
        cursor.execute(query, [*equal.values()] * 2)
        return [value for (value,) in cursor.fetchall()]
