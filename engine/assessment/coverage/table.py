"""The coverage table, and the parts of a report that follow from it."""

from collections.abc import Iterable, Sequence

from engine.assessment.diagnosis.key_suffixes import may_be_same
from engine.assessment.diagnosis.rule_checks import Checked
from engine.assessment.plan_parts import NotTested
from engine.assessment.result import Cleared, CoverageRow, Finding
from engine.assessment.signs.observations import latest_of


class Table:
    """`checks` are the evidence behind the rows: what the rules said about the last run of each question."""

    def __init__(self, rows: Iterable[CoverageRow], checks: Sequence[Checked] = ()) -> None:
        self.rows = tuple(dict.fromkeys(rows))
        self.checks = checks

    @property
    def is_complete(self) -> bool:
        return not any(row.blocks_pass for row in self.rows)

    @property
    def not_tested(self) -> tuple[NotTested, ...]:
        gaps = (
            NotTested(row.service, row.dependency, row.question, row.reason, row.remedy, row.action)
            for row in self.rows
            if row.listed
        )
        return tuple(dict.fromkeys(gaps))

    @property
    def tested(self) -> tuple[str, ...]:
        """Returns the keys of the steps, each with one question, whose last run left no gap."""
        with_gap = {(row.step, row.service, row.dependency) for row in self.rows if row.listed and row.run}
        measured = latest_of([checked.observation for checked in self.checks])
        return tuple(o.again for o in measured if (o.again, o.step.service, o.dependency) not in with_gap)

    @property
    def cleared(self) -> tuple[Cleared, ...]:
        return tuple(dict.fromkeys(cleared for checked in self.checks for cleared in checked.cleared))

    def closes(self, finding: Finding) -> bool:
        """Returns whether each fault that showed the finding has now ruled it out, and no row still shows it."""
        is_shown = any(may_be_same(finding.key, key) for row in self.rows for key in row.findings)
        return not is_shown and finding.is_closed_by(self.cleared)


def row_of(gap: NotTested, state: str, *, blocks_pass: bool = False) -> CoverageRow:
    return CoverageRow(
        gap.service,
        gap.dependency,
        gap.question,
        state,
        reason=gap.reason,
        remedy=gap.remedy,
        action=gap.action,
        blocks_pass=blocks_pass,
        listed=True,
    )
