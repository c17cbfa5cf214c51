import threading
import time
from concurrent.futures import Future, wait
from dataclasses import dataclass
from functools import cached_property
from typing import ClassVar

from engine.collectors import Collector, NodeRecording, WatchedNode
from engine.collectors.shared import code_lines
from engine.collectors.stacks.hang import Hang
from engine.collectors.stacks.sampling import APPLICATIONS, Sample, Sampler, programs_of
from engine.errors import Refused
from engine.formats import stack_traces
from engine.formats.json_object import Json
from engine.target import WORKER

# Seconds after the injection. Two samples fit into a fault of 10 s on a busy host; gunicorn kills a stuck worker after 30.
DURING = (5.0, 6.5, 8.0, 16.0, 24.0)
AFTER = (1.0, 3.0, 8.0)  # seconds after the rollback
LAST_SAMPLE = 1.5  # seconds that the end of a run waits for all nodes together
FIRST_COMPARISON = 20.0  # further seconds while a hang has no sample after its rollback, as on a busy host
MAX_NODES = 5  # of one service
MAX_FAULTS = 16  # of one run
MAX_ROWS = 6  # of one node and fault
MAX_TEXT = 12_000  # characters
_sampling = threading.Semaphore(2)  # bounds the load on the host


@dataclass(frozen=True)
class Stacks(Collector):
    """Where the threads of an application waited while a fault left its calls unanswered."""

    _extra_time: ClassVar[float] = FIRST_COMPARISON

    def poll(self, watched: WatchedNode) -> None:
        if "watch" not in watched.memory and _should_sample(watched):
            if watched.target.depends_on and not watched.memory:  # they tell a stock server, under any fault
                watched.memory["programs"] = programs_of(watched.node, watched.check_access)
            if watched.waits_on or _is_worker(watched):
                watched.memory["watch"] = _Watch(watched)
        if watch := watched.memory.get("watch"):
            watch.poll()

    def finish(self, watched: WatchedNode) -> None:
        if programs := watched.memory.get("programs"):
            watched.record({"programs": [*map(watched.mask, programs)]})
        if watch := watched.memory.get("watch"):
            watch.finish(self._deadline)

    @cached_property
    def _deadline(self) -> float:
        return time.monotonic() + LAST_SAMPLE

    def summarize(self, recording: NodeRecording) -> list[Json]:
        return [{**entry.data, "at": entry.at} for entry in recording.entries]


def _should_sample(watched: WatchedNode) -> bool:
    """Returns whether to read this node's stacks. A TCP service that calls no other is most likely a store."""
    service = watched.target
    is_application = service.kind in APPLICATIONS and (service.kind != "tcp" or bool(service.depends_on))
    return is_application and service.logs is not False and watched.node in service.nodes[:MAX_NODES]


def _is_worker(watched: WatchedNode) -> bool:
    """Returns whether the node is a worker with dependencies, whose only call may hang before a fault is known."""
    return watched.target.kind == WORKER and bool(watched.target.depends_on)


class _Watch:
    """Samples one node in the background, so that a process that does not answer can't hold up the run's end."""

    def __init__(self, watched: WatchedNode) -> None:
        self._watched = watched
        self._sampler = Sampler()
        watched.cleanup.callback(self._sampler.close)
        self._hangs: dict[str, Hang] = {}
        self._pending: Future[Sample] | None = None
        self._wanted_by: dict[str, list[Sample]] = {}  # by fault, the list that gets the pending sample

    def poll(self) -> None:
        self._collect_sample(0.0)
        now, due = time.monotonic(), {}
        for fault in self._watched.waits_on:
            if len(self._hangs) < MAX_FAULTS:
                self._hangs.setdefault(fault, Hang(now))
        for fault, hang in list(self._hangs.items()):
            if fault in self._watched.waits_on:
                if _is_due(DURING, hang.during, now - hang.began):
                    due[fault] = hang.during
            elif not hang.during:
                del self._hangs[fault]
            elif self._watched.faults or hang.ended is None:
                hang.ended = now
            elif _is_due(AFTER, hang.after, now - hang.ended) and hang.waiting_stacks():
                due[fault] = hang.after
        if (
            self._watched.waits_on
            or _is_worker(self._watched)
            or any(map(_needs_more_samples, self._hangs.values()))
        ):
            self._sampler.prepare(self._watched.node, self._watched.check_access)
        self._start_sample(due)

    def finish(self, deadline: float) -> None:
        self._collect_sample(self._extend_deadline(deadline))
        if time.monotonic() < self._extend_deadline(deadline):
            self._start_sample(
                {fault: hang.after for fault, hang in self._hangs.items() if hang.waiting_stacks()}
            )
            self._collect_sample(self._extend_deadline(deadline))
        watched = self._watched
        for fault, hang in self._hangs.items():
            rows = hang.rows()[:MAX_ROWS]
            programs = {watched.mask(name) for sample in hang.during for name in sample.programs}
            common = {"fault": fault, "programs": sorted(programs)}
            for at, row in rows:
                masked = {key: watched.mask(row[key])[:MAX_TEXT] for key in ("text", "root")}
                trace = stack_traces.read_stack(row["text"], row["root"], row["own"]) if row["new"] else None
                code = code_lines.read_code_around(trace, self._sampler.sources, watched.mask)
                watched.record(
                    {**common, **row, **masked, **code, "own": [*map(watched.mask, row["own"])]}, at=at
                )
            if hang.during and not any(row["new"] for _, row in rows):
                why = hang.why_nothing_is_new()
                missing = watched.mask(f"No stack of {watched.node.name}: {why}")
                native = {"native": True} if hang.during[-1].is_native else {}
                watched.record(
                    {**common, **native, "missing": missing, "why": watched.mask(why)}, at=hang.during[-1].at
                )

    def _extend_deadline(self, deadline: float) -> float:
        """Extends the deadline while a hang lacks a sample after its rollback, without which no stack is blamed."""
        is_needed = any(hang.lacks_comparison for hang in self._hangs.values())
        return deadline + FIRST_COMPARISON if is_needed else deadline

    def _start_sample(self, wanted_by: dict[str, list[Sample]]) -> None:
        if wanted_by and not self._pending:
            self._pending, self._wanted_by = Future(), wanted_by
            threading.Thread(target=self._sample, args=[self._pending], name="stacks", daemon=True).start()

    def _sample(self, result: Future[Sample]) -> None:
        try:
            self._watched.check_access()
            with _sampling:
                result.set_result(self._sampler.take(self._watched.node))
        except Refused as error:
            result.set_result(Sample(missing=str(error)))
        except Exception as error:  # the collector's own thread reports it
            result.set_exception(error)

    def _collect_sample(self, deadline: float) -> None:
        """Waits for the pending sample and keeps it, unless its fault ended or another began meanwhile."""
        if self._pending and wait([self._pending], max(0.0, deadline - time.monotonic())).done:
            sample, self._pending = self._pending.result(), None
            for fault, samples in self._wanted_by.items():
                is_comparison = fault in self._hangs and samples is self._hangs[fault].after
                if not self._watched.faults if is_comparison else fault in self._watched.waits_on:
                    samples.append(sample)


def _needs_more_samples(hang: Hang) -> bool:
    return len(hang.after) < len(AFTER) and bool(hang.waiting_stacks())


def _is_due(times: tuple[float, ...], samples: list[Sample], elapsed: float) -> bool:
    return len(samples) < len(times) and elapsed >= times[len(samples)]
