"""The comparison of a run with a baseline run, as a gate for pipelines."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from apps.runs import results
from apps.runs.models import Figures, Run
from apps.runs.pages.filters import number
from apps.runs.scoring import metrics
from engine.errors import BadInput, Problem, Refused
from engine.formats.text import display_word, seconds, share
from engine.judge.change_points import Sample, is_worse
from engine.judge.result import Result
from engine.records.verdict import Verdict

TIMES = {
    "detect": "time to detect",
    "recover": "recovery time",
    "recover_healed": "recovery after rollback",
}


@dataclass(frozen=True)
class Tolerance:
    """How much longer times may be, as a share of the baseline's; how much lower the availability, as a difference."""

    slower: float = 0.10
    less_available: float = 0.01


def share_of(text: str) -> float:
    """`10%` -> 0.1. Raises BadInput."""
    try:
        value = float(text.strip().removesuffix("%")) / 100
    except ValueError:
        value = -1.0
    if not text.strip().endswith("%") or not 0 <= value < 1e6:
        raise BadInput([Problem("tolerance", f"{text!r} is not a percentage. Example: 10%")])
    return value


def baseline_of(text: str) -> Figures:
    """The figures of the run of that number. Raises Refused where there are none, or the run is inconclusive."""
    pk = number(text)
    results.backfill_impact(Run.objects.filter(pk=pk, impact=None))
    figures = Figures.objects.filter(run=pk).first()
    if figures is None:
        why = "has no results" if Run.objects.filter(pk=pk).exists() else "does not exist"
        raise Refused(f"Can't compare with run {text}: it {why}.", "Select a run with a verdict.")
    if Verdict.of(figures.verdict) is Verdict.UNKNOWN:
        raise Refused(f"Can't compare with run {text}: it is inconclusive.", "Select a run with a verdict.")
    return figures


def figures_of(run: Run) -> Figures:
    """Of a run that measured nothing, only the verdict."""
    results.backfill_impact([run])
    return Figures.objects.filter(run=run).first() or Figures(run=run, verdict=run.verdict or "unknown")


def worse(run: Figures, base: Figures, tolerance: Tolerance) -> list[str]:
    """Each way in which the run is worse, in words; [] where it is as good.

    A time counts as longer only beyond the measurement errors of both runs. A run that never recovers is worse than
    any that does. Where users fared no worse, the service that the faults hit hardest is compared too.
    An inconclusive run has not shown that it is as good, even as a failed one.
    """
    differences = []
    if (verdict := Verdict.of(run.verdict)) is Verdict.UNKNOWN or verdict > Verdict.of(base.verdict):
        differences.append(f"verdict {display_word(run.verdict)} (baseline {display_word(base.verdict)})")
    if of_users := _worse_figures(run, base, tolerance):
        return differences + of_users
    of_service = _worse_figures(_of_worst_service(run), _of_worst_service(base), tolerance)
    return differences + [f"{line} in the most affected service" for line in of_service]


def _of_worst_service(figures: Figures) -> Figures:
    result = Result.from_dict((figures.run.result if figures.run_id else None) or {})
    return Figures(**metrics.of_users(replace(result, users=None))) if result.users else figures


def _worse_figures(run: Figures, base: Figures, tolerance: Tolerance) -> list[str]:
    return [*_less_available(run, base, tolerance.less_available), *_slower(run, base, tolerance.slower)]


def _less_available(run: Figures, base: Figures, allowed: float) -> Iterator[str]:
    now, then = run.availability, base.availability
    if then is None:
        return
    if now is None:
        yield "availability not measured"
    elif is_worse(Sample(base.run_id, -then), Sample(run.run_id, -now), allowed):
        yield f"availability {share(now)} (baseline {share(then)}, tolerance {share(allowed)})"


def _slower(run: Figures, base: Figures, allowed: float) -> Iterator[str]:
    for field, name in TIMES.items():
        now, then = getattr(run, field), getattr(base, field)
        if then is None:
            continue
        if now is None:
            if run.broken:
                yield f"{name} not measured (baseline {seconds(then)})"
        elif is_worse(_timed(base, then), _timed(run, now), allowed * then):
            yield f"{name} {seconds(now)} (baseline {seconds(then)}, tolerance {allowed:.0%})"


def _timed(figures: Figures, time: float) -> Sample:
    return Sample(figures.run_id, time, figures.uncertainty or 0.0)
