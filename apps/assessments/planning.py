"""Plans the assessment of a stored service, within the user's roles and the environment's guard rails."""

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache, cached_property
from typing import NamedTuple

from apps import rights, sites
from apps.accounts import visibility
from apps.accounts.roles import Role, sight
from apps.journeys.models import Journey
from apps.journeys.services import with_journeys
from apps.rights import By
from apps.runs.visibility.involved import Involved, of_services
from apps.targets import access, guard_rails, hidden
from apps.targets.applications import members_of, objectives
from apps.targets.documents import placement
from apps.targets.models import Target
from apps.targets.seen import seen_calls
from apps.targets.services import all_named, complete, needed_by
from engine.assessment import NotTested, Options, Plan, Step
from engine.assessment.cluster import failover_command
from engine.assessment.plans import data_loss, planning
from engine.errors import BadInput, EngineError, Fix, Problem, Refused
from engine.experiment import Experiment
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.inspection import checks
from engine.target import Target as EngineTarget
from engine.target.places import read_place

ASK = "Ask an administrator."
CHANGE_GUARD_RAILS = "An administrator can change its guard rails."


class Planned(NamedTuple):
    """A plan, and the services that it names."""

    plan: Plan
    involved: list[Involved]
    operator: str = ""  # the user whose roles limited the plan


def plan_assessment(
    target: Target,
    options: Options,
    by: By,
    *,
    rehearse: bool = True,
    preview: bool = False,
    offers_restarts: bool = False,
) -> Planned:
    """Plans an assessment of `target`, with faults only on services that `by` may operate. Raises BadInput.

    If `by` is a name instead of a user, the visibility of the current request or task applies.
    `rehearse` asks the live nodes what they support. In a `preview`, a viewer gets the plan of an operator.
    `offers_restarts` adds the restarts that a person may ask for while the assessment waits.
    """
    if problems := problems_of_command(options.failover_command, by):
        raise BadInput(problems)
    reader = visibility.current() if isinstance(by, str) else sight(by, Role.OPERATOR)
    with visibility.seeing(reader):
        seen, operated = hidden.known().seen, set(Target.objects.values_list("pk", flat=True))
    with visibility.everything():
        scope = _Scope(
            target, seen | {target.pk}, seen if preview and target.pk not in operated else operated
        )
    with visibility.seeing(reader):
        calls = seen_calls.calls_of_services(scope.rows)
    with visibility.everything():
        plan = scope.plan(options, rehearse, calls, offers_restarts=offers_restarts, preview=preview)
    scope.names += [end.name for call in calls for end in (call.caller, call.called) if end.row]
    plan_text = json.dumps(plan.to_dict(), ensure_ascii=False)
    named_in_plan = [name for name in scope.names if json.dumps(name, ensure_ascii=False) in plan_text]
    involved = of_services(
        list(dict.fromkeys([plan.entry, *named_in_plan])), environment=target.environment.name
    )
    return Planned(plan, involved, operator_of(by))


def problems_of_command(command: str, by: By) -> list[Problem]:
    """Returns why `by` may not have chaosboard run this failover command on its host."""
    return rights.problems(failover_command.privileges_of(command), by)


def refuse_new_risks(
    target: Target, plan: Plan, open_steps: Sequence[Step], stateless: Collection[str]
) -> None:
    """Raises NeedsConsent if an open step of a stored plan would now put existing data at risk."""
    with visibility.everything():
        rows = all_named({target.name, *(service.name for service in plan.services)}, target.environment.name)
        services = data_loss.mark_stateless([row.to_engine() for row in rows], stateless)
    data_loss.refuse_resume(plan, open_steps, services, live=_are_reachable(rows))


def refuse_unmarked(entry: Target, step: Step, stateless: Collection[str]) -> None:
    """Raises NeedsConsent if the step is safe only for a stateless service, and that is no longer marked so."""
    names = {fault.get("service", step.service) for fault in step.faults}
    with visibility.everything():
        services = [row.to_engine() for row in all_named(names, entry.environment.name)]
    marked = [service.name for service in services if service.name in stateless]
    data_loss.refuse_unmarked(entry.name, data_loss.mark_stateless(services, marked), step)


def refuse_stopped(services: Iterable[Target | None]) -> None:
    """Raises Refused if all nodes of one of these services are down. Skips services that the reader can't see."""
    keys = [service.pk for service in services if service]
    for row in sorted(complete().filter(pk__in=keys), key=lambda row: keys.index(row.pk)):
        service = row.to_engine()
        silent = checks.unreachable(service, with_faults=False) if _are_reachable([row]) else []
        if service.nodes and [node.health for node in silent] == [checks.Health.DOWN] * len(service.nodes):
            raise Refused(f"Can't verify the fix: {row.name} is not running.", "Start it and try again.")


def _are_reachable(rows: Iterable[Target]) -> bool:
    """Returns whether this host can reach the nodes of all these services, since none is local to another host."""
    return all(row.site in sites.here() or not row.local for row in rows)


def operator_of(by: By) -> str:
    """Returns the user name of `by`, or "" if `by` is only a name, such as that of a command's system user."""
    return "" if isinstance(by, str) else by.get_username()


class _Scope:
    """The services that an assessment covers: the entry service, and all that the service map connects to it.

    `seen` and `operated` are the ids of the services that the user may see, and may inject faults into.
    The scope ends at services that the user may not see.
    """

    def __init__(self, entry: Target, seen: Collection[int], operated: Collection[int]) -> None:
        rows = complete().in_bulk(_connected_service_ids(entry, seen))
        self._entry, self._seen, self._operated = rows[entry.pk], seen, operated
        self._rows = {row.name: row for row in rows.values()}
        self.rows = list(rows.values())
        self._privilege_problems = cache(lambda name: rights.problems(self._rows[name].privileges(), ""))
        self._off_map = complete().filter(pk__in=(_called_by_journeys(rows) - rows.keys()) & set(seen))
        needed = (other for row in rows.values() for other in row.depends_on.all())
        self.names = [*self._rows, *(other.name for other in (*needed, *self._off_map))]

    def plan(
        self,
        options: Options,
        rehearse: bool,
        calls: Sequence[seen_calls.Call],
        *,
        offers_restarts: bool,
        preview: bool,
    ) -> Plan:
        """Plans the assessment of these services, and lists dependencies of other teams under *Not tested*."""
        rows = self._rows.values()
        is_live = rehearse and _are_reachable(rows)
        for row in rows if is_live else ():
            with suppress(EngineError):  # the plan says why a service can't be reached
                placement.store_reported_zones(row)
        marked = data_loss.mark_stateless(list(map(self._service_within_scope, rows)), options.stateless)
        services = {service.name: service for service in with_journeys(marked)}
        for row in self._off_map:  # journeys send requests to it, but it gets no fault
            services.setdefault(row.name, replace(row.to_engine(), depends_on=(), optional=()))
        max_durations = {
            row.name: row.environment.max_duration for row in rows if row.environment.max_duration
        }
        with visibility.everything():  # another team's service may hold them
            limits = objectives.of_application(self._entry)

        def check_step(document: Json) -> None:
            self._refuse_forbidden_step(document)
            if rehearse and document["faults"]:
                _refuse_unreachable(document, services, waits=not preview)

        plan = planning.plan(
            services[self._entry.name],
            list(services.values()),
            options=replace(options, max_durations=max_durations, objectives=limits),
            allow=check_step,
            rehearse=is_live,
            calls=[call.to_engine() for call in calls if self._is_call_to_plan(call)],
            offers_restarts=offers_restarts,
        )
        foreign_gaps = [
            NotTested(service.name, other.name, "", f"{other.name} belongs to another team.", ASK)
            for service in plan.services
            for other in self._rows[service.name].depends_on.all()
            if other.pk not in self._seen
        ]
        selected_gaps = [gap for gap in foreign_gaps if not options.only or gap.service in options.only]
        full = plan.full and replace(plan.full, not_tested=(*plan.full.not_tested, *foreign_gaps))
        return replace(plan, not_tested=(*plan.not_tested, *selected_gaps), full=full)

    def _is_call_to_plan(self, call: seen_calls.Call) -> bool:
        """Returns False for a call to another team's service that is on the map, which *Not tested* already lists."""
        caller = self._rows.get(call.caller.name)
        return not (
            call.called.is_foreign
            and caller
            and any(str(o.pk) == call.called.id for o in caller.depends_on.all())
        )

    def _service_within_scope(self, row: Target) -> EngineTarget:
        """Converts a stored service for the engine, without its dependencies outside the scope."""
        service = row.to_engine()
        return replace(
            service,
            depends_on=tuple(name for name in service.depends_on if name in self._rows),
            optional=tuple(name for name in service.optional if name in self._rows),
        )

    def _refuse_forbidden_step(self, document: Json) -> None:
        """Raises Refused if a step's experiment is forbidden on one of its services, or needs several hosts."""
        names = [
            document["target"],
            *(fault["service"] for fault in document["faults"] if "service" in fault),
        ]
        rows = [self._rows[name] for name in dict.fromkeys(names)]
        for row in rows:
            self._refuse_forbidden_service(row, document)
        self._refuse_forbidden_loss(document)
        if len({row.site for row in rows if row.site and row.local}) > 1:
            raise Refused(
                f"{join([row.name for row in rows])} are controlled from different chaosboard hosts, so "
                "they can't be assessed together.",
                "Use a remote driver.",
            )

    def _refuse_forbidden_loss(self, document: Json) -> None:
        """Raises Refused if the step loses a zone or host against the guard rails, or with another team's service in it."""
        words = (word for step in planning.read_faults(document["faults"]) for word in step.fault.nodes)
        for place in filter(None, map(read_place, words)):
            if why := guard_rails.why_not_allowed("lose", self._entry.environment):
                raise Refused(why, CHANGE_GUARD_RAILS)
            for key, other in self._services_beyond.items():
                if not place.nodes_of(other):
                    continue
                if key in self._seen:
                    raise Refused(
                        f"Can't lose {place}: {other.name} is behind a service of another team.", ASK
                    )
                raise Refused(f"Can't lose {place}: {hidden.neutral(key)} belongs to another team.", ASK)

    @cached_property
    def _services_beyond(self) -> dict[int, EngineTarget]:
        """Returns the application's services that the user may not see, and those behind them, by their keys."""
        needed = {other.pk for row in self.rows for other in row.depends_on.all()}
        keys = (needed | members_of(self._entry.pk)) - {row.pk for row in self.rows}
        return {row.pk: row.to_engine() for row in complete().filter(pk__in=keys)}

    def _refuse_forbidden_service(self, row: Target, document: Json) -> None:
        """Raises Refused if roles, environments, guard rails or privileges forbid a step's faults on this service."""
        if row.pk not in self._operated:
            raise Refused(f"Faults on {row.name} need the role Operator in its team and environment.", ASK)
        refuse_other_environment(row, self._entry)
        faults = planning.read_faults(document["faults"])
        if problems := guard_rails.problems(Experiment("", row.name, (), faults), row.environment):
            raise Refused(problems[0].message, CHANGE_GUARD_RAILS)
        if unlisted := self._privilege_problems(row.name):
            raise Refused(f"{unlisted[0].message}.")


def _refuse_unreachable(document: Json, services: Mapping[str, EngineTarget], *, waits: bool) -> None:
    """Raises Refused if the last fault needs a host that is down. Its rehearsal would wait for that host."""
    service = services[document["faults"][-1].get("service", document["target"])]
    needs = planning.read_faults(document["faults"])[-1].fault.required()
    if why := access.why_unreachable(service, needs, waits=waits):
        raise Refused(why, fix=Fix("driver"))


def refuse_other_environment(service: Target, entry: Target) -> None:
    """Raises Refused if `service` is in another environment than the assessed service `entry`.

    An assessment of staging must not kill a production database that staging happens to use.
    """
    if service.environment_id != entry.environment_id:
        raise Refused(
            f"{service.name} is in environment {service.environment}, not in {entry.environment}.",
            "Assess it in its own environment.",
        )


def _called_by_journeys(services: Iterable[int]) -> set[int]:
    """Returns the ids of the other services that the journeys of these services name."""
    named = Journey.objects.filter(target__in=list(services)).values_list("services", flat=True)
    return {key for keys in named for key in keys.values()}


def _connected_service_ids(entry: Target, seen: Collection[int]) -> set[int]:
    """Returns the ids of `entry` and of all services that the map connects to it through services in `seen`."""
    neighbors: dict[int, set[int]] = {}
    for needed, callers in needed_by(beside=entry).items():
        for caller in callers:
            neighbors.setdefault(needed, set()).add(caller)
            neighbors.setdefault(caller, set()).add(needed)
    found, frontier = {entry.pk}, {entry.pk}
    while (
        frontier := {other for key in frontier for other in neighbors.get(key, ()) if other in seen} - found
    ):
        found |= frontier
    return found
