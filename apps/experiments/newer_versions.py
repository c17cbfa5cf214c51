"""Finds what was saved after the version that a page or a program has read."""

from dataclasses import dataclass

from django.utils import timezone

from apps.experiments.models import Experiment, ExperimentVersion
from engine.errors import Refused
from engine.formats.text import document_changes


@dataclass(frozen=True)
class Newer:
    """A `version` that was saved after the one numbered `since`. `earlier` is that one, if it exists."""

    version: ExperimentVersion
    since: int
    earlier: ExperimentVersion | None

    def __str__(self) -> str:
        by, at = self.version.created_by or "chaosboard", timezone.localtime(self.version.created_at)
        return f"{by} saved version {self.version.number} on {at:%-d %b, %H:%M %Z}."

    @property
    def changes(self) -> list[tuple[str, str]]:
        return document_changes(self.earlier.text, self.version.text) if self.earlier else []

    @property
    def runs_the_same(self) -> bool:
        """Whether only comments, or the names of services and nodes, have changed."""
        earlier = self.earlier
        return earlier is not None and earlier.document_without_names == self.version.document_without_names


class StaleSave(Refused):
    """The save would undo the changes of a newer version."""

    def __init__(self, newer: Newer) -> None:
        super().__init__(f"Not saved: {newer}", "Read that version, and repeat your changes.")
        self.newer = newer


def find_newer(experiment: Experiment, since: int | None) -> Newer | None:
    """Returns the newest version if its number differs from `since`. Returns None if not, or if `since` is None."""
    if since is None or (current := experiment.current) is None or current.number == since:
        return None
    return Newer(current, since, experiment.versions.filter(number=since).first())


def read_number(text: str) -> int | None:
    """Returns the version that a form has posted, if any."""
    return int(text) if text.isdecimal() and len(text) < 10 else None
