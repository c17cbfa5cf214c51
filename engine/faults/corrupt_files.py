import mmap
import os
import random
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from engine.faults import FaultTrait
from engine.faults.shared.files import OnFiles, describe_patterns, size_without_padding
from engine.formats.text import count, join, share
from engine.parameters import param

MAX_BYTES = 1_000_000  # in one file

_dice = random.SystemRandom()


@dataclass(frozen=True, kw_only=True)
class CorruptFiles(OnFiles):
    """Stop the node, flip random bits in its files, and start it again.

    Shows whether the node detects the corruption, refuses to start or serves wrong data. At the end the node
    gets its old directory back, so writes during the fault are lost, as after restoring a snapshot. If it
    does not stay up on that directory, it keeps the changed one. `keep` always keeps the changed one.
    The old directory is then saved beside it, as `NAME.original-…`.
    """

    title = "Corrupted files"
    traits = FaultTrait.ENDS_NODE | FaultTrait.DAMAGES_DATA

    bytes: int = param(
        64,
        help="Number of bytes to corrupt in each file.",
        least=1,
        most=MAX_BYTES,
    )
    share: float | None = param(
        None,
        unit="share",
        help="Share of bytes to corrupt, instead of a fixed number. At most a million bytes are changed.",
        most=1,
    )

    def line(self, nodes: Sequence[str]) -> str:
        how_much = count(self.bytes, "byte") if self.share is None else share(self.share)
        return f"corrupt {how_much} of {describe_patterns(self.files)} of {join(nodes)}"

    def order(self, paths: list[Path]) -> list[Path]:
        return _dice.sample(paths, len(paths))

    def damage(self, path: Path) -> bool:
        if not (end := size_without_padding(path)):
            return False
        seen = path.stat()
        wanted = self.bytes if self.share is None else max(1, round(self.share * end))
        with open(path, "r+b") as file, mmap.mmap(file.fileno(), 0) as data:
            for at in _dice.sample(range(end), min(wanted, MAX_BYTES, end)):
                data[at] ^= 1 << _dice.randrange(8)
        os.utime(path, ns=(seen.st_atime_ns, seen.st_mtime_ns))  # a bad disk leaves no trace
        return True
