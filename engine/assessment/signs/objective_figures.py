"""The recovery time and the data loss under the faults of a question, which the objectives limit."""

from collections.abc import Sequence
from typing import NamedTuple

from engine.assessment.cluster import measured
from engine.assessment.signs.observations import Observation
from engine.judge.result_parts.journey_result import Backlog
from engine.judge.result_parts.recovery_result import ENDS_WITH_BACKLOG, Recovery


class DataLoss(NamedTuple):
    writes: int | None = None  # that are lost for certain; None if that was not checked
    seconds: float | None = None  # from the first of them to the last; None if unknown


class Outage(NamedTuple):
    """The longest time in which users got errors, or by which accepted work was late."""

    seconds: float | None  # None if unknown, or without a recovery
    after_rollback: float = 0.0  # the part of it
    has_ended: bool = True
    is_lower_bound: bool = False
    doubt: str = ""  # why it may have been shorter, such as an overloaded host


def loss_under(observations: Sequence[Observation]) -> DataLoss:
    """Returns the data lost under one question of one run. Its faults, such as a cut and a kill, count together."""
    first = observations[0]
    if first.step.writes_data:
        lost = measured.count_lost_writes(first.result)
        if lost and first.result.operations:
            return DataLoss(lost, first.result.operations.lost_span)
        return DataLoss(lost, None if lost is None else 0.0)
    journeys = {each.name: each.whole for observation in observations for each in observation.journeys}
    effects = [effect for journey in journeys.values() for effect in journey.effects if effect.acknowledged]
    own = [
        under
        for journey in journeys.values()
        for under in journey.faults
        if first.step.question(under.fault) == first.question
    ]
    if losses := [under.loss for under in own if under.loss]:
        seconds = max(loss.last_at for loss in losses) - min(loss.first_at for loss in losses)
        return DataLoss(sum(loss.passes for loss in losses), round(seconds, 6))
    if not any(effect.lost is not None for effect in effects):
        return DataLoss()
    if not (lost := sum(under.lost for under in own)):
        return DataLoss(0, 0.0)
    # These may still be queued, or an earlier release has counted them without their times.
    return DataLoss() if any(effect.stalled for effect in effects) else DataLoss(lost)


def outage_under(observation: Observation) -> Outage:
    """Returns the outage of a store's workload, or else of the journey that took longest to recover."""
    if observation.step.writes_data:
        return _pause_of_writes(observation)
    journeys = [journey.under for journey in observation.journeys]
    backlogs = [each for each in observation.result.backlogs if each.fault in observation.fault_ids]
    if not all(under.recovered for under in journeys) or any(backlog.is_open for backlog in backlogs):
        return Outage(None, has_ended=False)
    outages = [
        Outage(
            under.time_to_recover_from_injected or 0.0,
            under.time_to_recover_from_healed or 0.0,
            doubt=observation.recovery_doubt,
        )
        for under in journeys
    ]
    outages += [_wait_for_work(backlog, observation.result.user_recovery) for backlog in backlogs]
    return max(outages, key=lambda outage: outage.seconds or 0.0, default=Outage(None))


def _wait_for_work(backlog: Backlog, of_run: Recovery) -> Outage:
    """Converts a backlog of work to an outage. If it ended the run's recovery, earlier errors count too."""
    is_last = of_run.work in ENDS_WITH_BACKLOG and of_run.recovered_at == backlog.end
    seconds = of_run.time_to_recover_from_injected if is_last else backlog.excess
    return Outage(seconds, backlog.after_rollback, is_lower_bound=backlog.is_lower_bound)


def _pause_of_writes(observation: Observation) -> Outage:
    if not observation.result.faults:
        return Outage(None)
    if not (pause := measured.longest_write_pause(observation.result)):
        return Outage(0.0)
    if not pause.resumed:
        return Outage(None, has_ended=False)
    doubt = (observation.result.doubt or "the measurement is uncertain") if pause.in_doubt else ""
    return Outage(pause.duration, pause.after_rollback or 0.0, doubt=doubt)
