"""Finds what explains a lost or duplicated mark, if not the fault of `journey_effects.blamed_faults`."""

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from engine import kinds
from engine.experiment import destinations
from engine.faults import FaultTrait
from engine.faults.links import request_faults
from engine.journeys import recorded
from engine.journeys.marks import Marks
from engine.journeys.recorded import EffectState, Numbers
from engine.judge.journey_outcomes import _chance_losses
from engine.judge.recording import Recording
from engine.judge.result_parts.journey_result import OWN_RESET
from engine.runtime.clock import NS
from engine.target import WORKER

UNDER_WAY = NS  # before an injection, in which the fault can still harm a pass
SETTLED = NS // 4  # after its pass, in which a prompt effect has arrived
MIN_STALLED = 2  # of the last passes of a run
PAGE_SIZES = frozenset({10, 15, 20, 25, 30, 40, 50, 100, 200, 250, 500, 1000})


class Losses(NamedTuple):
    faults: list[str]  # for each missing mark, the id of the fault that it is counted for
    before_faults: int = 0
    by_fault: bool = True  # whether the faults have added to those


def _has_reset(run: Recording) -> bool:
    """Returns whether the run reset open connections before its baseline, to insert a request proxy."""
    has_link = destinations.link_nodes(run.experiment) or any(node.upstream for node in run.target.nodes)
    return not has_link and any(
        isinstance(step.fault, request_faults.RequestFault) for step in run.experiment.faults
    )


class Causes:
    """Explains one data check's wrong writes, by comparing its last reading with one before the faults."""

    def __init__(self, run: Recording, journey: int, effect: int, marks: Marks, state: EffectState) -> None:
        self._run, self._marks, self._state = run, marks, state
        self._effect = run.experiment.journeys[journey].effects[effect]
        self._no_fault = OWN_RESET if _has_reset(run) else ""
        self._has_broker = any(
            kinds.facts_of(service.kind).is_broker for service in (run.target, *run.watched)
        )
        self._passes = run.all_passes[run.all_passes["probe"] == journey]
        file = recorded.early_file(run.directory, journey, effect)
        self._read_at = state.get("early_at", 0) if file.exists() else 0
        early = np.fromfile(file, "<i8") if self._read_at else np.zeros(0, np.int64)
        self._early, times = np.unique(early, return_counts=True)
        self._early_twice = self._early[times > 1]
        # An application may list a write that it has not stored yet, so only a store's own answer counts later on.
        later = recorded.arrivals(run.directory, journey, effect)["number"]
        self._seen = np.union1d(self._early, later) if self._effect.store_key else self._early

    def _over_before(self, numbers: Numbers, time: int) -> NDArray[np.bool_]:
        """Returns which of these passes were over before `time`."""
        due = self._passes["scheduled"]
        return np.isin(numbers, self._marks.number(due[due + self._passes["latency"] < time]))

    def _overdue(self, numbers: Numbers) -> NDArray[np.bool_]:
        """Returns which of these passes had ended, but not arrived, at the reading before the first fault."""
        return self._over_before(numbers, self._read_at - SETTLED) & ~np.isin(numbers, self._early)

    def vanished(self, lost: Numbers) -> int | None:
        """Counts the lost marks that an earlier reading had shown, or returns None without such a reading."""
        return int(np.isin(lost, self._seen).sum()) if self._read_at or len(self._seen) else None

    def of_duplicates(self, twice: Numbers, faults: list[str]) -> list[str]:
        """Returns the fault to blame for each duplicate. Before the first fault, only a redelivery counts."""
        run, blames = self._run, np.array(faults, object)
        redelivering = (
            fault.id
            for fault in sorted(run.faults, key=lambda fault: fault.injected_at)
            if fault.has(FaultTrait.INTERRUPTS_JOBS)
            or (self._read_at and not fault.has(FaultTrait.ONLY_DELAYS))
        )
        over = self._over_before(twice, run.first_injection)
        over &= self._marks.due(twice) < run.first_injection - UNDER_WAY
        blames[over & ~self._overdue(twice)] = next(redelivering, self._no_fault)
        blames[np.isin(twice, self._early_twice)] = self._no_fault
        return list(blames)

    def losses(self, missing: Numbers, acknowledged: Numbers, found: Numbers, faults: list[str]) -> Losses:
        """Returns the fault to blame for each missing write. Losses that also happen without one blame none."""
        is_idle = bool(self._state.get("idle"))
        may_wait = is_idle or self._run.target.kind == WORKER or self._effect.within
        waited = int(self._effect.patience * NS) if may_wait or self._overdue(found).any() else SETTLED
        were_due = self._over_before(acknowledged, self._read_at - waited)
        were_due &= is_idle | (acknowledged < self._early.max(initial=0))  # later ones have overtaken them
        is_gone = np.isin(missing, acknowledged[were_due]) & ~np.isin(missing, self._early)
        gone, others = missing[is_gone], missing[~is_gone]
        if not len(gone):
            return Losses(faults)
        if self._no_fault == OWN_RESET and (self._marks.due(gone) < self._run.ns(0) + UNDER_WAY).all():
            by_fault = bool(len(others))  # the reset does not come again
        else:
            is_lost = np.isin(np.setdiff1d(acknowledged, gone), others)
            by_fault = not is_idle and _chance_losses.exceed(is_lost, len(gone), int(were_due.sum()))
        blames = np.array(faults, object)
        blames[is_gone | (not by_fault)] = self._no_fault
        return Losses(list(blames), len(gone), by_fault)

    def may_arrive(self, lost: Numbers, later: Numbers) -> Numbers:
        """Returns those of the `lost` passes that may still be in a queue. `later` follow the last one that arrived.

        A queue tells only how many jobs it holds, so the latest passes stand for them.
        """
        if self._state.get("given_up"):
            return lost[:0]
        unseen = np.setdiff1d(lost, self._seen)
        if self._has_stalled_in_part(unseen):
            return unseen
        return unseen[
            len(unseen) - min(max(self._count_stalled(later), self._state.get("held", 0)), len(unseen)) :
        ]

    def _has_stalled_in_part(self, unseen: Numbers) -> bool:
        """Returns whether writes still went missing after the recovery, as when a partition has no consumer."""
        run = self._run
        recovered = max(run.last_rollback, run.end - int(run.experiment.recovery.stable * NS))
        return self._has_broker and int((self._marks.due(unseen) >= recovered).sum()) >= MIN_STALLED

    def _count_stalled(self, later: Numbers) -> int:
        """Returns how many of the `later` passes may wait for a consumer that is idle."""
        waiting = np.setdiff1d(later, self._early)
        goes_on = len(waiting) >= MIN_STALLED and self._marks.due(int(waiting[-1])) >= self._run.last_rollback
        return len(waiting) if goes_on or self._may_wait_for_broker() else 0

    def _may_wait_for_broker(self) -> bool:
        """Returns whether the run has a broker, and no pass was acknowledged after the last rollback."""
        flags = self._passes["node"][self._passes["scheduled"] >= self._run.last_rollback]
        return self._has_broker and bool(len(flags)) and not (flags & recorded.ACKNOWLEDGED).any()

    def why_cut_off(self, found: Numbers, later: Numbers) -> str:
        """Returns why the data check's list may be cut off, so that missing `later` passes prove nothing, or "".

        A list without paging ends when its page is full. A consumer that a fault has stopped ends at that fault.
        """
        run, due = self._run, self._marks.due
        if not len(found) or len(later) < 2 or due(int(later[-1])) < run.last_rollback:
            return ""
        if not np.isin(self._early, found).all():
            return ""
        start, end = due(int(found[-1])) - UNDER_WAY, due(int(later[0])) + SETTLED
        harsh = (fault for fault in run.faults if not fault.has(FaultTrait.ONLY_DELAYS))
        at_fault = any(
            at and start <= run.ns(at) <= end for f in harsh for at in (f.injected_at, f.healed_at)
        )
        is_full = self._state.get("page") in PAGE_SIZES and not at_fault
        if is_full or self._state.get("has_more"):
            return "the data check lists only the oldest entries. Add paging"
        is_early = (
            self._state.get("prompt") and end < run.first_injection - UNDER_WAY and self._state.get("page")
        )
        if self._effect.may_be_lost or (is_early and run.faults and not self._overdue(found).any()):
            return f"the data check lists none of the last {len(later):,} test IDs. Check its paging"
        return ""
