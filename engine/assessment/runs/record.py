"""An ordinary run, described as the assessment that would have injected the same faults."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from engine import managers
from engine.assessment import placement, questions
from engine.assessment.advice import Store
from engine.assessment.plan_parts import (
    ALL_CALLS,
    PART,
    Journey,
    Plan,
    Service,
    Step,
    Try,
    question_about,
    store_key,
)
from engine.assessment.questions import LEAST, Trait
from engine.assessment.runs.matching import question_of
from engine.assessment.signs.observations import Observation, list_observations
from engine.experiment import Experiment
from engine.experiment.reader import format_duration
from engine.faults import FaultTrait
from engine.inspection.placement import quorum_from
from engine.journeys import TIMEOUT
from engine.judge.result import Fault, Result
from engine.target import Target


@dataclass(frozen=True)
class RunRecord:
    """`services` are the target and all others that are known. `experiment_id` outlasts a new name or version."""

    run: str
    result: Result
    experiment: Experiment
    services: Sequence[Target]
    experiment_id: str

    def service(self, name: str = "") -> Target:
        """Returns the named service, by default the target. An unknown destination gets one without nodes."""
        name = name or self.result.target or self.experiment.target
        return next((service for service in self.services if service.name == name), Target(name, ()))

    @cached_property
    def observations(self) -> list[Observation]:
        """Returns an observation for each fault that asks a question, took effect, and overlapped no other."""
        result = replace(self.result, own_load=None)  # else the plan would be slowed down to that load
        plan = Plan(
            self.service(result.user_recovery.service).name,
            self._steps(),
            services=tuple(map(self._summarize, self.services)),
            journeys=self._journeys(),
        )
        found = list_observations(plan, [Try(step.key, self.run, result) for step in plan.steps])
        return list(filter(_is_conclusive, found))

    @cached_property
    def observations_despite_stalls(self) -> list[Observation]:
        """Returns the observations as if this host had kept up. Use them only for losses, which no stall causes."""
        return replace(self, result=replace(self.result, unmeasured=(), doubt="")).observations

    def _summarize(self, service: Target) -> Service:
        """Returns a plan's summary of the service, with its recorded quorum if a zone or host is lost."""
        if not any(step.loss for step in self.experiment.faults):
            return _summarize_service(service)
        recorded = Store(self.result, service.kind, service.name)
        quorum = quorum_from(
            service, lambda name: {n: row.value for row in recorded.values(name) for n in row.nodes}
        )
        return placement.with_placement(_summarize_service(service), service, quorum)

    def _steps(self) -> tuple[Step, ...]:
        steps: dict[str, Step] = {}
        for number in range(len(self.experiment.faults)):
            pulses = [fault for fault in self.result.faults if fault.id.partition(".")[0] == f"f{number}"]
            step, *others = [self._step(number, fault) for fault in pulses] or [None]
            if not step or any(other != step for other in others):
                continue
            if same := steps.get(step.key):
                faults = [*same.document["faults"], *step.document["faults"]]
                step = replace(step, questions=same.questions | step.questions, document={"faults": faults})
            steps[step.key] = step
        return tuple(steps.values())

    def _step(self, number: int, fault: Fault) -> Step | None:
        """Returns the assessment step that the experiment's fault `number` amounts to, or None."""
        planned, hit = self.experiment.faults[number], self.service(fault.service)
        timing = {"for": format_duration(planned.duration)} | (
            {"until": planned.until.text()} if planned.until else {}
        )
        entries = {"faults": [timing | {fault.name: {"nodes": list(planned.fault.nodes)}}]}
        if planned.loss:
            entry, asked = (
                self.service(self.result.user_recovery.service).name,
                question_about(planned.loss.place),
            )
            key = store_key(entry, asked) + ("" if fault.has(FaultTrait.ENDS_NODE) else " by a cut")
            return Step(key, entry, entry, {f"f{number}": asked}, entries, planned.duration)
        to = planned.fault.destination
        callers = [hit.name] if to else [each.name for each in self.services if hit.name in each.depends_on]
        if not (question := question_of(planned, fault, hit, self.result, has_callers=bool(callers))):
            return None
        whole = hit.name if questions.get_question(question).of_nodes else ALL_CALLS + hit.name
        return Step(
            (f"{hit.name} -> {to.name}" if to else whole) + PART + question,
            hit.name,
            to.name if to else hit.name,
            {f"f{number}": question},
            entries,
            planned.duration,
            callers=tuple(callers),
        )

    def _journeys(self) -> tuple[Journey, ...]:
        """Returns the journeys from the result, since a stored experiment lacks those of its services."""
        intervals = {probe.probe: probe.interval for probe in self.result.probes}
        polling = {each.name for each in self.experiment.journeys if any(step.poll for step in each.steps)}
        return tuple(
            Journey(
                journey.name,
                self.service(journey.service).name,
                1 / (intervals.get(journey.name) or 1.0),
                TIMEOUT,
                tuple(effect.name for effect in journey.effects),
                polls=journey.name in polling,
            )
            for journey in self.result.journeys
        )


def _summarize_service(service: Target) -> Service:
    failover = managers.stock_failover(service.kind)
    return Service(
        service.name,
        service.kind,
        len(service.nodes),
        service.depends_on,
        service.optional,
        "",  # only an assessment waits until a health page has noticed the fault
        *failover,
        has_driver=any(node.control for node in service.nodes),
        port_only=service.connection.port_only,
    )


def _is_conclusive(observation: Observation) -> bool:
    """Returns whether the fault lasted long enough, and was the only one until users had recovered."""
    fault = observation.fault
    others = [other for other in observation.result.faults if other.id not in observation.fault_ids]
    back = (fault.healed_at or observation.end) if observation.has_recovered else observation.last_pass
    overlaps = any(o.injected_at < back and (o.healed_at or back) > fault.injected_at for o in others)
    return not overlaps and (observation.needed >= LEAST or observation.has(Trait.ENDS_NODE))
