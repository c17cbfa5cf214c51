"""Finds out whether a fault can be injected on a service, and words the reason if it can't."""

import math
from collections.abc import Callable, Sequence
from dataclasses import replace

from engine.assessment.plan_parts import (
    NotTested,
    Options,
)
from engine.assessment.plan_tuning import seen_calls
from engine.assessment.plans.plan_scope import Scope
from engine.assessment.questions import (
    Asking,
    Scenario,
)
from engine.errors import BadInput, EngineError, Fix, Refused, Unreachable
from engine.experiment import Experiment, destinations
from engine.experiment import Step as ExperimentStep
from engine.experiment.from_document import ExperimentReader
from engine.experiment.plan import problems_of
from engine.faults import FaultTrait
from engine.faults import find_fault_class as named_fault
from engine.formats.json_object import Json
from engine.host.process_tracking import host_snapshot
from engine.target import Target
from engine.wire import diagnosis

Allow = Callable[[Json], object]


class _Forbidden(Refused):
    """The callback `allow` has refused a fault that would otherwise work."""

    def __init__(self, error: EngineError) -> None:
        super().__init__(*_reason_and_remedy(error))


class Feasibility:
    """Tries faults against the drivers of the nodes, the guard rails in `allow`, and with `rehearse` the live nodes."""

    def __init__(
        self, scope: Scope, options: Options, allow: Allow, rehearse: bool, sockets: seen_calls.Sockets
    ) -> None:
        self._scope, self._options, self._allow, self._rehearse = scope, options, allow, rehearse
        self._sockets = sockets
        self._rehearsal_errors: dict[tuple[str, str, str], EngineError | None] = {}

    def first_possible(self, target: Target, scenarios: Sequence[Scenario], *, of_calls: bool) -> Scenario:
        """Returns the first scenario whose faults can all be injected. Raises the clearest error if there is none."""
        errors, base_document = [], self.base_document(target)
        for scenario in scenarios:
            try:
                overlapping: list[Json] = []
                for fault in scenario:
                    seen_calls.refuse_unreached(fault, target.name, self._sockets, of_calls=of_calls)
                    # A fault that begins `during` others is tried together with them, and any other fault alone.
                    overlapping = [*(overlapping if fault.during else ()), self.fault_entry(fault, target)]
                    self.refuse_impossible(
                        target, {**base_document, "faults": overlapping}, self._scope.without_faults(target)
                    )
            except EngineError as error:
                errors.append(error)
            else:
                return scenario
        raise clearest_error(errors)

    @host_snapshot.once
    def base_document(self, target: Target) -> Json:
        """Returns the document of an experiment on the target that has no faults yet."""
        return self._scope.document("Assessment", target, faults=[])

    def fault_entry(self, fault: Asking, target: Target) -> Json:
        """Returns the fault as an entry of a document's `faults`, within the max duration for its service."""
        fault = fault._replace(service="") if fault.service == target.name else fault  # "" means the target
        max_duration = self._options.max_durations.get(fault.service or target.name, math.inf)
        return fault.entry(max_duration)

    def refuse_impossible(self, target: Target, document: Json, without_faults: Experiment) -> None:
        """Raises an EngineError if the document's faults can't be injected, or are not allowed.

        `without_faults` is the rest of the document, already parsed. Only the last fault is rehearsed on the nodes.
        """
        affected = self._scope.known.get(document["faults"][-1].get("service", ""), target)
        for service in (target, affected):
            if not service.nodes:
                raise Refused(f"No node of {service.name} was found.", "Start it, or correct its selector.")
        # A fault that changes data and restarts nothing works through the service's login, so it needs no driver.
        faults = map(named_fault, document["faults"][-1])
        needs_only_login = any(
            fault.data_warning and FaultTrait.RESTARTS not in fault.traits for fault in faults
        )
        if not needs_only_login and not any(node.control or node.upstream for node in affected.nodes):
            raise Refused(
                f"{affected.name} has no driver.",
                "If you manage this service, choose a driver for its nodes, such as SSH for other hosts.",
                fix=Fix("driver"),
            )
        experiment = destinations.bind_services(
            replace(without_faults, faults=read_faults(document["faults"])), self._scope.known.values()
        )
        if problems := problems_of(experiment, target):
            impossible = BadInput(problems)
            if not needs_only_login and not all(node.control or node.upstream for node in affected.nodes):
                impossible.fix = Fix("driver")
            raise impossible
        try:
            self._allow(document)
        except EngineError as error:
            raise _Forbidden(error) from None
        if self._rehearse and (refusal := self._rehearsal_error(affected, experiment.faults[-1])):
            raise refusal

    def _rehearsal_error(self, target: Target, step: ExperimentStep) -> EngineError | None:
        """Makes a dry run (rehearsal) of the fault on the live nodes, and returns the error that rules it out, if any.

        A rehearsal is slow, so faults that reach the calls to one service in the same way share its result.
        """
        destination = step.fault.destination
        shares_result = destination and not step.fault.needs_kernel and not step.uses_tls
        key = (
            target.name,
            destination.name if destination else "",
            "" if shares_result else repr(step.fault),
        )
        if key not in self._rehearsal_errors:
            self._rehearsal_errors[key] = None
            try:
                step.rehearse(target)
            except Unreachable as error:
                # A node may be back before its step. That excuses neither a fault on calls nor a wrong login.
                rules_out_fault = destination or diagnosis(error.message).field
                self._rehearsal_errors[key] = error if rules_out_fault else None
            except EngineError as error:
                self._rehearsal_errors[key] = error
        return self._rehearsal_errors[key]


@host_snapshot.once  # caches the result for one plan, since many services get the same faults
def read_faults(faults: list[Json]) -> tuple[ExperimentStep, ...]:
    """Parses the `faults` of an experiment document into steps. Raises BadInput if one is invalid."""
    reader = ExperimentReader({})
    steps = reader.steps(faults)
    if reader.problems:
        raise BadInput(reader.problems)
    return steps


def clearest_error(errors: Sequence[EngineError]) -> EngineError:
    """Returns the error to show: the first refusal by a guard rail, or else the first error."""
    return max(errors, key=lambda error: isinstance(error, _Forbidden))  # the first wins a tie


def gap_from_error(service: str, dependency: str, question: str, error: EngineError) -> NotTested:
    """Returns the plan's entry for a question that the error keeps from being tested."""
    return NotTested(
        service, dependency, question, *_reason_and_remedy(error), error.fix.kind if error.fix else ""
    )


def _reason_and_remedy(error: EngineError) -> tuple[str, str]:
    """Splits an error into what is wrong and what the user can do about it."""
    if not isinstance(error, BadInput):
        return error.message, error.remedy
    first = error.problems[0]
    hits_too_many_nodes = first.where.endswith(".nodes")
    if hits_too_many_nodes:
        return first.message, "Raise the max blast radius."
    reason, period, remedy = first.message.partition(". ")
    return reason + period.strip(), remedy
