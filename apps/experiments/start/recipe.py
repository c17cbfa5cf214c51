"""From the choices on the page to the document of an experiment."""

from dataclasses import dataclass

from apps.experiments.start.actions import (
    ALERTS,
    CUT,
    DATA,
    KILL,
    PAUSE,
    POWER,
    RESTART,
    SLOW,
    STALL,
    Action,
)
from apps.experiments.start.application import Application
from apps.experiments.start.form import JOURNEYS, STALE_READS, StartForm, workloads
from apps.targets.models import Target
from engine import kinds
from engine.experiment import DEPENDENTS, templates
from engine.experiment.objectives import RTO_MARGIN
from engine.experiment.reader import MAX_DURATION
from engine.experiment.until import Until
from engine.formats import units
from engine.formats.json_object import Json
from engine.formats.text import shorten
from engine.journeys import TIMEOUT
from engine.probes import usual_for
from engine.target import WORKER, blast_radius

AFTER_ROLLBACK = 5.0  # seconds in which users must recover where errors are allowed
ROUND_TRIPS = 10  # that a delayed request may need before it counts as failed
RESUMING = 30.0  # seconds after the rollback in which a worker may start and get its jobs again
MAX_TIMEOUT = 60.0  # seconds


@dataclass(frozen=True)
class Recipe:
    """Builds an experiment with a fault on `service`, or on its calls to `called`, from the form's `values`."""

    action: Action
    application: Application
    service: Target
    called: Target | None
    values: Json
    rto: float | None = None  # of its application, if the experiment is to test that

    @classmethod
    def from_form(cls, form: StartForm) -> "Recipe | None":
        if form.service and form.action.allowed and form.is_valid():
            return cls(
                form.action,
                form.application,
                form.service,
                form.called,
                form.cleaned_data,
                form.objectives.rto if form.cleaned_data["allowed"] == "rto" else None,
            )
        return None

    @property
    def duration(self) -> float:
        return float(self.values["duration"])

    @property
    def kills(self) -> bool:
        return self.action == KILL or (self.action == DATA and self.values["fault"] == "kill")

    @property
    def splits_cluster(self) -> bool:
        """Returns whether a node is cut off from its peers but not its clients, so that it may acknowledge lost writes."""
        if self.action == CUT:
            return self.values["nodes"] == "leader" and not self.called
        is_part = self.values["nodes"] != "all" and len(self.service.nodes.all()) > 1
        return self.action == DATA and self.has_workload and not self.kills and is_part

    @property
    def producers(self) -> list[Target]:
        """Returns the services whose journeys store data through a worker that the fault may affect."""
        return self.application.producers(self.service)

    @property
    def has_users(self) -> bool:
        return self.application.entry(self.service).kind != WORKER

    @property
    def has_workload(self) -> bool:
        if self.action.disk_fault:
            return self._workload not in ("", JOURNEYS) and not self.service.connection.get("port_only")
        return self.action == DATA and self._workload != JOURNEYS

    @property
    def _workload(self) -> str:
        return (
            next(iter(workloads(self.service)), "")
            if self.action.disk_fault
            else str(self.values["workload"])
        )

    @property
    def duty(self) -> str:
        """Returns words such as `the coordinator of group billing`, if the fault selects its node by duty."""
        return blast_radius.duty_title(self.values["nodes"], self.service.to_engine())

    @property
    def name(self) -> str:
        service, nodes = self.service.name, self.values["nodes"]
        if self.action == DATA:
            return f"Check {service} for {'stale reads' if self._seeks_stale_reads else 'lost writes'}"
        if self.action == ALERTS:
            return f"Test the alerts of {service}"
        if nodes != "all" and len(self.service.nodes.all()) > 1:
            role = "the leader" if nodes == "leader" else "one node"
            service = f"{self.duty} in {service}" if self.duty else f"{role} of {service}"
        what = f"calls from {service} to {self.called.name}" if self.called else service
        verbs = {POWER: "Cut the power of", STALL: "Stall the disk of"}
        return f"{verbs.get(self.action, self.action.title)} {what}"

    @property
    def _seeks_stale_reads(self) -> bool:
        return self._workload == STALE_READS

    def document(self, path: str) -> Json:
        """Returns the experiment's document. With a `path`, it has a journey that requests this path."""
        dependents, beside = self.application.dependents(self.service), self._also_watched()
        document: Json = {
            "name": shorten(self.name, 90),
            "target": self.service.name,
            "steady_state": [self._health_check(row) for row in (self.service, *dependents, *beside)],
            "watch": [DEPENDENTS, *(row.name for row in beside)],
            "baseline": templates.BASELINE,
            "faults": [{"at": "0s", **self._timing(), **self.fault()}],
            "recovery": self._recovery(),
            "expect": self._limits(),
        }
        if path:
            document["journeys"] = [self._journey(path)]
        if self.has_workload:
            document["workload"] = {self._workload: {"clients": 4, "rate": "100/s"}}
            document["expect"] |= {"linearizable": True} if self._seeks_stale_reads else {}
        return document

    @property
    def tests_rto(self) -> bool:
        return self.rto is not None and self.has_users

    @property
    def longest(self) -> float:
        """Returns the seconds that the fault lasts at most. Guard rails may leave it less than the RTO."""
        allowed = self.service.environment.max_duration or MAX_DURATION
        return max(self.duration, min(self._needed_for_rto, allowed))

    @property
    def _needed_for_rto(self) -> float:
        return min(self.rto + RTO_MARGIN, MAX_DURATION) if self.rto and self.tests_rto else 0.0

    def _timing(self) -> Json:
        until = {"until": Until(self.duration, recovered=True).text()} if self.tests_rto else {}
        return {"for": _format_duration(self.longest), **until}

    def fault(self) -> Json:
        where = {"nodes": [self.values["nodes"]], **({"to": self.called.name} if self.called else {})}
        if self.kills:
            return {"kill": where}
        if self.action.disk_fault:
            directory = self.values["directory"]
            return {self.action.disk_fault: where | ({"directory": directory} if directory else {})}
        if self.action in (PAUSE, RESTART):
            return {self.action.key: where}
        if self.action == ALERTS and self.values["fault"] != "cut":
            return {self.values["fault"]: where}
        if self.action == SLOW:
            direction = "to-node" if self.called else "from-node"  # both would add the delay twice
            return {
                "latency": {**where, "delay": _format_duration(self.values["delay"]), "direction": direction}
            }
        return {"partition": {**where, "between": "peers"} if self.splits_cluster else where}

    def _recovery(self) -> Json:
        if not self.producers:
            return templates.RECOVERY
        brokers = (kinds.facts_of(row.kind).redelivery for row in self.application.feeders(self.service))
        return {**templates.RECOVERY, "redelivery": _format_duration(max(RESUMING, *brokers))}

    def _limits(self) -> Json:
        if self.action == ALERTS:
            labels = {"alert_labels": self.values["labels"]} if self.values["labels"] else {}
            recovery = _format_duration(self.duration + RESUMING)
            return {
                "alert_within": _format_duration(self.values["alert"]),
                **labels,
                "recover_within": recovery,
            }
        if not self.has_users:
            return {"recover_within": _format_duration(self.duration + AFTER_ROLLBACK)}
        match self.values["allowed"]:
            case "none":
                return {"impact": "unaffected"}
            case "slower":
                return {"impact": "slower", "users_p99": f"<= {_format_duration(self.values['slower'])}"}
            case "rto":
                return {}
            case "outage":
                return {"users_recover_within": _format_duration(self.values["outage"])}
        return {"users_recover_after_rollback": _format_duration(AFTER_ROLLBACK)}

    def _also_watched(self) -> list[Target]:
        """Returns the services to watch besides the affected ones: producers and healthy dependencies.

        One without a driver may be a third party's, and gets no checks.
        """
        affected = [self.service, *self.application.dependents(self.service)]
        others = dict.fromkeys(row for each in affected for row in self.application.dependencies(each))
        healthy = (
            row
            for row in others
            if row.state == "ok"
            and row.environment == self.service.environment
            and all(node.control for node in row.nodes.all())
        )
        return [row for row in dict.fromkeys([*self.producers, *healthy]) if row not in affected]

    @property
    def _timeout(self) -> float:
        """Returns a request timeout so long that a slow answer is not taken for an error."""
        delayed = ROUND_TRIPS * self.values["delay"] if self.action == SLOW else 0
        allowed = 2 * self.values["slower"] if self.values["allowed"] == "slower" else 0
        return float(min(max(TIMEOUT, delayed, allowed), MAX_TIMEOUT))

    def _health_check(self, row: Target) -> Json:
        check: Json = {"probe": {usual_for(row.to_engine().checked_as): {}}, **templates.STEADY_STATE}
        if self.action == SLOW or self.values["allowed"] == "slower":
            check["timeout"] = _format_duration(self._timeout)
        # At the full rate, delayed checks would occupy the service's workers.
        if self.action == SLOW or row not in (self.service, self.application.entry(self.service)):
            check["every"] = templates.LOW_RATE
        return check if row == self.service else {"service": row.name, **check}

    def _journey(self, path: str) -> Json:
        return {
            "name": shorten(f"GET {path.partition('?')[0].replace(':', '-')}", 50),
            "service": self.application.entry(self.service).name,
            "timeout": _format_duration(self._timeout),
            "steps": [{"get": path}],
        }


def _format_duration(seconds: float) -> str:
    return units.show(seconds, "duration")
