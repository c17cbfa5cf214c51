"""Derives applications from the service map: each is an entry service, all that it depends on, and their workers."""

from collections.abc import Iterable, Mapping
from functools import cached_property

from apps.targets.dependencies import complete, dependencies, dependent_keys
from apps.targets.models import Target
from apps.targets.names import find_used_services
from engine.target import WORKER


class ServiceMap:
    """Groups services into applications, from each one's kind and the arrows of `needed_by`.

    Arrows to other services are ignored.
    """

    def __init__(self, kinds: Mapping[int, str], needed_by: Mapping[int, list[int]]) -> None:
        self._kinds = kinds
        self._callers = {key: [c for c in needed_by.get(key, ()) if c in kinds and c != key] for key in kinds}
        self._needs: dict[int, list[int]] = {key: [] for key in kinds}
        for key, callers in self._callers.items():
            for caller in callers:
                self._needs[caller].append(key)

    def entry(self, key: int) -> int:
        """Returns the outermost service in front of this one, a web service if possible, or else the service itself."""
        outward = [key, *(k for k in dependent_keys(key, self._callers) if self._kinds[k] != WORKER)]
        return max(reversed(outward), key=lambda k: (self._kinds[k] == "http", not self._callers[k]))

    def applications(self) -> dict[int, set[int]]:
        """Returns the services of each application by its entry. Each is in at least one, a shared store in several."""
        found: dict[int, set[int]] = {}
        placed: set[int] = set()
        for key in sorted(self._kinds, key=self._precedence):
            if key in placed:
                continue
            if self._kinds[key] == WORKER:
                members = self._with_dependencies(key)
                for entry in _sharing_most(found, members) or [key]:
                    found.setdefault(entry, set()).update(members - placed)
            else:
                entry = self.entry(key)
                members = self._with_dependencies(entry)
                for member in members:  # a service behind a cycle may have been taken for an entry
                    found.pop(member, None)
                found[entry] = members
            placed |= members
        return found

    def members(self, entry: int) -> set[int]:
        """Returns the keys of an application's services. For an inner service, these are it and its dependencies."""
        return self._applications.get(entry) or self._with_dependencies(entry)

    @cached_property
    def _applications(self) -> dict[int, set[int]]:
        return self.applications()

    def _precedence(self, key: int) -> tuple[bool, bool, bool]:
        """Returns a sort key: entries come before workers, and these before the stores that they alone may use."""
        is_called = bool(self._callers[key])
        return is_called and not self._needs[key], self._kinds[key] == WORKER, is_called

    def _with_dependencies(self, key: int) -> set[int]:
        return {key, *dependent_keys(key, self._needs)}


def entries_by_service(needed_by: Mapping[int, list[int]]) -> dict[int, set[int]]:
    """Returns, for each visible service, the entries of the applications that it belongs to."""
    kinds = dict(Target.objects.values_list("pk", "kind"))
    entries: dict[int, set[int]] = {}
    for entry, members in ServiceMap(kinds, needed_by).applications().items():
        for key in members:
            entries.setdefault(key, set()).add(entry)
    return entries


def in_applications_of(services: Iterable[int], needed_by: Mapping[int, list[int]]) -> set[int]:
    """Returns all services of the applications that these services belong to."""
    entries = entries_by_service(needed_by)
    wanted = {entry for key in services for entry in entries.get(key, ())}
    return {key for key, own in entries.items() if own & wanted}


def with_workers(service: Target) -> list[Target]:
    """Returns the service, its dependencies, the workers that share any of those, and their dependencies."""
    own = [service, *dependencies(service)]
    workers = list(complete().filter(kind=WORKER, depends_on__in=own).distinct())
    if any(worker.environment_id != service.environment_id for worker in workers):
        used = find_used_services(service.environment.name)
        workers = [worker for worker in workers if worker.pk in used]
    return list(dict.fromkeys([*own, *workers, *(row for worker in workers for row in dependencies(worker))]))


def _sharing_most(applications: Mapping[int, set[int]], services: set[int]) -> list[int]:
    shared = {entry: len(members & services) for entry, members in applications.items()}
    most = max(shared.values(), default=0)
    return [entry for entry, number in shared.items() if number == most > 0]
