"""Sums up the judgements of a run as the five kinds of evidence that it needs to pass."""

from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from engine.formats import text
from engine.judge.availability import probe_recovery, workload_recovery
from engine.judge.availability.node_recovery import others_down
from engine.judge.clusters import single_leader
from engine.judge.clusters.leadership import split_brain
from engine.judge.expectations import END_IN_DOUBT, NOT_RECOVERED
from engine.judge.fault_effects.effect import effects
from engine.judge.fault_effects.traffic_signs import host_bans
from engine.judge.journey_outcomes import journeys
from engine.judge.recording import Recording
from engine.judge.result import Fault, LeaderView, Stopped, first_sentence
from engine.judge.result_parts import power_result
from engine.records.verdict import Judgement, Verdict

EXPECTED = {
    "instruments": "probes and workload succeed in the baseline",
    "effect": "each fault measured at its target",
    "promise": "each expectation checked and met",
    "recovery": "probes and workload succeed as in the baseline",
    "restored": "nodes and leaders as before",
}
NOT_TESTED = "not tested"
MAX_FIGURES = 4  # in one row


class Known(NamedTuple):
    """Holds what the analysis has found before it gathers the evidence."""

    stated: Sequence[Judgement]  # the expectations and steady states
    checks: Sequence[Judgement]  # the checkers' judgements that count toward the verdict
    restored: Sequence[Judgement]  # the nodes that had a fault, and the rollbacks
    coverage: Sequence[Judgement]  # the times without checks
    recoveries: probe_recovery.Recoveries
    faults: Sequence[Fault]
    views: Sequence[LeaderView]
    stopped: Sequence[Stopped] = ()
    excused: Callable[[Sequence[Judgement]], list[Judgement]] = list  # makes failures in doubt inconclusive


def gather(run: Recording, known: Known, ending: str, reason: str) -> tuple[list[Judgement], list[Judgement]]:
    """Returns one summary for each kind of evidence in EXPECTED, and the judgements to list among the expectations.

    Those are all that did not pass, and the judgement on two leaders at once.
    """
    # The kinds are: the probes worked, each fault took effect, the limits were met, all recovered, and all is as before.
    parts: Mapping[str, Sequence[Judgement]]
    if not run.started(ending):
        refusal = (
            [_untested_judgement("instruments", text.capitalize(first_sentence(reason)))]
            if ending == "failed"
            else []
        )
        return [_summary(kind, refusal if kind == "instruments" else ()) for kind in EXPECTED], []
    finished, promises = ending == "finished", _expectation_evidence(run, known)
    parts = {
        "instruments": [
            _probes_worked(run),
            *journeys.judge_data_checks(run),
            *workload_recovery.judge_baseline(run),
            *_unmet(known.coverage),
        ],
        "effect": _effect_evidence(run, known.faults),
        "promise": promises if finished or _unmet(promises) else [],
        "recovery": _recovery_evidence(run, known) if finished else [],
        "restored": [
            *host_bans.left_behind(run),
            *(_restoration_evidence(run, known) if finished else known.restored),
        ],
    }
    all_parts = [part for kind in parts.values() for part in kind if part not in known.checks]
    listed = [
        part for part in all_parts if part.verdict is not Verdict.HELD or part.name == single_leader.AT_ONCE
    ]
    return [_summary(kind, parts[kind]) for kind in EXPECTED], listed


def _unmet(parts: Sequence[Judgement]) -> list[Judgement]:
    return [part for part in parts if part.verdict is not Verdict.HELD]


def _effect_evidence(run: Recording, faults: Sequence[Fault]) -> list[Judgement]:
    """Returns the judgements on whether each fault took effect at its target."""
    return (
        effects(run, faults) if run.experiment.faults else [_passed_judgement("effect", "no faults planned")]
    )


def _expectation_evidence(run: Recording, known: Known) -> list[Judgement]:
    """Returns the judgements on the experiment's limits, and on those that every run has, such as a single leader."""
    # A checker's judgement is omitted if a stated limit of the same name repeats it.
    stated_names = {judgement.name for judgement in known.stated}
    return [
        *known.stated,
        *(check for check in known.checks if check.name not in stated_names),
        *single_leader.judge_single_leader(run, known.views, split_brain(known.views)),
        *workload_recovery.judge_write_pause(run),
        *workload_recovery.judge_final_read(run),
        *known.excused(probe_recovery.brought_down(run)),
    ]


def _recovery_evidence(run: Recording, known: Known) -> list[Judgement]:
    """Returns the judgements on whether probes, journeys and the workload worked again at the end."""
    failing = [judgement for judgement in known.stated if judgement.measured in (NOT_RECOVERED, END_IN_DOUBT)]
    failing += known.excused(probe_recovery.steady_at_end(run, known.recoveries))
    counts = {"probe": len(run.experiment.steady_state), "journey": len(run.journeys)}
    steady = _passed_judgement(
        "recovery", f"{text.join([text.count(n, noun) for noun, n in counts.items() if n])} in steady state"
    )
    return [*(failing or [steady]), *workload_recovery.judge_recovery(run)]


def _restoration_evidence(run: Recording, known: Known) -> list[Judgement]:
    """Returns the judgements on whether the run left nodes, leaders and data as it found them."""
    why = "; ".join(stopped.text for stopped in known.stopped)
    down = [others_down(why, sum(len(stopped.nodes) for stopped in known.stopped))] if why else []
    rolled_back = f"{text.count(len(run.faults), 'fault')} rolled back; nodes work as before"
    problems = _unmet([*reversed(known.restored), *known.excused(down)])
    return [
        *(problems or [_passed_judgement("restored", rolled_back)]),
        *single_leader.judge_leaders_restored(run, known.views),
        *workload_recovery.judge_data_removal(run),
        *power_result.judge_move_back(run.events),
    ]


def _summary(kind: str, parts: Sequence[Judgement]) -> Judgement:
    """Merges the judgements of one kind of evidence into one, with their worst verdict and its first figures."""
    if not parts:
        why = f"{text.expectation(kind)}: {NOT_TESTED}"
        return Judgement(kind, Verdict.UNKNOWN, why, EXPECTED[kind], NOT_TESTED)
    verdict = max(part.verdict for part in parts)
    is_about_expectations = kind == "promise"
    if is_about_expectations:
        met = sum(part.verdict is Verdict.HELD for part in parts)
        figures = [f"{met} of {text.count(len(parts), 'limit')} met"]
    elif verdict is not Verdict.HELD:
        figures = [part.headline for part in parts if part.verdict is verdict]
    else:
        figures = [part.measured for part in parts if part.measured]
    figures = list(dict.fromkeys(figures))
    more = [f"+{len(figures) - MAX_FIGURES} more"] if len(figures) > MAX_FIGURES else []
    figure = "; ".join([*figures[:MAX_FIGURES], *more])
    return Judgement(kind, verdict, figure, EXPECTED[kind], figure)


def _passed_judgement(kind: str, figure: str) -> Judgement:
    return Judgement(kind, Verdict.HELD, figure, EXPECTED[kind], figure)


def _untested_judgement(kind: str, why: str) -> Judgement:
    """Returns an inconclusive judgement for a kind of evidence that the recording lacks."""
    return Judgement(kind, Verdict.UNKNOWN, why, EXPECTED[kind], NOT_TESTED)


def _probes_worked(run: Recording) -> Judgement:
    """Judges whether each probe succeeded in the baseline. If the baseline has no checks, the preflight counts."""
    # "instruments" is the kind of evidence that says that the probes themselves work.
    good = total = 0
    for name, readings in run.readings.items():
        before = readings.good[readings.scheduled < run.first_injection]
        if len(before) and not before.any():
            return _untested_judgement(
                "instruments", f"{run.label(name) or name} never succeeded in the baseline"
            )
        good, total = good + int(before.sum()), total + len(before)
    if not total:
        return _passed_judgement("instruments", "each probe succeeded in the preflight")
    return _passed_judgement("instruments", f"{good:,} of {text.count(total, 'check')} succeeded")
