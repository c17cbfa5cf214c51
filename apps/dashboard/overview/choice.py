"""Which period the Overview covers: the last day, week or month, or the days `from` and `to`."""

from contextlib import suppress
from dataclasses import replace

from django.http import QueryDict
from django.utils import timezone

from apps.accounts.visibility import once
from apps.dashboard.models import Period
from apps.dashboard.overview.content import Overview
from apps.hours.periods import read_period
from engine.errors import BadInput


def overview_for_period(period: int, first: object = None, last: object = None) -> Overview:
    """Returns the Overview of the days `first` to `last`, or else of `period`. Raises BadInput."""
    if not first and not last:
        return Overview(Period(period))
    days = read_period(first, last)
    return Overview(end=min(days.end, timezone.now()), days=days)


def overview_from_query(asked: QueryDict) -> Overview:
    """Returns the Overview that the query asks for, by default the week's. Raises BadInput for wrong days."""
    period = next((period for period in Period if str(period) == asked.get("period")), Period.WEEK)
    return overview_for_period(period, asked.get("from"), asked.get("to"))


def live_parts_context(asked: QueryDict) -> dict[str, Overview]:
    """Returns the context of the page's live parts. Those of one request share what they read."""
    chosen = Overview()
    with suppress(BadInput):  # the page itself shows the error
        chosen = overview_from_query(asked)
    overview = replace(
        chosen,
        has_all_changes=asked.get("changes") == "all",
        q=asked.get("q", ""),
        page=asked.get("page", ""),
    )
    return {"overview": once((Overview, asked.urlencode()), lambda: overview)}
