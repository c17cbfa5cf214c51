"""The requests that stand for users in a new experiment."""

from dataclasses import dataclass

from django.core.cache import cache
from django.utils.crypto import salted_hmac

from apps import rights
from apps.experiments.start.application import Application
from apps.journeys.services import with_journeys
from apps.targets import calls
from apps.targets.models import Target
from engine.experiment import journeys
from engine.inspection import reach as _reach
from engine.inspection.reach import Found, Reach
from engine.journeys.health_requests import asks_only_for_health
from engine.target import WORKER

REMEMBERED = 30  # seconds in which the same requests are not tried again


@dataclass(frozen=True)
class Users:
    """The requests that stand for users: the stored `journeys`, and a GET of `path` at `entry` if given."""

    entry: Target
    journeys: list[str]
    path: str
    reach: Reach

    @property
    def misses(self) -> bool:
        return self.reach == Reach.MISSES

    @property
    def fails(self) -> bool:
        return self.reach == Reach.FAILS

    @property
    def is_unsure(self) -> bool:
        return self.reach == Reach.UNKNOWN


def find_user_requests(application: Application, service: Target, called: Target | None, path: str) -> Users:
    """Sends a few requests, and returns those that will stand for users, with whether they reach the fault."""
    entry, behind = application.entry(service), called or service
    rows = dict.fromkeys([service, *application.dependents(service), *application.producers(service)])
    involved = with_journeys(row.to_engine() for row in rows)
    stored = [journey for each in involved for journey in journeys.stored_journeys_of(each)]
    callers = [service] if called else [row for row in application.callers(service) if row.kind != WORKER]

    def probe_reach() -> Found:
        if WORKER in (entry.kind, service.kind, behind.kind) or not calls.watchable_service(entry).nodes:
            return Found(path, Reach.UNKNOWN)
        watched = [calls.watchable_service(row) for row in callers if entry != behind]
        route = _reach.Route(entry.to_engine(), watched, calls.watchable_service(behind))
        allowed = [journey for journey in stored if not rights.problems(journey.privileges(), "")]
        return _reach.find(route, allowed, path, follow_links=not entry.environment.guarded)

    versions = [(row.pk, row.updated_at) for row in (entry, behind, *callers)]
    key = salted_hmac("reach", repr((versions, path)), algorithm="sha256").hexdigest()
    if (found := cache.get(key)) is None and (found := probe_reach()).reach != Reach.FAILS:
        cache.set(key, found, REMEMBERED)
    of_users = [journey.name for journey in stored if not asks_only_for_health(journey.line)]
    return Users(entry, of_users, *found)
