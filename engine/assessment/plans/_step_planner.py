"""Turns the questions about each service into steps, and lists the questions that can't be asked."""

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace

from engine.assessment import questions
from engine.assessment.call_question import steps as each_call
from engine.assessment.cluster import planning as of_store
from engine.assessment.plan_parts import (
    ALL_CALLS,
    CHECK,
    EACH_CALL,
    HELD_CALLS,
    NotTested,
    Options,
    Step,
    active_limit,
)
from engine.assessment.plan_tuning import seen_calls, stages
from engine.assessment.plans import data_loss
from engine.assessment.plans._feasibility import (
    Allow,
    Feasibility,
    clearest_error,
    gap_from_error,
    read_faults,
)
from engine.assessment.plans._lost_places import LossPlanner
from engine.assessment.plans.plan_scope import Scope
from engine.assessment.questions import (
    SPEAKS_HTTP,
    Asking,
    Questions,
    Scenario,
    Subject,
    Trait,
    plan_repair_restart,
)
from engine.assessment.timeouts import steps as held_calls
from engine.drivers import control
from engine.errors import EngineError
from engine.experiment.templates.promises import CLUSTER, shape_of
from engine.formats.json_object import Json
from engine.inspection.dependencies import failover
from engine.target import WORKER, Target

Refusals = dict[str, dict[str, EngineError]]  # by question and caller
START_AND_END = 2.5  # seconds of a run before its baseline and after its recovery
_REPAIR_DURATION = START_AND_END + 3  # seconds that a check or a restart usually takes, without its fault
ALONE = 4  # if a person selects the question about single calls, its faults may last this many times as long


class StepPlanner:
    """Collects the `steps` of a plan. A question that can't be asked goes to `not_tested`, with the reason."""

    def __init__(
        self, scope: Scope, options: Options, allow: Allow, rehearse: bool, sockets: seen_calls.Sockets
    ) -> None:
        self._feasibility = Feasibility(scope, options, allow, rehearse, sockets)
        self.steps: list[Step] = []
        self.not_tested: list[NotTested] = []
        self._scope, self._options, self._allow, self._rehearse = scope, options, allow, rehearse
        self.guard = data_loss.Guard(
            scope.entry.name, scope.services, is_allowed=options.allow_data_loss, live=rehearse
        )
        self.failovers = _read_failovers(scope.services, live=rehearse)
        general = {
            name: question
            for name, question in questions.questions_in_order().items()
            if not question.of_cluster
        }
        self._call_questions = [name for name, question in general.items() if not question.of_nodes]
        self._node_questions = [name for name, question in general.items() if question.of_nodes]
        self._leaderless = {s.name for s in scope.services if rehearse and failover.is_leaderless(s)}
        self._store_check: Step | None = None
        self._restarts: dict[str, Step | NotTested] = {}  # by caller

    def add_store(self) -> of_store.StorePlan | None:
        """Adds the steps that test the data of the assessed service, if that is a data store such as a database or a queue."""
        entry = self._scope.entry
        others = list(self._scope.known.values())
        if store := of_store.plan_store(
            entry, self._options, self._possible_on_store, live=self._rehearse, others=others
        ):
            self.steps += map(self._with_plan_notes, store.steps)
            self.not_tested += [
                gap_from_error(entry.name, entry.name, *refusal) for refusal in store.refusals.items()
            ]
            self._store_check = store.check
        return store

    def add_lost_places(self, store: of_store.StorePlan | None) -> None:
        """Adds a step that loses each zone and each host. Without journeys, a store's workload acts as users."""
        under_workload = store.store if store and store.steps and not self._scope.journeys else None
        planner = LossPlanner(
            self._scope, self._options, self._feasibility, self._allow, self.failovers, under_workload
        )
        for planned in planner.plan_losses():
            if isinstance(planned, Step):
                self.steps.append(planned)
            else:
                self.not_tested.append(planned)

    def _with_plan_notes(self, step: Step) -> Step:
        """Returns the step with notes on what its faults will touch on the live nodes, such as data directories."""
        faults = read_faults(step.document["faults"]) if self._rehearse else ()
        notes = (note for each in faults for note in each.fault.plan_notes(self._scope.entry))
        return replace(step, notes=(*step.notes, *notes))

    def _possible_on_store(self, store: Target, scenarios: Sequence[Scenario]) -> Scenario:
        """Returns the first scenario (a series of faults) that is possible and allowed on the store, or raises EngineError."""
        if not any(scenarios):  # `first_possible` calls `allow` only for faults
            self._allow(self._feasibility.base_document(store))
        return self._feasibility.first_possible(store, scenarios, of_calls=False)

    def add_application(self, *, has_entry_nodes: bool) -> None:
        """Adds the steps that test an application: faults on the calls to each service, and on its nodes.

        Then come the steps that fail each call of a request in turn, and those that let one call hang to find its timeout.
        Without `has_entry_nodes`, the nodes of the assessed service itself get no step here.
        """
        for service in self._scope.services:
            self.add_calls_to(service)
            if has_entry_nodes or service is not self._scope.entry:
                self.add_nodes_of(service)
        for name in filter(_fails_single_calls, questions.questions_in_order()):
            self.add_each_call(name)
        for name in filter(_holds_one_call, questions.questions_in_order()):
            self.add_held_calls(name)

    def add_calls_to(self, dependency: Target) -> None:
        """Adds the steps that disturb each caller's calls to the dependency."""
        if dependency.kind == WORKER:
            return
        # A question is one thing to test, such as slow calls. If that is impossible for one caller, it is tried for all.
        refused: Refusals = {}
        for caller in self._scope.callers_of(dependency):
            scenarios = {}
            for question in self._call_questions:
                if _fails_single_calls(question) or _holds_one_call(question):
                    continue
                try:
                    scenarios[question] = self._possible_scenario(question, dependency, caller)
                except EngineError as error:
                    if questions.get_question(question).own_step:
                        self.not_tested.append(gap_from_error(caller.name, dependency.name, question, error))
                    else:
                        refused.setdefault(question, {})[caller.name] = error
            self._add_steps_of_caller(caller, dependency, scenarios)
        self._add_step_for_all_callers(dependency, refused)

    def _add_step_for_all_callers(self, dependency: Target, refused: Refusals) -> None:
        """Adds a step whose faults hit the dependency itself, for the tests that were impossible on one caller's calls alone."""
        name, scenarios = dependency.name, {}
        for question, errors in refused.items():
            try:
                scenarios[question] = self._possible_scenario(question, dependency, caller=None)
            except EngineError as error:
                for caller, caller_error in errors.items():
                    clearest = clearest_error([caller_error, error])
                    self.not_tested.append(gap_from_error(caller, name, question, clearest))
        with_faults = (question for question, scenario in scenarios.items() if scenario)
        callers = list(dict.fromkeys(caller for question in with_faults for caller in refused[question]))
        ordered = {q: scenarios[q] for q in self._call_questions if q in scenarios}
        self._add_step(ALL_CALLS + name, f"All calls to {name}", dependency, dependency, ordered, callers)

    def _possible_scenario(self, question: str, service: Target, caller: Target | None) -> Scenario:
        """Returns the faults that test one question, such as slow calls, on the service. There are none if it does not apply.

        Raises an EngineError if the question applies but can't be asked.
        """
        scope = self._scope
        subject = Subject(
            service,
            Questions(scope.rate),
            at_caller=caller is not None,
            has_effects=scope.has_effects,
            has_callers=bool(scope.callers_of(service)),
            failover=self.failovers[service.name].seconds,
            caller=caller,
            services=scope.services,
            is_called_directly=scope.is_called_directly(service),
            journeys=scope.played,
            is_live=self._rehearse,
            is_leaderless=service.name in self._leaderless,
        )
        asked = questions.get_question(question)
        scenarios = asked.keep_for_rto(asked.scenarios(subject), self._options)
        if not scenarios:
            return ()
        of_calls = question in self._call_questions
        return self._feasibility.first_possible(caller or service, scenarios, of_calls=of_calls)

    def _add_steps_of_caller(
        self, caller: Target, dependency: Target, scenarios: dict[str, Scenario]
    ) -> None:
        """Adds the steps on the calls from one caller to one dependency. Most tests (questions) share one step.

        Faults that drop a data store's responses get a separate step if they need a new proxy.
        That proxy resets connections, which would hide after which fault a client never reconnects.
        """
        key, callers = f"{caller.name} -> {dependency.name}", [caller.name]
        for name in list(scenarios):
            separate_step_title = questions.get_question(name).own_step  # "" for a test that shares a step
            if title := separate_step_title.format(caller=caller.name, dependency=dependency.name):
                alone = {name: scenarios.pop(name)}
                self._add_step(f"{key} ({name})", title, caller, dependency, alone, callers)
        lost_responses = {}
        is_store = dependency.kind not in SPEAKS_HTTP
        has_proxy = all(node.upstream for node in dependency.nodes)
        if is_store and not has_proxy:
            lost_responses = {q: scenarios.pop(q) for q in list(scenarios) if stages.loses_responses(q)}
        title = f"Calls from {caller.name} to {dependency.name}"
        self._add_step(key, title, caller, dependency, scenarios, callers)
        title = f"Responses of {dependency.name} to {caller.name}"
        self._add_step(f"{key} (responses)", title, caller, dependency, lost_responses, callers)

    def add_each_call(self, question: str) -> None:
        """Adds the step that fails each outgoing call of a request in turn. It covers all callers, to see the calls in order."""
        scope, faults, entry = self._scope, [], self._scope.entry
        is_selected_by_user = question in self._options.only
        time_factor = ALONE if is_selected_by_user else 1
        for dependency in (service for service in scope.services if service.kind != WORKER):
            for caller in scope.callers_of(dependency):
                try:
                    scenario = self._possible_scenario(question, dependency, caller)
                    faults += [
                        fault._replace(service=caller.name, longest=time_factor * fault.longest)
                        for fault in scenario
                    ]
                except EngineError as error:
                    self.not_tested.append(gap_from_error(caller.name, dependency.name, question, error))
        if not faults:
            return
        callers = list(dict.fromkeys(fault.service for fault in faults))
        self._add_step(EACH_CALL, "Each call of a request", entry, entry, {question: faults}, callers)
        draft = self.steps.pop()  # the step just added, which returns only if the guard rails allow it
        step = each_call.share_time_limits(draft, scope.recovery)
        try:
            self._allow(step.document)
            self.steps.append(step)
        except EngineError as error:
            self.not_tested.append(gap_from_error(entry.name, entry.name, question, error))

    def add_held_calls(self, question: str) -> None:
        """Adds the step that lets one call to each dependency hang, beginning with the callers nearest to the user.

        Calls that are left out here are not listed as untested, since the question `hanging` tests them. Calls to a store need
        permission for restarts: a client may never reconnect after a timeout, and this run can't tell which one.
        """
        scope, faults, entry = self._scope, list[Asking](), self._scope.entry
        for caller in scope.services:
            called = [s for s in scope.services if s.kind != WORKER and caller in scope.callers_of(s)]
            # Stores come last: their calls may share one connection, so a held call would block all later ones.
            for dependency in sorted(called, key=lambda service: service.kind != "http"):
                with suppress(EngineError):
                    if dependency.kind in SPEAKS_HTTP or self._options.restart:
                        scenario = self._possible_scenario(question, dependency, caller)
                        faults += [fault._replace(service=caller.name) for fault in scenario]
        has_too_few_calls = len(faults) < held_calls.MIN_ARROWS
        if has_too_few_calls:
            return
        callers = list(dict.fromkeys(fault.service for fault in faults))
        self._add_step(HELD_CALLS, "Timeouts of all calls", entry, entry, {question: faults}, callers)
        draft = self.steps.pop()  # the step just added, which returns only if the guard rails allow it
        step = held_calls.stagger_faults(draft, scope.rate, START_AND_END + scope.baseline)
        with suppress(EngineError):
            self._allow(step.document)
            self.steps.append(step)

    def add_nodes_of(self, service: Target) -> None:
        """Adds the steps whose faults hit the nodes of the service, such as a kill."""
        callers, scenarios = [caller.name for caller in self._scope.callers_of(service)], {}
        for question in self._node_questions:
            try:
                scenarios[question] = self._possible_scenario(question, service, caller=None)
            except EngineError as error:
                self.not_tested.append(gap_from_error(service.name, service.name, question, error))
        for name in list(scenarios):
            separate_step_title = questions.get_question(name).own_step  # "" for a test that shares a step
            if title := separate_step_title.format(dependency=service.name):
                alone = {name: scenarios.pop(name)}
                self._add_step(f"{service.name} ({name})", title, service, service, alone, callers)
        self._add_step(service.name, f"Nodes of {service.name}", service, service, scenarios, callers)

    def _add_step(
        self,
        key: str,
        title: str,
        target: Target,
        dependency: Target,
        scenarios: dict[str, Scenario],
        callers: list[str],
    ) -> None:
        """Adds one step that injects the faults of all these scenarios in turn. Without faults, it adds nothing."""
        faults = [(question, fault) for question, scenario in scenarios.items() for fault in scenario]
        if not faults:
            return
        scope, entries = self._scope, [self._feasibility.fault_entry(fault, target) for _, fault in faults]
        affected = [target.name, *(fault.service for _, fault in faults if fault.service)]
        limits = [limit for name, limit in self._options.max_durations.items() if name in affected]
        document = scope.document(
            title, target, entries, [scope.known[name] for name in (*callers, *affected)]
        )
        duration = START_AND_END + scope.baseline
        duration += sum(fault.usual + (0.0 if fault.during else scope.recovery) for _, fault in faults)
        self.steps.append(
            Step(
                key,
                target.name,
                dependency.name,
                {f"f{i}": question for i, (question, _) in enumerate(faults)},
                document,
                round(duration, 1),
                title,
                tuple(callers),
                journeys=scope.map_journey_names(_without_faults(document)),
                max_duration=min(limits, default=None),
                longest=round(duration + sum(map(active_limit, entries)), 1),
                deletes_pods_of=tuple(
                    name for name in dict.fromkeys(affected) if _kill_deletes_pod(scope.known[name])
                ),
            ).with_warning()
        )

    def repairs(self, steps: Sequence[Step], *, has_restarts: bool) -> list[Step]:
        """Returns the steps that may run between these: a check of the application, and the allowed restarts."""
        scope, name = self._scope, self._scope.entry.name
        if self._store_check and steps and all(step.writes_data for step in steps):
            return [self._store_check]
        callers = self._callers(steps)
        check = {**scope.document(f"Check {name}", scope.entry, [], callers), "baseline": "1s"}
        repairs = [Step(CHECK, name, name, {}, check, _REPAIR_DURATION, check["name"])]
        caller_starts = [
            step for step in steps if Trait.STARTS_CALLER in questions.get_question(step.asked[0]).traits
        ]
        for caller in callers:
            # A step that starts a caller while its dependency is down may be followed by a normal restart.
            after = () if has_restarts else tuple(s.whole for s in caller_starts if s.service == caller.name)
            if (after or has_restarts) and isinstance(restart := self._restart_step(caller), Step):
                repairs.append(replace(restart, only_after=after))
        return repairs

    def refused_restarts(self, steps: Sequence[Step]) -> tuple[NotTested, ...]:
        """Returns an entry with the reason for each calling service in these steps that chaosboard can't restart."""
        return tuple(
            gap for gap in map(self._restart_step, self._callers(steps)) if isinstance(gap, NotTested)
        )

    def _callers(self, steps: Sequence[Step]) -> list[Target]:
        return [self._scope.known[name] for name in dict.fromkeys(c for step in steps for c in step.callers)]

    def _restart_step(self, caller: Target) -> Step | NotTested:
        """Returns the step that restarts the caller, or the reason why chaosboard can't do that."""
        name, fault = caller.name, plan_repair_restart(caller)
        if name not in self._restarts:
            document = self._scope.repair(caller, self._feasibility.fault_entry(fault, caller))
            try:
                self._feasibility.refuse_impossible(
                    caller, document, self._scope.experiment(_without_faults(document))
                )
                duration = _REPAIR_DURATION + fault.usual
                step = Step(f"(restart {name})", name, name, {}, document, duration, document["name"])
                kept, gaps = self.guard.mark_or_drop([step.with_warning()])
                self._restarts[name] = kept[0] if kept else gaps[0]
            except EngineError as error:
                self._restarts[name] = gap_from_error(name, name, question="", error=error)
        return self._restarts[name]


def _fails_single_calls(question: str) -> bool:
    """Returns whether this question is tested by failing the calls of a request one at a time."""
    return Trait.ONE_CALL in questions.get_question(question).traits


def _holds_one_call(question: str) -> bool:
    """Returns whether this question is tested by letting a single call to each dependency hang."""
    return Trait.HOLDS_ONE_CALL in questions.get_question(question).traits


def _read_failovers(services: Sequence[Target], *, live: bool) -> dict[str, failover.Failover]:
    """Returns the expected failover of each service. It asks all clusters at once, since each may take half a second."""
    clusters = [service for service in services if shape_of(service) == CLUSTER]
    with ThreadPoolExecutor(len(clusters) or 1) as pool:
        futures = {
            service.name: pool.submit(failover.failover_of, service, live=live) for service in clusters
        }
    return {
        s.name: futures[s.name].result() if s.name in futures else failover.Failover(0.0, "")
        for s in services
    }


def _kill_deletes_pod(service: Target) -> bool:
    """Returns whether a kill of one of the service's nodes would only delete its pod gracefully."""
    return any(driver.stops_instead("KILL") for node in service.nodes if (driver := control(node)))


def _without_faults(document: Json) -> Json:
    return {**document, "name": "Assessment", "faults": []}
