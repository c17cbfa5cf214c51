"""What a terminal shows between the steps of an assessment: what is tried now, how much is done, and new defects."""

from collections.abc import Sequence

from engine.assessment import Plan, Try, wording
from engine.assessment._markup import one_line
from engine.assessment.cluster import words as store_words
from engine.assessment.commands.new_findings import NewFindings
from engine.assessment.progress import course
from engine.assessment.reports import reporting
from engine.assessment.result import Report
from engine.formats import text
from engine.formats.json_object import Json
from engine.runtime.terminal import status

PLANNING = "Planning: checking the services and watching their calls"
WAITING = "Waiting until the application works again"


class LiveProgress:
    """`old` is the baseline."""

    def __init__(self, plan: Plan, line: status.Status, old: Report | None = None) -> None:
        self._plan, self._line, self._findings = plan, line, NewFindings(plan, old)
        self._is_waiting = self._has_begun = False
        self._faults: dict[str, Json] = {}  # the latest event of each, in the present run
        self._suspicions: set[str] = set()
        self._down: set[str] = set()  # the notes on nodes that don't run, since the latest run that started

    def before_run(self, tries: Sequence[Try], *, is_waiting: bool) -> None:
        """Updates the status line for the next run. Checks during a manual restart show as one long wait."""
        if (
            tries and not self._has_begun
        ):  # or the findings before a pause would seem to come from the next run
            _print_indented(self._findings.after(tries))
        self._has_begun = True
        states = course.progress(self._plan, tries).values()
        done = sum(state != course.OPEN for state in states)
        self._line.remark = f"{done} of {text.count(len(states), 'step')} done"
        self._line.begin(WAITING if is_waiting else wording.STARTING)
        self._is_waiting, self._faults = is_waiting, {}

    def is_repeat(self, kind: str, data: Json) -> bool:
        """Returns whether the event only says again that a node is down, as each check does while that lasts."""
        if kind == "phase" and data["phase"] == "baseline":
            self._down.clear()
        if kind != "note" or data.get("running") is not False:
            return False
        is_known = data["text"] in self._down
        self._down.add(data["text"])
        return is_known

    def follow(self, kind: str, data: Json) -> None:
        """Updates the status line from one event of the run, and prints each new suspicion."""
        if kind == "fault":
            self._faults[data["id"]] = data
        if kind == "note" and data.get("suspicion") and data["text"] not in self._suspicions:
            self._suspicions.add(data["text"])
            _print_indented([f"Suspected: {one_line(data['text'])}"])
        if not self._is_waiting:
            active = [fault["line"] for fault in self._faults.values() if fault["state"] == "active"]
            self._line.begin(wording.activity(kind, data, active))

    def after_run(self, tries: Sequence[Try]) -> None:
        _print_indented([*self._new_store_rows(tries), *self._findings.after(tries)])

    def _new_store_rows(self, tries: Sequence[Try]) -> list[str]:
        """Returns the row that the latest run has filled in the table of a store."""
        store = reporting.build_report(self._plan, tries).store if self._plan.store and tries else None
        rows = store_words.rows_with_cells(store) if store else ()
        return [
            one_line(store_words.describe_row(row, cells))
            for row, cells in rows
            if row.run == tries[-1].run != ""
        ]


def _print_indented(lines: Sequence[str]) -> None:
    for line in lines:
        print(f"{'':>12}{line}", flush=True)
