"""A recovery report as one document. Each page and each file shows such a document, so a signed one can't change."""

import hashlib
from dataclasses import dataclass
from typing import Self

import orjson
from django.conf import settings
from django.urls import reverse
from django.utils import timezone

from apps.applications.models import SignedReport
from apps.applications.recovery.content import chart, records, summary, tables
from apps.assessments.lists.period import Figures, figures_of
from apps.hours.periods import Period, to_local_time
from apps.targets.hidden import as_team_of
from apps.targets.models import Target
from engine.formats.json_object import Json


@dataclass(frozen=True)
class Report:
    """A recovery report as one document. `entry` is the key of the application's entry service.

    Signed documents are stored, so each key that a later release adds must be read with a default.
    """

    entry: int
    period: Period
    document: Json
    signed: SignedReport | None = None

    @classmethod
    def from_present_figures(cls, entry: Target, period: Period) -> Self:
        """Returns the report as the application's team reads it, so that all its readers get the same one."""
        with as_team_of(entry):
            figures = figures_of(entry, period.start, min(period.end, timezone.now()))
        return cls(entry.pk, period, orjson.loads(orjson.dumps(_compose_document(figures, period))))

    @classmethod
    def from_signed(cls, signed: SignedReport) -> Self:
        return cls(signed.entry_id, signed.period, orjson.loads(signed.document), signed)

    @property
    def checksum(self) -> str:
        """Returns a hash of the document, which changes with each word and each figure."""
        return hashlib.sha256(orjson.dumps(self.document)).hexdigest()

    @property
    def run_numbers(self) -> list[int]:
        """Returns all runs that the report names, including those from before its period."""
        found = self.document["records"]
        named = {row["run"] for kind in ("runs", "tests", "findings") for row in found[kind]}
        return sorted((named | {finding["verified_in"] for finding in found["findings"]}) - {None})

    @property
    def path(self) -> str:
        """Returns the path with which the URLs of the report's files and actions begin."""
        if self.signed:
            return self.signed.get_absolute_url()
        return reverse("applications:recovery", args=[self.entry])

    @property
    def query(self) -> str:
        return "" if self.signed else f"?{self.period.query}"


def _compose_document(figures: Figures, period: Period) -> Json:
    is_over = figures.end == period.end
    last_day = period.last if is_over else to_local_time(figures.end).date()
    return {
        "application": figures.application,
        "environment": figures.environment,
        "period": str(period),
        "time_zone": settings.TIME_ZONE,
        "last_day": f"{last_day.day} {last_day:%B %Y}",
        "is_over": is_over,
        "headline": summary.headline(figures),
        "tiles": [tile._asdict() for tile in summary.tiles(figures)],
        "changes": list(summary.describe_objective_changes(figures, period)),
        "tests": list(tables.rows_of_tests(figures, period)),
        "chart": chart.build_chart(figures, period),
        "failures": list(tables.failure_rows(figures, period)),
        "findings": list(tables.finding_rows(figures, period)),
        "incidents": list(tables.incident_rows(figures, period)),
        "not_covered": list(summary.describe_coverage_gaps(figures, period)),
        "people": list(tables.people_rows(figures, period)),
        "runs": list(tables.run_rows(figures, period)),
        "records": records.build_records(figures, period),
    }
