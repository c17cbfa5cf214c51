"""Stored findings by habit, as `engine.assessment.wording.habits` groups those of a report."""

from collections.abc import Iterable

from django.db.models import Case, F, TextField, Value, When
from django.db.models.fields.json import KeyTextTransform
from django.db.models.functions import Cast, Concat
from django.db.models.lookups import In

from apps.assessments.models import Finding
from engine.assessment import wording


def habit_expression(path: str = "") -> Concat:
    """Returns an SQL expression that is equal for findings that share one cause (a habit).

    `path` leads from another model to its finding.
    """
    kind, colon = Cast(KeyTextTransform("kind", f"{path}data"), TextField()), Value(":")
    of_service = Concat(kind, colon, KeyTextTransform("service", f"{path}data"), output_field=TextField())
    name = Case(When(In(kind, wording.habit_kinds()), then=of_service), default=F(f"{path}key"))
    return Concat(Cast(f"{path}target", TextField()), colon, name, output_field=TextField())


def group_by_habit(rows: Iterable[Finding]) -> list[list[Finding]]:
    """Groups the findings that have the same tested service and the same cause (a habit)."""
    return wording.by_habit(rows, lambda row: (row.target_id, wording.habit_of(row.shown)))
