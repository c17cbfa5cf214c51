"""The workload of a recorded run: whether it worked before the faults, and works again after them."""

import numpy as np

from engine.formats import text
from engine.judge.availability.workload_flow import ENOUGH, longest_pause
from engine.judge.expectations import NOT_RECOVERED
from engine.judge.recording import Recording
from engine.records.samples import WRITE, Outcome
from engine.records.verdict import Judgement, Verdict
from engine.runtime.clock import NS

WORKS, RECOVERED, PAUSED, REMOVED = "workload works", "workload recovered", "writes resume", "test data"
FINAL = "final read"


def judge_baseline(run: Recording) -> list[Judgement]:
    """Judges whether a write was read back before the baseline, and writes and reads succeeded in it."""
    if run.experiment.workload is None:
        return []
    expected = "writes are acknowledged and can be read in the baseline"
    for kind, usual in run.usual_operations.items():
        if usual.never_worked:
            why = f"Workload not tested: all {usual.total:,} {kind} failed in the baseline"
            return [Judgement(WORKS, Verdict.UNKNOWN, why, expected, f"0 of {usual.total:,} {kind}")]
    writes = run.usual_operations["writes"]
    figure = f"{text.count(writes.total - writes.failed + 1, 'write')} acknowledged"
    figure += ", the first one read again" if run.dataset.get("read_back") else ""
    return [Judgement(WORKS, Verdict.HELD, figure, expected, figure)]


def judge_recovery(run: Recording) -> list[Judgement]:
    """Judges whether writes and reads succeed at the end as they did in the baseline."""
    return [
        _judge_flow_recovery(run, kind)
        for kind, usual in run.usual_operations.items()
        if not usual.never_worked
    ]


def _judge_flow_recovery(run: Recording, kind: str) -> Judgement:
    usual, expected = run.usual_operations[kind], f"{kind} succeed as in the baseline"
    stable = int(run.experiment.recovery.stable * NS)
    last = usual.latest(run.operations[kind], run.last_rollback, run.end, stable)
    figure = f"{int(last.good.sum()):,} of the last {len(last.good):,} {kind} succeeded"
    if run.recovered or usual.is_matched_by(last):
        return Judgement(RECOVERED, Verdict.HELD, figure, expected, figure)
    if not len(last.good) and run.end - run.last_rollback < ENOUGH * usual.spacing:
        why = f"Recovery of {kind} not tested: none was due after the rollback"
        return Judgement(RECOVERED, Verdict.UNKNOWN, why, expected, "not tested")
    if 2 * run.gaps_in(run.end - stable, run.end) > stable:
        why = f"Recovery of {kind} not tested: this host was overloaded at the end"
        return Judgement(RECOVERED, Verdict.UNKNOWN, why, expected, "not tested")
    failed = f"{int((~last.good).sum()):,} of the last {len(last.good):,} failed"
    why = f"{text.capitalize(kind)} not recovered: {failed if len(last.good) else 'no answer'}"
    return Judgement(RECOVERED, Verdict.VIOLATED, why, expected, NOT_RECOVERED)


def usual_write_latency(run: Recording) -> float | None:
    """Returns the median seconds of the writes that were acknowledged before the first fault."""
    ops = run.operation_samples
    writes = ops[(ops["node"] >= WRITE) & (ops["status"] == Outcome.OK)]
    before = writes["latency"][writes["scheduled"] + writes["latency"] < run.first_injection]
    return round(float(np.median(before)) / NS, 6) if len(before) else None


def write_pause(run: Recording) -> float | None:
    """Returns the longest time after an injection without an acknowledged write, in seconds, or None.

    Clients that are pinned to a node pause with that node, which says nothing of the service.
    """
    if not run.windows or "writes" not in run.usual_operations or run.experiment.workload is None:
        return None
    workload = run.experiment.workload[1]
    start, end = longest_pause(run.operations["writes"], run.first_injection)
    pause = end - start - run.own_wait_in(start, end)
    usual = ENOUGH * run.usual_operations["writes"].spacing + workload.timeout * NS
    return pause / NS if pause > usual and workload.placement != "pinned" else None


def judge_write_pause(run: Recording) -> list[Judgement]:
    """Judges the pause in writes by `recover_within`, plus one timeout in which clients wait by themselves."""
    limit, pause = run.experiment.expect.recover_within, write_pause(run)
    if limit is None or pause is None or run.experiment.workload is None:
        return []
    grace = run.experiment.workload[1].timeout + ENOUGH * run.usual_operations["writes"].spacing / NS
    if pause - grace <= limit:
        return []
    longest, took = text.limit(limit, "duration"), text.seconds(pause)
    if (
        pause - grace - run.gaps_in(*longest_pause(run.operations["writes"], run.first_injection)) / NS
        <= limit
    ):
        why = f"Can't tell: this host was overloaded while no write was acknowledged for {took}"
        return [Judgement(PAUSED, Verdict.UNKNOWN, why, f"≤ {longest}", "not tested")]
    why = f"No write acknowledged for {took} (limit {longest})"
    return [Judgement(PAUSED, Verdict.VIOLATED, why, f"≤ {longest}", took)]


def judge_final_read(run: Recording) -> list[Judgement]:
    """Returns an inconclusive judgement if the final read failed, since the data's state is then unknown."""
    if not (error := run.dataset.get("unread")):
        return []
    why = f"Final read failed: {error}"
    return [Judgement(FINAL, Verdict.UNKNOWN, why, "the data is read at the end", "not tested")]


def judge_data_removal(run: Recording) -> list[Judgement]:
    """Judges whether the workload's data is gone from the service."""
    if run.experiment.workload is None:
        return []
    expected = "test data removed"
    if left := run.dataset.get("left"):
        why = f"Test data not removed ({left})"
        return [Judgement(REMOVED, Verdict.VIOLATED, why, expected, "test data not removed")]
    if not run.dataset.get("removed"):
        why = "Rollback not verified: test data may be left"
        return [Judgement(REMOVED, Verdict.UNKNOWN, why, expected, "not verified")]
    figure = f"test data kept ({kept})" if (kept := run.dataset.get("kept")) else expected
    return [Judgement(REMOVED, Verdict.HELD, figure, expected, figure)]
