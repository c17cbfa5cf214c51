"""Refuses a save that would overwrite a newer one.

The version of a row is the number of edits that the audit log has of it. So background work, which makes no edits,
changes no version. A form sends the version that it was shown with: see `templates/parts/version.html`.
"""

from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import TypeVar

from django.db import transaction
from django.db.models import Model, Q, QuerySet
from django.http import HttpRequest

from apps.audit.models import Entry
from engine.errors import Refused
from engine.formats.text import join

Row = TypeVar("Row", bound=Model)


class Stale(Refused):
    """The row was saved after the version that the caller has seen."""

    def __init__(self, edits: list[Entry], version: int) -> None:
        self.version = version
        self.by = join(list(dict.fromkeys(edit.by for edit in edits if edit.by)) or ["Another user"])
        self.at = edits[-1].at if edits else None
        super().__init__(
            f"Not saved: {self.by} saved a newer version.", f"Apply your change to version {version}."
        )


def key_of(row: Model) -> str:
    return f"{row._meta.label_lower} {row.pk}"


def _edits_of(*rows: Model) -> QuerySet[Entry]:
    keys = [key_of(row) for row in rows]
    return Entry.objects.filter(Q(edited__in=keys) | Q(edited_owner__in=keys)).order_by()


def version_of(row: Model) -> int:
    return _edits_of(row).count()


def with_versions(rows: Iterable[Row]) -> list[Row]:
    """Gives each row the attribute `version`, with one query for all."""
    rows = list(rows)
    counts = Counter(key for keys in _edits_of(*rows).values_list("edited", "edited_owner") for key in keys)
    for row in rows:
        vars(row)["version"] = counts[key_of(row)]
    return rows


def posted_version(request: HttpRequest) -> int | None:
    """Returns the version that a form has sent. A script's post may have none."""
    text = request.POST.get("version", "")
    return int(text) if text.isdecimal() and len(text) < 10 else None


def refuse_stale(row: Model | None, seen: int | None) -> None:
    """Raises Stale if the row's version is no longer `seen`. If `seen` is None, any save is allowed."""
    if row is not None and seen is not None and seen != (version := version_of(row)):
        edits = list(_edits_of(row).order_by("pk"))
        raise Stale(edits[seen:], version)


@contextmanager
def lock_unless_stale(row: Model | None, seen: int | None) -> Iterator[None]:
    """Locks the row in a transaction for the block. Raises Stale if its version is no longer `seen`."""
    with transaction.atomic():
        if row is not None and seen is not None:
            type(row)._base_manager.select_for_update(no_key=True).filter(pk=row.pk).exists()
        refuse_stale(row, seen)
        yield
