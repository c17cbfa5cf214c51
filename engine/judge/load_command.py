"""Judges the load command of a run by its exit status."""

import signal
from typing import TypedDict, cast

from engine.formats import text
from engine.host.commands import describe_exit
from engine.judge.recording import Recording
from engine.records.verdict import Judgement, Verdict
from engine.state import read

FILE = "load.json"
NAME = "load"
EXPECTED = "exit status 0"
# Exit statuses that only say that the command was interrupted: by a shell's convention, and k6's own.
INTERRUPTED = (128 + signal.SIGINT, 105)


class Recorded(TypedDict, total=False):
    """Empty while the command runs."""

    status: int  # negative for a signal
    ended: int  # monotonic ns
    interrupted: bool  # by chaosboard
    output: str


def output(run: Recording) -> str:
    """Returns the last part of the load command's output."""
    return _read_record(run).get("output", "")


def judge_load(run: Recording) -> list[Judgement]:
    """Judges the load command, if there is one. It passes only if it also ran during each fault."""
    if run.experiment.load is None:
        return []
    program, recorded = run.experiment.load.program, _read_record(run)

    def inconclusive(why: str) -> list[Judgement]:
        return [Judgement(NAME, Verdict.UNKNOWN, f"Load not tested: {why}", EXPECTED, "not tested")]

    if (status := recorded.get("status")) is None:
        return inconclusive(f"the run ended before {program}")
    if recorded["interrupted"] and (status < 0 or status in INTERRUPTED):
        return inconclusive(f"{program} had to be interrupted; shorten it, or raise `wait`")
    if status < 0:
        return inconclusive(f"{program} ended by {describe_exit(status)}")
    if status:
        return [
            Judgement(
                NAME,
                Verdict.VIOLATED,
                f"Load failed: {program} ended with {describe_exit(status)}",
                EXPECTED,
                describe_exit(status),
            )
        ]
    at = run.at(recorded["ended"])
    if any(at < (fault.injected_at + (fault.healing_at or fault.injected_at)) / 2 for fault in run.faults):
        return inconclusive(f"{program} ended after {text.seconds(at)}, before the faults were over")
    return [Judgement(NAME, Verdict.HELD, f"{program} ended with {EXPECTED}", EXPECTED, EXPECTED)]


def _read_record(run: Recording) -> Recorded:
    return cast("Recorded", read(run.directory / FILE) or {})
