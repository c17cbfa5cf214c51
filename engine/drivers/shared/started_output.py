"""The output file of a command that chaosboard started. The process writes it directly, so it may hold secrets."""

import contextlib
from collections.abc import Sequence
from pathlib import Path

from engine.errors import Refused
from engine.secrets import Masker, seal_arguments, secrets_of_arguments

MAX_KEPT = 65_536  # bytes at the end of the file


def keep_masked_end(file: Path, command: Sequence[str]) -> None:
    """Cuts an exited command's output file to its end and masks secrets. It may show why it exited."""
    with contextlib.suppress(OSError, Refused), file.open("r+b") as output:
        start = output.seek(max(0, file.stat().st_size - MAX_KEPT))
        text = output.read(MAX_KEPT).decode(errors="replace")
        mask = Masker(secrets_of_arguments(seal_arguments(command)))
        output.seek(0)
        output.write(mask(text.partition("\n")[2] if start else text).encode())
        output.truncate()
