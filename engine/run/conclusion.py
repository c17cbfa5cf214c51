"""Ends a run: analyzes what it recorded and emits the verdict, even if the run's process has died."""

import contextlib
import traceback
from pathlib import Path

from engine import state as files
from engine import undo
from engine.judge import judge
from engine.judge.headline import details
from engine.judge.result import Result
from engine.records.ending import last_events
from engine.records.events import Emit, Event, Log, Verdict, read
from engine.runtime.crash import log_wording_errors

ERROR_FILE = "judge-error.txt"


def conclude(
    directory: Path, state: Path, run_id: str, *, ending: str, reason: str, emit: Emit, after: int
) -> Result:
    """Ends a run whose process has died: rolls back its remaining faults, and analyzes what was recorded.

    `after` is the number of the last event that `emit` is known to have received.
    """
    undo.heal_all(state, run=run_id)
    events = read(directory / "events.jsonl")
    if missing := [event for event in events if event.n > after]:
        emit(missing)
    last_number = max([after, *(event.n for event in events)])
    at = max([0.0, *(event.at for event in events)])
    log = Log(directory / "events.jsonl", emit, after=last_number)
    latest_by_fault = {e.data["id"]: e for e in events if e.kind == "fault"}
    for event in latest_by_fault.values():
        if event.data["state"] not in ("clean", "planned"):
            records = [r for id in event.data["records"] if (r := undo.record_of(state, id))]
            at = max(at, _last_rollback_time(records, events, at))
            log.add("fault", at, **{**event.data, **_final_state(records)})
    log.add("note", at, level="error", text=reason)
    return analyze_and_finish(log, directory, at, ending, reason)


def _final_state(records: list[undo.UndoRecord]) -> dict[str, str | None]:
    """Returns the fields of a fault's last event, as its undo records have them after the rollback."""
    return {
        "state": undo.worst_state(r.state for r in records),
        "expires_at": None,
        "text": "; ".join(r.text for r in records),
    }


def _last_rollback_time(records: list[undo.UndoRecord], events: list[Event], default: float) -> float:
    """Returns when the last record was rolled back, in seconds of the run, or `default` if that is unknown."""
    started = next((e.data["epoch"] for e in events if e.kind == "phase" and "epoch" in e.data), None)
    healed = [r.healed_at for r in records if r.healed_at]
    return max(healed) - started if started and healed else default


def _verdict_details(result: Result) -> str:
    """Returns the reasons for the verdict in words, or "" if a bug keeps them from being worded."""
    with log_wording_errors("the reasons for the verdict"):  # logs and suppresses any exception
        return details(result)
    return ""


def analyze_and_finish(log: Log, directory: Path, at: float, ending: str, reason: str) -> Result:
    """Analyzes the run in `directory`, writes result.json, emits the last events, and returns the result.

    If the analysis itself fails, the verdict is inconclusive. `at` is the run's end, in seconds of the run.
    """
    log.flush()
    try:
        result = judge(directory, ending=ending, reason=reason)
    except Exception:  # a bug in the analysis must not pass the run or leave it without a result
        with contextlib.suppress(OSError):
            (directory / ERROR_FILE).write_text(traceback.format_exc(), encoding="utf-8")
        result = Result(
            headline="Run error: the analysis hit an internal error",
            ending="failed",
            ending_reason=f"The analysis hit an internal error. Report it with {ERROR_FILE} from the run's directory.",
        )
    with contextlib.suppress(OSError):  # on a full disk the events tell the result
        files.write(directory / "result.json", result.to_dict())
    for journey in result.journeys if result.started else ():
        for effect in journey.effects:
            value = {"journey": journey.name, "service": journey.service, **effect.to_dict()}
            log.add("fact", at, name="effect", value=value, text=effect.headline)
    verdict: Verdict = {
        "verdict": result.verdict.value,
        "headline": result.headline,
        "impact": result.impact,
        "details": _verdict_details(result),
        "ending": result.ending,
        "availability": {probe.probe: probe.availability for probe in result.probes},
        "operations": result.operations.to_dict() if result.operations else None,
    }
    for event in last_events(after=0, at=at, verdict=verdict):  # the log numbers them itself
        log.add(event.kind, event.at, **event.data)
    log.close()
    return result
