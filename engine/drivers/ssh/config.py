"""Plain copies of an ssh configuration, which ssh and asyncssh read alike.

asyncssh alone refuses a comment behind a value, takes included files in any order, and decodes by the locale.
"""

import glob
import os
import re
import shlex
from itertools import count
from pathlib import Path

from engine.errors import Unreachable

MAX_DEPTH = 16  # of files that include one another, as in ssh
MAX_FILES = 500
MAX_BYTES = 10_000_000  # of all files together
SETTING = re.compile(r"\s*+(\w++)(?:\s*+=\s*+|\s++)(.*)")
WORD = re.compile(r"""(?:[^\s"'\\]|\\.?|"(?:[^"\\]|\\.)*+"|'[^']*+'|["'])++""")


class Copies:
    """Copies in `folder` of a configuration and of the files that it includes. Each line keeps its number."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.numbers, self.left = folder, count(), MAX_BYTES
        self.originals: dict[str, str] = {}

    def add(self, file: Path, base: Path, depth: int = 0) -> Path:
        """Writes a normalized copy of the file and returns its path. Includes start at `base`. Raises Unreachable."""
        if depth > MAX_DEPTH:
            raise Unreachable(f"Can't read {file}: circular `Include`.", "Remove it.")
        lines = []
        for number, line in enumerate(self._read(file).split("\n"), 1):
            found = SETTING.fullmatch(line)
            try:
                lines.append(self.line(found[1].lower(), found[2].strip(), base, depth) if found else "")
            except ValueError:
                raise Unreachable(f"Can't read {file} line {number}: open quote.", "Close it.") from None
        copy = self.write(lines)
        self.originals[str(copy)] = str(file)
        return copy

    def line(self, key: str, value: str, base: Path, depth: int) -> str:
        if key == "include":
            value = " ".join(f'"{self.add(file, base, depth + 1)}"' for file in _included_files(value, base))
            return value and f"include {value}"
        return f"{key} {value if key.endswith('command') else ' '.join(_raw_words(value))}"

    def write(self, lines: list[str]) -> Path:
        copy = self.folder / f"{next(self.numbers)}.conf"
        copy.touch(0o600)
        copy.write_text("\n".join(lines) + "\n", encoding="utf-8")
        return copy

    def explain(self, error: object) -> str:
        """Returns the error's text, with each copy's path replaced by that of the original file."""
        text = str(error).rstrip(".")
        for copy, original in self.originals.items():
            text = text.replace(copy, original)
        return text

    def _read(self, file: Path) -> str:
        try:
            with file.open("rb") as opened:
                data = opened.read(self.left + 1)
        except OSError as error:
            raise Unreachable(f"Can't read {file}: {error.strerror}.") from None
        self.left -= len(data)
        if self.left < 0 or len(self.originals) >= MAX_FILES:
            raise Unreachable(
                f"Can't read {file}: together with its includes, it has more than {MAX_FILES} files "
                f"or {MAX_BYTES:,} bytes in all."
            )
        return data.decode("utf-8-sig", "replace").replace("\0", "")


def unquoted_words(value: str) -> list[str]:
    """Splits a setting's value into words without quotes. Raises ValueError."""
    return [
        plain
        for word in _raw_words(value)
        for plain in (shlex.split(word) if set(word) & set("\"'") else [word])
    ]


def _raw_words(value: str) -> list[str]:
    """Splits a value into words up to any comment, and keeps their quotes."""
    found = WORD.findall(value)
    return found[: next((index for index, word in enumerate(found) if word.startswith("#")), None)]


def _included_files(value: str, base: Path) -> list[Path]:
    patterns = [os.path.expanduser(os.path.expandvars(word)) for word in unquoted_words(value)]
    files = [base / name for pattern in patterns for name in sorted(glob.glob(pattern, root_dir=base))]
    return [file for file in files if os.path.isfile(file)]
