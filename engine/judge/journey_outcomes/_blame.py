"""Whether a journey's users were blamed for a fault, and whether they could send a failed request again."""

from dataclasses import replace

from engine.journeys import recorded
from engine.judge.availability.during_faults import period_of
from engine.judge.recording import Recording
from engine.judge.result import Fault
from engine.judge.result_parts.journey_result import FailedRequest, JourneyUnderFault
from engine.records.samples import LineTail


class Blame:
    def __init__(self, run: Recording, journey: int) -> None:
        self._run = run
        self._is_recorded = any(state.get("blames") for state in recorded.states(run.directory))
        self._blamed, self._again = (
            [row for row in LineTail(run.directory / name).read() if row["journey"] == journey]
            for name in (recorded.BLAMED, recorded.SENT_AGAIN)
        )

    @property
    def usual(self) -> int:
        """Returns in how many passes the user was blamed before the first fault."""
        return sum(row["ended"] < self._run.first_injection for row in self._blamed)

    def added_to(self, under: JourneyUnderFault, fault: Fault) -> JourneyUnderFault:
        """Returns `under` with the passes that blamed the user, or were sent again, during the fault."""
        start, end = period_of(self._run, fault)
        rows = [row for row in self._blamed if start <= row["ended"] < end]
        shown = next((row["request"] for row in rows if "request" in row), None)
        again = [row["never_done"] for row in self._again if start <= row["began"] < end]
        return replace(
            under,
            blamed=len(rows) if self._is_recorded else None,
            blame=rows[0]["blame"] if rows else "",
            first_blamed=shown
            and FailedRequest(self._run.at(shown["ended"]), shown["node"], shown["text"], shown["trace_id"]),
            sent_again=len(again),
            refused=sum(map(bool, again)),
            never_done=next(filter(None, again), ""),
        )
