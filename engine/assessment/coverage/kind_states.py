"""What an assessment has asked: each kind of weakness is found, clear or not tested."""

from collections.abc import Sequence

from engine.assessment import kinds
from engine.assessment.call_question import outcomes
from engine.assessment.coverage.observed import UNCONFIRMED
from engine.assessment.coverage.table import Table
from engine.assessment.plan_parts import CALLS, Plan
from engine.assessment.questions import Trait, get_question
from engine.assessment.result import CLEAR, FOUND, LEFT_OUT, NOT_TESTED, Cleared, CoverageRow, KindState
from engine.assessment.rules import DATA, REGISTRY, About, Rule
from engine.assessment.signs.observations import Observation
from engine.assessment.signs.reading import Reading
from engine.formats import text
from engine.records.causes import Cause, cause_of

QUICK, SELECTED = "Not covered by this quick assessment", "Not covered by the selected faults"
PARTLY = "Some faults that could show it have no result"


def list_kind_states(reading: Reading, coverage: Table, plan: Plan) -> tuple[KindState, ...]:
    every = (_decide_state(kind, reading, coverage, plan) for kind, rule in REGISTRY if _applies(rule, plan))
    return tuple(sorted(every, key=lambda each: (FOUND, CLEAR, NOT_TESTED).index(each.state)))


def _applies(rule: type[Rule], plan: Plan) -> bool:
    """Returns whether the plan can show this kind of finding. A store alone has no calls or journeys."""
    if Trait.TAKES_LOCKS in rule.provoked_by:  # optional
        return any(
            Trait.TAKES_LOCKS in get_question(name).traits for step in plan.steps for name in step.asked
        )
    if rule.provoked_by == Trait.LOSES_PLACE:
        return any(service.places for service in plan.services)
    if rule.of_kind and all(service.kind != rule.of_kind for service in plan.services):
        return False
    if plan.is_only_of_store:
        return bool(rule.of_store)
    return bool(plan.store) or not rule.is_only_of_store


def _decide_state(kind: str, reading: Reading, coverage: Table, plan: Plan) -> KindState:
    """Decides whether one kind of finding was found, ruled out or not tested, and says why."""
    rule, latest = REGISTRY.get(kind)(), coverage.checks
    if any(finding.kind == kind for finding in reading.findings):
        return KindState(kind, FOUND)
    if any(finding.kind == kind for finding in reading.unconfirmed):
        return KindState(kind, NOT_TESTED, UNCONFIRMED)
    if reason := rule.why_not_clear([checked.observation for checked in latest]):
        return KindState(kind, NOT_TESTED, reason)
    own = [
        (c.observation, each)
        for c in latest
        for each in c.cleared
        if kind in each.kinds and not each.other_than
    ]
    # A fast-failing fault may have tested what the hang could not.
    answered = {o.dependency for o, _ in own if rule.is_tested_by(o) and not o.has(Trait.WAITS)}
    for finding in (*reading.findings, *reading.unconfirmed):
        is_answered = finding.is_about(About.TIMEOUT) and finding.dependency in answered
        if not is_answered and any(key.partition(":")[0] == kind for key in finding.covers):
            return KindState(kind, NOT_TESTED, f"Hidden by {finding.kind}")
    if own and not answered and any(cause_of(row.reason) is Cause.NO_TIMEOUT for row in coverage.rows):
        return KindState(kind, NOT_TESTED, f"Hidden by {kinds.NO_TIMEOUT}")
    missing = [row for row in coverage.rows if _is_missing(row, plan) and _may_show(row, kind)]
    if covered := [(o, each) for o, each in own if _is_tested_by(rule, o, each)]:
        questions = (
            tuple(dict.fromkeys(observation.question for observation, _ in covered)) if missing else ()
        )
        if missing and (plan.budget is not None or any(row.run for row in missing)):
            return KindState(kind, NOT_TESTED, PARTLY, only_with=questions)
        return KindState(kind, CLEAR, scope=_describe_scope(rule, covered, coverage), only_with=questions)
    if missing and (plan.full or plan.time_limit):
        return KindState(kind, NOT_TESTED, QUICK if plan.time_limit else SELECTED)
    return KindState(kind, NOT_TESTED, f"Needs {rule.needs}")


def _is_tested_by(rule: Rule, observation: Observation, cleared: Cleared) -> bool:
    if observation.part:
        return bool(cleared.calls)
    return observation.step.writes_data or rule.is_tested_by(observation)


def _is_missing(row: CoverageRow, plan: Plan) -> bool:
    """Returns whether a possible fault was skipped or has no answer. A suspected finding concerns only its kind."""
    if row.state == LEFT_OUT:
        return bool(row.step) or (plan.budget is not None and row.listed and row.question == CALLS)
    return row.blocks_pass and bool(row.question) and not row.findings


def _may_show(row: CoverageRow, kind: str) -> bool:
    rule = REGISTRY.get(kind)
    traits = get_question(row.question).traits
    if Trait.ONE_CALL in traits:
        return kind in (*outcomes.ALWAYS, *outcomes.OF_EFFECTS) or not rule.provoked_by
    return not rule.provoked_by or bool(traits & rule.provoked_by)


def _describe_scope(rule: Rule, clear: Sequence[tuple[Observation, Cleared]], coverage: Table) -> str:
    """Names the effects or calls for which a kind is ruled out. Data that no effect reads may still be lost."""
    parts = []
    if rule.category == DATA and (
        effects := list(dict.fromkeys(name for _, each in clear for name in each.effects))
    ):
        noun = "effects" if len(effects) > 1 else "effect"
        parts.append(f"for the {noun} {text.join(effects)}")
    if all(observation.part for observation, _ in clear):
        arrows = {(observation.step.service, observation.dependency) for observation, _ in clear}
        rows = (
            row
            for row in coverage.rows
            if row.call and row.has_result and (row.service, row.dependency) in arrows
        )
        calls = len({(row.service, row.dependency, row.call.rpartition(" ")[0]) for row in rows})
        is_each = calls > 1 and not any(each.entries for _, each in clear)
        parts.append(f"on {'each of ' if is_each else ''}{text.count(calls, 'call')}")
    return ", ".join(parts)
