"""The processor time of a board on which nothing happens: `python -m bench.idle [SECONDS]`.

All processes of `make up` count, with its Redis. The bound is 1 % of a core. There is no peer.
"""

import sys
import tempfile
import time
from collections import Counter
from pathlib import Path

import psutil

from chaosboard import processes
from tests.support.board import Board

SETTLE = 25.0  # seconds after the start that are not measured
BOUND = 0.01


def spent(board: Board) -> Counter[str]:
    """Seconds of processor time so far, by part."""
    seconds: Counter[str] = Counter()
    for process in {psutil.Process(board.command.process.pid), *processes.marked(board.state)}:
        seconds[processes.part(process) or "supervisor"] += sum(process.cpu_times()[:4])
    return seconds


def main(seconds: float = 60.0) -> int:
    with tempfile.TemporaryDirectory(prefix="chaosboard-idle-") as folder:
        board = Board(Path(folder, "state"))
        try:
            time.sleep(SETTLE)
            before = spent(board)
            time.sleep(seconds)
            used = spent(board) - before
        finally:
            board.command.end()
    parts = ", ".join(f"{part} {own / seconds:.2%}" for part, own in used.most_common())
    print(f"idle: ours {used.total() / seconds:.2%} of a core, bound {BOUND:.0%} ({parts})")
    return int(used.total() / seconds > BOUND)


if __name__ == "__main__":
    sys.exit(main(*map(float, sys.argv[1:])))
