"""What an assessment has asked: each kind of weakness is found, clear or not tested."""

from collections.abc import Sequence

from engine import text
from engine.assessment import kinds
from engine.assessment._checking import Checked
from engine.assessment.observations import Observation
from engine.assessment.plan_parts import Plan
from engine.assessment.questions import Trait, named
from engine.assessment.reading import Reading
from engine.assessment.result import CLEAR, FOUND, NOT_TESTED, Cleared, KindState
from engine.assessment.rules import DATA, REGISTRY, About, Rule

QUICK, SELECTED = "Not covered by this quick assessment", "Not covered by the selected faults"


def states(
    reading: Reading, latest: Sequence[Checked], plan: Plan, *, has_waiting: bool = False
) -> tuple[KindState, ...]:
    """`latest` are the checks of the last run of each question. `has_waiting`: some faults wait for a timeout."""
    answered = {(checked.observation.step.whole, checked.observation.question) for checked in latest}
    steps = (plan.full or plan).steps if plan.full or plan.time_limit else ()
    left_out = {
        named(name).traits for step in steps for name in step.asked if (step.whole, name) not in answered
    }
    why = QUICK if plan.time_limit else SELECTED
    every = (
        _state(kind, reading, latest, left_out, why, has_waiting=has_waiting) for kind in REGISTRY.names()
    )
    return tuple(sorted(every, key=lambda each: (FOUND, CLEAR, NOT_TESTED).index(each.state)))


def _state(
    kind: str,
    reading: Reading,
    latest: Sequence[Checked],
    left_out: set[Trait],
    why: str,
    *,
    has_waiting: bool,
) -> KindState:
    rule = REGISTRY.get(kind)()
    if any(finding.kind == kind for finding in reading.findings):
        return KindState(kind, FOUND)
    if any(finding.kind == kind for finding in reading.unconfirmed):
        return KindState(kind, NOT_TESTED, "Seen once, not confirmed")
    if reason := rule.why_not_clear([checked.observation for checked in latest]):
        return KindState(kind, NOT_TESTED, reason)
    own = [
        (c.observation, each)
        for c in latest
        for each in c.cleared
        if kind in each.kinds and not each.other_than
    ]
    # What a hang hides, a fault without a wait may have answered.
    answered = {o.dependency for o, _ in own if rule.is_tested_by(o) and not o.has(Trait.WAITS)}
    for finding in (*reading.findings, *reading.unconfirmed):
        is_answered = finding.is_about(About.TIMEOUT) and finding.dependency in answered
        if not is_answered and any(key.partition(":")[0] == kind for key in finding.covers):
            return KindState(kind, NOT_TESTED, f"Hidden by {finding.kind}")
    if has_waiting and own and not answered:
        return KindState(kind, NOT_TESTED, f"Hidden by {kinds.NO_TIMEOUT}")
    if covered := [(o, each) for o, each in own if (each.calls if o.part else rule.is_tested_by(o))]:
        return KindState(kind, CLEAR, scope=_scope(rule, covered))
    may_be_left_out = any(not rule.provoked_by or traits & rule.provoked_by for traits in left_out)
    return KindState(kind, NOT_TESTED, why if may_be_left_out else f"Needs {rule.needs}")


def _scope(rule: Rule, clear: Sequence[tuple[Observation, Cleared]]) -> str:
    """Data that no effect reads may have been lost all the same."""
    parts = []
    if rule.category == DATA and (
        effects := list(dict.fromkeys(name for _, each in clear for name in each.effects))
    ):
        noun = "effects" if len(effects) > 1 else "effect"
        parts.append(f"for the {noun} {text.join(effects)}")
    if all(observation.part for observation, _ in clear):
        calls = sum(each.calls for _, each in clear)
        is_each = calls > 1 and not any(each.entries for _, each in clear)
        parts.append(f"on {'each of ' if is_each else ''}{text.count(calls, 'call')}")
    return ", ".join(parts)
