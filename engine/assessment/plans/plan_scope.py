"""Finds the services that an assessment covers, and writes the parts that all its experiments share."""

import math
from collections.abc import Container, Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cached_property

from engine import kinds
from engine.assessment.plan_parts import Journey
from engine.assessment.questions import reads_back
from engine.experiment import Experiment, destinations, journeys
from engine.experiment.reader import format_duration
from engine.experiment.templates.aims import Application
from engine.formats import units
from engine.formats.json_object import Json
from engine.host.process_tracking import host_snapshot
from engine.journeys import Journey as Definition
from engine.probes import usual_for
from engine.target import WORKER, Node, Target, split_address
from engine.target.connection import Connection

BASELINE, BASELINE_PASSES = 2.0, 4  # seconds, and passes of each journey
STABLE = 1.0  # seconds in steady state, after which the next fault begins
SETTLING = 0.5  # seconds more that a run usually takes to see that
RECOVERY_TIMEOUT = 60.0  # seconds, after which the application counts as broken
CHECK_INTERVAL = "430ms"  # an odd value, so that a check's calls don't fall into every pass of a journey
PASSES_PER_CHECK = 1.53  # applies beside slow journeys, and is odd for the same reason
MAX_INTERVAL = 8.0  # seconds between two such checks
WITH_JITTER = 1.3  # a time of this many intervals always contains a check
CHECK_TIMEOUT = "3s"  # a health page that is slow on a busy machine has not failed
_INTERVAL_WITHOUT_JOURNEYS = "200ms"  # the health checks alone must then time an outage
MAX_NAME = 200  # characters, of an experiment


class Scope:
    """Covers the entry service, all that it depends on, and the workers of these. Raises BadInput for a wrong journey.

    `own` has the journeys that are not stored with a service. `on_sockets` names the services that are called over a
    Unix socket, such as PHP-FPM. They have no port and are described as workers, but users wait for them.
    """

    def __init__(
        self, entry: Target, services: Sequence[Target], own: Sequence[Json], on_sockets: Container[str] = ()
    ) -> None:
        self.entry = entry
        services = [
            replace(s, kind="tcp") if s.kind == WORKER and s.name in on_sockets else s for s in services
        ]
        self.known = {service.name: service for service in (*services, entry)}
        undescribed = {
            name for service in self.known.values() for name in service.depends_on
        } - self.known.keys()
        self.known |= {name: found for name in sorted(undescribed) if (found := _service_at_address(name))}
        self._extra_journeys = [
            {**journey, "service": journey.get("service") or entry.name} for journey in own
        ]
        application = Application(list(self.known.values()))
        self.services = [entry]
        self._callers: dict[str, list[Target]] = {}
        for service in self.services:
            neighbors = (*application.needed_by(service), *application.workers_of(service))
            self.services += {s.name: s for s in neighbors if s not in self.services}.values()
        with_extra_journeys = {journey["service"] for journey in self._extra_journeys}
        related = (*self.services, *application.dependents_of(entry))
        with_journeys = {s.name for s in related if s.journeys} | with_extra_journeys
        self._user_facing = [
            s for s in self.known.values() if s.name in with_journeys or s.name == entry.name
        ]
        self._redelivery = max(kinds.facts_of(service.kind).redelivery for service in self.services)
        self.rate = math.inf  # that of the slowest journey; reading the journeys already needs a value
        self.journeys = self._journey_summaries()
        self.rate = min((journey.rate for journey in self.journeys), default=math.inf)

    @cached_property
    def played(self) -> Sequence[Definition]:
        """Returns the journeys that each run performs. A journey is a series of requests that acts as a user."""
        return self.experiment(self.document("Journeys", self.entry, faults=[])).journeys

    def _journey_summaries(self) -> list[Journey]:
        return [
            Journey(
                j.name,
                j.service,
                j.rate,
                j.timeout,
                effects=tuple(effect.name for effect in j.effects),
                logs_in=bool(j.setup),
                polls=any(step.poll for step in j.steps),
                reads_back=reads_back(j),
            )
            for j in self.played
        ]

    @property
    def has_effects(self) -> bool:
        """Returns whether any journey checks the data that it writes."""
        return any(journey.effects for journey in self.journeys)

    @property
    def baseline(self) -> float:
        """Returns the seconds that a run measures before its first fault: enough to perform each journey several times."""
        return max(BASELINE, math.ceil(BASELINE_PASSES / self.rate))

    @property
    def recovery(self) -> float:
        """Returns the seconds that a run usually needs to confirm the steady state after a fault."""
        time_for_two_journeys = 2 / self.rate
        return max(STABLE, time_for_two_journeys) + SETTLING

    def is_called_directly(self, service: Target) -> bool:
        """Returns whether a journey sends requests to the service's nodes, with no balancer between."""
        called = {step.service or journey.service for journey in self.played for step in journey.steps}
        has_balancer = bool(service.entry)
        return service.name in called and not has_balancer

    def callers_of(self, service: Target) -> list[Target]:
        if service.name not in self._callers:
            others = (other for other in self.services if other.name != service.name)
            self._callers[service.name] = [other for other in others if service.name in other.depends_on]
        return self._callers[service.name]

    def document(self, name: str, target: Target, faults: list[Json], watched: Iterable[Target] = ()) -> Json:
        """Returns the document of an experiment with these faults. It runs all journeys, and probes their services."""
        others = {
            s.name: s
            for s in (*self._user_facing, *filter(_can_be_checked, watched))
            if s.name != target.name
        }
        time_for_five_journeys = math.ceil(5 / self.rate)
        timeout = max(RECOVERY_TIMEOUT, time_for_five_journeys)
        stable = max(STABLE, round(WITH_JITTER * check_interval(self.rate), 2))
        redelivery = {"redelivery": format_duration(self._redelivery)} if self._redelivery else {}
        return {
            "name": name[:MAX_NAME],
            "target": target.name,
            "steady_state": [
                self._health_check(target),
                *({"service": n, **self._health_check(s)} for n, s in others.items()),
            ],
            "watch": list(others),
            **({"journeys": self._extra_journeys} if self._extra_journeys else {}),
            "baseline": format_duration(self.baseline),
            "exited": "remember",
            "pace": {},
            "faults": faults,
            "recovery": {
                "timeout": format_duration(timeout),
                "stable": format_duration(stable),
                "after_each": True,
                **redelivery,
            },
        }

    def repair(self, service: Target, fault: Json) -> Json:
        """Returns the document of an experiment that restarts a broken service, even if its processes have exited."""
        process_is_running: Json = {WORKER: {}}  # the probe for workers, which sends no request
        return {
            "name": f"Restart {service.name}"[:MAX_NAME],
            "target": service.name,
            "steady_state": [{"probe": process_is_running, "every": "500ms"}],
            "watch": [],
            "stored_journeys": False,
            "exited": "start",
            "baseline": "1s",
            "faults": [fault],
            "recovery": {"timeout": format_duration(RECOVERY_TIMEOUT), "stable": "1s"},
        }

    def _health_check(self, service: Target) -> Json:
        """Returns the service's entry of `steady_state`.

        Beside journeys, its checks are rare: a health page may call a dependency too, which would look like retries.
        """
        probe = dict([probe_of(service)])
        has_journeys = self.rate != math.inf
        rare_interval = format_duration(check_interval(self.rate)) if "http" in probe else CHECK_INTERVAL
        state = {"probe": probe, "every": rare_interval if has_journeys else _INTERVAL_WITHOUT_JOURNEYS}
        return state if service.connection.timeout else {**state, "timeout": CHECK_TIMEOUT}

    @host_snapshot.once
    def without_faults(self, target: Target) -> Experiment:
        """Returns the experiment without faults that all questions about this service build on."""
        return self.experiment(self.document("Assessment", target, faults=[]))

    @host_snapshot.once
    def experiment(self, document: Json) -> Experiment:
        """Parses the document as its run will, with stored journeys and the faults' destinations. Raises BadInput."""
        known = list(self.known.values())
        experiment = Experiment.from_dict(document).with_lost_services(known)
        return destinations.bind_services(journeys.with_all_journeys(experiment, known), known)

    def map_journey_names(self, document: Json) -> dict[str, str]:
        """Maps a journey's name in the runs of this experiment document to its name in the plan, if the two differ."""
        services = {journey.service for journey in self.journeys}
        in_run = (journey for journey in self.experiment(document).journeys if journey.service in services)
        return {
            actual.name: planned.name
            for actual, planned in zip(in_run, self.journeys, strict=False)
            if actual.name != planned.name
        }


def check_interval(rate: float) -> float:
    """Returns the seconds between two HTTP health checks, while a journey is performed `rate` times per second.

    A fault lasts as long as 3 of these journeys, so at least one check falls into it.
    """
    min_interval = units.parse(CHECK_INTERVAL, "duration")
    return max(min_interval, min(round(PASSES_PER_CHECK / rate, 2), MAX_INTERVAL))


def probe_of(service: Target) -> tuple[str, Json]:
    """Returns the kind and the parameters of the probe that tells whether the service works."""
    # Many APIs have no page at /, so without a health path even a 404 shows that the service works.
    has_no_health_path = service.checked_as == "http" and not service.connection.path
    return usual_for(service.checked_as), {"status": ["200-499"]} if has_no_health_path else {}


def _service_at_address(name: str) -> Target | None:
    """Returns a service for a dependency that is named as `host:port`, such as a third party's API, or else None."""
    with suppress(ValueError):
        port = split_address(name)[1]
        kind = "http" if port in (80, 443) else "tcp"
        return Target(name, (Node(name, name),), kind, connection=Connection(tls=port == 443))
    return None


def _can_be_checked(service: Target) -> bool:
    """Returns whether a probe can check the service. A worker has no port, so each of its nodes needs a driver."""
    return bool(service.nodes) and (service.kind != WORKER or all(node.control for node in service.nodes))
