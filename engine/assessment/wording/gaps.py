"""What was not tested, with each remedy once."""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from engine.assessment.plan_parts import CONTINUE, NotTested
from engine.formats import text


class Gaps(NamedTuple):
    """The untested questions that share one remedy."""

    rows: list[NotTested]

    @property
    def action(self) -> str:
        return self.rows[0].action

    @property
    def remedy(self) -> str:
        return " ".join(dict.fromkeys(gap.remedy for gap in self.rows if gap.remedy))

    @property
    def reasons(self) -> dict[str, dict[str, list[str]]]:
        """Returns the questions by reason and place. A place has none if the reason is about all of them."""
        reasons: dict[str, dict[str, list[str]]] = {}
        for gap in self.rows:
            places = reasons.setdefault(f"{gap.reason.rstrip('.')}.", {})
            places.setdefault(format_place(gap.service, gap.dependency), []).extend(
                filter(None, [gap.question])
            )
        return reasons


def format_place(service: str, dependency: str) -> str:
    return service if dependency in ("", service) else f"{service} → {dependency}"


def group_by_remedy(rows: Iterable[NotTested]) -> list[Gaps]:
    """Groups the gaps by their remedy, the easiest to resolve first."""
    groups: dict[tuple[str, bool], Gaps] = {}
    for gap in sorted(rows, key=lambda gap: (gap.action != CONTINUE, not gap.action, not gap.remedy)):
        groups.setdefault((gap.action or gap.remedy, bool(gap.unmarked)), Gaps([])).rows.append(gap)
    return list(groups.values())


def budget_lines(budget: float | None) -> list[str]:
    """Returns a line on what an assessment with --changed covers, or [] for any other assessment."""
    if budget is None:
        return []
    if not budget:
        return ["Covers only the changes since the baseline. Add --budget to test unchanged calls too."]
    return [
        f"Covers the changes since the baseline, and unchanged calls within a budget of {text.limit(budget, 'duration')}."
    ]


def gap_lines(rows: Iterable[NotTested]) -> Iterator[str]:
    """Yields the gaps with their reasons and remedies, as lines for a terminal."""
    for group in group_by_remedy(rows):
        for reason, places in group.reasons.items():
            yield f"  {reason}"
            yield from (f"    {name}: {', '.join(own)}".removesuffix(": ") for name, own in places.items())
        if group.remedy:
            yield f"    Remedy: {group.remedy}"
