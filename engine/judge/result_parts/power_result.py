"""What a power failure did: which writes it discarded, and which nodes could not start afterwards."""

from collections.abc import Sequence

from engine.faults import FaultTrait
from engine.formats import text
from engine.judge.result import Fault, Result
from engine.records.events import Event
from engine.records.verdict import Judgement, Verdict

STARTS, MOVED_BACK = "starts after power failure", "own directory"


def had_power_failure(result: Result) -> bool:
    return any(fault.has(FaultTrait.DROPS_UNSYNCED) for fault in result.faults)


def restored_nodes(faults: Sequence[Fault]) -> str:
    """Names the nodes that got their files from before the run; empty if none did."""
    nodes = list(dict.fromkeys(node for fault in faults for node in fault.restored))
    return text.join(nodes) if nodes else ""


def judge_starts(faults: Sequence[Fault]) -> list[Judgement]:
    """Returns a failure if nodes did not start after a power failure, and needed their earlier files."""
    if not (nodes := restored_nodes(faults)):
        return []
    line = f"{nodes} did not start after the power failure"
    return [Judgement(STARTS, Verdict.VIOLATED, line, "each node starts", "did not start")]


def judge_move_back(events: Sequence[Event]) -> list[Judgement]:
    """Judges whether the nodes that ran on copies of their data work in their own directories again."""
    notes = [event.data for event in events if event.kind == "note" and "moved_back" in event.data]
    expected = "nodes in their own directories"
    if failed := next((note for note in notes if not note["moved_back"]), None):
        return [Judgement(MOVED_BACK, Verdict.VIOLATED, failed["text"], expected, "not moved back")]
    return [Judgement(MOVED_BACK, Verdict.HELD, expected, expected, expected)] if notes else []


def explanation(result: Result) -> str:
    """Explains in words how power failures lost writes. Returns "" if other faults may have lost them."""
    if nodes := restored_nodes(result.faults):
        return f"{nodes} could not start with the files that were on disk, and got those from before the run."
    if not result.faults or not all(fault.has(FaultTrait.DROPS_UNSYNCED) for fault in result.faults):
        return ""
    spans = [effect.lost_span for journey in result.journeys for effect in journey.effects]
    spans.append(result.operations.lost_span if result.operations else None)
    span = max((each for each in spans if each is not None), default=None)
    if span is None:
        return ""
    if result.leader_changes:
        lost = f"The lost writes span {text.seconds(span)}. They were" if span else "The lost write was"
        return f"{lost} not on disk, or not on the node that became the leader."
    if not span:
        return "The lost write was acknowledged before it was on disk."
    return f"The lost writes span {text.seconds(span)}. They were acknowledged before they were on disk."
