"""One habit is one finding: a service that makes the same mistake on several calls. Each call keeps its own key."""

from collections.abc import Callable, Iterable, Sequence
from typing import TypeVar

from engine.assessment import rules
from engine.assessment.result import Finding

T = TypeVar("T")


def habit_kinds() -> list[str]:
    return [kind for kind, rule in rules.REGISTRY if rule.is_habit]


def habit_of(finding: Finding) -> tuple[object, ...]:
    """Returns a key that is equal for findings shown as one: the same mistake of a service on several calls."""
    if rules.get_rule(finding.kind).is_habit and not finding.is_risk:
        return finding.kind, finding.service, finding.new
    return (finding.key, finding.kind, finding.service, finding.dependency)


def by_habit(items: Iterable[T], habit: Callable[[T], object]) -> list[list[T]]:
    """Groups the items by the key `habit(item)`, in the order of their first occurrence."""
    groups: dict[object, list[T]] = {}
    for item in items:
        groups.setdefault(habit(item), []).append(item)
    return list(groups.values())


def group_findings(findings: Iterable[Finding]) -> Sequence[Sequence[Finding]]:
    """Groups the findings in which one service makes the same mistake on several calls."""
    return by_habit(findings, habit_of)
