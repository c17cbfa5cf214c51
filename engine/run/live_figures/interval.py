"""The figures of one interval of a run: shares, latencies, errors by name.

Ten intervals a second go to every open page, so their data is kept small.
"""

import math
import re
from collections import Counter
from collections.abc import Sequence
from typing import TypedDict

import numpy as np
import numpy.typing as npt

from engine.experiment.tolerance import Tolerance
from engine.judge.availability.readings import readings, timed_out
from engine.judge.availability.recovery import in_time, measures
from engine.judge.availability.workload_flow import without_refusals
from engine.records.events import NodeInterval, OperationsInterval, ProbeInterval, WritesInterval
from engine.records.samples import WRITE, Outcome, Samples, Status

FIRST_BUCKET_END = 1e5  # ns, where the first bucket of the heat map ends
BUCKETS = 24  # four for each tenfold: from 0.1 ms to 56 s; the last also holds everything slower
MAX_ERRORS = 6  # errors that an interval names; the others are counted together
MAX_NAME_LENGTH = 60  # characters of the name of an error
OTHER = "other"
MAX_SERVERS = 24  # behind a balancer that an interval names
_ADDRESS = re.compile(r"\[?[0-9a-fA-F:.]*[0-9a-fA-F]\]?:\d{2,5}|\b\d{1,3}(\.\d{1,3}){3}\b")
_NUMBER = re.compile(r"\b\d{4,}\b|0x[0-9a-f]+")


class LagLine(TypedDict):
    """How far a node was behind its leader, as `engine.run.watchers.leader_watch` writes it."""

    time: int  # monotonic ns
    node: str
    lag: int  # bytes


def probe_figures(
    samples: Samples, i: int, joins: str, tolerance: Tolerance, timeout: float = math.inf
) -> ProbeInterval:
    """Returns the figures of probe `i` from the samples of the interval, with times in seconds."""
    service = readings(samples, i, joins)
    values, good = measures(service), in_time(service, tolerance).good
    figures: ProbeInterval = {
        "good": int(good.sum()),
        "total": len(good),
        "p50": values["p50"],
        "p99": values["p99"],
        "max": values["max"],
    }
    if len(waited := (service.completed - service.scheduled)[~service.good]):
        figures["failed_after"] = round(int(waited.max()) / 1e9, 3)
    if unanswered := len(timed_out(samples, i, joins, timeout)):
        figures["timed_out"] = unanswered
    return figures


def node_figures(samples: Samples, i: int) -> NodeInterval:
    """Counts how node `i` answered the first probe in the interval.

    `there` counts good answers and those of a standby; `bad` counts answers that were not good.
    """
    answers = samples[(samples["node"] == i) & (samples["probe"] == 0)]
    good, standby, bad = (
        int((answers["status"] == status).sum()) for status in (Status.OK, Status.STANDBY, Status.BAD)
    )
    return {"good": good, "there": good + standby, "bad": bad, "total": len(answers)}


def operation_figures(ended: Samples, nodes: Sequence[str], texts: Sequence[str] = ()) -> OperationsInterval:
    """Returns the counts and the latencies in seconds of the operations that ended in the interval.

    `shares` says how many operations each node was sent, where that is known. `texts` are those of the errors.
    """
    ok = ended[ended["status"] == Outcome.OK]
    p50, p99 = np.percentile(ok["latency"], [50, 99]) / 1e9 if len(ok) else (None, None)
    sent = np.bincount(ended["probe"], minlength=len(nodes) + 1)
    shares = {name: int(sent[i]) for i, name in enumerate(nodes, 1) if sent[i]}
    figures: OperationsInterval = {
        "ok": len(ok),
        "fail": int((ended["status"] == Outcome.FAIL).sum()),
        "info": int((ended["status"] == Outcome.INFO).sum()),
        "p50": None if p50 is None else round(float(p50), 6),
        "p99": None if p99 is None else round(float(p99), 6),
    }
    if len(writes := without_refusals(ended[ended["node"] & WRITE > 0], texts)):
        figures["writes"] = _write_figures(writes)
    return {**figures, "shares": shares} if shares else figures


def _write_figures(writes: Samples) -> WritesInterval:
    latencies = {}
    for outcome in Outcome:
        if len(own := writes["latency"][writes["status"] == outcome]):
            latencies[outcome.name.lower()] = [round(int(ns) / 1e9, 5) for ns in sorted({own[0], own.max()})]
    return {"ok": int((writes["status"] == Outcome.OK).sum()), "latencies": latencies}


def heat_map_counts(latencies: npt.NDArray[np.int64]) -> list[int]:
    """Returns latencies in ns as [bucket, count, bucket, count, …]. Bucket b ends at 0.1 ms * 10^(b/4)."""
    if not len(latencies):
        return []
    place = np.ceil(np.log10(np.maximum(latencies, 1) / FIRST_BUCKET_END) * 4 - 1e-9)
    counts = np.bincount(np.clip(place, 0, BUCKETS - 1).astype(int))
    return [int(value) for b in np.flatnonzero(counts) for value in (b, counts[b])]


def count_errors(parts: Sequence[tuple[Samples, Sequence[str]]]) -> dict[str, int]:
    """Returns how often each error occurred. `parts` are failed samples, each with its table of texts."""
    counts: Counter[str] = Counter()
    for bad, texts in parts:
        for number, times in enumerate(np.bincount(bad["error"]).tolist()):
            if times:
                counts[error_name(texts[number] if number < len(texts) else "")] += times
    frequent = dict(counts.most_common(MAX_ERRORS))
    rest = counts.total() - sum(frequent.values())
    return {**frequent, OTHER: frequent.get(OTHER, 0) + rest} if rest else frequent


def count_answers_by_server(good: Samples, texts: Sequence[str]) -> dict[str, int]:
    """Returns how many of a balancer's answers came from each of its most used servers."""
    numbers = np.bincount(good["error"]).tolist()
    counts = Counter({texts[n]: times for n, times in enumerate(numbers) if n and times and n < len(texts)})
    return dict(counts.most_common(MAX_SERVERS))


def error_name(text: str) -> str:
    """Returns the text of an error without addresses and numbers, which differ between nodes and over time."""
    short = _NUMBER.sub("#", _ADDRESS.sub("…", text)).strip() or "no reason was given"
    return short if len(short) <= MAX_NAME_LENGTH else f"{short[: MAX_NAME_LENGTH - 1]}…"


def latest_lags(lines: Sequence[LagLine], end: int) -> dict[str, int]:
    """Returns the last known lag of each node before `end`, in bytes."""
    return {line["node"]: line["lag"] for line in lines if line["time"] < end}
