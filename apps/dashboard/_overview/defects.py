"""A defect in the few lines that the Overview has for it."""

from dataclasses import dataclass, replace

from apps.assessments import veiled
from apps.assessments.models import Finding
from engine.wire._errors import quoted_bodies


@dataclass(frozen=True)
class DefectRow:
    severity: str
    title: str
    where: str
    text: str
    location: str | None
    fix: str
    url: str


def describe(row: Finding, calls: int = 1, *, is_public: bool) -> DefectRow:
    found = veiled.public(row.shown) if is_public else row.shown
    return DefectRow(
        found.severity,
        found.title,
        row.where if calls == 1 else f"on {calls:,} calls of {found.service}",
        quoted_bodies.without_bodies(found.text) if is_public else found.text,
        found.location,
        replace(found, location=None).hint,
        row.get_absolute_url(),
    )
