"""The faults of an assessment's runs that prove something, each with what the journeys and the calls did."""

import math
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple

from engine.assessment import paths, questions
from engine.assessment.call_question import observed
from engine.assessment.plan_parts import CHECK, HANGING, HELD_CALLS, PART, Plan, Step, Try
from engine.assessment.plan_tuning import pace
from engine.assessment.progress.question_answers import (
    JOURNEY_REMEDIES,
    has_exited_node,
    is_in_doubt,
    reasons_unanswered,
    unknown_journeys,
)
from engine.assessment.questions import Trait
from engine.assessment.signs.proof import roles
from engine.assessment.timeouts import observed as held_calls
from engine.experiment.until import Until
from engine.faults import FaultTrait
from engine.formats import units
from engine.formats.json_object import Json
from engine.judge.result import Fault, Outage, Recovery, Result
from engine.judge.result_parts.call_result import CallsUnderFault
from engine.judge.result_parts.journey_result import FAILED, UNAFFECTED, JourneyResult, JourneyUnderFault
from engine.records.causes import Reason, cause_of
from engine.records.verdict import Verdict

CHECKS = "health check"  # the row of the matrix where there is no journey
MIN_FAILED = 3  # passes; fewer may be those that were under way when the fault began
MIN_FAILED_SHARE = 0.1  # of the passes under a fault, from which on a journey keeps failing
LAST_PART = 1 / 3  # of a fault, in which a journey that has found a way around it no longer fails
SELDOM = 0.25  # calls for each pass
LAST_LOOK = 0.25  # seconds before its limit, from which on a fault counts as ended by that
NO_FAULT = Fault("f0", "", "", (), "clean", "", 0.0)  # stands in where a question has none


class Seen(NamedTuple):
    """One journey under one fault. `service` is its own."""

    name: str
    service: str
    whole: JourneyResult
    under: JourneyUnderFault
    outages: tuple[Outage, ...]  # of the whole run

    @property
    def failed(self) -> int:
        """Returns the number of passes that failed."""
        return round(self.under.passes * self.failed_share)

    @property
    def failed_share(self) -> float:
        return 1 - (self.under.availability or 0.0)


@dataclass(frozen=True)
class Observation:
    """A fault that took effect while the application was well, and that was rolled back."""

    plan: Plan
    step: Step
    run: str
    result: Result
    fault: Fault
    journeys: tuple[Seen, ...]  # those with passes meanwhile
    healed_idle: bool = False  # the next run found the application well, although nothing was restarted
    part: observed.Part | None = None  # of a run that failed each call; its table stands in for the rules

    @cached_property
    def question(self) -> str:
        return self.step.question(self.fault.id)

    @cached_property
    def traits(self) -> Trait:
        traits = questions.get_question(self.question).traits
        return traits & ~Trait.UNAVAILABLE if self.hit_nothing else traits

    @property
    def hit_nothing(self) -> bool:
        """Returns whether the fault found nothing to hit, such as an open connection or a DNS lookup."""
        return self.fault.hit_nothing

    def has(self, trait: Trait) -> bool:
        """Returns whether the fault's question has the trait."""
        return trait in self.traits

    @property
    def circumstance(self) -> str:
        """Returns words such as `while db was down`."""
        if self.is_deletion:
            return f"when a pod of {self.dependency} was deleted"
        if self.fault.has(FaultTrait.DROPS_UNSYNCED) and not self.step.writes_data:
            return f"when {self.dependency} lost power"
        leader = "a node" if self.plan.store and not self.plan.store.has_leader else "the leader"
        return questions.circumstance(self.question, self.dependency, leader)

    @property
    def afterwards(self) -> str:
        """Returns words such as `after db was back`."""
        name = self.step.lost_place or self.dependency
        return (
            f"after the disk of {name} had room again"
            if self.has(Trait.FILLS_DISK)
            else f"after {name} was back"
        )

    @property
    def is_deletion(self) -> bool:
        """Returns whether a graceful deletion of a pod stood in for a kill."""
        return self.has(Trait.KILLS) and self.dependency in self.step.deletes_pods_of

    @cached_property
    def again(self) -> str:
        """Returns the key of the step that asks this question again. A held call is repeated as `hanging`."""
        if self.has(Trait.HOLDS_ONE_CALL):
            return f"{self.step.key}{PART}{HANGING}"
        return self.step.only([self.question]).key

    @property
    def subject(self) -> tuple[str, ...]:
        """Returns a key for what was tested. A later observation with the same key replaces this one."""
        return (self.again, self.step.service, self.dependency) if self.part else (self.again,)

    @property
    def dependency(self) -> str:
        return self.step.dependency

    @property
    def on_nodes(self) -> bool:
        """Returns whether the fault hit the dependency itself, and not the calls of one caller."""
        return self.step.service == self.step.dependency

    @property
    def fault_ids(self) -> tuple[str, ...]:
        """Returns the id of the fault, or the ids of all parts of a lost zone or host."""
        return tuple(self.step.questions) if self.step.lost_place else (self.fault.id,)

    @property
    def first_fault(self) -> Fault:
        """Returns the partition that has prepared the kill of a leader, or else the fault itself."""
        if not self.has(Trait.STOPS_REPLICATION):
            return self.fault
        return next(fault for fault in self.result.faults if self.step.question(fault.id) == self.question)

    @property
    def end(self) -> float:
        """Returns the time at which the rollback began."""
        return self.fault.healing_at or self.fault.healed_at or self.fault.injected_at

    @property
    def duration(self) -> float:
        return self.end - self.fault.injected_at

    @property
    def _planned_fault(self) -> Json:
        number = list(self.step.questions).index(self.fault.id.partition(".")[0])
        fault: Json = self.step.faults[number]
        return fault

    @property
    def roles(self) -> tuple[str, ...]:
        """Returns the roles that the fault's nodes had. A question about a store names the role itself."""
        if self.part or self.step.writes_data or self.step.lost_place or not self.on_nodes:
            return ()
        parameters = next((each for each in self._planned_fault.values() if isinstance(each, dict)), {})
        nodes = parameters.get("nodes", [])
        kind = paths.service(self.plan, self.dependency).kind
        return roles.roles_hit(
            self.result, self.fault, nodes if isinstance(nodes, list) else [str(nodes)], kind
        )

    @property
    def is_inconclusive(self) -> bool:
        """Returns whether the run has no verdict, unless only another question's fault had no effect."""
        if self.part or self.result.verdict is not Verdict.UNKNOWN:
            return False
        untested = {self.step.question(fault.id) for fault in self.result.faults if fault.untested}
        unproven = {row.name for row in self.result.evidence if row.verdict is Verdict.UNKNOWN}
        return not untested or self.question in untested or unproven != {"effect"}

    @property
    def needed(self) -> float:
        """Returns the fault's planned seconds, or its actual ones if an `until` condition ended it sooner."""
        if self.part or self.step.writes_data:
            return 0.0
        limit = units.parse(self._planned_fault["for"], "duration")
        return round(min(limit, self.duration), 1) if "until" in self._planned_fault else limit

    @property
    def cut_after(self) -> float | None:
        """Returns the fault's time limit in seconds, if that limit has ended it."""
        if self.step.writes_data:  # its rules say themselves whether the fault was long enough
            return None
        limit = units.parse(self._planned_fault["for"], "duration")
        return limit if self.needed > limit - LAST_LOOK else None

    def is_cut_before(self, seconds: float) -> bool:
        """Returns whether a limit below `seconds`, such as a guard rail, ended the fault before it had its answer."""
        return self.cut_after is not None and self.cut_after < seconds

    @property
    def has_recovered(self) -> bool:
        return all(journey.under.recovered for journey in self.journeys)

    @property
    def recovery_doubt(self) -> str:
        """Returns why the run can't tell when the journeys recovered, such as an overloaded host, or ""."""
        own = (p for p in self.result.probes if p.journey or not self.plan.journeys)
        return self.result.doubt if any(probe.in_doubt for probe in own) else ""

    @cached_property
    def unknown_journeys(self) -> dict[str, Reason]:
        """Returns why the run can't tell what the fault did to a journey, by the journey's name."""
        if self.part or self.has(Trait.HOLDS_ONE_CALL):
            return {}
        pulses = [fault for fault in self.result.faults if self.step.question(fault.id) == self.question]
        return unknown_journeys(self.step, pulses, self.result)

    @property
    def last_pass(self) -> float:
        """Returns the time at which the run stopped waiting for the recovery."""
        ends = (phase.end for phase in self.result.phases if phase.name == "recovery")
        return next(ends, self.result.duration or self.end)

    @property
    def calls(self) -> CallsUnderFault | None:
        return next((calls for calls in self.result.calls if calls.fault == self.fault.id), None)

    @property
    def is_hardly_hit(self) -> bool:
        """Returns whether a seldom called dependency got too few calls to show that journeys do without it."""
        calls = self.calls
        return bool(
            calls
            and not self.hit_nothing
            and calls.calls < min(questions.MIN_CALLS, SELDOM * calls.passes)
            and calls.usual_calls_per_pass is not None
            and calls.usual_calls_per_pass < SELDOM
            and all(journey.under.impact != FAILED for journey in self.journeys)
        )

    @property
    def _hit_for(self) -> float:
        """Returns the seconds from the first call that the fault hit to its rollback."""
        return self.end - self.calls.first_at if self.calls and self.calls.first_at else self.duration

    @property
    def more_passes(self) -> str:
        """Returns the remedy for a fault that met too few passes, without a period."""
        is_lowered = self.result.own_load and self.result.own_load.max_rate
        return "Add capacity or raise the rate limit" if is_lowered else "Raise the rates of the journeys"

    def exits(self, service: str, *, workers: bool = False) -> list[Json]:
        """Returns the exits of the service's nodes, from the injection until the next fault."""
        return [row for row in self._rows("exits", service) if workers or not row.get("worker")]

    def events(self, service: str) -> list[Json]:
        """Returns the Kubernetes events of the service's pods, from the injection until the next fault."""
        return [row for row in self._rows("events", service) if "reason" in row]

    def _rows(self, collector: str, service: str) -> list[Json]:
        """Returns a collector's rows about the service, from this fault's injection until the next fault."""
        start = self.fault.injected_at
        end = min((f.injected_at for f in self.result.faults if f.injected_at > start), default=math.inf)
        rows = self.result.measurements.get(collector, ())
        return [
            row
            for row in rows
            if row["service"] == service and self.first_fault.injected_at <= row["at"] < end
        ]

    @property
    def restarts(self) -> list[Json]:
        """Returns the rows that tell how the nodes took this question's restarts."""
        rows = self.result.measurements.get("restarts", ())
        return [row for row in rows if self.step.question(row["fault"]) == self.question]

    def figure(self, name: str) -> int:
        """Returns the sum of one of the fault's counters over all its nodes."""
        rows = self.result.measurements.get("figures", ())
        return sum(row.get(name, 0) for row in rows if row["fault"] == self.fault.id)

    @property
    def until(self) -> Until:
        return Until.read(self._planned_fault["until"]) if "until" in self._planned_fault else Until()

    def crashes(self, service: str) -> list[Json]:
        """Returns the exits of nodes and of their workers that no fault asked for."""
        rows = self.exits(service, workers=True)
        return [row for row in rows if not row.get("caused", service == self.dependency)]

    def chain(self, journey: Seen) -> list[paths.Call] | None:
        """Returns the calls by which the journey meets the fault, or None if the map shows no way."""
        way = paths.path(self.plan, journey.service, self.step.service)
        return way if way is None or self.on_nodes else [*way, (self.step.service, self.dependency)]

    def caller(self, journey: Seen) -> str:
        """Returns the service that made the failing calls for the journey."""
        if not self.on_nodes:
            return self.step.service
        chain = self.chain(journey)
        return chain[-1][0] if chain else self.step.service

    def is_lasting(self, journey: Seen) -> bool:
        """Returns whether the journey failed until the rollback, not only until a breaker or a failover helped."""
        if self.hit_nothing or self.has(Trait.BREAKS_CONNECTIONS):  # the dependency itself was of use
            return False
        if self.has(Trait.HOLDS_ONE_CALL):  # its only pass has waited to the end
            return journey.under.impact == FAILED
        late = self.end - LAST_PART * self._hit_for
        return (
            journey.under.impact == FAILED
            and journey.failed >= min(MIN_FAILED, journey.under.passes)
            and journey.failed_share * self.duration >= MIN_FAILED_SHARE * self._hit_for
            and any(o.start < self.end and (o.end is None or o.end > late) for o in journey.outages)
        )


def list_observations(plan: Plan, tries: Sequence[Try]) -> list[Observation]:
    """Returns an observation for each fault that proves something, in order. Steps that the plan lacks are left out."""
    found = []
    for tried in pace.Pacing(plan, tries).tries:
        with suppress(KeyError):
            found.append((plan.step(tried.step), tried))
    return [
        replace(
            seen,
            healed_idle=after is not None and _is_passed_check(*after) and not has_exited_node(seen.result),
        )
        for (step, tried), after in zip(found, [*found[1:], None], strict=False)
        for seen in _observe_run(plan, step, tried)
    ]


def _is_passed_check(step: Step, tried: Try) -> bool:
    return step.key == CHECK and tried.result.started and tried.result.ending == "finished"


def _observe_run(plan: Plan, step: Step, tried: Try) -> Iterator[Observation]:
    """Yields a run's observations, and stops after a fault from which the journeys did not recover."""
    if tried.result.own_load:
        plan = pace.plan_at_run_load(plan, tried.result)
        step = plan.step(step.key)
    result, spoiled = tried.result, reasons_unanswered(step, tried.result)
    if step.writes_data:
        if spoiled and not any(spoiled.values()) and not step.is_repeat:
            yield Observation(plan, step, tried.run, result, _main_fault(step, result), ())
        return
    if result.traced_arrows:
        yield from _observe_call_table(plan, step, tried) if not any(spoiled.values()) else ()
        return
    if step.key == HELD_CALLS:
        yield from _observe_held_calls(plan, step, tried) if not any(spoiled.values()) else ()
        return
    last = {step.question(fault.id): fault for fault in result.faults}
    in_order = sorted(result.faults, key=lambda fault: fault.injected_at)
    if step.lost_place:  # all its nodes are down once the last part has begun
        in_order = [fault for fault in in_order if step.question(fault.id)][-1:]
    for fault in in_order:
        question = step.question(fault.id)
        if questions.get_question(question).traits & questions.LIFECYCLE and fault is not last[question]:
            continue  # the last restart stands for the faults that prepare it
        journeys = (
            _journeys_under(step, result, fault)
            if plan.journeys
            else _checks_as_journey(plan.entry, result, fault)
        )
        seen = Observation(plan, step, tried.run, result, fault, tuple(journeys))
        if seen.has(Trait.STOPS_REPLICATION) and fault == seen.first_fault:
            continue
        why = spoiled.get(seen.question)
        if why is not None and (not why or cause_of(why) in JOURNEY_REMEDIES) and _proves_something(seen):
            yield seen
        if not all(journey.under.recovered for journey in seen.journeys):
            return


def _main_fault(step: Step, result: Result) -> Fault:
    """Returns the main fault of a run on a store. A fault on its coordinator may be only a preparation."""
    faults = [fault for fault in result.faults if not fault.service] or result.faults or [NO_FAULT]
    return faults[-1] if Trait.REPEATS_FAILOVER in questions.get_question(step.asked[0]).traits else faults[0]


def _observe_call_table(plan: Plan, step: Step, tried: Try) -> Iterator[Observation]:
    for part in observed.split_into_parts(tried.result):
        result, (caller, dependency) = part.result(tried.result), (part.arrow.service, part.arrow.dependency)
        fault = result.faults[0]
        journeys = (
            Seen(whole.name, whole.service or result.target, whole, part.under(whole.name, fault.id), ())
            for whole in result.journeys
        )
        own = replace(step, service=caller, dependency=dependency, callers=(caller,))
        yield Observation(plan, own, tried.run, result, fault, tuple(journeys), part=part)


def _observe_held_calls(plan: Plan, step: Step, tried: Try) -> Iterator[Observation]:
    for call, result in held_calls.split_by_held_call(plan, step, tried.result):
        caller, dependency = call.arrow
        own = replace(
            step, key=f"{caller} -> {dependency}", service=caller, dependency=dependency, callers=(caller,)
        )
        yield Observation(
            plan, own, tried.run, result, call.fault, tuple(_journeys_under(step, result, call.fault))
        )


def _journeys_under(step: Step, result: Result, fault: Fault) -> Iterator[Seen]:
    outages = {probe.probe: probe.outages for probe in result.probes if probe.journey}
    for whole in result.journeys:
        for under in whole.faults:
            if under.fault == fault.id and under.passes and not is_in_doubt(under, result):
                name, service = step.journeys.get(whole.name, whole.name), whole.service or result.target
                yield Seen(name, service, whole, under, outages.get(whole.name, ()))


def _checks_as_journey(entry: str, result: Result, fault: Fault) -> Iterator[Seen]:
    """Yields the entry service's health checks in the form of a journey, for a plan that has none."""
    start, end = fault.injected_at, fault.healing_at or fault.injected_at
    healed = fault.healed_at or end
    for probe in probes_of(result, entry)[:1]:
        own = [o for o in probe.outages if o.start <= healed and (o.end is None or o.end > start)]
        failed = sum(max(0.0, min(o.end or end, end) - max(o.start, start)) for o in own)
        back = own[-1].end if own else None
        under = JourneyUnderFault(
            fault.id,
            FAILED if own else UNAFFECTED,
            passes=max(1, round((end - start) / (probe.interval or 1.0))),
            availability=1 - failed / (end - start) if end > start else float(not own),
            p50=None,
            p99=None,
            recovered=not own or back is not None,
            time_to_recover_from_injected=back and back - start,
            time_to_recover_from_healed=back and max(0.0, back - healed) if own else 0.0,
            lost=0,
            duplicated=0,
            probes_stayed_up=None,
        )
        yield Seen(
            CHECKS, entry, JourneyResult(CHECKS, entry, (), 0, 0, None, None, None), under, probe.outages
        )


def probes_of(result: Result, service: str) -> list[Recovery]:
    return [p for p in result.probes if not p.journey and (p.service or result.target) == service]


def _proves_something(seen: Observation) -> bool:
    """Returns whether the fault took effect and is not stuck. Unless a driver measured the effect, a journey or a probe
    must have felt it.
    """
    fault, evidence = seen.fault, seen.result.evidence
    took_effect = (
        fault.effect
        or any(journey.under.impact == FAILED for journey in seen.journeys)
        or any(row.name == "effect" and row.verdict is Verdict.HELD for row in evidence)
    )
    is_sound = (fault.ended_by_restart or not fault.untested) and fault.state != "stuck"
    return bool(seen.journeys and took_effect and is_sound)


def latest_of(every: Sequence[Observation]) -> list[Observation]:
    """Returns the last observation of each question at the usual load."""
    usual = [
        seen for seen in every if not questions.is_search(seen.step) and not (seen.part and seen.part.shown)
    ]
    return list({seen.subject: seen for seen in usual}.values())
