"""The settings in a `.env` file, as python-dotenv parses them.

`dotenv_values` would skip invalid lines, and fill in variables between single quotes, which changes passwords.
"""

import io
from collections.abc import Iterator
from typing import NamedTuple

from dotenv.parser import parse_stream


class Setting(NamedTuple):
    line: int
    name: str  # empty if the line is invalid
    value: str | None  # without quotes; None for a name alone
    source: str  # as it stands in the file

    @property
    def quote(self) -> str:
        """Returns the quotation mark around the value, or "" if it has none."""
        first = self.source.partition("=")[2].lstrip()[:1]
        return first if first in "'\"" else ""


def parse_settings(text: str) -> Iterator[Setting]:
    """Yields the settings of a `.env` file. It leaves out comments, and fills in no variables."""
    for binding in parse_stream(io.StringIO(text, newline=None)):
        if binding.key or binding.error:
            source, line = binding.original
            line += source.removesuffix(source.lstrip()).count("\n")  # empty lines before it
            setting = Setting(line, binding.key or "", binding.value, source.strip())
            if setting.quote == "'" and setting.value and "'" not in setting.value:
                # python-dotenv halves the backslashes between single quotes, and Compose keeps them.
                setting = setting._replace(value=source.partition("=")[2].split("'")[1])
            yield setting
