"""Two runs of one experiment, judged by the comparisons that the Overview and the notifications use."""

from typing import NamedTuple

from apps.runs.changes.metrics import (
    COLUMNS,
    FIGURES,
    Measured,
    change_detail,
    changed_part,
    samples,
    too_few_runs,
)
from apps.runs.changes.reading import MAX_DELAY
from apps.runs.changes.storing import COUNTED, compare_pending, incomparable_figures
from apps.runs.models import Figures, Run
from engine.judge.change_points import ENOUGH, MAX_STREAK, Shift, differ
from engine.records.verdict import Verdict


class Decision(NamedTuple):
    headline: str
    worse: bool | None = None  # None without a change
    part: str = ""  # of a failover, which makes up most of the change


def have_same_test(base: Run, other: Run) -> bool:
    """Returns whether the runs belong to one experiment, and no edit between them has reset its history."""
    edited = incomparable_figures(base.version.document_without_names, other.version.document_without_names)
    return base.version.experiment_id == other.version.experiment_id and "recovery" not in edited


def compare_pair(base: Run, other: Run) -> Decision | None:
    """Returns whether `other` is worse or better than `base`, in words, or None if they did not run the same test."""
    for run in (base, other):
        if run.verdict not in (Verdict.HELD, Verdict.VIOLATED):
            why = "is inconclusive" if run.result and run.result.get("started", True) else "did not start"
            return Decision(f"Can't tell: run {run.pk} {why}")
    if base.target_id != other.target_id:
        return Decision("Not comparable: the runs tested different services")
    pair = Figures.objects.filter(run__in=(base.pk, other.pk))
    measured = {run: Measured(*row) for run, *row in pair.filter(COUNTED).values_list("run", *COLUMNS)}
    skipped = incomparable_figures(base.version.document_without_names, other.version.document_without_names)
    if len(measured) < 2 or not have_same_test(base, other):
        return None
    compare_pending(MAX_DELAY)
    first, last = sorted(measured)
    following = Figures.objects.filter(COUNTED, experiment=base.version.experiment_id, run__gte=last)
    stored = following.order_by("run_id").values_list("comparison", flat=True)[:MAX_STREAK]
    comparisons = [comparison for comparison in stored if comparison]  # later runs may confirm a change
    shifts = [(name, Shift(*one["shift"])) for found in comparisons for name, one in found["figures"].items()]
    changed = {(name, shift.worse) for name, shift in shifts if first < shift.run <= last}

    earlier = samples(first, measured[first], None)
    later = samples(last, measured[last], measured[first].kept_down)
    sides = measured[base.pk], measured[other.pk]
    decisions, open_figures = [], []
    for name, figure in FIGURES.items():
        if name in skipped or name not in earlier or name not in later:
            continue
        if not differ(earlier[name], later[name], figure.floor):
            continue
        low, high = sorted((earlier[name], later[name]), key=lambda sample: sample.value)
        certain = {low.run: low.value, high.run: high.at_least}
        before, after = certain[base.pk], certain[other.pk]
        if (name, high.run == last) in changed:
            word = "Worse" if after > before else "Better"
            sentence = figure.sentence(before, after) + change_detail(name, *sides)
            part = changed_part(*sides) if name == "recovery" else ""
            decisions.append(Decision(f"{word}: {sentence}", after > before, part))
        else:
            open_figures.append((name, before, after))
    if decisions:
        return min(decisions, key=lambda decision: not decision.worse)
    untimed = [run for run, one in measured.items() if one.doubt or one.ending != "finished"]
    if untimed and not any(name == "recovery" for name, _, _ in open_figures):
        return Decision(f"Can't tell: run {untimed[0]} has no reliable times")
    if not open_figures:
        return Decision("No significant change")
    name, before, after = open_figures[0]
    if not comparisons or comparisons[-1]["earlier"] < ENOUGH or "suspected" in comparisons[-1]:
        return Decision(too_few_runs(name, before, after))
    return Decision(f"No lasting change: {FIGURES[name].pair(before, after)} ({FIGURES[name].name})")
