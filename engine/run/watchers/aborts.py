"""The abort conditions of an experiment, checked while it runs."""

from engine.formats.text import limit
from engine.records.causes import aborts
from engine.run.live_figures.live_metrics import LiveMetrics


def why_abort(metrics: LiveMetrics, lasted: float) -> str:
    """Returns the first abort condition that holds in words, or "". The faults began `lasted` seconds ago."""
    experiment = metrics.experiment
    names = [state.name for state in experiment.steady_state]
    of_journeys = [journey.name for journey in experiment.journeys]
    for condition in experiment.abort_when:
        if lasted < condition.over:
            continue
        if condition.probe in of_journeys:
            values = metrics.journeys.measured(of_journeys.index(condition.probe), condition.over)
        else:
            values = metrics.measured(names.index(condition.probe), condition.over)
        if not condition.when.broken(values):
            texts = " and ".join(comparison.in_words() for comparison in condition.when.comparisons)
            probe = f"{condition.probe}: " if len(names) > 1 or of_journeys else ""
            return aborts.by_condition(f"{probe}{texts} for {limit(condition.over, 'duration')}")
    return ""
