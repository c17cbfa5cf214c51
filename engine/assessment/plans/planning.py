"""Plans an assessment from the service map: which faults, on which service, and what can't be tested."""

from collections.abc import Sequence
from functools import partial

from engine.assessment import placement, questions
from engine.assessment.cluster import planning as of_store
from engine.assessment.cluster import selection
from engine.assessment.commands import changes, estimates
from engine.assessment.plan_parts import (
    DEPENDENCY,
    JOURNEY,
    FullPlan,
    NotTested,
    Options,
    Plan,
    Service,
)
from engine.assessment.plan_tuning import quick, seen_calls, stages
from engine.assessment.plans import plan_choice
from engine.assessment.plans._feasibility import Allow as Allow
from engine.assessment.plans._feasibility import read_faults as read_faults
from engine.assessment.plans._step_planner import StepPlanner
from engine.assessment.plans.plan_scope import Scope
from engine.assessment.questions import (
    NO_EFFECTS,
    SPEAKS_HTTP,
)
from engine.drivers.shared import backends
from engine.errors import BadInput, Problem
from engine.formats.json_object import Json
from engine.host.process_tracking import host_snapshot
from engine.inspection.dependencies import call_learning
from engine.inspection.placement import read_quorum
from engine.target import Target
from engine.wire.words import without_secrets


@host_snapshot.taken()
def plan(
    entry: Target,
    services: Sequence[Target],
    journeys: Sequence[Json] = (),
    options: Options = Options(),  # noqa: B008 - it is frozen
    *,
    allow: Allow = lambda document: None,
    rehearse: bool = True,
    calls: Sequence[call_learning.Dependency] = (),
    offers_restarts: bool = False,
) -> Plan:
    """Plans the assessment of `entry`, among all known `services`.

    `journeys` are added to the stored ones, and `calls` were seen in traffic. `allow` may refuse an experiment by
    raising an EngineError. With `rehearse`, planning also inspects the live nodes, but changes nothing there. With
    `offers_restarts`, the plan includes all restarts, since a person may allow one later.

    Raises BadInput for a mistake in a journey or in `options.only`.
    """
    if options.quick and options.tipping_point:
        raise BadInput(
            [
                Problem(
                    "quick",
                    "Finding the tipping point takes longer than the 3 minutes of a quick assessment. Choose one of the two.",
                )
            ]
        )

    # Collect the steps and the gaps of the full plan.
    sockets = seen_calls.unix_socket_calls(calls)
    scope = Scope(entry, services, journeys, {name for _, name in sockets})
    planner = StepPlanner(scope, options, allow, rehearse, sockets)
    repairs = partial(planner.repairs, has_restarts=options.restart or offers_restarts)
    store = planner.add_store()
    has_only_store_steps = not scope.journeys and of_store.replaces_other_steps(store, options.only)
    if has_only_store_steps and entry.kind not in SPEAKS_HTTP:
        # Such a store depends only on the coordinator that elects its leader.
        planner.not_tested += [of_store.coordinator_gap(entry, name) for name in entry.depends_on]
        calls = ()
    else:
        planner.add_application(has_entry_nodes=not has_only_store_steps)
    if not options.failover_command:
        planner.add_lost_places(store)
    unselected = [step for step in planner.steps if selection.is_unselected(step, options)]
    planner.not_tested += map(selection.unselected_gap, unselected)
    wanted = (step for step in planner.steps if step not in unselected)
    all_steps = tuple(sorted(wanted, key=lambda step: stages.stage_of(step, scope)))
    all_steps += tuple(
        step for search in questions.searches() for step in search.steps(all_steps, scope.journeys, options)
    )
    unlisted = list(seen_calls.unlisted_call_gaps(calls, scope))
    description_gaps = (
        [] if store and not scope.journeys else _description_gaps(scope, has_calls=bool(unlisted))
    )
    all_gaps = (*unlisted, *description_gaps, *planner.not_tested)

    # Narrow that down to what the options select and allow.
    if options.verifies:
        chosen, not_tested = plan_choice.choose_for_verification(
            all_steps, all_gaps, options.only, options.verifies
        )
    else:
        chosen, not_tested = plan_choice.choose_steps(all_steps, all_gaps, options.only, options.calls)
    not_tested += tuple(selection.inapplicable_gaps(entry, options.only, chosen, not_tested))
    # The guard comes after the choice, so that a person who names a step without consent learns the reason.
    chosen, not_tested = planner.guard.mark_or_drop(chosen, not_tested)
    all_steps, all_gaps = planner.guard.mark_or_drop(all_steps, all_gaps)
    fallbacks: tuple[str, ...] = ()
    if options.known:
        fallbacks = changes.fallback_hang_keys(chosen, options.known, options.budget)
        chosen, not_tested = changes.choose_changed_steps(chosen, not_tested, options.known, options.budget)
    if options.quick:
        all_steps, all_gaps = chosen, not_tested
        chosen, not_tested = quick.choose_quick_steps(chosen, not_tested, is_cluster=len(entry.nodes) > 1)

    full = tuple(step for step in all_steps if not questions.is_search(step) or step in chosen)
    return Plan(
        entry.name,
        chosen,
        not_tested,
        round(sum(step.duration for step in chosen), 1),
        _service_summaries(scope, planner, live=rehearse),
        tuple(scope.journeys),
        tuple(repairs(chosen)),
        options.fail_on,
        *estimates.duration_bounds(chosen),
        time_limit=quick.TIME_LIMIT if options.quick else 0.0,
        unlisted=tuple(gap for gap in unlisted if gap in not_tested),
        full=None if full == chosen else FullPlan(full, all_gaps, tuple(repairs(full))),
        restarts=options.restart,
        widest_first=True,
        fallbacks=fallbacks,
        budget=options.budget if options.known else None,
        has_baseline=options.has_baseline,
        verifies=options.verifies,
        refused_restarts=planner.refused_restarts(chosen),
        store=store.tested if store else None,
        objectives=options.objectives,
    )


def _description_gaps(scope: Scope, *, has_calls: bool) -> list[NotTested]:
    """Returns an untested entry for each thing that the user has not described: a journey, a data check or a dependency."""
    name, gaps = scope.entry.name, []
    if not scope.journeys:
        reason = f"{name} has no journey, so only its health check shows what users would see."
        remedy = "Add a journey: a few requests that a user makes."
        gaps.append(NotTested(name, name, "", reason, remedy, JOURNEY))
    elif not scope.has_effects:
        reason = "No journey checks what it saves, so lost data won't be noticed."
        gaps.append(NotTested(name, name, "", reason, NO_EFFECTS, JOURNEY))
    if not (scope.entry.depends_on or has_calls):
        remedy = "List the services that it calls in depends_on."
        gaps.append(NotTested(name, name, "", f"{name} has no dependencies.", remedy, DEPENDENCY))
    for service in scope.services:
        for unknown in (other for other in service.depends_on if other not in scope.known):
            remedy = "Add it as a service, or name its host and port."
            gaps.append(NotTested(service.name, unknown, "", f"{unknown} is not a known service.", remedy))
    return gaps


def _service_summaries(scope: Scope, planner: StepPlanner, *, live: bool) -> tuple[Service, ...]:
    summaries = [
        _service_summary(s, planner, asks_for_socket=live and s is not scope.entry) for s in scope.services
    ]
    if not placement.places_to_test(scope.services):
        return tuple(summaries)
    return tuple(
        placement.with_placement(summary, service, read_quorum(service, live=live))
        for summary, service in zip(summaries, scope.services, strict=True)
    )


def _service_summary(service: Target, planner: StepPlanner, *, asks_for_socket: bool) -> Service:
    return Service(
        service.name,
        service.kind,
        len(service.nodes),
        service.depends_on,
        service.optional,
        without_secrets(service.connection.path),  # the health page
        *planner.failovers[service.name],  # the failover time, and the setting that shortens it
        has_driver=any(node.control for node in service.nodes),
        port_only=service.connection.port_only,
        has_backend=bool(backends.statuses(service)),
        has_socket=asks_for_socket and seen_calls.listens_on_unix_socket(service),
    )
