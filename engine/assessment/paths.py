"""The service map of a plan: by which calls a journey reaches a service, and which of them are optional."""

from collections import deque

from engine.assessment.plan_parts import OF_ALL_ARROWS, Plan, Service

Call = tuple[str, str]  # the caller and its dependency


def service(plan: Plan, name: str) -> Service:
    """Returns the plan's service of this name, or one without nodes for a host that is no service."""
    return next((known for known in plan.services if known.name == name), None) or Service(name, "", 0)


def calls(plan: Plan) -> list[Call]:
    """Returns every caller and dependency of the service map, and the pairs that only a step names."""
    declared = [(s.name, name) for s in plan.services for name in (*s.depends_on, *s.optional)]
    named = [
        (caller, step.dependency)
        for step in plan.steps
        if step.key not in OF_ALL_ARROWS
        for caller in step.callers
    ]
    return list(dict.fromkeys([*declared, *named]))


def is_optional(plan: Plan, call: Call) -> bool:
    return call[1] in service(plan, call[0]).optional


def path(plan: Plan, start: str, end: str) -> list[Call] | None:
    """Returns the shortest chain of calls, if possible without an optional one, or None if there is none."""
    every = calls(plan)
    optional = {(caller.name, name) for caller in plan.services for name in caller.optional}
    required = shortest_chain([call for call in every if call not in optional], start, end)
    return shortest_chain(every, start, end) if required is None else required


def shortest_chain(usable: list[Call], start: str, end: str) -> list[Call] | None:
    """Returns the shortest chain of these calls from `start` to `end`, or None if there is none."""
    found: dict[str, list[Call]] = {start: []}
    waiting = deque([start])
    while waiting:
        caller = waiting.popleft()
        for call in usable:
            if call[0] == caller and call[1] not in found:
                found[call[1]] = [*found[caller], call]
                waiting.append(call[1])
    return found.get(end)


def first_optional(plan: Plan, chain: list[Call]) -> Call | None:
    """Returns the first optional call, which should keep a failure at the chain's end from users."""
    return next((call for call in chain if is_optional(plan, call)), None)


def in_background(plan: Plan, name: str) -> bool:
    """Returns whether no journey waits for the service, as for a worker."""
    starts = {journey.service for journey in plan.journeys} or {plan.entry}
    is_reached = any(path(plan, start, name) is not None for start in starts)
    return service(plan, name).kind == "worker" or not is_reached
