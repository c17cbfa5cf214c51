"""The faults that a rollback has not touched. A command must name them, or its output would deny them."""

import os
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from engine.formats.text import display_word
from engine.runtime.installation import ENGINE
from engine.undo import Healed, store

__all__ = ["Outcome", "outcomes"]


class Outcome(NamedTuple):
    """The fields are the keys of `heal --json`."""

    fault: str
    state: str
    text: str

    def __str__(self) -> str:
        return f"{self.fault}: {display_word(self.state)}, {self.text}"


def outcomes(state: Path, healed: Sequence[Healed]) -> list[Outcome]:
    """Returns an outcome for each healed fault, then one for each other open record. Raises OSError if they can't be
    listed.
    """
    found = [Outcome(each.record.line, each.state, each.text) for each in healed]
    handled = {each.record.id for each in healed}
    for file in _record_files(state):
        if file.stem in handled:
            continue
        if record := store.read(state, file):
            text = f"run {record.run} still holds it. To end it now, run `{ENGINE} heal --all`."
            found.append(Outcome(record.line, record.state, text))
        elif file.exists():
            text = f"its rollback data can't be read. Check the system, then delete {file}."
            found.append(Outcome("unknown fault", "unverified", text))
    return found


def _record_files(state: Path) -> list[Path]:
    """Lists the files of open records. `Path.glob` would take an unreadable folder for an empty one."""
    try:
        names = os.listdir(store.folder(state))
    except (FileNotFoundError, NotADirectoryError):
        return []
    return [store.folder(state) / name for name in sorted(names) if name.endswith(".json")]
