"""An experiment: steady state, faults, limits and expectations; read from a document and checked.

The document is the YAML of `docs/experiments.md`; `Experiment.from_dict` names every problem with
its place and what would be right, `to_dict` writes the same form back.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, cast

from engine.clients import REGISTRY as CLIENTS
from engine.experiment import _rates, _turns, losses
from engine.experiment import objectives as _objectives
from engine.experiment.documents import AbortDocument, ExperimentDocument, LimitsDocument, SteadyStateDocument
from engine.experiment.from_document import STEP_KEYS as STEP_KEYS
from engine.experiment.from_document import ExperimentReader
from engine.experiment.load import LoadCommand
from engine.experiment.objectives import Objectives
from engine.experiment.parts import COMPARED_LIMITS, COUNT_LIMITS, DURATION_LIMITS, Surge
from engine.experiment.parts import DEPENDENTS as DEPENDENTS
from engine.experiment.parts import AbortCondition as AbortCondition
from engine.experiment.parts import Expect as Expect
from engine.experiment.parts import Pace as Pace
from engine.experiment.parts import Recovery as Recovery
from engine.experiment.parts import SteadyState as SteadyState
from engine.experiment.parts import Step as Step
from engine.experiment.parts import Watch as Watch
from engine.experiment.reader import format_duration
from engine.experiment.tolerance import Tolerance, comparison
from engine.formats import document, units
from engine.formats.document import Lines
from engine.formats.json_object import Json
from engine.journeys import Journey
from engine.parameters import dump
from engine.probes import REGISTRY as PROBES
from engine.probes import usual_for
from engine.target import Target, TargetDocument
from engine.workloads import Workload


@dataclass(frozen=True)
class Experiment:
    """`watch` is None where the document names none: then the services that depend on the target are watched."""

    name: str
    target: str
    steady_state: tuple[SteadyState, ...]
    faults: tuple[Step, ...] = ()
    together: bool = False  # a node may have two of its faults at the same time
    seed: str = ""  # of the random nodes, links and moments; each run has its own if empty
    workload: tuple[str, Workload] | None = None
    baseline: float = 10.0
    recovery: Recovery = field(default_factory=Recovery)
    abort_when: tuple[AbortCondition, ...] = ()
    expect: Expect = field(default_factory=Expect)
    targets: tuple[Target, ...] = ()
    watch: tuple[Watch, ...] | None = None
    connection: Json = field(default_factory=dict)  # parameters that replace those of the target's connection
    journeys: tuple[Journey, ...] = ()  # its own; see `engine.experiment.journeys` for those of its services
    load: LoadCommand | None = None
    stored_journeys: bool = True  # whether those of its services run
    surge: Surge | None = None
    pace: Pace | None = None
    exited: str = ""  # `remember` how to start its nodes, or also `start` those that have exited since
    burst: str = ""  # `jobs` or `requests`, which extra passes keep in progress when a fault begins
    objectives: Objectives = field(default_factory=Objectives)  # those of its application

    @property
    def tests_rto(self) -> bool:
        """Returns whether a fault stays until users have recovered, which they must then do without the rollback."""
        return any(step.until and step.until.recovered for step in self.faults)

    @property
    def has_user_limits(self) -> bool:
        return self.expect.has_user_limits or self.tests_rto

    @property
    def limits(self) -> Objectives:
        """Returns the experiment's own limits on recovery time and data loss, or else its objectives."""
        loss = self.expect.loss or self.objectives
        # A test of alerts keeps a service down on purpose, and an assessment judges each of its faults by itself.
        is_exempt = (
            self.expect.limits_recovery or self.expect.is_about_alerts or self.exited or not self.faults
        )
        rto = self.objectives.rto if self.tests_rto or not is_exempt else None
        return replace(loss, rto=self.expect.users_recover_within or rto)

    @property
    def rate_factor(self) -> float:
        """Returns the factor by which a surge raises the rates of the journeys, or 1."""
        return self.surge.factor if self.surge else 1.0

    @property
    def duration(self) -> float:
        """Returns the seconds that a run lasts at most."""
        faults = max((step.at + step.duration for step in self.faults), default=0.0)
        waits = max(len(self.entries), 1) if self.recovery.after_each else 1
        return self.baseline + faults + _turns.longest_delay(self.faults) + waits * self.recovery.timeout

    @property
    def entries(self) -> tuple[Step, ...]:
        """Returns the faults as the document lists them, where a lost zone or host is one entry."""
        return losses.entries(self.faults, self.target)

    @property
    def has_open_loss(self) -> bool:
        """Returns whether a fault loses a zone or host without naming the services that have a node there."""
        return any(map(losses.is_open, self.faults))

    def with_lost_services(self, services: Iterable[Target]) -> "Experiment":
        """Returns the experiment with each lost zone or host hitting the `services` there. Raises BadInput."""
        if not self.has_open_loss:
            return self
        return replace(self, faults=losses.resolve(self.faults, self.target, services))

    @property
    def fails_each_call(self) -> bool:
        return any(step.fault.takes_over for step in self.faults)

    @property
    def fault_services(self) -> tuple[str, ...]:
        """Returns the services beside the target that get a fault. They are always watched."""
        return tuple(dict.fromkeys(step.service for step in self.faults if step.service))

    @property
    def watched(self) -> tuple[str, ...]:
        """Returns the names of the watched services that the document names."""
        named = [watch.service for watch in self.watch or () if watch.service != DEPENDENTS]
        probed = (state.service for state in self.steady_state if state.service)
        return tuple(dict.fromkeys([*named, *probed, *self.fault_services]))

    @property
    def journey_services(self) -> tuple[str, ...]:
        """Returns the other services that its journeys and their effects name. A run needs them, watched or not."""
        named = (name for journey in self.journeys for name in journey.services if name != self.target)
        return tuple(dict.fromkeys(named))

    @property
    def watches_dependents(self) -> bool:
        return self.watch is None or any(watch.service == DEPENDENTS for watch in self.watch)

    @property
    def watched_targets(self) -> tuple[Target, ...]:
        """Returns the watched services among those that the document describes."""
        names = {*self.watched, *(dependents(self.target, self.targets) if self.watches_dependents else ())}
        return tuple(target for target in self.targets if target.name in names)

    def watching(self, services: Sequence[Target], target: Target | None = None) -> "Experiment":
        """Returns the experiment with these services watched, each with its own steady state or the usual one.

        Limits for `dependents` stay under that name where none of the services is one: they are not tested then.
        `target` tells which of the services are behind it.
        """
        own = [state for state in self.steady_state if not state.service]
        involved = [*services, target] if target else services
        is_short = _rates.is_too_short(self.faults, self.baseline, self.recovery.stable)
        for service in services:
            states = [state for state in self.steady_state if state.service == service.name]
            at_full_rate = (
                is_short
                or _rates.is_entry(service, dependents(service.name, involved), involved)
                or self.expect.with_limits(self.own_limits(service.name, services)).detect_within is not None
            )
            usual = _usual_steady_state(service, at_full_rate=at_full_rate)
            own += _fit_probes_to_service(states or [usual], service)
        watch = tuple(Watch(s.name, self.own_limits(s.name, services)) for s in services)
        if not any(self._is_dependent(s.name, services) for s in services):
            watch += tuple(w for w in self.watch or () if w.service == DEPENDENTS and w.expect)
        return replace(self, steady_state=tuple(own), watch=watch)

    def on(self, target: Target) -> "Experiment":
        """Returns the experiment with the target's timeout and entry address in the probes that leave them open.

        Its workload allows for a service that may deliver a message again.
        """
        own = iter(
            _fit_probes_to_service([state for state in self.steady_state if not state.service], target)
        )
        states = tuple(state if state.service else next(own) for state in self.steady_state)
        workload = self.workload
        if workload and target.kind in CLIENTS and CLIENTS.get(target.kind).redelivers:
            workload = workload[0], workload[1].with_redelivery()
        return replace(self, steady_state=states, workload=workload)

    def own_limits(self, service: str, services: Sequence[Target]) -> Expect | None:
        """Returns what `watch` expects of one service: its own limits, over those of all dependents."""
        given = {watch.service: watch.expect for watch in self.watch or ()}
        shared = given.get(DEPENDENTS) if self._is_dependent(service, services) else None
        return shared.with_limits(given.get(service)) if shared else given.get(service)

    def _is_dependent(self, service: str, services: Sequence[Target]) -> bool:
        return service not in self.watched or service in dependents(self.target, services)

    @classmethod
    def from_dict(cls, data: object, lines: Lines | None = None) -> "Experiment":
        """Reads an experiment. Raises BadInput with every problem, and with line numbers from `lines`."""
        return ExperimentReader(lines or {}).experiment(data, cls)

    def to_dict(self) -> ExperimentDocument:
        """Returns the document for programs, in which each probe has a `timeout`."""
        return with_timeouts(self.to_document())

    def to_document(self) -> ExperimentDocument:
        """Returns the document as it is stored and edited, where a probe may leave its timeout to its service."""
        result: ExperimentDocument = {"name": self.name, "target": self.target}
        if self.targets:
            result["targets"] = [_target_to_dict(t) for t in self.targets]
        if self.connection:
            result["connection"] = self.connection
        result["steady_state"] = [_steady_to_dict(s) for s in self.steady_state]
        if self.watch is not None:
            result["watch"] = [
                {"service": w.service, "expect": _expect_to_dict(w.expect)} if w.expect else w.service
                for w in self.watch
            ]
        if self.workload:
            result["workload"] = {self.workload[0]: dump(self.workload[1])}
        if self.load:
            result["load"] = dump(self.load)
        if self.journeys:
            result["journeys"] = [journey.to_dict() for journey in self.journeys]
        if not self.stored_journeys:
            result["stored_journeys"] = False
        if pace := self.pace:
            cap = {"max_rate": units.show(pace.max_rate, "rate")} if pace.max_rate else {}
            loop = {"closed_loop": True} if pace.closed_loop else {}
            result["pace"] = {**cap, "measure": pace.measure, "few_logins": pace.few_logins, **loop}
        if self.exited:
            result["exited"] = self.exited
        if self.burst:
            result["burst"] = self.burst
        if self.surge:
            result["surge"] = {"factor": self.surge.factor, "hold": format_duration(self.surge.hold)}
        result["baseline"] = format_duration(self.baseline)
        result["faults"] = [
            {
                "at": format_duration(s.at),
                "for": format_duration(s.duration),
                **({s.rhythm.key: s.rhythm.text()} if s.rhythm else {}),
                **({s.until.key: s.until.text()} if s.until else {}),
                **({"service": s.service} if s.service else {}),
                **({"during": True} if s.during else {}),
                s.kind: dump(s.fault),
            }
            for s in self.entries
        ]
        if self.together:
            result["together"] = True
        if self.seed:
            result["seed"] = self.seed
        result["recovery"] = {
            "timeout": format_duration(self.recovery.timeout),
            "stable": format_duration(self.recovery.stable),
        }
        if self.recovery.after_each:
            result["recovery"]["after_each"] = True
        if self.recovery.redelivery:
            result["recovery"]["redelivery"] = format_duration(self.recovery.redelivery)
        if self.abort_when:
            result["abort_when"] = [_abort_to_dict(condition) for condition in self.abort_when]
        expect = _expect_to_dict(self.expect)
        if expect:
            result["expect"] = expect
        if self.objectives:
            result["objectives"] = _objectives.write(self.objectives)
        return result


def dependents(name: str, services: Sequence[Target]) -> list[str]:
    """Returns the names of the `services` that depend on `name`, directly or through others."""
    found = [name]
    for needed in found:
        found += [s.name for s in services if needed in s.depends_on and s.name not in found]
    return found[1:]


def with_timeouts(stored: ExperimentDocument) -> ExperimentDocument:
    """Gives each probe without a `timeout` its default, and marks that with `default_timeout`."""
    states = [state if "timeout" in state else _with_timeout(state) for state in stored["steady_state"]]
    return {**stored, "steady_state": states}


def _with_timeout(state: SteadyStateDocument) -> SteadyStateDocument:
    kind = next(iter(state.get("probe", ())), "")
    probe = PROBES.get(kind) if kind in PROBES else PROBES.base
    return {**state, "timeout": format_duration(probe.usual_timeout), "default_timeout": True}


def load(text: str) -> tuple[Any, Lines]:
    """Parses YAML into the document and its line numbers, which `Experiment.from_dict` takes."""
    return document.load(text)


def _target_to_dict(target: Target) -> TargetDocument:
    result = target.to_dict()
    del result["environment"], result["max_down"]
    return result


def _fit_probes_to_service(states: Sequence[SteadyState], service: Target) -> list[SteadyState]:
    """Gives the probes their service's timeout, and lets the first suitable one check its entry address."""
    first = next((state for state in states if state.can_check_entry), None) if service.entry else None
    chosen = (replace(s, entry=True) if s is first and s.entry is None else s for s in states)
    return [state.on(service) for state in chosen]


def _usual_steady_state(service: Target, *, at_full_rate: bool) -> SteadyState:
    kind = usual_for(service.checked_as)
    tolerance = Tolerance((comparison("availability", ">= 99%"),))
    state = SteadyState(
        service.name, kind, PROBES.get(kind)(), tolerance, service=service.name, inherits_timeout=True
    )
    return state if at_full_rate else replace(state, every=_rates.LOW)


def _steady_to_dict(state: SteadyState) -> SteadyStateDocument:
    result: SteadyStateDocument = {"service": state.service} if state.service else {}
    result |= {"probe": {state.kind: dump(state.probe)}, "every": format_duration(state.every)}
    if state.name != f"{state.service} {state.kind}".strip():
        result["name"] = state.name
    if not state.inherits_timeout:
        result["timeout"] = format_duration(state.timeout)
    result["tolerance"] = state.tolerance.to_dict()
    if state.entry is not None:
        result["entry"] = state.entry
    return result


def _abort_to_dict(condition: AbortCondition) -> AbortDocument:
    limits: AbortDocument = {"tolerance": condition.when.to_dict(), "over": format_duration(condition.over)}
    if condition.of_journey:
        return {"journey": condition.probe, **limits}
    return {"probe": condition.probe, **limits}


def _expect_to_dict(expect: Expect) -> LimitsDocument:
    result: Json = {}
    for name in DURATION_LIMITS:
        if (value := getattr(expect, name)) is not None:
            result[name] = format_duration(value)
    for name in COMPARED_LIMITS:
        if (bound := getattr(expect, name)) is not None:
            result[name] = bound.text()
    for name in (*COUNT_LIMITS, "linearizable", "exclusive_lock", "isolation", "impact", "no_alerts"):
        if (value := getattr(expect, name)) is not None:
            result[name] = value
    if expect.alert_labels:
        result["alert_labels"] = dict(expect.alert_labels)
    return cast("LimitsDocument", result)
