import contextlib
import mmap
import os
import re
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

import psutil

from engine import state
from engine.faults import Fault, FaultTrait, Part, Wording
from engine.faults.shared.container import WITHIN, container_groups
from engine.formats import units
from engine.formats.text import join
from engine.host import actor, reserves
from engine.host.control_groups import cgroups
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Captured, Contained, Effect, Either, Needs, ReadBack
from engine.target.capabilities import Host as IsHere

POLL_INTERVAL = 0.05  # seconds
TOUCH_INTERVAL = 1.0  # seconds; every page is touched so often that none is swapped out
CHUNK = 16 * 2**20  # bytes taken or given back at once
MIN_ROOM = 4 * CHUNK  # bytes that must be free beyond the reserve before more is taken
MIN_CHUNK = 2**20  # bytes that must be spare in a container before more is taken
SLACK = 2 * 2**20  # bytes of its reserve that a container may use before memory is given back
OVERHEAD = 64 * 2**20  # bytes for the process itself, without page tables
ACTS_AFTER = 5.0  # seconds until the fault counts as active, even if not all memory is taken yet


@dataclass(frozen=True)
class Memory(Fault):
    """Use up memory on the node's host, within a safe limit. In a container, the container's limit applies.

    It leaves 10% of the host's memory free, and at least 256 MiB. In a container, it leaves 5% of the limit.
    """

    title = "Memory pressure"
    wording = Wording(of_nodes="short of memory")
    traits = FaultTrait.EXHAUSTS_MEMORY

    size: float | None = param(None, unit="size", help="Amount of memory to use up.", least=2**20)
    share: float | None = param(
        None,
        unit="share",
        help="Share of the available memory. Default: half.",
        least=0.01,
        most=1.0,
    )

    breaks: ClassVar[Part] = "Resources"
    setup: ClassVar[float] = 30.0
    needs: ClassVar[Needs] = Either((IsHere, Contained))
    measures: ClassVar[str] = "memory taken"
    continuous: ClassVar[bool] = True
    ends_by_record: ClassVar[bool] = True

    def __post_init__(self) -> None:
        if self.size is not None and self.share is not None:
            raise ValueError("Set either `size` or `share`, not both.")

    def line(self, nodes: Sequence[str]) -> str:
        if self.size is not None:
            return f"take {units.show(self.size, 'size')} of memory on the host of {join(nodes)}"
        share = units.show(self.share or 0.5, "share")
        return f"take {share} of the available memory on the host of {join(nodes)}"

    def capture_beside(
        self, driver: Any, node: Node, peers: Sequence[Node], others: Sequence[tuple[str, Captured]]
    ) -> Captured:
        """Records how many bytes to take. Raises Refused if the host would have too little left."""
        promised = float(sum(captured.get("size", 0) for state, captured in others if state == "injecting"))
        groups = container_groups(driver, node)
        on_host = reserves.memory_available(whole_host=bool(groups))
        available = max(0.0, min(on_host - promised, reserves.container_spare(groups)))
        size = int(self.size or (self.share or 0.5) * available)
        reserves.refuse_memory(size, promised, whole_host=bool(groups))
        return {"size": size, "groups": groups}

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> str | None:
        reserves.refuse_memory(captured["size"], whole_host=bool(captured["groups"]))
        actor.start(mark)
        return WITHIN if captured["groups"] else None

    def act(self, driver: Any, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        size = captured["size"]
        if captured["groups"]:
            cgroups.join(captured["groups"])
            _Hoard(size, captured["groups"]).keep(alive)
            return
        with cgroups.limit_own_memory(os.environ[state.MARK], size + size // 256 + OVERHEAD):
            _Hoard(size).keep(alive)

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        processes, size = actor.find_processes(mark), captured["size"]
        held = min(size, sum(map(_held_bytes, processes)))
        return Effect(bool(processes), f"took {reserves.part_of(held, size)}", held > size / 2)

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        actor.end(mark)
        cgroups.remove(mark)

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        if left := [*actor.describe_processes(mark), *cgroups.remaining_groups(mark)]:
            return ReadBack(False, f"the process that holds the memory is still running: {join(left)}")
        return ReadBack(True, "the memory is released")


class _Hoard:
    """Memory held in chunks, which are given back one by one where the host or the container needs them."""

    def __init__(self, size: int, groups: Sequence[str] = ()) -> None:
        self.size = size
        self.groups = groups
        self.chunks = list[mmap.mmap]()
        self.kept = reserves.memory_reserve()

    def keep(self, alive: Callable[[], bool]) -> None:
        """Takes the memory and keeps it resident while `alive()`."""
        began, touched, acting = time.monotonic(), time.monotonic(), False
        while alive():
            whole = not self._adapt()
            now = time.monotonic()
            if not acting and (whole or now - began > ACTS_AFTER):
                actor.acting()
                acting = True
            if now - touched > TOUCH_INTERVAL:
                for chunk in self.chunks:
                    _touch(chunk)
                touched = time.monotonic()
            if whole:
                time.sleep(POLL_INTERVAL)

    def _adapt(self) -> bool:
        """Frees memory that others need, or takes another chunk. Returns whether it took one."""
        on_host = reserves.memory_available(whole_host=bool(self.groups)) - self.kept
        in_container = reserves.container_spare(self.groups)
        lacking = -min(on_host, in_container + SLACK)
        while self.chunks and lacking > 0:
            lacking -= len(self.chunks[-1])
            self.chunks.pop().close()
        missing = self.size - sum(map(len, self.chunks))
        if missing <= 0 or on_host < MIN_ROOM or in_container < MIN_CHUNK:
            return False
        self.chunks.append(mmap.mmap(-1, int(min(CHUNK, missing, in_container))))
        with contextlib.suppress(OSError, AttributeError):
            self.chunks[-1].madvise(mmap.MADV_HUGEPAGE)
        _touch(self.chunks[-1])
        return True


def _held_bytes(process: psutil.Process) -> int:
    """Returns the resident bytes of the process's chunks, which Linux counts as shared memory."""
    if sys.platform != "linux":
        return int(process.memory_info().rss)
    found = re.search(r"^RssShmem:\s+(\d+) kB", Path(f"/proc/{process.pid}/status").read_text(), re.MULTILINE)
    return int(found[1]) * 1024 if found else 0


def _touch(chunk: mmap.mmap) -> None:
    """Writes to every page of the chunk, so that it stays in RAM."""
    pages = len(range(0, len(chunk), mmap.PAGESIZE))
    chunk[:: mmap.PAGESIZE] = bytes([int(time.monotonic()) % 255 + 1]) * pages
