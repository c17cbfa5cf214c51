"""Keeps a plan that is made anew to the kills, restarts and changes that a person has agreed to."""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

from apps.assessments.planning import Planned
from apps.runs.visibility.involved import Involved
from engine.assessment import NotTested, Plan, Step
from engine.assessment.commands import estimates
from engine.assessment.questions import Trait, get_question
from engine.formats.text import join

# What the questions did before schedules stored an agreement. Never add to it.
EARLIER = {"down": "stops", "restart": "restarts", "node-killed": "kills", "leader-killed": "kills"}
WRITES = "writes test data to"
FREEZES = "freezes the leader of"
SILENT_LEADER = Trait.FREEZES_NODE | Trait.HITS_LEADER  # it ends no node, but causes a failover


class Kill(NamedTuple):
    """A question kills, stops or restarts nodes of a service, or changes it."""

    question: str
    verb: str
    service: str

    def token(self, involved: Sequence[Involved]) -> str:
        """Returns the text that stores consent to this kill. It has the service's key, as names can change."""
        key = next((service["key"] for service in involved if service["name"] == self.service), None)
        return f"{self.question} {self.verb} {key}"


def kills_in_steps(steps: Iterable[Step], involved: Sequence[Involved]) -> dict[str, Kill]:
    """Returns the kills that these steps make, by their tokens."""
    return {kill.token(involved): kill for step in steps for kill in _kills_in_step(step)}


def _kills_in_step(step: Step) -> list[Kill]:
    """Returns what the step kills, stops or changes. Each test that writes to a store counts as one kill."""
    if step.writes_data:
        verbs = [WRITES, *dict.fromkeys(verb for _, verb, _ in step.endings)]
        return [Kill(question, join(verbs), step.service) for question in step.asked]
    freezes = [
        (name, FREEZES, step.service) for name in step.asked if SILENT_LEADER in get_question(name).traits
    ]
    return [Kill(*ending) for ending in (*step.endings, *step.changes, *freezes)]


def lacks_test_data(planned: Planned, agreed: Collection[str]) -> bool:
    """Returns whether the plan writes test data to a store, and the user has agreed to none of those steps."""
    writing = kills_in_steps((step for step in planned.plan.steps if step.writes_data), planned.involved)
    return bool(writing) and writing.keys().isdisjoint(agreed)


def kills_in_plan(plan: Plan, involved: Sequence[Involved]) -> dict[str, Kill]:
    """Returns the plan's kills by their tokens, without the repairs, which have their own option."""
    return kills_in_steps(plan.steps, involved)


def default_tokens(involved: Sequence[Involved]) -> set[str]:
    """Returns the consent tokens that count as agreed if no agreement is stored."""
    return {Kill(*pair, service["name"]).token(involved) for pair in EARLIER.items() for service in involved}


def limit_to_agreed(planned: Planned, agreed: Collection[str], remedy: str) -> Planned:
    """Moves each question with a kill that is not among the `agreed` tokens to *Not tested*."""
    steps, not_tested = [], list(planned.plan.not_tested)
    for step in planned.plan.steps:
        new: dict[str, list[str]] = {}
        for token, kill in kills_in_steps([step], planned.involved).items():
            if token not in agreed:
                new.setdefault(kill.question, []).append(f"{kill.verb} {kill.service}")
        for question, actions in new.items():
            reason = f"This test {join(actions)}, which needs consent."
            not_tested.append(NotTested(step.service, step.dependency, question, reason, remedy))
        if kept := set(step.asked) - new.keys():
            steps.append(step.only(kept))
    plan = replace(estimates.with_steps(planned.plan, steps), not_tested=tuple(not_tested))
    return planned._replace(plan=plan)
