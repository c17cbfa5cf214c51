"""Chooses the limits that apply to the target, to each watched service and to each journey, and judges the services."""

import math
from dataclasses import replace

from engine.experiment import DEPENDENTS, Expect, Experiment
from engine.experiment.journeys import JourneyState
from engine.experiment.parts import WATCHED_LIMITS as WATCHED_LIMITS
from engine.formats import text
from engine.formats.json_object import Json
from engine.judge.availability.during_faults import limits_during_faults
from engine.judge.availability.recovery import Recovery
from engine.judge.clusters.cluster_limits import cluster_limits
from engine.judge.expectations import expectations, not_tested
from engine.judge.fault_effects.crashes import crashes
from engine.judge.recording import Recording
from engine.judge.result import Operations
from engine.records.verdict import Judgement

OF_ANSWERS = ("availability", "p99", "availability_during_faults", "p99_during_faults")  # limits on responses


def expect_of(experiment: Experiment, service: str) -> Expect:
    """Returns the expectations for a watched service, or for the target if `service` is empty."""
    if not service:
        # Without a workload, the data checks (`effects`) of the journeys count the lost writes instead of the target.
        has_data_checks = experiment.workload is None and any(
            journey.effects for journey in experiment.journeys
        )
        return (
            replace(experiment.expect, lost_writes=None, lost_for=None)
            if has_data_checks
            else experiment.expect
        )
    inherited = Expect(**{name: getattr(experiment.expect, name) for name in WATCHED_LIMITS})
    return inherited.with_limits(experiment.own_limits(service, experiment.targets))


def expect_of_journey(experiment: Experiment, state: JourneyState) -> Expect:
    """Returns the expectations for a journey: its own limits, and otherwise those of its service."""
    of_service = expect_of(experiment, state.service)
    return Expect(**{name: getattr(of_service, name) for name in WATCHED_LIMITS}).with_limits(state.expect)


def judged_by(experiment: Experiment, expect: Expect) -> Experiment:
    """Returns the experiment with the limits of one service or journey.

    If the experiment has limits for users, a service without `recover_within` gets no limit on its recovery time.
    """
    if experiment.has_user_limits and expect.recover_within is None:
        expect = replace(expect, recover_within=math.inf)
    return replace(experiment, expect=expect)


def limits(
    run: Recording,
    recoveries: dict[str, list[Recovery]],
    operations: Operations | None,
    ending: str,
    checks: list[Judgement],
) -> list[Judgement]:
    """Judges the limits of the target, and then those of each watched service."""
    judgements = []
    for service in dict.fromkeys(state.service for state in run.experiment.steady_state):
        names = [state.name for state in run.experiment.steady_state if state.service == service]
        expect = expect_of(run.experiment, service)
        is_target = not service
        if is_target and _is_judged_by_others(run):
            no_availability_or_latency_limits: Json = dict.fromkeys(OF_ANSWERS)  # sets each of them to None
            expect = replace(expect, **no_availability_or_latency_limits)
        if is_target and operations and operations.lost is not None:
            loss = run.experiment.limits
            expect = replace(expect, lost_writes=loss.max_lost_writes, lost_for=loss.rpo)
        if is_target and operations and operations.gone and not expect.loss:
            expect = replace(expect, lost_writes=0)  # no checker sees this loss, since nothing could be read
        of_service = expectations(
            judged_by(run.experiment, expect),
            [recovery for name in names for recovery in recoveries[name]],
            {name: run.readings[name] for name in names},
            {name: run.judged[name] for name in names},
            operations,
            ending,
            checks,
            run.waited_for_recovery,
        )
        of_service += limits_during_faults(run, service, expect)
        if is_target:
            of_service += cluster_limits(run, expect)
            of_service += [] if expect.crashes is None else [crashes(run, expect.crashes)]
        judgements += [with_service_name(service, judgement) for judgement in of_service]
    # DEPENDENTS is a placeholder, which remains in `watch` only if no service depends on the target.
    if any(watch.service == DEPENDENTS and watch.expect for watch in run.experiment.watch or ()):
        why = f"no service depends on {run.target.name}"
        judgements.append(not_tested(DEPENDENTS, why, "a dependent service within its limits"))
    return judgements


def _is_judged_by_others(run: Recording) -> bool:
    """Returns whether the target's probes show only that it runs, as for a background worker, and the run measures more.

    Its journeys or watched services must then show what the target's users get.
    """
    portless = all(node.portless for node in run.target.nodes)
    target_probes = [state for state in run.experiment.steady_state if not state.service]
    checks_only_processes = all(
        state.probe.indirect or (portless and state.probe.connects) for state in target_probes
    )
    return checks_only_processes and len(run.instruments) > len(target_probes)


def with_service_name(service: str, judgement: Judgement) -> Judgement:
    """Puts the name of a watched service before the judgement's name and headline. The target's stay unchanged."""
    if not service:
        return judgement
    headline = f"{service}: {text.uncapitalize(judgement.headline)}"
    return replace(judgement, name=f"{service}: {judgement.name}", headline=headline)
