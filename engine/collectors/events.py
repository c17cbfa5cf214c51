import time
from collections.abc import Sequence
from dataclasses import dataclass

from engine import drivers
from engine.collectors import Collector, NodeRecording, WatchedNode
from engine.drivers.kubernetes.driver import Kubernetes
from engine.errors import Refused
from engine.formats.json_object import Json
from engine.formats.text import shorten
from engine.runtime.clock import NS, now_ns
from engine.target import Target

MAX_EVENTS = 200  # of one node
MAX_TEXT = 1000  # characters
NOTED = ("Killing", "BackOff", "Evicted", "Preempted", "FailedScheduling")  # in the run's event log
QUOTING = (
    "Unhealthy",
    "ProbeWarning",
    "FailedPostStartHook",
    "FailedPreStopHook",
)  # the output follows a colon


@dataclass(frozen=True)
class Events(Collector):
    """The Kubernetes events of a pod, such as a failed probe, and the liveness probe of its container."""

    interval = 1.0

    @classmethod
    def applies(cls, services: Sequence[Target], others: Sequence[Target]) -> bool:
        return any(node.control == "kubernetes" for service in services for node in service.nodes)

    def poll(self, watched: WatchedNode) -> None:
        if not isinstance(driver := drivers.control(watched.node), Kubernetes):
            return
        memory = watched.memory
        if "polled" not in memory:
            watched.record({"liveness": driver.liveness_probe(watched.node)})
        before, memory["polled"] = memory.get("polled", 0), now_ns()
        if not memory.get("is_refused"):
            _record_new_events(watched, driver, before)

    def summarize(self, recording: NodeRecording) -> list[Json]:
        return [{**data, "at": at} for at, data in recording.entries if at >= 0 or "reason" not in data]


def _record_new_events(watched: WatchedNode, driver: Kubernetes, last_poll: int) -> None:
    memory = watched.memory
    try:
        watched.check_access()
        events = driver.events(watched.node)
    except Refused as error:
        memory["is_refused"] = True
        watched.record({"missing": str(error)})
        return
    is_first, counts = "counts" not in memory, memory.setdefault("counts", {})
    for event in sorted(events, key=lambda event: event.last):
        new, counts[event.id] = event.times - counts.get(event.id, 0), event.times
        if is_first or new <= 0 or memory.get("recorded", 0) >= MAX_EVENTS:
            continue
        memory["recorded"] = memory.get("recorded", 0) + 1
        # The end of the event's second never precedes its cause. The polls bound a clock that is wrong.
        at = min(max(now_ns() - int((time.time() - event.last - 1) * NS), last_poll), now_ns())
        is_withheld = event.reason in QUOTING and not watched.node.quotable
        message = event.message.partition(":")[0] if is_withheld else event.message
        text = shorten(watched.mask(message), MAX_TEXT)
        watched.record({"reason": event.reason, "text": text, "count": new}, at=at)
        if event.reason in NOTED and not text.startswith("Stopping container"):
            watched.note(f"{watched.node.name}: {text}", at=at)
