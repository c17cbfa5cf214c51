import filecmp
import os
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

from engine import state
from engine.errors import Refused
from engine.faults import DataWarning, Fault, Part, Wording
from engine.faults.links.open_connections import NOTHING_TO_HIT
from engine.formats.text import count, join
from engine.host import actor
from engine.host.actors import actor_notes, failed_writes
from engine.host.watchdog import Watchdog
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Captured, Contained, Effect, Either, Needs, Process, ReadBack

POLL_INTERVAL = 0.1  # seconds
MAX_HANG = 5  # seconds after which the kernel kills a tracer that stands still, and so frees the node


@dataclass(frozen=True)
class FailWrites(Fault):
    """Fail each write of the node that would make a file grow, with "No space left on device".

    The node keeps running, and the disk is not filled. Logs, mapped files and io_uring are not hit. A weak program may
    destroy its own files, so chaosboard copies a file before it is emptied or replaced, and the rollback names the copies.
    Beyond 256 MiB of copies, that call fails too. A file that the node deletes gets no copy.
    """

    title = "No space left"
    wording = Wording(of_nodes="out of disk space")
    data_warning = DataWarning(
        "fails the disk writes of",
        "A service that handles write errors badly may corrupt its files. "
        "The folder `copies` of the state directory keeps those that it empties.",
        "fails the disk writes",
    )

    directories: list[str] = param(
        [], unit="paths", help="Affect only files in these directories. Default: all."
    )
    may_miss: bool = param(False, help="Count the fault as tested even if it finds nothing to hit.")

    asks: ClassVar[str] = "disk-full"
    breaks: ClassVar[Part] = "Disks and files"
    needs: ClassVar[Needs] = Either((Process, Contained))
    measures: ClassVar[str] = "writes failed"
    continuous: ClassVar[bool] = True
    ends_by_record: ClassVar[bool] = True
    setup: ClassVar[float] = 30.0

    def __post_init__(self) -> None:
        if relative := [each for each in self.directories if not each.startswith("/")]:
            raise ValueError(f"directories: {relative[0]!r} is not an absolute path.")

    @classmethod
    def why_not_here(cls) -> str:
        return failed_writes.why_not_here()

    def line(self, nodes: Sequence[str]) -> str:
        where = f" in {join(self.directories)}" if self.directories else ""
        return f"fail the disk writes of {join(nodes)}{where}"

    def capture(self, driver: Any, node: Node) -> Captured:
        captured = dict(driver.capture(node))
        if tracer := failed_writes.tracer_of(driver.family(captured)[0]["pid"]):
            raise Refused(
                f"Can't fail the writes of {node.name}: pid {tracer} is already tracing it.",
                "Detach that debugger.",
            )
        return captured

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        actor.start(mark)

    def act(self, driver: Any, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        """Traces the node's processes and fails their writes, while `alive()`."""
        mark, watchdog, writing = os.environ[state.MARK], Watchdog(), threading.Lock()

        def save_counts() -> None:
            with writing:
                actor_notes.write(
                    mark, {"failed": tracer.failed, "folders": [*tracer.folders], "kept": tracer.kept}
                )

        def report_until_end() -> None:
            while alive():
                watchdog.feed(MAX_HANG)
                save_counts()
                time.sleep(POLL_INTERVAL)  # between two checks of the lease; the main thread traces
            os._exit(0)

        def announce_when_active() -> None:
            while tracer.spares_rewrites():
                time.sleep(POLL_INTERVAL)
            actor.acting()

        tracer = failed_writes.Tracer(self.directories, _copies_folder(mark), save_counts)
        (reporting := threading.Thread(target=report_until_end, daemon=True)).start()
        tracer.attach([process["pid"] for process in driver.family(captured)])
        threading.Thread(target=announce_when_active, daemon=True).start()
        tracer.run()
        reporting.join()

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        holds, notes = bool(actor.describe_processes(mark)), actor_notes.read(mark)
        if not notes.get("failed"):
            return Effect(holds, NOTHING_TO_HIT) if self.may_miss else Effect.counted(holds, 0, "write")
        return Effect(holds, f"failed {count(notes['failed'], 'write')} in {join(notes['folders'])}")

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        """Ends the tracing, and deletes the safety copies of files that are unchanged."""
        actor.end(mark)
        for original, copy in actor_notes.read(mark).get("kept", {}).items():
            with suppress(OSError):  # the copy of a file that is gone stays
                if filecmp.cmp(original, copy, shallow=False):
                    os.unlink(copy)
        with suppress(OSError):  # it has copies, or never had any
            _copies_folder(mark).rmdir()
        actor_notes.forget(mark)

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        if left := actor.describe_processes(mark):
            return ReadBack(False, f"{join(left)} still traces {node.name}")
        changed = (
            f"; {_copies_folder(mark)} has copies of files that it has emptied or replaced"
            * _copies_folder(mark).exists()
        )
        return ReadBack(True, f"{node.name} can write again{changed}")


def _copies_folder(mark: str) -> Path:
    return state.root() / "copies" / mark
