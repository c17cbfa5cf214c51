"""The experiment that a set-up proposes."""

from collections.abc import Sequence
from typing import NamedTuple

from django.urls import reverse

from apps.experiments._start.actions import DATA, KILL
from apps.experiments._start.form import workloads
from apps.targets._applications import is_proxy
from apps.targets.models import Target
from engine.target import WORKER


class FirstExperiment(NamedTuple):
    service: Target
    url: str


def first_experiment(services: Sequence[Target], *, checks_data: bool) -> FirstExperiment:
    """Kills a worker if a journey `checks_data`, or else the application's own server. A store gets a workload.

    `services` begins with the one whose address was entered.
    """
    called = {needed for row in services for needed in row.depends_on.all()}
    controlled = [row for row in services if all(node.control for node in row.nodes.all())]
    workers = [row for row in controlled if checks_data and row.kind == WORKER and row not in called]
    workers.sort(key=lambda row: row.name.endswith(("beat", "scheduler")))  # these perform no jobs
    servers = [row for row in controlled if row.kind == "http" and not is_proxy(row.name)]
    service = [*workers, *servers, *services][0]
    action = DATA if workloads(service) else KILL
    return FirstExperiment(
        service, reverse("experiments:start", query={"action": action.key, "target": service.pk})
    )
