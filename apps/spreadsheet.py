"""CSV that people open in a spreadsheet, which would run some texts as formulas."""

import csv
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from django.http import HttpResponse, HttpResponseBase, StreamingHttpResponse

MEDIA = "text/csv; charset=utf-8"
FORMULA_SIGNS = frozenset("=+-@＝＋－＠")
CONTROL_SIGNS = frozenset("\t\r\n")

Content = bytes | Iterator[bytes]  # of a file: the whole, or lines that are made while they are read


class Echo:
    """A file that gives each line back to whoever writes it."""

    def write(self, line: str) -> bytes:
        return line.encode()


def format_rows(rows: Iterable[Iterable[Any]]) -> Iterator[bytes]:
    """Yields a line for each row. A text that would be run gets a quote in front."""
    writer = csv.writer(Echo())
    for row in rows:
        cells = [
            _quote_formula(cell) if isinstance(cell, str) and not cell[:1].isalnum() else cell for cell in row
        ]
        yield writer.writerow(cells)


def _quote_formula(text: str) -> str:
    return f"'{text}" if text[:1] in CONTROL_SIGNS or text.lstrip()[:1] in FORMULA_SIGNS else text


def download(name: str, content: Content, media: str = MEDIA) -> HttpResponseBase:
    """Returns a file for the browser to save. Lines are sent while they are read."""
    response = HttpResponse if isinstance(content, bytes) else StreamingHttpResponse
    return response(content, media, headers={"Content-Disposition": f'attachment; filename="{name}"'})


def save_file(path: Path, content: Content) -> None:
    with path.open("wb") as file:
        file.writelines([content] if isinstance(content, bytes) else content)
