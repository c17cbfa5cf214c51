"""Plans the loss of each zone and each host: one step, whose one fault hits all services that have a node there."""

import math
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace

from engine import kinds
from engine.assessment import placement
from engine.assessment.cluster import planning as of_store
from engine.assessment.cluster.question import Store
from engine.assessment.plan_parts import NotTested, Options, Step, active_limit, question_about, store_key
from engine.assessment.plans._feasibility import Allow, Feasibility, gap_from_error
from engine.assessment.plans.plan_scope import Scope
from engine.assessment.questions import FAILOVER, Asking
from engine.assessment.questions.shared.lost_place import LostPlace
from engine.assessment.questions.shared.node_faults import RECONNECT
from engine.errors import EngineError, Refused
from engine.experiment.until import Until
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.inspection.dependencies.failover import Failover
from engine.target import WORKER, Target
from engine.target.places import Place

LEAST = 5.0  # seconds for which the nodes are down, so that health checks and pools notice it
RESTART = 10.0  # seconds that a run usually takes to begin, and to get all nodes back
MAX_PLACE_NAME = 80  # characters, since the dashboard stores the name of a question with it


@dataclass(frozen=True)
class LossPlanner:
    """With a `store`, the steps run under its workload, and not under journeys."""

    scope: Scope
    options: Options
    feasibility: Feasibility
    allow: Allow
    failovers: Mapping[str, Failover]
    store: Store | None

    def plan_losses(self) -> Iterator[Step | NotTested]:
        entry = self.scope.entry.name
        for place in placement.places_to_test(self.scope.services):
            question = question_about(replace(place, name=place.name[:MAX_PLACE_NAME]))
            try:
                yield self._plan_step(place, question)
            except EngineError as error:
                yield gap_from_error(entry, entry, question, error)

    def _plan_step(self, place: Place, question: str) -> Step:
        """Plans the loss of one place. Raises an EngineError unless each service can and may lose its nodes there."""
        if len(place.name) > MAX_PLACE_NAME:
            raise Refused(
                f"The name of this {place.kind} is too long.", f"Use at most {MAX_PLACE_NAME} characters."
            )
        entry, title = self.scope.entry, place.loss
        hit = [service for service in self.scope.services if place.nodes_of(service)]
        kill = self._plan_kill(place, hit)
        for service in hit:
            self._refuse_impossible(place, service, kill._replace(service=service.name))
        limit = min(self.options.max_durations.get(service.name, math.inf) for service in hit)
        loss = kill._replace(
            kind="lose", parameters={place.kind: place.name, "services": [s.name for s in hit]}
        )
        document = self._document(title, hit, loss) | {"faults": [loss.entry(limit)]}
        duration = RESTART + self.scope.baseline + kill.usual
        step = Step(
            store_key(entry.name, question),
            entry.name,
            entry.name,
            {f"f{i}": question for i in range(len(hit))},
            document,
            round(duration, 1),
            title,
            journeys={} if self.store else self.scope.map_journey_names(document | {"faults": []}),
            longest=round(duration + active_limit(document["faults"][0]), 1),
            max_duration=None if limit == math.inf else limit,
            writes_data=self.store is not None,
        )
        self.allow(document | {"faults": step.faults})
        return step.with_warning()

    def _plan_kill(self, place: Place, hit: list[Target]) -> Asking:
        """Plans a kill that lasts until users have recovered, or until each failover and the RTO must be over."""
        waits = [self.failovers[service.name].seconds for service in self.scope.services]
        if self.store:
            waits.append(self.store.detection or 0.0)
        if any(service.kind == WORKER for service in hit):  # a broker waits for a dead consumer
            waits += [kinds.facts_of(service.kind).redelivery for service in self.scope.services]
        longest = max(FAILOVER, math.ceil(max(waits) + RECONNECT))
        until = Until(LEAST, recovered=True)
        kill = Asking("kill", {"nodes": [place.word], "keep_down": True}, 2 * LEAST, longest, until)
        return LostPlace().keep_for_rto([[kill]], self.options)[0][0]

    def _refuse_impossible(self, place: Place, service: Target, kill: Asking) -> None:
        if without_driver := [node.name for node in place.nodes_of(service) if not node.control]:
            raise Refused(
                f"Can't lose {place}: no driver controls {join(without_driver)} of {service.name}.",
                "Choose a driver for each node there, such as SSH for other hosts.",
            )
        self.feasibility.first_possible(self.scope.entry, [[kill]], of_calls=False)

    def _document(self, title: str, hit: list[Target], loss: Asking) -> Json:
        """Returns the document of the experiment that loses a zone or host, still without its faults."""
        if not self.store:
            return self.scope.document(title, self.scope.entry, [], self.scope.services)
        others = [service.name for service in hit if service is not self.scope.entry]
        return of_store.document_for_failure(self.store, title, loss.longest, others, self.options)
