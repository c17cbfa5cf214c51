"""Which passes of a journey lost an effect, which had one twice, and which had one without another."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from datetime import datetime, timedelta
from itertools import repeat
from typing import NamedTuple

import numpy as np

from engine.experiment.objectives import Objectives
from engine.formats import text
from engine.journeys import Effect, recorded
from engine.journeys.marks import Marks, as_integer
from engine.journeys.passes import trails
from engine.journeys.recorded import EffectState, Numbers
from engine.judge.journey_outcomes import _effect_delays
from engine.judge.journey_outcomes._effect_causes import UNDER_WAY, Causes
from engine.judge.journey_outcomes._partial_effects import partial_passes
from engine.judge.journey_outcomes.journey_words import Words as Words
from engine.judge.journey_outcomes.journey_words import as_done as as_done
from engine.judge.journey_outcomes.journey_words import describe_writes
from engine.judge.journey_outcomes.journey_words import is_participle as is_participle
from engine.judge.recording import Recording
from engine.judge.result_parts.journey_result import (
    DUPLICATED,
    LOST,
    MAX_MARKS,
    PARTIAL,
    EffectResult,
    JourneyResult,
    WrongMark,
)
from engine.records.verdict import Judgement, Verdict

NAME = "effect "  # before the effect's own name, in that of its judgement
_NONE: Numbers = np.zeros(0, np.int64)


class Counted(NamedTuple):
    """An effect's result, with the times (monotonic ns) of all passes that lost it or had it twice."""

    result: EffectResult
    lost: Numbers = _NONE
    duplicated: Numbers = _NONE
    faults: tuple[
        tuple[str, int, str], ...
    ] = ()  # for each of these: its kind, its number and the fault's id
    certain: tuple[
        tuple[int, str], ...
    ] = ()  # the time and the fault's id of each pass that is lost for certain


def count_effects(run: Recording, journey: int) -> list[Counted]:
    """Counts the lost, duplicated and partial writes for each effect of the journey with that number."""

    def with_headline(result: EffectResult) -> EffectResult:
        writes = describe_writes(run.experiment.journeys[journey].name, result, names_journey=True)
        return replace(result, headline="; ".join(writes.clauses))

    return [count._replace(result=with_headline(count.result)) for count in _count_all_effects(run, journey)]


def _count_all_effects(run: Recording, journey: int) -> list[Counted]:
    effects, states = run.experiment.journeys[journey].effects, recorded.states(run.directory)
    if not states:
        return [_inconclusive_count(effect, "the journey never began", 0) for effect in effects]
    marks = Marks(states[journey]["prefix"], states[journey]["origin"])
    acknowledged = recorded.acknowledged_passes(run.all_passes, journey, marks)
    own, failed = states[journey]["effects"], recorded.failed_passes(run.all_passes, journey, marks)
    counts = [_count_effect(run, journey, i, marks, acknowledged, state) for i, state in enumerate(own)]
    results = [count.result for count in counts]
    for i, state in enumerate(own):
        if required := tuple(effects[other].name for other in state.get("requires", ())):
            count = counts[i]._replace(result=replace(results[i], requires=required))
            counts[i] = _with_partial(
                run, journey, marks, count, partial_passes(run, journey, i, failed, own, results)
            )
    return counts


def _with_partial(
    run: Recording, journey: int, marks: Marks, count: Counted, alone: Numbers | None
) -> Counted:
    """Adds to a count the failed passes, `alone`, that left the effect without the one that it requires."""
    result = replace(count.result, partial=None if alone is None else len(alone))
    if alone is None and result.verdict is Verdict.HELD:
        why = f"the comparison with {result.requires[0]} is incomplete"
        result = replace(result, verdict=Verdict.UNKNOWN, why_not_counted=why)
    if alone is None or not len(alone):
        return count._replace(result=result)
    passes = run.all_passes[run.all_passes["probe"] == journey]
    early = passes["scheduled"][passes["scheduled"] + passes["latency"] < run.first_injection - UNDER_WAY]
    faults = np.where(np.isin(alone, marks.number(early)), "", blamed_faults(run, marks.due(alone)))
    wrong = [*zip(repeat(PARTIAL), alone.tolist(), faults.tolist())]
    result = replace(
        result,
        verdict=Verdict.VIOLATED,
        marks=(
            *result.marks,
            *_wrong_marks(run, journey, marks, [(*each, 1) for each in wrong[:MAX_MARKS]], _NONE),
        ),
    )
    return count._replace(result=result, faults=(*count.faults, *wrong))


def _count_effect(
    run: Recording, journey: int, i: int, marks: Marks, acknowledged: Numbers, state: EffectState
) -> Counted:
    """Compares the marks that effect `i` found with the acknowledged ones, and judges the difference."""
    effect = run.experiment.journeys[journey].effects[i]
    file, why = recorded.effect_file(run.directory, journey, i), state.get("error") or "the run ended early"
    if not state.get("read") or not file.exists():
        return _inconclusive_count(effect, why, len(acknowledged))
    found, times = np.unique(np.fromfile(file, "<i8"), return_counts=True)
    missing = _NONE if effect.may_be_lost else np.setdiff1d(acknowledged, found)
    causes, later = Causes(run, journey, i, marks, state), acknowledged[acknowledged > found.max(initial=-1)]
    arriving = bool(len(missing) and state.get("arriving"))
    undecided = state.get("capped") or (
        bool(len(missing)) and not state.get("in_time")
    )  # they may still arrive
    if state.get("in_time") and not arriving and (cut_off := causes.why_cut_off(found, later)):
        undecided, why = True, cut_off
    lost, twice = (
        _NONE if undecided or arriving else missing,
        _NONE if effect.may_repeat else found[times > 1],
    )
    blames = causes.losses(lost, acknowledged, found, blamed_faults(run, marks.due(lost)))
    queued = causes.may_arrive(lost, later) if len(lost) else _NONE
    allowed = allowed_losses(run)
    if arriving or len(queued):  # an RPO allows a loss, and not that work stays in a queue
        allowed = replace(allowed, max_lost_writes=allowed.max_lost_writes or 0)
    too_many = not undecided and not allowed.allows_loss(len(missing), _span_in_seconds(marks, missing))
    is_unexplained = too_many and not blames.by_fault
    is_overdue = effect.within and state.get("found_later")
    if len(twice) or is_overdue or (too_many and blames.by_fault):
        verdict = Verdict.VIOLATED
    else:
        verdict = Verdict.UNKNOWN if undecided or is_unexplained else Verdict.HELD
    losses = [*zip(repeat(LOST), lost.tolist(), blames.faults)]
    repeats = [
        *zip(
            repeat(DUPLICATED),
            twice.tolist(),
            causes.of_duplicates(twice, blamed_faults(run, marks.due(twice))),
        )
    ]
    wrong = [(*loss, 0) for loss in losses[:MAX_MARKS]]
    wrong += [
        (kind, n, fault, int(times[np.searchsorted(found, n)])) for kind, n, fault in repeats[:MAX_MARKS]
    ]
    is_counted = not (effect.may_be_lost or undecided or arriving or is_unexplained)
    queued = queued if is_counted else _NONE
    certain = np.setdiff1d(lost, queued) if is_counted else _NONE
    result = EffectResult(
        effect.name,
        effect.times,
        verdict,
        "",
        acknowledged=len(acknowledged),
        found=len(found),
        lost=len(lost) if is_counted else None,
        duplicated=None if effect.may_repeat else len(twice),
        marks=tuple(_wrong_marks(run, journey, marks, wrong, acknowledged)),
        last_found_at=run.at(marks.due(int(found[-1]))) if len(found) else None,
        missing_since=len(later),
        vanished=causes.vanished(lost),
        still_arriving=arriving,
        missing=len(missing),
        lost_without_fault=blames.before_faults,
        stalled=len(queued),
        found_later=state.get("found_later", 0),
        within=effect.within,
        why_not_counted=why if undecided else "",
        store=(effect.service or run.target.name) if effect.store_key else "",
        lost_span=_span_in_seconds(marks, certain),
    )
    result = _effect_delays.with_delays(run, journey, i, marks, result)
    if len(queued) and state.get("read_at") and run.faults:
        since = marks.due(int(queued[0]))
        result = _effect_delays.with_open_backlog(
            run, result, since, state["read_at"], blamed_faults(run, marks.due(queued))[0]
        )
    fault_of = {number: fault for _, number, fault in losses}
    dated = tuple((marks.due(number), fault_of[number]) for number in certain.tolist())
    return Counted(result, marks.due(lost), marks.due(twice), (*losses, *repeats), dated)


def _span_in_seconds(marks: Marks, passes: Numbers) -> float | None:
    return round(float(np.ptp(marks.due(passes))) / 1e9, 6) if len(passes) else None


def allowed_losses(run: Recording) -> Objectives:
    """Returns the limits on an effect's lost writes. The experiment's own apply only without a workload."""
    experiment = run.experiment
    return experiment.objectives if experiment.workload else experiment.limits


def _inconclusive_count(effect: Effect, why: str, acknowledged: int) -> Counted:
    return Counted(
        EffectResult(effect.name, effect.times, Verdict.UNKNOWN, "", acknowledged, why_not_counted=why)
    )


def _wrong_marks(
    run: Recording, journey: int, marks: Marks, wrong: list[tuple[str, int, str, int]], acknowledged: Numbers
) -> Iterator[WrongMark]:
    as_text = run.experiment.journeys[journey].sends("mark")
    is_traced = recorded.states(run.directory)[journey].get("traced")
    dues = marks.due(np.array([number for _, number, *_ in wrong], np.int64))
    is_acknowledged = np.isin([number for _, number, *_ in wrong], acknowledged).tolist()
    for (kind, number, fault, found), due, known in zip(wrong, dues.tolist(), is_acknowledged, strict=True):
        time = datetime.fromisoformat(run.started_at or "1970-01-01") + timedelta(seconds=run.at(due))
        yield WrongMark(
            marks.mark(number) if as_text else str(as_integer(marks.mark(number))),
            kind,
            run.at(due),
            time.isoformat(timespec="milliseconds"),
            found,
            known,
            fault,
            trails.trace_id_of(marks.mark(number)) if is_traced else "",
        )


def blamed_faults(run: Recording, dues: Numbers) -> list[str]:
    """Returns the id of the fault to blame for each pass: the latest one when it was due, or else the first.

    A fault also harms passes just before it, as when a failover loses acknowledged writes. So the last second before
    an injection counts for that fault, unless an earlier one was still active.
    """
    if not run.faults or not len(dues):
        return [""] * len(dues)
    faults = sorted(run.faults, key=lambda fault: fault.injected_at)
    over = np.maximum.accumulate([fault.healed_at or fault.injected_at for fault in faults])
    borders = [
        run.ns(min(later.injected_at, max(ended, later.injected_at - 1.0)))
        for ended, later in zip(over.tolist(), faults[1:], strict=False)
    ]
    return [faults[i].id for i in np.searchsorted(borders, dues, side="right").tolist()]


def judgement(run: Recording, journey: str, result: EffectResult) -> Judgement:
    counts = {LOST: result.certainly_lost, "lost or still queued": result.stalled or None}
    counts |= {DUPLICATED: result.duplicated, PARTIAL: result.partial or None}
    counts |= {"still queued": result.missing} if result.still_arriving else {}
    measured = ", ".join(f"{count:,} {kind}" for kind, count in counts.items() if count is not None)
    allowed = allowed_losses(run)
    expected = ", ".join(
        filter(None, [f"each write {result.times.replace('-', ' ')}", allowed.loss_in_words])
    )
    if allowed.rpo and result.lost_span:
        measured = measured.replace(LOST, f"{LOST} over {text.seconds(result.lost_span)}", 1)
    expected += f", and only with {' or '.join(result.requires)}" if result.partial else ""
    measured = "not tested" if result.verdict is Verdict.UNKNOWN else measured
    return Judgement(f"{journey}: {NAME}{result.name}", result.verdict, result.headline, expected, measured)


def repeated_judgements(journeys: Iterable[JourneyResult]) -> Iterator[str]:
    """Yields the names of the judgements that repeat an earlier one: the same writes are wrong in another table."""
    for journey in journeys:
        seen = set()
        for effect in journey.effects:
            wrong = effect.wrong, frozenset((mark.kind, mark.mark) for mark in effect.marks)
            if effect.marks and wrong in seen:
                yield f"{journey.name}: {NAME}{effect.name}"
            seen.add(wrong)


def is_of_effect(judgement: Judgement) -> bool:
    return judgement.name.rpartition(": ")[2].startswith(NAME)
