"""Did a service have two leaders at once, and are its leaders and followers at the end as before the faults?"""

from collections.abc import Sequence

from engine import kinds, text
from engine.judge.leadership import leaders, strays
from engine.judge.recording import Recording
from engine.judge.result import LeaderView, SplitBrain
from engine.probes import leadership_of
from engine.verdict import Judgement, Verdict

AT_ONCE, AS_BEFORE = "one leader", "leaders"


def never_two(run: Recording, views: Sequence[LeaderView], splits: Sequence[SplitBrain]) -> list[Judgement]:
    """Nothing where the leader is unknown, or where several nodes led from the start, as in a Redis Cluster."""
    if len(leaders(views, run.at(run.first_injection))) != 1:
        return []
    expected = "one leader at a time"
    split = max((s for s in splits if _is_harmful(run, s)), key=lambda s: _lasted(run, s), default=None)
    if split is None:
        return [Judgement(AT_ONCE, Verdict.HELD, "Never two leaders at once", expected, "1 leader")]
    lasted = text.seconds(_lasted(run, split))
    why = f"Two leaders for {lasted}: {text.join(split.nodes)}"
    return [Judgement(AT_ONCE, Verdict.VIOLATED, why, expected, f"2 leaders for {lasted}")]


def _lasted(run: Recording, split: SplitBrain) -> float:
    return (max(run.at(run.end), split.from_) if split.to is None else split.to) - split.from_


def _is_harmful(run: Recording, split: SplitBrain) -> bool:
    """A deposed leader that needs a quorum acknowledges nothing, so its claim only counts within one term."""
    leadership = leadership_of(run.target)
    if leadership and _lasted(run, split) < leadership.overlap:
        return split.sure
    return not any(
        fault.name in kinds.of(run.target.kind).promoting_faults
        and fault.injected_at <= split.from_ <= (fault.healed_at or split.from_)
        for fault in run.faults_on()
    )


def as_many_as_before(run: Recording, views: Sequence[LeaderView]) -> list[Judgement]:
    """Nothing where no leader was known before the faults."""
    before, now = leaders(views, run.at(run.first_injection)), leaders(views, run.at(run.end))
    if not before:
        return []
    expected = text.count(len(before), "leader")
    early, late = ([v for v in views if v.at <= run.at(ns)] for ns in (run.first_injection, run.end))
    alone = strays(early, late)
    if run.recovered or (len(now) == len(before) and not alone):
        return [Judgement(AS_BEFORE, Verdict.HELD, f"{expected}, as before", expected, expected)]
    if len(now) == len(before):
        why = f"{text.join(alone)} followed a leader before, but not after"
        return [Judgement(AS_BEFORE, Verdict.VIOLATED, why, expected, f"{len(alone)} not following")]
    found = f"{text.count(len(now), 'leader')} ({text.join(now)})" if now else "no leader"
    why = f"{text.capitalize(found)} after the run, {len(before)} before"
    return [Judgement(AS_BEFORE, Verdict.VIOLATED, why, expected, found)]
