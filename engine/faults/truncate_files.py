import os
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from engine.faults import FaultTrait
from engine.faults.shared.files import OnFiles, describe_patterns, size_without_padding
from engine.formats.text import join
from engine.formats.units import show
from engine.parameters import param


@dataclass(frozen=True, kw_only=True)
class TruncateFiles(OnFiles):
    """Stop the node, cut off the end of its newest files, and start it again.

    Also cuts zeros at the end, because some systems preallocate their logs. At the end the node gets its old
    directory back, so writes during the fault are lost, as after restoring a snapshot. If it does not stay up
    on that directory, it keeps the changed one. `keep` always keeps the changed one.
    The old directory is then saved beside it, as `NAME.original-…`.
    """

    title = "Truncated files"
    traits = FaultTrait.ENDS_NODE | FaultTrait.DAMAGES_DATA

    bytes: float = param(512.0, unit="size", help="Bytes to cut off each file.", least=1)

    def line(self, nodes: Sequence[str]) -> str:
        return f"cut {show(self.bytes, 'size')} off the newest of {describe_patterns(self.files)} of {join(nodes)}"

    def order(self, paths: list[Path]) -> list[Path]:
        return sorted(paths, key=lambda path: path.stat().st_mtime_ns, reverse=True)

    def damage(self, path: Path) -> bool:
        if end := size_without_padding(path):
            os.truncate(path, max(0, end - int(self.bytes)))
        return end > 0
