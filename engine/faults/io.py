import os
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

from engine import state
from engine.faults import Fault, FaultTrait, Part
from engine.formats import units
from engine.formats.text import join
from engine.host import actor, reserves
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Captured, Effect, Needs, ReadBack
from engine.target.capabilities import Host as IsHere

POLL_INTERVAL = 0.05  # seconds
BLOCK = 256 * 2**10  # bytes written before each fsync


@dataclass(frozen=True, kw_only=True)
class Io(Fault):
    """Put I/O load on a disk of the node's host."""

    title = "Disk load"
    traits = FaultTrait.SLOWS

    directory: str = param(help="Directory on the node's host to write to.")
    writers: int = param(1, help="Number of parallel writers.", least=1, most=64)
    rate: float | None = param(
        None, unit="size", help="Bytes per second of each writer. Default: unlimited.", least=BLOCK
    )
    file_size: float = param(
        64 * 2.0**20,
        unit="size",
        help="Maximum file size of each writer.",
        least=BLOCK,
    )

    breaks: ClassVar[Part] = "Disks and files"
    setup: ClassVar[float] = 30.0
    needs: ClassVar[Needs] = IsHere
    measures: ClassVar[str] = "bytes written"
    continuous: ClassVar[bool] = True
    ends_by_record: ClassVar[bool] = True

    def line(self, nodes: Sequence[str]) -> str:
        rate = "as fast as it can" if self.rate is None else f"at {units.show(self.rate, 'size')} a second"
        who = "one writer" if self.writers == 1 else f"{self.writers} writers"
        return f"keep the disk in {self.directory} on the host of {join(nodes)} busy: {who}, {rate}"

    def capture(self, driver: Any, node: Node) -> Captured:
        where = reserves.directory(self.directory)
        reserves.refuse_disk(where, self.file_size * self.writers)
        return {"directory": str(where)}

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        actor.start(mark)

    def act(self, driver: Any, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        where, mark = Path(captured["directory"]), os.environ[state.MARK]
        over = threading.Event()
        files = [
            os.open(where / f"{_file_prefix(mark)}{i}", os.O_WRONLY | os.O_CREAT, 0o600)
            for i in range(self.writers)
        ]
        try:
            at_work = [
                threading.Thread(target=self._write_until_stopped, args=(file, over), daemon=True)
                for file in files
            ]
            for writer in at_work:
                writer.start()
            actor.acting()
            while alive():
                time.sleep(POLL_INTERVAL)
        finally:
            over.set()
            _remove_files(where, mark)

    def _write_until_stopped(self, file: int, over: threading.Event) -> None:
        block = os.urandom(BLOCK)
        pause = BLOCK / self.rate if self.rate else 0.0
        at, due = 0, time.monotonic()
        while not over.is_set():
            try:
                os.pwrite(file, block, at)
                os.fsync(file)
            except OSError:
                over.wait(POLL_INTERVAL)  # the disk may be full, by another fault: try again
            at = 0 if at + 2 * BLOCK > self.file_size else at + BLOCK
            due = max(due + pause, time.monotonic() - 1.0)  # only the last second is made up for
            over.wait(max(0.0, due - time.monotonic()))

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        processes = actor.find_processes(mark)
        written = sum(process.io_counters().write_chars for process in processes) // BLOCK * BLOCK
        return Effect(bool(processes), f"wrote {reserves.about(written)}", written > 0)

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        actor.end(mark)
        _remove_files(Path(captured["directory"]), mark)

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        files = map(str, _files(Path(captured["directory"]), mark))
        if left := [*actor.describe_processes(mark), *files]:
            return ReadBack(False, f"the disk load is still running: {join(left)}")
        return ReadBack(True, "nothing writes any more, and its files are removed")


def _file_prefix(mark: str) -> str:
    return f"chaosboard-{mark}.io."


def _files(where: Path, mark: str) -> list[Path]:
    return sorted(where.glob(f"{_file_prefix(mark)}*"))


def _remove_files(where: Path, mark: str) -> None:
    for file in _files(where, mark):
        file.unlink(missing_ok=True)
