"""The sentence and the table of a store's assessment, for the page, the terminal and the exports."""

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from engine.assessment import questions, rules
from engine.assessment.cluster import measured, question
from engine.assessment.cluster.result import (
    FAILED,
    NOT_TESTED,
    PASSED,
    PLANNED,
    RISK,
    FailureRow,
    StoreReport,
)
from engine.assessment.questions import Trait
from engine.assessment.result import Finding, Report
from engine.formats import text

COLUMNS = ("Failure", "Writes unavailable", "Leader", "Lost writes", "Reads", "Nodes back after", "Result")
STATES = {  # the word and the tone
    PASSED: ("Passed", "ok"),
    RISK: ("Risk", "warn"),
    FAILED: ("Failed", "bad"),
    PLANNED: ("Planned", ""),
    NOT_TESTED: ("Not tested", "unknown"),
}
RANKS = {FAILED: 0, RISK: 1}  # of the rows that come first
READS = {
    measured.CORRECT: "correct",
    measured.UNCOMMITTED: "saw writes that were later discarded",
    measured.WRONG: "wrong",
}
NO_FAILURE = "no-failure"  # the question without a fault
NOTHING = "–"
MAX_LEADERS = 4
LONG_WAIT = 8.0  # seconds; the shortest back-off of a kubelet is a little longer
FEW = 10  # writes


class Cell(NamedTuple):
    text: str = NOTHING
    note: str = ""
    tone: str = ""  # bad, warn, ok or unknown

    @property
    def is_empty(self) -> bool:
        return self.text == NOTHING

    def __str__(self) -> str:
        return f"{self.text} ({self.note})" if self.note else self.text


NOT_RUN = Cell("Not run", tone="unknown")  # the result of a planned row once the assessment has ended


def store_headline(report: Report) -> str:
    """Returns a headline such as `orders lost no writes`, or "" if the store's table does not give one."""
    rows = [row for row in report.store.rows if not row.option] if report.store else []
    tested = [row for row in rows if row.is_tested]
    shown = {key for row in tested for key in row.findings}
    if not tested or any(each.key not in shown or each.new is not None for each in report.findings):
        return ""  # counts say more about the findings of journeys, and about those of a baseline
    name, worst = report.entry, next(iter(report.findings), None)
    if worst and not worst.is_risk:
        start = "survives the loss of a node, but " if _survives_one_node(rows) else ""
        return f"{name} {start}{_describe_weakness(worst, rows)}"
    if not worst and all(row.two_holders == 0 for row in tested):
        return f"{name} gave the lock to one client at a time when its leader was cut off"
    failures = [row for row in tested if row.writes_stopped is not None and row.two_holders is None]
    if not (report.complete and failures):
        return ""
    outcome = (
        "stayed within its limit for lost writes" if any(row.lost for row in tested) else "lost no writes"
    )
    risk = f", but {_describe_weakness(worst, rows)}" if worst and not any(row.lost for row in tested) else ""
    scope = "" if share_tested(report.store) else f" in {text.count(len(failures), 'tested failure')}"
    return f"{name} {outcome}{scope}{risk}"


def share_tested(store: StoreReport | None) -> str:
    """Returns `2 of 9 failures tested`, or "" if no failure was left out or only health checks ran."""
    tested, failures = _tested_and_all_failures(store)
    return f"{len(tested)} of {text.count(len(failures), 'failure')} tested" if tested < failures else ""


def has_tested_nothing(store: StoreReport | None) -> bool:
    tested, failures = _tested_and_all_failures(store)
    return bool(failures) and not tested


def _tested_and_all_failures(store: StoreReport | None) -> tuple[set[str], set[str]]:
    """Returns the questions about failures that were tested, and all of them. Health checks alone have none."""
    if not (store and any(row.run or row.is_planned for row in store.rows)):
        return set(), set()
    rows = [row for row in store.rows if not row.option]
    failures = {*(row.question for row in rows), *store.not_selected} - {NO_FAILURE}
    return {row.question for row in rows if row.is_tested} & failures, failures


def _survives_one_node(rows: Sequence[FailureRow]) -> bool:
    """Returns whether all failures of a single node were tested, and none failed."""
    of_one = Trait.NEEDS_FAILOVER | Trait.HITS_LEADER
    of_more = Trait.STALLS_DISK | Trait.HITS_COORDINATOR | Trait.REPEATS_FAILOVER  # they count if they failed
    counted = (
        row for row in rows if row.is_tested or not questions.get_question(row.question).traits & of_more
    )
    own = [row for row in counted if questions.get_question(row.question).traits & of_one]
    return bool(own) and all(row.state in (PASSED, RISK) for row in own)


def _describe_weakness(finding: Finding, rows: Sequence[FailureRow]) -> str:
    """Names the failure that the finding quotes, and counts the others with the same kind of finding."""
    alike = [row for row in rows if any(key.partition(":")[0] == finding.kind for key in row.findings)]
    first = next((row for row in alike if row.question == finding.question), alike[0])
    when = (
        "without any failure" if first.writes_stopped is None else f"when {text.uncapitalize(first.failure)}"
    )
    others = f", and in {text.count(len(alike) - 1, 'other case')}" if len(alike) > 1 else ""
    return f"{rules.get_rule(finding.kind).of_store} {when}{others}"


def rows_with_cells(store: StoreReport) -> Iterator[tuple[FailureRow, list[Cell]]]:
    """Yields each row with a cell for each of COLUMNS. A question that was repeated also shows its write latency."""
    for _, same in groupby(store.rows, lambda row: row.question):
        rows = list(same)
        for row in rows:
            latency = (
                f"writes take {text.seconds(row.write_latency)}" if row.write_latency and rows[1:] else ""
            )
            failure = Cell(
                f"Again, with {row.option}" if row.option else row.failure,
                latency or _describe_lock_holders(row),
            )
            word, tone = STATES[row.state]
            figures = [
                _write_pause_cell(row),
                _leader_cell(row),
                _lost_writes_cell(row),
                _reads_cell(row),
                _nodes_back_cell(row),
            ]
            yield row, [failure, *figures, Cell(word, tone=tone)]


def group_rows(store: StoreReport) -> list[tuple[str, list[tuple[FailureRow, list[Cell]]]]]:
    """Returns the rows and their cells under their headings, with the worst groups and rows first.

    The row without a failure has no heading, and stays on top. A repeat stays below the row that it repeats.
    """
    ranks = {row.question: RANKS.get(row.state, len(RANKS)) for row in store.rows if not row.option}
    asked = question.all_cluster_questions()
    groups: dict[str, list[tuple[FailureRow, list[Cell]]]] = {name: [] for name in ("", *question.GROUPS)}
    for row, own in sorted(rows_with_cells(store), key=lambda each: ranks[each[0].question]):
        group = asked.get(row.question, question.ClusterQuestion).group
        groups.setdefault(group, []).append((row, own))
    filled = [(name, rows) for name, rows in groups.items() if rows]
    return sorted(filled, key=lambda group: (bool(group[0]), ranks[group[1][0][0].question]))


def _describe_lock_holders(row: FailureRow) -> str:
    if row.two_holders:
        return f"two holders for {text.seconds(row.two_holders)}"
    return "one holder at a time" if row.two_holders == 0 and row.state == PASSED else ""


def _write_pause_cell(row: FailureRow) -> Cell:
    if row.writes_stopped is None:
        return Cell()
    if not row.resumed:
        return Cell("did not resume", row.healthy_shards, tone="bad")
    at_most = "≤ " if row.in_doubt else ""
    is_delayed = row.restart_wait >= LONG_WAIT
    note = f"the restart was delayed for {text.seconds(row.restart_wait)}" if is_delayed else ""
    if row.new_connections_stopped:
        note = f"new connections failed for {text.seconds(row.new_connections_stopped)}"
    note = ", ".join(filter(None, [note, row.healthy_shards]))
    if row.after_rollback is not None:
        return Cell(
            f"until {at_most}{text.seconds(row.after_rollback)} after {measured.name_rollback(row.question)}",
            note,
        )
    return Cell(f"{at_most}{text.seconds(row.writes_stopped)}" if row.writes_stopped else "no pause", note)


def _leader_cell(row: FailureRow) -> Cell:
    names = [name for name, _ in groupby(row.leaders)]
    notes = [f"two leaders for {text.seconds(row.two_leaders)}"] if row.two_leaders else []
    notes += ["only after the failure"] if row.is_late_leader and names[1:] else []
    if (row.elections or 0) > max(len(names) - 1, 0):  # the same node can win again
        notes.insert(0, text.count(row.elections or 0, "election"))
    elif len(names) > MAX_LEADERS:
        notes.insert(0, text.count(len(names) - 1, "change"))
    if len(names) > MAX_LEADERS:
        names = [names[0], "…", names[-1]]
    if len(names) > 1:
        return Cell(" → ".join(names), ", ".join(notes))
    if notes:
        return Cell(notes[0])
    is_spared = row.state == PASSED and Trait.STALLS_DISK in questions.get_question(row.question).traits
    return Cell("same leader", "writes did not need its disk" if is_spared else "") if names else Cell()


def _lost_writes_cell(row: FailureRow) -> Cell:
    if row.lost is None:
        return Cell("not checked" if row.run and row.two_holders is None else NOTHING)
    if not row.lost and row.acknowledged < FEW:  # its writes replaced each other
        return Cell("none")
    tone = "bad" if row.state == FAILED else "warn"
    return Cell(f"{row.lost:,} of {row.acknowledged:,}", tone=tone if row.lost else "")


def _reads_cell(row: FailureRow) -> Cell:
    if row.reads == measured.STALE:
        return Cell(f"up to {text.seconds(row.stale_for)} stale" if row.stale_for else "stale", tone="warn")
    tones = {measured.UNCOMMITTED: "warn", measured.WRONG: "bad"}
    return Cell(READS.get(row.reads, NOTHING), tone=tones.get(row.reads, ""))


def _nodes_back_cell(row: FailureRow) -> Cell:
    return Cell() if row.back_after is None else Cell(text.seconds(row.back_after))


def describe_row(row: FailureRow, own: Sequence[Cell]) -> str:
    """Returns one row of the table as a sentence, for the progress in a terminal."""
    names = ("writes unavailable", "leader", "lost writes", "reads", "nodes back after")
    figures = [f"{name}: {cell}" for name, cell in zip(names, own[1:-1], strict=True) if not cell.is_empty]
    figures = list(filter(None, [_describe_lock_holders(row), *figures]))
    return f"{own[-1]}. {text.capitalize(', '.join(figures))}. {row.reason}".rstrip(". ")


def format_table(store: StoreReport | None) -> list[str]:
    """Returns the lines of the store's table for a terminal, and the client options it holds for."""
    if not (store and any(row.run for row in store.rows)):
        return []
    table = [list(COLUMNS)]
    for heading, rows in group_rows(store):
        table += [[f"{heading}:", *[""] * (len(COLUMNS) - 1)]] if heading else []
        table += [[str(cell).replace("`", "") for cell in own] for _, own in rows]
    widths = [max(map(len, column)) for column in zip(*table, strict=True)]
    aligned = ("  ".join(map(str.ljust, row, widths)).rstrip() for row in table)
    return [*aligned, *filter(None, [describe_conditions(store)]), ""]


def describe_conditions(store: StoreReport) -> str:
    return " ".join(filter(None, [store.connection, store.client and f"Tested with {store.client}."]))
