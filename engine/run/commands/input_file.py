"""Reads the file that a command was given."""

import sys
from pathlib import Path

from engine.formats import document
from engine.runtime.installation import FILES, INSTALLED


def text_of(file: Path) -> str:
    """Returns the file's text. An installed chaosboard supplies its own `examples/` for those missing here."""
    if INSTALLED and file.parts[:1] == ("examples",) and not file.exists() and (FILES / file).is_file():
        file = FILES / file
        print(f"Using chaosboard's example {file}", file=sys.stderr)
    with file.open("rb") as stream:
        return document.read_text(stream, str(file))
