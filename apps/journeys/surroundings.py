"""The services that a run needs beside its target, each with its stored journeys."""

from typing import NamedTuple

from apps.journeys.models import Journey
from apps.journeys.services import with_journeys
from apps.targets.models import Target as Row
from apps.targets.services import all_named, dependents, watched_by
from engine.experiment import Experiment, destinations, journeys
from engine.parameters import Privilege
from engine.target import Target


class Surroundings(NamedTuple):
    """A run's services. `others` are not watched: dependents with journeys, and what journeys and faults name."""

    target: Target
    watched: list[Target]
    others: list[Target]

    @property
    def names(self) -> list[str]:
        return [service.name for service in (*self.watched, *self.others)]

    def privileges(self) -> list[Privilege]:
        """Returns the privileges that the stored journeys of all these services need."""
        stored = (
            j
            for service in (self.target, *self.watched, *self.others)
            for j in journeys.stored_journeys_of(service)
        )
        return [privilege for journey in stored for privilege in journey.privileges()]


def services_for_run(experiment: Experiment, target: Target, row: Row) -> Surroundings:
    """Returns the services that a run needs, with their journeys. Raises BadInput for an unknown watched one."""
    watched = watched_by(experiment, row)
    known = {target.name, *(service.name for service in watched)}
    further = [other.to_engine() for other in dependents(row) if other.name not in known]
    target, *found = with_journeys([target, *watched, *further])
    watched, further = found[: len(watched)], found[len(watched) :]
    if not any(service.journeys for service in further):  # else all, since they connect those with the target
        further = []
    stored = [
        journey
        for service in (target, *watched, *further)
        for journey in journeys.stored_journeys_of(service)
    ]
    named = {
        *destinations.called_services(experiment),
        *(name for j in (*experiment.journeys, *stored) for name in j.services),
    }
    if experiment.workload and experiment.workload[1].connects_as_application:  # such as through Sentinels
        named |= {
            other.name
            for other in all_named(target.depends_on, row.environment.name)
            if other.kind == target.kind
        }
    named -= {*known, *(service.name for service in further)}
    rest = [other.to_engine() for other in all_named(named, row.environment.name)]
    return Surroundings(target, watched, [*further, *rest])


def find_broken_journey(experiment: Experiment, row: Row) -> Journey | None:
    """Returns a stored journey that the experiment's runs would send, and that uses a deleted service."""
    if not experiment.stored_journeys:
        return None
    services = [row, *all_named(experiment.watched, row.environment.name), *dependents(row)]
    replaced = {(own.service or row.name, own.name) for own in experiment.journeys}
    stored = Journey.objects.filter(target__in=services).select_related("target")
    return next((j for j in stored if j.problem and (j.target.name, j.name) not in replaced), None)
