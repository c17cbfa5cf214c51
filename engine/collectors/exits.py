from dataclasses import dataclass
from itertools import pairwise

from engine import drivers
from engine.clock import now_ns
from engine.collectors import Collector, NodeRecording, WatchedNode
from engine.json_object import Json


@dataclass(frozen=True)
class Exits(Collector):
    """When a node ended (`at`), and when it was started again (`back_at`). Exits that a fault caused count too."""

    def poll(self, watched: WatchedNode) -> None:
        before, driver = watched.memory.get("life"), drivers.control(watched.node)
        life = driver.life(watched.node, before or "") if driver else None
        if life is None or life.id == before:
            return
        watched.memory["life"] = life.id
        at = now_ns() - int(life.age * 1e9)
        watched.record({"life": life.id}, at=at)
        if before is not None:
            what = "ended" if not life.id else "restarted" if before else "started again"
            how = f": {life.ended}" if life.ended else ""
            watched.note(f"{watched.node.name} {what}{how}", at=at, running=bool(life.id))

    def summarize(self, recording: NodeRecording) -> list[Json]:
        rows = []
        for i, (before, after) in enumerate(pairwise(recording.entries), 1):
            back = next((entry for entry in recording.entries[i : i + 2] if entry.data["life"]), None)
            # A process that only closed its port for a while comes back with the same life.
            if not before.data["life"] or (back and back.data == before.data):
                continue
            at = min(after.at, back.at) if back else after.at  # the successor may be older than the poll
            if at >= 0:
                rows.append({"at": at, "back_at": back.at if back else None})
        return rows
