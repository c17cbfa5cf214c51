"""A key that is too large for the database finds no row, wherever it comes from.

Django sees to that for `pk=…`. With `pk__in=…` or a foreign key, SQLite would raise OverflowError.
"""

from typing import Any

from django.core.exceptions import EmptyResultSet
from django.db.models import ForeignObject, IntegerField
from django.db.models.fields.related_lookups import RelatedExact, RelatedIn
from django.db.models.lookups import In


def install() -> None:
    IntegerField.register_lookup(_In)
    ForeignObject.register_lookup(_RelatedIn)
    ForeignObject.register_lookup(_RelatedExact)


def _is_too_large(key: object) -> bool:
    return isinstance(key, int) and abs(key) >= 2**63


def _without_large_keys(keys: Any) -> Any:
    """Drops the keys that are too large from a list. A subquery or an expression stays as it is."""
    return [key for key in keys if not _is_too_large(key)] if isinstance(keys, list) else keys


class _In(In):
    def get_prep_lookup(self) -> Any:
        return _without_large_keys(super().get_prep_lookup())


class _RelatedIn(RelatedIn):
    def get_prep_lookup(self) -> Any:
        return _without_large_keys(super().get_prep_lookup())


class _RelatedExact(RelatedExact):
    def process_rhs(self, compiler: Any, connection: Any) -> Any:
        if _is_too_large(self.rhs):
            raise EmptyResultSet
        return super().process_rhs(compiler, connection)
