"""How many failures a plan can test, and what the others need."""

from collections import Counter
from typing import NamedTuple

from engine.assessment import Plan
from engine.assessment.plan_parts import DRIVER
from engine.assessment.plans.data_loss import ALLOW

NEEDS = {
    DRIVER: "access to the nodes",
    ALLOW: "“Allow data loss”",
}  # by the action of a failure that is not tested


class Testable(NamedTuple):
    planned: int
    total: int
    needs: dict[str, int]  # the number of failures by what they need
    others: int  # failures whose remedy is under *Not tested*


def count_testable(plan: Plan) -> Testable:
    """Counts the failures that the full plan can test, and the others by what they need."""
    whole = plan.full or plan
    planned = sum(len(step.asked) for step in whole.steps if step.document["faults"])
    actions = Counter(gap.action for gap in whole.not_tested if gap.question)
    needs = {words: actions[action] for action, words in NEEDS.items() if actions[action]}
    return Testable(planned, planned + actions.total(), needs, actions.total() - sum(needs.values()))
