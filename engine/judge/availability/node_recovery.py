"""Judges whether each single node works again after the faults."""

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from engine.experiment import Experiment
from engine.formats import text
from engine.judge.availability.readings import Readings, node_readings
from engine.judge.result import Fault
from engine.records.samples import Samples
from engine.records.verdict import Judgement, Verdict
from engine.target import Target

NAME = "nodes recovered"
OTHERS = "other nodes"
EXPECTED = "every node that had a fault answers again"
MIN_GOOD = 0.9  # share of good answers of a node that works; one that crashes again and again has less
LAST_FAILED = 3  # checks in a row; fewer may be those of a busy machine
LAST = 5  # answers right before the fault: a node that gives these works, whatever it did earlier


def is_well(good: NDArray[np.bool_]) -> bool:
    """Returns whether these answers of one node show that it works: the last and nearly all are good."""
    return bool(len(good)) and bool(good[-1]) and float(good.mean()) >= MIN_GOOD


def had_worked(good: NDArray[np.bool_]) -> bool:
    """Returns whether a node worked before the faults. A single failure just before them is ignored."""
    return is_well(good[-LAST:]) or (bool(good[-LAST_FAILED:].any()) and float(good.mean()) >= MIN_GOOD)


class Lane(NamedTuple):
    """One probe at one node, by their numbers in the samples. `name` is the node, with the probe if it has several."""

    probe: int
    node: int
    service: str
    node_name: str
    name: str


def lanes(experiment: Experiment, services: Sequence[Target]) -> list[Lane]:
    """Returns each pair of a probe and a node in a run. `services` are its target and the watched ones."""
    by_name = {service.name: service for service in services} | {"": services[0]}
    found = []
    for i, state in enumerate(experiment.steady_state):
        alone = sum(other.service == state.service for other in experiment.steady_state) == 1
        if service := by_name.get(state.service):
            found += [
                Lane(i, n, service.name, node.name, node.name if alone else f"{node.name} ({state.name})")
                for n, node in enumerate(service.nodes)
            ]
    return found


def working_lanes(candidates: Iterable[Lane], checks: Samples) -> list[Lane]:
    """Returns the pairs of probe and node whose last check, and nearly all of these checks, succeeded."""
    return [lane for lane in candidates if is_well(node_readings(checks, lane.node, lane.probe).good)]


def expected_to_work(candidates: Iterable[Lane], before: Samples) -> list[Lane]:
    """Returns the pairs of probe and node that worked `before` the faults, and so must work after them."""
    return [lane for lane in candidates if had_worked(node_readings(before, lane.node, lane.probe).good)]


def down_lanes(candidates: Sequence[Lane], before: Samples, last: Samples, *, recovered: bool) -> list[Lane]:
    """Returns the lanes whose node worked `before` the faults, and does not in the `last` checks.

    Where the run saw them `recovered`, only a node that failed its very last checks is down.
    """
    answers = {
        lane: node_readings(last, lane.node, lane.probe).good for lane in expected_to_work(candidates, before)
    }
    return [
        lane
        for lane, good in answers.items()
        if len(good) >= LAST_FAILED
        and (not good[-LAST_FAILED:].any() if recovered else good.mean() < MIN_GOOD)
    ]


def others_down(why: str, count: int) -> Judgement:
    return Judgement(OTHERS, Verdict.VIOLATED, why, "every node works as before", f"{count} down")


def node_recovery(
    faults: Iterable[Fault], nodes: Mapping[str, Readings], since: int, began: int, recovered: bool = False
) -> Judgement:
    """Judges whether each node that had a fault answers as well as before, whatever the others can do.

    `nodes` has each node's readings. They must be good from `since`, and `began` is the first injection, both in
    monotonic ns. A node that failed before its fault is skipped. If the run saw it `recovered`, one good check among the
    last few is enough.
    """
    hit = list(dict.fromkeys(node for fault in faults for node in fault.nodes if node in nodes))
    # A check that was under way at the injection may have failed because of it.
    tested = [name for name in hit if had_worked(nodes[name].good[nodes[name].completed < began])]
    if not tested:
        return Judgement(
            NAME, Verdict.HELD, "No node with its own health check had a fault", EXPECTED, "none"
        )

    def is_back(own: Readings) -> bool:
        after, last = own.good[own.scheduled >= began], own.good[own.scheduled >= since]
        if recovered:
            return bool(after[-LAST_FAILED:].any())
        return is_well(last if len(last) else after[-1:])  # a stall of this machine leaves checks out

    down = [name for name in tested if not is_back(nodes[name])]
    if down:
        return Judgement(
            NAME, Verdict.VIOLATED, f"Not recovered: {text.join(down)}", EXPECTED, f"{len(down)} down"
        )
    return Judgement(
        NAME, Verdict.HELD, f"Recovered: {text.join(tested)}", EXPECTED, f"{len(tested)} recovered"
    )


def not_tested() -> Judgement:
    """Returns the inconclusive judgement of a run that ended before its nodes had time to recover."""
    return Judgement(NAME, Verdict.UNKNOWN, "Nodes not tested: the run ended early", EXPECTED, "not tested")
