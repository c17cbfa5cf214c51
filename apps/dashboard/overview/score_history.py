"""The points of a score's sparkline."""

from collections.abc import Sequence
from dataclasses import replace

from apps.reports import resilience, trials
from apps.runs.models import Outcome
from apps.targets.models import Target

MAX_POINTS = 10


def earlier_scores(services: Sequence[Target]) -> dict[int, list[int]]:
    """Returns the score of each service after each of its recent runs but the last, the oldest first."""
    rows = Target.objects.filter(pk__in=[service.pk for service in services]).order_by()
    found = trials.trials_of(dict(rows.values_list("pk", trials.oldest())))
    assessed = set(Outcome.objects.filter(target__in=rows).exclude(assessed="").values_list("run", flat=True))
    earlier = {}
    for service in services:
        own = found.get(service.pk, [])
        steps = sorted(trial.age for trial in own if trial.run in assessed)  # an assessment is one point
        ages = sorted({*steps[:1], *(t.age for t in own if t.run not in assessed)})[1:MAX_POINTS]
        then = (_trials_as_of(own, age) for age in reversed(ages))
        totals = (resilience.score(known, trials.area, trials.possible(service)).total for known in then)
        earlier[service.pk] = [total for total in totals if total is not None]
    return earlier


def _trials_as_of(newest_first: Sequence[resilience.Trial], age: float) -> list[resilience.Trial]:
    """Returns the trials that counted `age` days ago, with the age that they had then."""
    latest = {(t.faults, t.data is None): t for t in reversed(newest_first) if t.age >= age}
    return [replace(trial, age=trial.age - age) for trial in latest.values()]
