"""Keeps a run with `pace` from injecting faults while a rate limit rejects its own requests."""

import time
from collections.abc import Callable
from pathlib import Path

from engine import state as files
from engine.errors import EngineError
from engine.experiment import Experiment
from engine.inspection.checks import NodeSeen
from engine.journeys import recorded
from engine.journeys.passes import rate_limits
from engine.judge.fault_effects.traffic_signs import own_load
from engine.runtime.clock import NS, now_ns

LOOK_INTERVAL = NS
SAMPLE = 3 * NS  # after the first rejection, in which the run sees how much the limiter admits
POLL_INTERVAL = 0.1  # seconds
WITH_JITTER = 1.3  # intervals of a probe, which always contain a check


class PaceWatch:
    """Does nothing where the experiment has no `pace`."""

    def __init__(self, experiment: Experiment, directory: Path) -> None:
        self._experiment, self._directory = experiment, directory
        self._looked_at = 0

    def extend_to_one_check(self, seconds: float) -> float:
        """Returns `seconds`, or more if a run with `pace` needs longer for one check of each probe."""
        probes = self._experiment.steady_state if self._experiment.pace else ()
        return max([seconds, *(WITH_JITTER * probe.every for probe in probes)])

    def wait_for_quota(
        self, unreachable: Callable[[], list[NodeSeen]], meanwhile: Callable[[], None]
    ) -> list[NodeSeen]:
        """Returns the unreachable nodes, after waiting for those whose quota an earlier run has used up."""
        pauses = rate_limits.pauses()
        while (missing := unreachable()) and self._are_rate_limited(missing):
            if not (pause := next(pauses, 0.0)):
                files.write(
                    self._directory / recorded.START, {"blocked": f"{missing[0].name}: {missing[0].answer}"}
                )
                break
            end = time.monotonic() + pause
            while time.monotonic() < end:
                meanwhile()
                time.sleep(POLL_INTERVAL)  # nothing announces a new quota
        return missing

    def _are_rate_limited(self, nodes: list[NodeSeen]) -> bool:
        return bool(self._experiment.pace) and all(rate_limits.is_limited(node.answer) for node in nodes)

    def refuse_if_rate_limited(self, since: int, *, is_last: bool = False) -> None:
        """Raises EngineError where requests were rejected after `since` (monotonic ns). Call it only before the faults."""
        now = now_ns()
        if self._experiment.pace and (is_last or now > self._looked_at + LOOK_INTERVAL):
            self._looked_at = now
            for lane in own_load.rate_limited_lanes(self._experiment, self._directory, since, now):
                if is_last or now > lane.first + SAMPLE:
                    raise EngineError(
                        f"A rate limit rejects {lane.of} even without a fault: {lane.error.rstrip('.')}."
                    )
