"""The services on the page's map, and who calls whom."""

from collections.abc import Iterable
from functools import cached_property

from apps.journeys.services import with_journeys
from apps.targets.applications import ServiceMap, members_of
from apps.targets.dependencies import complete, dependent_keys, needed_by
from apps.targets.models import Target, qualified_names
from engine.experiment import journeys
from engine.target import WORKER
from engine.target.places import Place, places_in

MAX_SERVICES = 24  # on the map


class Application:
    """The services on the map: all if they fit, or else those nearest to the `wanted` ones.

    With an `entry` service, it has only the services of that application.
    """

    def __init__(self, wanted: Iterable[int], entry: Target | None = None) -> None:
        rows = Target.objects.filter(pk__in=members_of(entry.pk)) if entry else Target.objects.all()
        self.names = dict(rows.values_list("pk", "name"))
        if not entry:
            self.names |= {key: label for key, label in qualified_names(Target).items() if key in self.names}
        self._callers = {
            key: [caller for caller in callers if caller in self.names]
            for key, callers in needed_by().items()
            if key in self.names
        }
        self.is_partial = len(self.names) > MAX_SERVICES
        keys = list(self.names)
        if self.is_partial:
            keys = self._nearest([key for key in wanted if key in self.names] or keys[:1])
        self.services = {row.pk: row for row in complete().filter(pk__in=keys)}
        self._producers: dict[int, list[Target]] = {}

    def _nearest(self, keys: list[int]) -> list[int]:
        """Returns these services and their nearest neighbors. Dependents come first, as users call those."""
        neighbors = {key: list(callers) for key, callers in self._callers.items()}
        for key, callers in self._callers.items():
            for caller in callers:
                neighbors.setdefault(caller, []).append(key)
        near = (*keys, *dependent_keys(keys[0], self._callers), *dependent_keys(keys[0], neighbors))
        return list(dict.fromkeys(near))[:MAX_SERVICES]

    def _rows(self, keys: Iterable[int]) -> list[Target]:
        return [self.services[key] for key in keys if key in self.services]

    def callers(self, service: Target) -> list[Target]:
        return self._rows(self._callers.get(service.pk, ()))

    def dependents(self, service: Target) -> list[Target]:
        return self._rows(dependent_keys(service.pk, self._callers))

    def dependencies(self, service: Target) -> list[Target]:
        return self._rows(needed.pk for needed in service.depends_on.all())

    def is_entry_address(self, service: Target) -> bool:
        """Returns whether the service is only the balancer or pooler in front of a store."""
        entries = {row.entry for row in self.dependencies(service) if row.entry and row.kind == service.kind}
        return any(node.address in entries for node in service.nodes.all())

    def feeders(self, service: Target) -> list[Target]:
        """Returns the services that can give work to the workers among this service and its dependents."""
        workers = [row for row in (service, *self.dependents(service)) if row.kind == WORKER]
        found: list[Target] = []
        for worker in workers:  # it grows: one worker may fill the queue of another
            for shared in self.dependencies(worker):
                for row in (shared, *self.dependents(shared)):
                    known = workers if row.kind == WORKER else found
                    if row not in known and row.environment_id == service.environment_id:
                        known.append(row)
        return found

    def producers(self, service: Target) -> list[Target]:
        """Returns the services that give work to this one's workers, and have a journey with a data check."""
        if service.pk not in self._producers:
            self._producers[service.pk] = _with_data_checks(self.feeders(service))
        return self._producers[service.pk]

    def has_data_check(self, service: Target) -> bool:
        return bool(_with_data_checks([service]))

    def entry(self, service: Target) -> Target:
        """Returns where users reach the service. For a worker, that is a service whose journey gives it jobs."""
        entry = self._outermost(service)
        return next(iter(self.producers(service)), entry) if entry.kind == WORKER else entry

    def front(self, service: Target) -> Target | None:
        """Returns the web service at which a new journey would most likely give work to the worker."""
        entries = [self._outermost(row) for row in self.feeders(service)]
        return next((row for row in entries if row.kind == "http"), None)

    def members(self, entry: Target) -> list[Target]:
        """Returns the services of the application that begins at `entry`, within its environment."""
        rows = self._rows(sorted(self._map.members(entry.pk)))
        return [row for row in rows if row.environment_id == entry.environment_id]

    def places(self, service: Target) -> list[Place]:
        """Returns the zones and hosts of the service's application, or [] unless it is the entry service."""
        if service.kind == WORKER or self._outermost(service) != service:
            return []
        return places_in(row.to_engine() for row in self.members(service))

    def _outermost(self, service: Target) -> Target:
        return self.services[self._map.entry(service.pk)]

    @cached_property
    def _map(self) -> ServiceMap:
        return ServiceMap({key: row.kind for key, row in self.services.items()}, self._callers)


def _with_data_checks(rows: list[Target]) -> list[Target]:
    stored = with_journeys(row.to_engine() for row in rows) if rows else []
    return [
        row
        for row, own in zip(rows, stored, strict=True)
        if any(journey.effects for journey in journeys.stored_journeys_of(own))
    ]
