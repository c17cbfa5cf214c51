"""Turns the checks of single nodes, and the operations of a workload, into readings."""

import math
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from engine.history import History
from engine.history.columns import NEVER
from engine.records.samples import AT_ENTRY, Outcome, Samples, Status

Integers = NDArray[np.int64]
Flags = NDArray[np.bool_]


class Answers(NamedTuple):
    """The good answers of all nodes, by scheduled time; latencies in ns."""

    scheduled: Integers
    latency: Integers


class Readings(NamedTuple):
    """Readings of a service, one for each scheduled time, in order.

    `answers` are those that the readings were joined from; None where each reading is one answer.
    """

    scheduled: Integers
    completed: Integers
    good: Flags
    answers: Answers | None = None

    def good_answers(self) -> Answers:
        if self.answers is not None:
            return self.answers
        return Answers(self.scheduled[self.good], (self.completed - self.scheduled)[self.good])

    def where(self, chosen: Flags) -> "Readings":
        """Returns the chosen readings with their answers."""
        answers, scheduled = self.answers, self.scheduled[chosen]
        if answers is not None:
            bounds = (scheduled[0], scheduled[-1] + 1) if len(scheduled) else (0, 0)
            near = slice(*np.searchsorted(answers.scheduled, bounds))
            kept = chosen[np.searchsorted(self.scheduled, answers.scheduled[near])]
            answers = Answers(answers.scheduled[near][kept], answers.latency[near][kept])
        return Readings(scheduled, self.completed[chosen], self.good[chosen], answers)


def readings(samples: Samples, probe: int = 0, mode: str = "any") -> Readings:
    """Joins the nodes' samples of one probe into one reading for each scheduled time.

    With `any`, one good node is enough and the earliest good answer counts; a reading is bad when the last
    node has answered badly. With `all`, the latest good answer counts; a reading is bad when the first node
    answers badly.
    With `entry`, only the checks of the entry address count.
    """
    samples = deciding_samples(samples, probe, mode)
    scheduled, row, count = np.unique(samples["scheduled"], return_inverse=True, return_counts=True)
    completed = samples["scheduled"] + samples["latency"]
    good = samples["status"] == Status.OK
    size = len(scheduled)
    goods = np.bincount(row[good], minlength=size)
    decides_early = ~good if mode == "all" else good  # such a sample settles its reading at once
    early, late = np.full(size, np.iinfo(np.int64).max), np.zeros(size, np.int64)
    np.minimum.at(early, row[decides_early], completed[decides_early])
    np.maximum.at(late, row, completed)
    settled = early < np.iinfo(np.int64).max
    answered = samples[good][np.argsort(row[good], kind="stable")]
    return Readings(
        scheduled,
        np.where(settled, early, late),
        goods == count if mode == "all" else goods > 0,
        Answers(answered["scheduled"], answered["latency"]),
    )


def deciding_samples(samples: Samples, probe: int, mode: str) -> Samples:
    """Returns the samples of one probe that its readings are made of."""
    own: Samples = samples[samples["probe"] == probe]
    return own[own["node"] == AT_ENTRY] if mode == "entry" else own


def timed_out(samples: Samples, probe: int = 0, mode: str = "any", timeout: float = math.inf) -> Integers:
    """Returns the scheduled times of the bad readings that ended because chaosboard stopped waiting.

    A connection that failed only after `timeout` seconds was neither refused nor reset: it never came about.
    """
    own = deciding_samples(samples, probe, mode)
    never_connected = (own["status"] == Status.CONNECTION) & (own["latency"] / 1e9 >= timeout)
    late = own[np.isin(own["status"], (Status.TIMEOUT, Status.OVERLOAD)) | never_connected]
    if not len(late):
        return np.zeros(0, np.int64)
    joined = readings(samples, probe, mode)
    row = np.searchsorted(joined.scheduled, late["scheduled"])
    settles = ~joined.good[row] & (joined.completed[row] == late["scheduled"] + late["latency"])
    return np.unique(joined.scheduled[row[settles]])


def sort_by_time(samples: Samples) -> Samples:
    """Returns a sorted copy. `np.sort` takes many times as long, since it compares whole records."""
    in_order: Samples = samples[np.lexsort((samples["latency"], samples["scheduled"]))]
    return in_order


def node_readings(samples: Samples, node: int, probe: int = 0) -> Readings:
    """Returns the readings of one node alone. A standby that leaves the request to another node is good."""
    samples = sort_by_time(samples[(samples["probe"] == probe) & (samples["node"] == node)])
    good = np.isin(samples["status"], (Status.OK, Status.STANDBY))
    return Readings(samples["scheduled"], samples["scheduled"] + samples["latency"], good)


def operation_readings(history: History) -> Readings:
    """Returns the operations as readings, good if acknowledged. One that never ended is bad at its call."""
    c = history.columns
    order = np.argsort(c.invoked, kind="stable")
    completed = np.where(c.completed == NEVER, c.invoked, c.completed)
    return Readings(c.invoked[order], completed[order], (c.outcome == Outcome.OK)[order])
