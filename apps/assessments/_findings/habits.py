"""Stored findings by habit, as `engine.assessment._wording.habits` groups those of a report."""

from collections.abc import Iterable

from django.db.models import Case, F, Func, IntegerField, TextField, Value, When
from django.db.models.fields.json import KT
from django.db.models.functions import Cast, Concat
from django.db.models.lookups import In

from apps.assessments.models import Finding
from engine.assessment import _wording


def habit() -> Concat:
    """Returns an expression that is equal for the rows of one habit."""
    kind, colon = Cast(KT("data__kind"), TextField()), Value(":")
    of_service = Concat(kind, colon, KT("data__service"), output_field=TextField())
    name = Case(When(In(kind, _wording.habit_kinds()), then=of_service), default=F("key"))
    return Concat(Cast("target", TextField()), colon, name, output_field=TextField())


def count_of_habits() -> Func:
    """For a subquery, where an aggregate would group its rows."""
    return Func(habit(), template="COUNT(DISTINCT %(expressions)s)", output_field=IntegerField())


def by_habit(rows: Iterable[Finding]) -> list[list[Finding]]:
    return _wording.by_habit(rows, lambda row: (row.target_id, _wording.habit_of(row.shown)))
