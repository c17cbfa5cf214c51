"""The choice Fail over: its experiment and its summary."""

import math
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property

from django.utils.html import format_html

from apps.experiments.start.recipe import Recipe
from apps.targets import calls
from apps.targets.models import Target
from engine.assessment.cluster import under_application as ways
from engine.errors import Refused
from engine.experiment.until import Until
from engine.formats.json_object import Json
from engine.formats.text import limit

USUAL = 45.0  # seconds until another node leads, and the journeys have passed often enough
BESIDE_JOURNEYS = {"availability": ">= 80%"}  # for health checks, where journeys stand for users
# For each way: the name of the experiment, and what the fault does.
WORDS = {
    ways.CRASH: ("The leader of {} crashes", "Kills {leader}, and keeps it down."),
    ways.FREEZE: (
        "The leader of {} freezes",
        "Freezes {leader}. Its connections stay open, but get no answer.",
    ),
    ways.CUT: (
        "The leader of {} is cut off",
        "Cuts {leader} off from the other nodes and from what elects it. Clients still reach it.",
    ),
    ways.SWITCHOVER: ("Switchover of {}", "Asks {leader} to hand over to another node."),
    ways.COMMAND: (
        "Failover of {} by command",
        "Runs your command, which must make <b>{store}</b> fail over.",
    ),
}


@dataclass(frozen=True)
class FailoverRecipe(Recipe):
    """The store's leader is replaced while journeys use the application, and test clients use the store."""

    @property
    def way(self) -> str:
        return str(self.values["fault"])

    @cached_property
    def planned(self) -> ways.Failover:
        """Plans the failover, asking the nodes for their timeouts. Raises Refused."""
        service = self.service
        if service.connection.get("port_only"):
            raise Refused(f"Can't write to {service.name} without a login.", "Add one to the service.")
        if self.way != ways.COMMAND and len(service.nodes.all()) < 2:
            raise Refused(
                f"{service.name} has no second node that could take over.",
                "Add its other nodes, or choose your own command.",
            )
        command, is_live = self.values.get("command", ""), bool(calls.watchable_service(service).nodes)
        return ways.plan_store_failover(service.to_engine(), self.way, command, live=is_live)

    @property
    def name(self) -> str:
        return WORDS[self.way][0].format(self.service.name)

    @property
    def longest(self) -> float:
        needed = max(self.planned.fault.longest, self._needed_for_rto)
        return min(needed, self.service.environment.max_duration or math.inf)

    @property
    def duration(self) -> float:
        return min(USUAL, self.longest)

    def document(self, path: str) -> Json:
        document, fault = super().document(path), self.planned.fault
        if self.tests_rto:
            fault = fault._replace(
                longest=self.longest, until=replace(fault.until or Until(), recovered=True)
            )
        return document | {
            "faults": [fault.entry(self.longest)],
            "workload": self.planned.workload,
            "recovery": document["recovery"] | {"timeout": f"{self.planned.store.recovery_timeout}s"},
        }

    def _health_check(self, row: Target) -> Json:
        """Returns a service's health check. Beside journeys, it tolerates some failures.

        A health page that writes to the store can fail now and then. That must not keep the run from starting.
        """
        is_secondary = row != self.service and self._has_journeys
        return super()._health_check(row) | ({"tolerance": BESIDE_JOURNEYS} if is_secondary else {})

    @cached_property
    def _has_journeys(self) -> bool:
        return any(row.journeys.exists() for row in self.application.dependents(self.service))

    def fault(self) -> Json:
        return {self.planned.fault.kind: self.planned.fault.parameters}

    def sentences(self) -> Iterator[str]:
        service = self.service
        if not self.planned.store.has_leader:
            leader = format_html("one node of <b>{}</b>", service.name)
        else:
            now = f" (now {service.leader})" if service.leader else ""
            leader = format_html("the leader of <b>{}</b>{}", service.name, now)
        yield format_html(WORDS[self.way][1], leader=leader, store=service.name)
        yield f"Waits until users are served again, for {limit(self.longest, 'duration')} at most."
        through = f"through {service.entry}" if service.entry else f"to {service.name}"
        yield f"Test clients write {through}, and remove their data."

    def warning(self) -> str:
        name = self.service.name
        if self.way != ways.COMMAND and not self.planned.has_manager:
            return f"No failover manager of {name} was recognized. The run shows whether a node takes over."
        if not self.application.dependents(self.service):
            return f"No service depends on {name}, so the report shows only what the test clients saw."
        return ""
