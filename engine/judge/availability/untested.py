"""Checks that chaosboard could not make, as while Prometheus is down. They pass no run, and fail none."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from engine.formats import text
from engine.judge.availability.during_faults import steps
from engine.judge.recording import Recording
from engine.records.samples import SAMPLED_FILE, UNTESTED_FILE, LineTail
from engine.records.verdict import Judgement, Verdict
from engine.runtime.clock import NS

NAME = "checks made"
MIN_MADE = 0.8  # share of a probe's checks: in the run, in each fault, and in the last seconds
EXPECTED = f"at least {text.share(MIN_MADE)} of the checks, also during each fault"
# Without checks, a recovery looks late or absent.
OF_RECOVERY = ("recovers", "recovery after rollback", "nodes recovered", "detects")


def judge_missing_checks(run: Recording) -> dict[str, Judgement]:
    """Returns an inconclusive judgement for each service whose probe missed too many checks, by its name.

    The target's name is "".
    """
    lines = LineTail(run.directory / UNTESTED_FILE).read()
    found: dict[str, Judgement] = {}
    if not lines or run.zero is None:
        return found
    last = run.end - int(run.experiment.recovery.stable * NS)
    faults = [(injected, healed or run.end) for injected, healed in run.windows]
    periods = [(run.zero, run.end), *faults, (run.last_rollback, run.end), (last, run.end)]
    for i, state in enumerate(run.experiment.steady_state):
        own = [line for line in lines if line["probe"] == i and run.zero <= line["scheduled"] < run.end]
        missed = np.unique([line["scheduled"] for line in own])
        made = np.setdiff1d(run.readings[state.name].scheduled, missed)
        counts = [[((start <= at) & (at < end)).sum() for at in (made, missed)] for start, end in periods]
        if any(done < MIN_MADE * (done + not_done) for done, not_done in counts):
            why = Counter(line["why"] for line in own).most_common(1)[0][0].rstrip(".")
            measured = f"{len(made):,} of {text.count(len(made) + len(missed), 'check')} made"
            headline = f"Probe {state.name} not tested: {why}"
            found.setdefault(state.service, Judgement(NAME, Verdict.UNKNOWN, headline, EXPECTED, measured))
    return found


def not_scraped(run: Recording) -> list[Judgement]:
    """Returns an inconclusive judgement for each probe that stayed good, but had no scrape during some fault."""
    lines, found = LineTail(run.directory / SAMPLED_FILE).read(), []
    windows = dict(zip((fault.id for fault in run.faults), run.windows, strict=True))
    for i, state in enumerate(run.experiment.steady_state):
        taken = [line["at"] for line in lines if line["probe"] == i]
        readings = run.readings[state.name]
        for step in steps(run.faults) if taken else ():
            periods = [windows[fault.id] for fault in step]
            scraped = any(start <= at < (end or run.end) for start, end in periods for at in taken)
            if not scraped and readings.good[readings.scheduled >= periods[0][0]].all():
                why = f"Probe {state.name} not tested: no scrape during {step[0].name}, so let it last longer"
                found.append(Judgement(NAME, Verdict.UNKNOWN, why, "a scrape during each fault", "no scrape"))
                break
    return found


def excuse_failed_recoveries(
    judgements: Sequence[Judgement], services: dict[str, Judgement]
) -> list[Judgement]:
    """Makes each failed recovery of these `services` inconclusive, since missing checks may explain it."""
    result = []
    for judgement in judgements:
        service, _, name = judgement.name.rpartition(": ")
        if judgement.verdict is Verdict.VIOLATED and name in OF_RECOVERY and service in services:
            why = services[service].headline
            judgement = replace(judgement, verdict=Verdict.UNKNOWN, headline=why, measured="not tested")
        result.append(judgement)
    return result
