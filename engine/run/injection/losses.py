"""Keeps the parts of a lost zone or host down together, and checks that they were."""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from engine import undo
from engine.errors import EngineError
from engine.formats.text import limit, seconds
from engine.records.causes import Cause, Reason
from engine.run.injection.window import FaultWindow
from engine.runtime.clock import NS

SPARE_TIME = 5.0  # seconds that each node's fault may outlast its duration, since some can't be extended
MAX_SHORTFALL = 0.5  # seconds; a sample may be that old


def hold_together(state: Path, parts: Sequence[FaultWindow]) -> None:
    """Gives all parts of a lost zone or host the same end, counted from when the last node got its fault."""
    ends = _began_on_all(parts) + int(parts[0].seconds * NS)
    for part in parts:
        part.ends = ends
        for i, record in enumerate(part.records):
            if (missing := ends / NS + undo.LEASE - (record.ends or 0.0)) > undo.LEASE / 2:
                with suppress(EngineError):  # it ends early on that node, which `why_not_whole` reports
                    part.records[i] = undo.extend(state, record, missing)


def why_not_whole(window: FaultWindow, parts: Sequence[FaultWindow]) -> str:
    """Returns why the nodes of a lost zone or host were not all down together for the planned time, or ""."""
    if not (loss := window.step.loss):
        return ""
    if not all(part.samplers for part in parts):
        return Reason(f"the nodes of {loss.place} were never down at the same time", Cause.CUT_SHORT)
    early = [each.began + int(each.ended_after * NS) for each in window.samplers if each.ended_after]
    began = _began_on_all(parts)
    shared = max(0, min([*(part.ends for part in parts), *early]) - began) / NS
    is_ended_by_condition = window.active_for is not None
    planned = (window.ends - began) / NS if is_ended_by_condition else window.planned
    if shared >= planned - min(MAX_SHORTFALL, planned / 2):
        return ""
    lasted = f"{seconds(shared)} instead of {limit(round(planned, 1), 'duration')}"
    return Reason(f"all nodes of {loss.place} were down together for {lasted}", Cause.CUT_SHORT)


def _began_on_all(parts: Sequence[FaultWindow]) -> int:
    return max(sampler.began for part in parts for sampler in part.samplers)
