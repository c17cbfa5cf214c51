"""The state of each objective of an application, as a row of the Overview."""

import math
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime

from django.urls import reverse

from apps.assessments.lists import period
from apps.assessments.lists.period.parts import EXCEEDED, MET, NOT_SET
from apps.assessments.lists.states import ApplicationAtMoment
from engine.formats.text import count, limit, seconds

NAMES = {"rto": "Recovery time (RTO)", "rpo": "Data loss (RPO)", "max_lost_writes": "Lost writes"}


@dataclass(frozen=True)
class ObjectiveRow:
    """`worst` is of the latest result of each test. `is_met` is null while the objective is open.

    `at` and `url` are empty while no run has measured it.
    """

    application: str
    objective: str
    limit: str
    worst: str
    is_met: bool | None
    at: datetime | None
    url: str


def objective_rows(name: str, application: ApplicationAtMoment) -> Iterator[ObjectiveRow]:
    has_results = {each.test.pk for each in application.tests if each.result}
    for objective in period.judge_objectives(application.tests, application.objectives).values():
        if objective.state != NOT_SET:
            unmeasured = "Can't tell" if has_results.intersection(objective.open_in) else "Not tested"
            yield ObjectiveRow(
                application=name,
                objective=NAMES[objective.key],
                limit=limit_in_words(objective),
                worst=_worst_in_words(objective) or unmeasured,
                is_met={MET: True, EXCEEDED: False}.get(objective.state),
                at=objective.worst_at,
                url=reverse("runs:detail", args=[objective.worst_run]) if objective.worst_run else "",
            )


def limit_in_words(objective: period.StateOfObjective) -> str:
    value = objective.limit or 0
    return f"{value:,}" if objective.key == "max_lost_writes" else limit(value, "duration")


def _worst_in_words(objective: period.StateOfObjective) -> str:
    if (worst := objective.worst) is None:
        return ""
    if objective.key == "max_lost_writes":
        return count(int(worst), "write")
    if worst == 0 and objective.key == "rto":
        return "No outage"
    return "Not recovered" if worst == math.inf else seconds(worst)
