"""What `apply` has changed so far, and the places in the file that its errors name."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace

from django.db import transaction

from apps.audit.log import difference, plain
from apps.rights import By
from engine.assessment.lists.file import ApplicationFile
from engine.errors import BadInput, EngineError, Problem
from engine.formats.document import line_of
from engine.formats.json_object import Json

MAX_SHOWN = 60  # characters of a changed value


@dataclass(frozen=True)
class Change:
    action: str  # add, change or remove
    kind: str
    name: str
    details: list[str] = field(default_factory=list)


@dataclass
class Changes:
    """One pass over a file, in a transaction. `notes` say what differs from the file, or may not work."""

    file: ApplicationFile
    text: str  # of the file
    by: By
    prune: bool
    made: list[Change] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)

    @contextmanager
    def locate_errors(self, where: str) -> Iterator[None]:
        """Re-raises an error of the block as BadInput with its place and line in the file."""
        try:
            yield
        except EngineError as error:
            problems = error.problems if isinstance(error, BadInput) else [Problem("", str(error))]
            placed = (replace(each, where=f"{where}.{each.where}".strip(".")) for each in problems)
            raise BadInput(
                replace(each, line=line_of(self.file.lines, each.where)) for each in placed
            ) from None

    def save(self, kind: str, name: str, before: Json | None, save: Callable[[], Json]) -> bool:
        """Calls `save` and records the change. Rolls back and returns False if `save` returns `before`."""
        with transaction.atomic():
            if (after := save()) == before:
                transaction.set_rollback(True)
                return False
        self.note_saved(kind, name, before, after)
        return True

    def note_saved(self, kind: str, name: str, before: Json | None, after: Json) -> None:
        changed = difference(before, after).items() if before is not None else ()
        details = [f"{key}: {_format_value(old)} → {_format_value(new)}" for key, (old, new) in changed]
        self.made.append(Change("add" if before is None else "change", kind, name, details))

    def remove(self, kind: str, name: str, remove: Callable[[], object]) -> None:
        """Removes an item that the file lacks if `prune` is set, and otherwise notes that it is kept."""
        if self.prune:
            remove()
            self.made.append(Change("remove", kind, name))
        else:
            self.note_kept(f"{kind} {name}")

    def note_kept(self, what: str) -> None:
        self.notes.append(f"Not in the file, and kept without --prune: {what}.")


def _format_value(value: object) -> str:
    text = "–" if value in (None, "") else plain(value)
    return text if len(text) <= MAX_SHOWN else f"{text[: MAX_SHOWN - 1]}…"
