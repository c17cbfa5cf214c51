"""The headline of a run about a lock. Each function returns it with ever fewer details."""

from engine.checkers.shared.anomalies import LATE_UPDATE
from engine.formats import text
from engine.judge import users
from engine.judge.clusters import analysis
from engine.judge.recording import Recording
from engine.judge.result import Result
from engine.judge.result_parts.lock_result import Locks
from engine.records.verdict import Judgement


def failed_headlines(run: Recording, met: Result, locks: Locks, check: Judgement) -> list[str]:
    """Returns headlines, the longest first. They name the faults only if the lock worked until then."""
    if locks.overlaps:
        line = "Two clients had the lock at once"
        lines = [line] if locks.overlaps_before_faults else _with_faults(run, met, line)
        return [f"{each} ({text.seconds(locks.overlap_time)} in total)" for each in lines]
    verb = "was" if locks.lost_updates == 1 else "were"
    line = f"{locks.lost_updates:,} of {text.count(locks.updates, 'update')} {verb} lost"
    if any(finding["kind"] == LATE_UPDATE for finding in check.findings):
        return [f"{line} when a stalled holder wrote after its lease had ended", line]
    return [f"{line} although the lock had one holder at a time", line]


def passed_headlines(run: Recording, met: Result, locks: Locks) -> list[str]:
    if locks.fenced:
        lines = [f"Fencing rejected {text.count(locks.fenced, 'late update')}, and no update was lost"]
    else:
        lines = _with_faults(run, met, "The lock had one holder at a time")
    if met.cluster and (pause := met.cluster.pause):
        stopped = f"{'up to ' if pause.in_doubt else ''}{text.seconds(pause.duration)}"
        return [f"{line}. Writes stopped for {stopped}" for line in lines]
    return lines


def _with_faults(run: Recording, met: Result, line: str) -> list[str]:
    if not run.faults:
        return [line]
    return [f"{line} {analysis.when(run, met.cluster) if met.cluster else users.when(run)}", line]
