from collections.abc import Iterable, Iterator
from datetime import UTC, date, datetime, time
from itertools import chain
from typing import Any

from django.db.models import QuerySet
from django.http import HttpRequest, HttpResponse, HttpResponseBase, QueryDict
from django.shortcuts import render
from django.views.decorators.http import require_safe

from apps import paging
from apps.audit.log import plain
from apps.audit.models import Entry
from apps.rows import in_batches
from apps.spreadsheet import download, format_rows

COLUMNS = (
    "time",
    "user",
    "address",
    "through",
    "action",
    "type",
    "name",
    "value",
    "before",
    "after",
    "action_text",
)
SEARCHED = ("by", "address", "through", "name")
FILTERS = ("action", "since", "until")


@require_safe
def index(request: HttpRequest) -> HttpResponse:
    listing = paging.listing(entries(request.GET), request.GET, *SEARCHED, keep=FILTERS)
    context = {
        "listing": listing,
        "actions": Entry.Action.choices,
        "asked": {name: request.GET.get(name, "") for name in FILTERS},
        "query": request.GET.urlencode(),
    }
    return render(request, "audit/list.html", context)


@require_safe
def export(request: HttpRequest) -> HttpResponseBase:
    found = paging.matching(entries(request.GET), paging.search_text(request.GET.get("q", "")), *SEARCHED)
    return download("audit-log.csv", format_rows(rows(found)))


def entries(asked: QueryDict) -> QuerySet[Entry]:
    """The newest first; days are those of UTC, as the times on the page."""
    found = Entry.objects.all()
    if action := asked.get("action"):
        found = found.filter(action=action)
    if since := _day(asked.get("since", "")):
        found = found.filter(at__gte=since)
    if until := _day(asked.get("until", "")):
        found = found.filter(at__lte=datetime.combine(until, time.max, UTC))
    return found


def _day(text: str) -> datetime | None:
    try:
        return datetime.combine(date.fromisoformat(text), time(), UTC)
    except ValueError:
        return None


def rows(found: QuerySet[Entry]) -> Iterator[Iterable[Any]]:
    """A row for each changed value, or one for an entry without any."""
    yield COLUMNS
    words = dict(Entry.Action.choices)  # `get_action_display` would build them for each entry
    for entry in chain.from_iterable(in_batches(found, 500)):
        facts = (
            entry.at.astimezone(UTC).isoformat(),
            entry.by,
            entry.address,
            entry.through,
            entry.action,
            entry.kind,
            entry.name,
        )
        action_text = words.get(entry.action, entry.action)
        for value, (before, after) in entry.changes.items() or [("", ("", ""))]:
            sides = ("" if side is None else plain(side) for side in (before, after))
            yield (*facts, value, *sides, action_text)
