"""Where a template injects its fault in an application: into a service, or into the calls that a service makes."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from engine import kinds
from engine.errors import EngineError, Refused
from engine.experiment import dependents
from engine.experiment.documents import ExperimentDocument
from engine.experiment.templates import CACHE, DEPENDENCY, Template
from engine.experiment.templates.promises import Aim
from engine.target import WORKER, Target


@dataclass(frozen=True)
class Fit:
    """An experiment from a template, and what it promises."""

    document: ExperimentDocument
    good: str


class Application:
    """Services that belong together, by their dependencies."""

    def __init__(self, services: Sequence[Target]) -> None:
        self._by_name = {service.name: service for service in services}
        self._dependents: dict[str, list[Target]] = {}

    def needed_by(self, service: Target) -> list[Target]:
        return [self._by_name[name] for name in service.depends_on if name in self._by_name]

    def callers_of(self, service: Target) -> list[Target]:
        return [other for other in self._by_name.values() if service.name in other.depends_on]

    def dependents_of(self, service: Target) -> list[Target]:
        if service.name not in self._dependents:
            names = dependents(service.name, list(self._by_name.values()))
            self._dependents[service.name] = [self._by_name[name] for name in names]
        return self._dependents[service.name]

    def has_journeys(self, service: Target) -> bool:
        """Returns whether a journey can pass through the service."""
        return any(user.journeys for user in (service, *self.dependents_of(service)))

    def workers_of(self, service: Target) -> list[Target]:
        """Returns the workers that the service depends on, and those that share a dependency with it."""
        needed = self.needed_by(service)
        near = [*needed, *(caller for other in (service, *needed) for caller in self.callers_of(other))]
        return list({other.name: other for other in near if other.kind == WORKER}.values())

    def clients_of(self, worker: Target) -> list[Target]:
        """Returns the services whose journeys can give the worker jobs, through a queue that both depend on."""
        queues = self.needed_by(worker)
        near = [*queues, *(user for other in (worker, *queues) for user in self.dependents_of(other))]
        return list(
            {other.name: other for other in near if other.journeys and other.name != worker.name}.values()
        )


def is_about(template: Template, service: Target, application: Application) -> bool:
    """Returns whether the service's page lists the template, as fitting or not."""
    if template.needs.about(service):
        return True
    if template.aims_at == WORKER:
        return bool(application.workers_of(service))
    return template.aims_at == CACHE and bool(_dependencies(template, service, application))


def fit(
    template: Template,
    service: Target,
    application: Application,
    *,
    rehearse: bool = False,
    allow: Callable[[ExperimentDocument], object] = lambda document: None,
) -> Fit:
    """Returns the first experiment that the template makes from `service` or from its neighbors.

    Raises the reason of the first attempt where there is none. `allow` may refuse a document by an EngineError.
    """
    refusals = []
    for aim in _possible_aims(template, service, application):
        try:
            reachable = template.reachable(aim, rehearse=rehearse)
            document = template.aimed(reachable, rehearse=rehearse)
            allow(document)
        except EngineError as error:
            refusals.append(error)
        else:
            return Fit(document, template.good_of(reachable))
    if refusals:
        raise refusals[0]
    if template.aims_at == WORKER:
        raise Refused(f"{service.name} has no worker.", "Add a worker that depends on the same queue.")
    raise Refused(f"{service.name} has no dependencies.", "Edit the service to set its dependencies.")


def _possible_aims(template: Template, service: Target, application: Application) -> Iterator[Aim]:
    if template.aims_at == WORKER:
        for worker in [service] if service.kind == WORKER else application.workers_of(service):
            # A run waits for a broker's redelivery only if it knows of that broker.
            brokers = [
                other for other in application.needed_by(worker) if kinds.facts_of(other.kind).redelivery
            ]
            watched = {other.name: other for other in (*application.clients_of(worker), *brokers)}
            yield Aim(worker, application.dependents_of(worker), watched=list(watched.values()))
    elif template.aims_at not in (DEPENDENCY, CACHE):
        yield Aim(service, application.dependents_of(service))
    elif needed := _dependencies(template, service, application):
        yield from _aims_from_caller(template, service, needed, application)
    elif application.callers_of(service) or template.aims_at == CACHE:
        yield from _aims_from_dependency(template, service, application)


def _dependencies(template: Template, service: Target, application: Application) -> list[Target]:
    """Returns the dependencies that the template fits. A cache template prefers those that look like a cache."""
    needed = [other for other in application.needed_by(service) if template.needs.about(other)]
    needed = [other for other in needed if other.kind != WORKER]
    if template.aims_at != CACHE:
        return needed
    return [
        other for other in needed if other.name in service.optional or CACHE in other.name.lower()
    ] or needed


def _aims_from_caller(
    template: Template, caller: Target, needed: Sequence[Target], application: Application
) -> Iterator[Aim]:
    """Yields where to inject the fault: first the caller's calls, and then each dependency itself."""
    users = application.dependents_of(caller)
    if template.calls and application.has_journeys(caller):
        yield Aim(caller, users, called=needed)
    watched = [caller, *(user for user in users if user.journeys)]
    for dependency in needed:
        yield Aim(dependency, watched, watched=watched)


def _aims_from_dependency(template: Template, service: Target, application: Application) -> Iterator[Aim]:
    itself = Aim(service, application.dependents_of(service))
    callers = [caller for caller in application.callers_of(service) if application.has_journeys(caller)]
    # A run reaches the calls of one caller, but all callers must work without a cache.
    if not template.calls_first or (template.aims_at == CACHE and len(callers) > 1):
        yield itself
    for caller in callers if template.calls else ():
        yield Aim(caller, application.dependents_of(caller), called=[service])
    yield itself
