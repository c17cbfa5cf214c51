from dataclasses import asdict, dataclass

from engine.collectors import Collector, NodeRecording, WatchedNode
from engine.collectors.shared import exit_rows
from engine.drivers import Life
from engine.drivers.local import exit_watch
from engine.formats.json_object import Json
from engine.runtime.clock import now_ns

MAX_EXITS = 1000  # recorded of one node, and as many of its workers
MAX_EXTRA_NOTES = 20  # about workers and short lives, which must leave room for the notes that set `running`


@dataclass(frozen=True)
class Exits(Collector):
    """When and how a node or one of its workers ended, and when the node was started again."""

    def poll(self, watched: WatchedNode) -> None:
        _record_exits(watched, last=False)

    def finish(self, watched: WatchedNode) -> None:
        _record_exits(watched, last=True)

    def summarize(self, recording: NodeRecording) -> list[Json]:
        return exit_rows.rows(recording)


def _record_exits(watched: WatchedNode, *, last: bool) -> None:
    memory = watched.memory
    if "watch" not in memory:
        memory.update(
            watch=exit_watch.ExitWatch(watched.node), recorded={False: 0, True: 0}, noted=set(), extra_notes=0
        )
    life, exits = memory["watch"].poll(watched.node, last=last)
    new: dict[str, Json] = {}
    for end in exits:
        new[end.life] = exit_rows.merge(new.get(end.life, {}), asdict(end))
        memory["recorded"][end.worker] += 1
        if memory["recorded"][end.worker] <= MAX_EXITS:
            facts = {key: getattr(end, key) for key in exit_rows.UNKNOWN}
            lived = None if end.started is None else (end.at - end.started) / 1e9
            watched.record({"exit": end.life, "lived": lived, **facts}, at=end.at)
    if life is not None and life.id != memory.get("life"):
        _record_life_change(watched, life, new.get(memory.get("life", "")))
    for id, row in new.items():
        is_recycled = row["worker"] and row["status"] == 0
        if not is_recycled and id not in memory["noted"] and memory["extra_notes"] < MAX_EXTRA_NOTES:
            memory["noted"].add(id)
            memory["extra_notes"] += 1
            subject = f"A worker of {watched.node.name}" if row["worker"] else watched.node.name
            watched.note(f"{subject} {exit_rows.describe_exit(row)}", at=row["at"])


def _record_life_change(watched: WatchedNode, life: Life, end: Json | None) -> None:
    """Records that the node started, restarted or ended. `end` is the exit of its previous process."""
    before, at = watched.memory.get("life"), now_ns() - int(life.age * 1e9)
    watched.memory["life"] = life.id
    watched.record({"life": life.id}, at=at)
    if before is None:
        return
    if end:
        watched.memory["noted"].add(before)
        what = exit_rows.describe_exit(end) + (" and restarted" if life.id else "")
    elif before:
        what = ("restarted" if life.id else "ended") + (f": {life.ended}" if life.ended else "")
    else:
        what = "started again"
    at = end["at"] if end and not life.id else at
    watched.note(f"{watched.node.name} {what}", at=at, running=bool(life.id))
