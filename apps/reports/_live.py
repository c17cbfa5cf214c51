"""The parts of the live page that the server computes, from the events so far."""

from math import inf
from typing import NamedTuple

from apps.runs.models import Run
from engine.formats.json_object import Json
from engine.judge.clusters.timeline import result_so_far
from engine.judge.recording import faults_of
from engine.judge.result import LeaderView, Result
from engine.judge.users import Tile, live_cluster_tiles, live_tiles, user_probes, with_pending_lock
from engine.records.events import Event, Interval


class SoFar(NamedTuple):
    result: Result
    intervals: list[Interval]
    tiles: dict[str, Tile]


def compute_live_result(run: Run, summary: Json) -> SoFar:
    """Computes an active run's result and tiles from its events up to the analysis. `summary` is the first."""
    stored = run.events.filter(kind__in=("fault", "leader", "phase", "violation")).order_by("n")
    events = [Event(row.n, row.at, row.kind, row.data) for row in stored]
    end = next((event.at for event in events if event.data.get("phase") == "judging"), inf)
    views = [
        LeaderView.from_dict({**e.data, "at": e.at}) for e in events if e.kind == "leader" and e.at < end
    ]
    faults, intervals = faults_of(events), []
    if faults or views or summary.get("workload"):
        rows = run.events.filter(kind="interval").order_by("n").values_list("data", flat=True)
        intervals = [interval for interval in rows if interval["t"] < end]
    result = result_so_far(summary, faults, views, intervals)
    if result.timeline and user_probes(summary).source == "target":
        has_violation = any(event.kind == "violation" for event in events)
        tiles = live_cluster_tiles(result, intervals, has_violation=has_violation)
    else:
        tiles = live_tiles(summary, faults, intervals)
    return SoFar(result, intervals, with_pending_lock(tiles, summary))
