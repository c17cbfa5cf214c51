"""Columns that may name what another team has. They are stored whole, and each reader gets what they may see.

A column is converted whenever it is read from a row, so no page, export or API operation has to think of it.
`values()` and conditions on such a column bypass that.
"""

from collections.abc import Callable
from typing import Any, TypeVar

from django.db.models import Model
from django.db.models.query_utils import DeferredAttribute

from apps.accounts.visibility import everything, is_limited

Convert = Callable[[Any, Any], Any]  # from a row and its stored value
M = TypeVar("M", bound=type[Model])


class _Column(DeferredAttribute):
    def __init__(self, field: Any, convert: Convert) -> None:
        super().__init__(field)
        self.convert = convert

    def __get__(self, row: Any, cls: Any = None) -> Any:
        if row is None or row._state.adding or not is_limited():
            return super().__get__(row, cls)
        with everything():  # also loads a deferred column
            stored = super().__get__(row, cls)
        return stored and self.convert(row, stored)

    def __set__(self, row: Model, value: object) -> None:
        row.__dict__[self.field.attname] = value


def per_reader(**columns: Convert) -> Callable[[M], M]:
    """Returns a model decorator that converts these columns for each reader.

    The rows are still saved and reloaded with the stored values, whoever asks.
    """

    def decorate(model: M) -> M:
        for name, convert in columns.items():
            setattr(model, name, _Column(model._meta.get_field(name), convert))
        for method in ("save_base", "refresh_from_db"):
            setattr(model, method, everything()(getattr(model, method)))
        return model

    return decorate
