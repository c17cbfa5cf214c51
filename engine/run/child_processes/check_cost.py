"""Slows down HTTP checks that are expensive, so that a run does not overload the application that it measures."""

import asyncio
import math
import random
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from engine.experiment import Experiment, SteadyState
from engine.formats.text import limit, seconds
from engine.probes.checks import node_checks
from engine.target import Node, Target
from engine.wire.dial import open_connection

EXPENSIVE = 0.2  # share of its interval above which a check is slowed down
AFFORDABLE = 0.05  # share of the new interval
OVERLOADING = 0.5  # share of its interval above which checks may cause failures themselves
TRIES = 5  # the quickest counts, since a first request or a busy host makes single checks slow
MIN_CHECKS = 4  # in the baseline, in each fault and within each time limit
MAX_INTERVAL = 2.0  # seconds
MAX_MEASURING = 3.0  # seconds


@dataclass(frozen=True)
class ExpensiveCheck:
    probe: str
    service: str
    cost: float  # seconds for which one check occupies the service
    planned: float  # seconds between two checks, by the experiment
    every: float  # the same in this run

    @property
    def overloads(self) -> bool:
        return self.cost > OVERLOADING * self.every

    @property
    def text(self) -> str:
        every = limit(self.every, "duration")
        sentences = [f"{self.service} needs {seconds(self.cost)} to answer a check."]
        if self.every > self.planned:
            sentences.append(f"chaosboard checks it only every {every}, so its times are precise to {every}.")
        if self.overloads:
            sentences.append(f"chaosboard's own checks may overload {self.service}.")
        return " ".join([*sentences, "Check a cheaper path, such as a health page."])


def find_expensive_checks(experiment: Experiment, services: Sequence[Target]) -> list[ExpensiveCheck]:
    """Times the HTTP checks, and returns those to slow down or warn of. `services` begin with the target.

    An experiment with `pace` has already chosen its intervals by their cost.
    """
    states = [] if experiment.pace else [state for state in experiment.steady_state if state.kind == "http"]
    by_name = {service.name: service for service in services} | {"": services[0]}
    found = []
    for state in states:
        service = by_name.get(state.service)
        if service is None or not service.nodes:
            continue
        cost = asyncio.run(_measure_cost(state, service.nodes[0]))
        if cost > EXPENSIVE * state.every:
            every = _affordable_interval(experiment, state, cost)
            found.append(ExpensiveCheck(state.name, service.name, cost, state.every, every))
    return [check for check in found if check.every > check.planned or check.overloads]


def slow_down_checks(experiment: Experiment, checks: Sequence[ExpensiveCheck]) -> Experiment:
    intervals = {check.probe: check.every for check in checks}
    states = (
        replace(state, every=intervals.get(state.name, state.every)) for state in experiment.steady_state
    )
    return replace(experiment, steady_state=tuple(states))


def _affordable_interval(experiment: Experiment, state: SteadyState, cost: float) -> float:
    """Returns a longer check interval that still allows a verdict. An interval below the default is kept."""
    if state.every < state.probe.usual_every:
        return state.every
    faults = (length for step in experiment.faults for _, length in step.windows(random.Random(0)))
    limits = filter(None, (experiment.expect.recover_within, experiment.expect.detect_within))
    shortest_period = min([experiment.baseline, *faults, *limits])
    every = min(cost / AFFORDABLE, shortest_period / MIN_CHECKS, experiment.recovery.stable / 2, MAX_INTERVAL)
    return max(state.every, math.floor(every * 10) / 10)


async def _measure_cost(state: SteadyState, node: Node) -> float:
    """Returns the seconds of a good check without the network's share, or 0 for a cheap or failing check."""
    session = node_checks.CheckedSession(state.probe, node, state.timeout)
    times, network = [], 0.0
    with suppress(OSError):  # also a timeout
        async with asyncio.timeout(MAX_MEASURING):
            for _ in range(TRIES):
                began = time.monotonic()
                is_good = (await session.look()).ok
                times.append(time.monotonic() - began if is_good else 0.0)
                if times[-1] <= EXPENSIVE * state.every:
                    break
            else:
                network = await _time_round_trip(node)
    await session.close()
    return max(0.0, min(times, default=0.0) - network)


async def _time_round_trip(node: Node) -> float:
    began = time.monotonic()
    _, writer = await open_connection(node.host, node.port)
    took = time.monotonic() - began
    writer.close()
    return took
