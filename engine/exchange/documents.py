"""The documents of a YAML or JSON text, each with its line numbers."""

import itertools
import re
from typing import Any

from engine.errors import BadInput, Problem
from engine.formats import document
from engine.formats.document import Lines

MAX_DOCUMENTS = 1000
DOCUMENT_START = re.compile(r"^---(?=\s|$)", re.MULTILINE)
_CONTENT = re.compile(r"^[ \t]*(?!\.\.\.\s*$)[^#%\s]", re.MULTILINE)


def load_all(text: str, before: int = 0) -> list[tuple[Any, Lines]]:
    """Parses each document of a text, with its line numbers. Raises BadInput.

    `before` is the number of lines above the text in its file.
    """
    text = text.removeprefix("\ufeff")
    if len(text) > document.MAX_CHARACTERS:
        document.load(text)  # refuses it
    starts = [0, *(match.start() for match in DOCUMENT_START.finditer(text)), len(text)]
    if len(starts) > MAX_DOCUMENTS + 2:
        raise BadInput([Problem("", f"The file has more than {MAX_DOCUMENTS:,} documents. Split it.")])
    found = []
    for start, end in itertools.pairwise(starts):
        part = text[start:end]
        if _CONTENT.search(DOCUMENT_START.sub("", part)):
            data, lines = _load(DOCUMENT_START.sub("   ", part), before)
            found.append((data, {place: line + before for place, line in lines.items()}))
        before += part.count("\n")
    return found


def _load(text: str, before: int) -> tuple[Any, Lines]:
    try:
        return document.load(text)
    except BadInput as error:
        problems = (Problem(p.where, p.message, p.line and p.line + before) for p in error.problems)
        raise BadInput(problems) from None
