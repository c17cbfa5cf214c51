"""A defect in the few lines that the Overview has for it."""

from dataclasses import dataclass, replace

from apps.assessments import veiled
from apps.assessments.models import Finding
from apps.targets.applications import with_short_name
from engine.wire.errors import quoted_bodies


@dataclass(frozen=True)
class DefectRow:
    severity: str
    title: str
    where: str
    text: str
    location: str | None
    fix: str
    url: str


def describe_defect(row: Finding, calls: int = 1, *, is_public: bool) -> DefectRow:
    found = veiled.public_finding(row.shown) if is_public else row.shown
    where = row.where if calls == 1 else f"on {calls:,} calls of {found.service}"
    text = quoted_bodies.without_bodies(found.text) if is_public else found.text
    return DefectRow(
        found.severity,
        found.title,
        with_short_name(where, found.dependency, found.service),
        with_short_name(text, found.dependency, found.service),
        found.location,
        replace(found, location=None).hint,
        row.get_absolute_url(),
    )
