"""Splits the run that failed each call: one part for each caller and dependency, and one for each finding."""

from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from engine.assessment.call_question.steps import rows_of
from engine.judge.calls.call_table import rows
from engine.judge.result import Fault, Result
from engine.judge.result_parts import traced_calls
from engine.judge.result_parts.journey_result import FAILED, UNAFFECTED, JourneyUnderFault


class Shown(NamedTuple):
    """A problem in one cell of the table."""

    row: traced_calls.TracedCall
    result: traced_calls.CallResult
    problem: traced_calls.CallProblem


class Part(NamedTuple):
    """`shown` are all cells with one confirmed problem, the most telling first. Without any, it is the whole arrow."""

    arrow: traced_calls.CallArrow
    shown: tuple[Shown, ...] = ()

    def fault(self, result: Result) -> Fault:
        """Returns the fault on this caller's calls. For a finding, it is cut down to the try that showed it."""
        whole = next(fault for fault in result.faults if fault.id == self.arrow.fault)
        if not self.shown:
            return whole
        row, cell, _ = self.shown[0]
        id = cell.period or f"{whole.id}.{row.id}-{cell.fault}"
        return replace(whole, id=id, injected_at=cell.began, healing_at=cell.began, healed_at=cell.began)

    def result(self, whole: Result) -> Result:
        """Narrows the run's result to this part, with the exits of its try or else its caller's crashes."""
        cells = [each.result for each in self.shown[:1]]
        late = rows.SHUTDOWN if any(each.problem.is_lasting for each in self.shown[:1]) else 1
        exits = [
            row
            for row in whole.measurements.get("exits", ())
            if any(cell.began <= row["at"] <= cell.ended + late for cell in cells)
            or (not cells and row["service"] == self.arrow.service and rows.is_crash(row))
        ]
        fault, measurements = self.fault(whole), whole.measurements | {"exits": exits}
        if late == rows.SHUTDOWN and not cells[0].period and "logs" in measurements:
            # The first try was the last.
            measurements["logs"] = [
                row | {"fault": fault.id} if row.get("at", -1) >= cells[0].began else row
                for row in measurements["logs"]
            ]
        return replace(
            whole, faults=(fault,), calls=whole.calls if self.shown else (), measurements=measurements
        )

    def under(self, journey: str, fault: str) -> JourneyUnderFault:
        """Returns how a journey fared under this part's fault, in the form that the rules read."""
        own = [each for each in self.shown if each.row.journey == journey][:1]
        request = own[0].result.request if own else None
        return JourneyUnderFault(
            fault,
            FAILED if own else UNAFFECTED,
            passes=sum(each.result.tries for each in own),
            availability=0.0 if own else 1.0,
            p50=None,
            p99=None,
            recovered=not any(each.problem.is_lasting for each in own),
            time_to_recover_from_injected=None,
            time_to_recover_from_healed=None,
            lost=0,
            duplicated=0,
            probes_stayed_up=None,
            first_failure=request,
            changed_answer=request,
            first_blamed=request,
        )


def split_into_parts(result: Result) -> Iterator[Part]:
    """Yields one part for each caller and dependency, and one for each defect or risk in its calls."""
    for arrow in result.traced_arrows:
        yield Part(arrow)
        groups: dict[tuple[str, str, str], list[Shown]] = {}
        for row in rows_of(arrow, result):
            for cell in row.results:
                for problem in (
                    each for each in cell.problems if each.level in (traced_calls.DEFECT, traced_calls.RISK)
                ):
                    groups.setdefault((problem.kind, problem.level, problem.service), []).append(
                        Shown(row, cell, problem)
                    )
        for (kind, level, service), own in groups.items():
            # The defect's fix comes first.
            if level == traced_calls.DEFECT or (kind, traced_calls.DEFECT, service) not in groups:
                own.sort(key=lambda each: (not each.result.period, each.result.began))
                yield Part(arrow, tuple(own))
