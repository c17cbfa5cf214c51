"""Chooses the failed requests that a result shows for each fault."""

import math
from collections.abc import Sequence

from engine.journeys.recorded import FailedPass
from engine.judge.recording import Recording
from engine.judge.result import Fault
from engine.judge.result_parts.journey_result import FailedRequest


def first_failure(
    run: Recording, failures: Sequence[FailedPass], fault: Fault, *, after_rollback: bool = False
) -> FailedRequest | None:
    """Returns the first request that failed under the fault, or after its rollback.

    A pass that began under one fault counts for that fault, even if it fails during the next.
    """
    if not failures:
        return None
    healed = math.inf if fault.healed_at is None else fault.healed_at
    earlier = (
        f.healed_at for f in run.faults if f.healed_at is not None and f.healed_at <= fault.injected_at
    )
    since = healed if after_rollback else max(earlier, default=-math.inf)
    until = min((f.injected_at for f in run.faults if f.injected_at > healed), default=math.inf)
    for failure in sorted(failures, key=lambda failure: failure["ended"]):
        began, ended = run.at(failure["began"]), run.at(failure["ended"])
        if began >= since and ended >= fault.injected_at and (began < healed or ended < until):
            return FailedRequest(ended, failure["node"], failure["text"], failure["trace_id"])
    return None
