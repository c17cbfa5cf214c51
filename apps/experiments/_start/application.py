"""The services on the page's map, and who calls whom."""

from collections.abc import Iterable

from apps.targets._applications import ServiceMap
from apps.targets.dependencies import complete, dependent_keys, needed_by
from apps.targets.models import Target

MAX_SERVICES = 24  # on the map


class Application:
    """All services if they fit on the map. Otherwise those that are nearest to the `wanted` ones."""

    def __init__(self, wanted: Iterable[int]) -> None:
        self.names = dict(Target.objects.values_list("pk", "name"))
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

    def _nearest(self, keys: list[int]) -> list[int]:
        """Dependents come first, since users call one of them."""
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

    def entry(self, service: Target) -> Target:
        kinds = {key: row.kind for key, row in self.services.items()}
        return self.services[ServiceMap(kinds, self._callers).entry(service.pk)]
