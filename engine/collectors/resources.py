import math
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import ClassVar

from engine.collectors import Collector, Entry, NodeRecording, WatchedNode
from engine.drivers.resources import Meter, Sample
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.target import Node

_RETRY = 3.0  # seconds until a node on another host is asked again after an error
_STAGE = 2 * 2**20  # bytes of the recording after which samples are taken half as often
_STAGES = 7  # the recording ends after these, below its limit


@dataclass(frozen=True)
class Resources(Collector):
    """The CPU, memory and restarts of each node, with its child processes."""

    interval: ClassVar[float] = 1.0

    def poll(self, watched: WatchedNode) -> None:
        if "state" not in watched.memory:
            watched.memory["state"] = _State(Meter(watched.check_access), watched.node, watched.room())
        state: _State = watched.memory["state"]
        used = state.room - watched.room() if math.isfinite(state.room) else 0
        stage, began = int(used // _STAGE), time.monotonic()
        if began < state.due or stage >= _STAGES:
            return
        if state.node != watched.node:  # a selector has found a replacement
            state.node = watched.node
            state.meter.forget_source()
        sample, pause = None, _RETRY if watched.node.control in ("ssh", "agent") else 0.0
        with suppress(EngineError):
            sample, pause = state.meter.sample(watched.node), state.meter.pause
        state.due = began + max(pause, self.interval * 2**stage) - self.interval / 2
        if sample or state.had_sample:  # one empty entry ends the line in the chart
            watched.record(_sample_as_json(sample or Sample()))
        state.had_sample = sample is not None

    def finish(self, watched: WatchedNode) -> None:
        """Takes no further sample, since the last poll is recent enough."""

    def summarize(self, recording: NodeRecording) -> list[Json]:
        if not (entries := recording.entries):
            return []
        start = min((fault["injected_at"] for fault in recording.faults), default=0.0)
        early = [entry for entry in entries if 0 <= entry.at < start]
        late = [entry for entry in entries if entry.at >= start]
        return [
            {
                "cpu_before": _highest(early, "cpu"),
                "cpu_peak": _highest(late, "cpu"),
                "memory_before": _highest(early, "memory"),
                "memory_peak": _highest(late, "memory"),
                "restarts": sum(entry.data.get("restarts", 0) for entry in entries),
            }
        ]


@dataclass
class _State:
    meter: Meter
    node: Node
    room: float  # of the recording at the first poll
    due: float = 0.0  # monotonic seconds
    had_sample: bool = False


def _sample_as_json(sample: Sample) -> Json:
    known = {name: value for name, value in sample._asdict().items() if value is not None}
    return {name: value for name, value in known.items() if value or name != "restarts"}


def _highest(entries: Sequence[Entry], name: str) -> float | None:
    return max((entry.data[name] for entry in entries if name in entry.data), default=None)
