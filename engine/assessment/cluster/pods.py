"""What is special about a store whose nodes are Kubernetes pods."""

from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from engine.assessment import questions
from engine.assessment.plan_parts import Plan
from engine.assessment.questions import Trait
from engine.assessment.result import Finding
from engine.drivers import control
from engine.errors import EngineError, Refused
from engine.target import Node, Target
from engine.target.capabilities import Delete, Pids

HOOK = "Check the pod's `preStop` hook first, which runs when the pod is deleted."


class Pods(NamedTuple):
    """How the pods of a store end and return."""

    has_stop_hook: bool = False
    are_replaced: bool = True  # by a controller


def are_pods(service: Target) -> bool:
    """Returns whether all nodes of the service are pods."""
    return all(isinstance(control(node), Delete) for node in service.nodes)


def read_pods(service: Target) -> Pods:
    """Asks Kubernetes whether the first existing pod has a stop hook and a controller that replaces it."""
    for node in service.nodes:
        with suppress(EngineError):
            if (driver := control(node)) and isinstance(driver, Delete):
                return Pods(driver.has_stop_hook(node), driver.is_replaced(node))
    return Pods()


def runs_hook(plan: Plan, question: str) -> bool:
    """Returns whether the question deletes pods of the plan's store that have a `preStop` hook."""
    deletes = questions.get_question(question).traits & (Trait.DELETES | Trait.ROLLS)
    return bool(deletes and plan.store and plan.store.has_stop_hook)


def add_hook_to_fix(finding: Finding, plan: Plan) -> Finding:
    """Adds advice on the pod's `preStop` hook to the fix, if the finding's failure ran that hook."""
    return replace(finding, fix=f"{HOOK} {finding.fix}") if runs_hook(plan, finding.question) else finding


def refuse_without_access(service: Target, traits: Trait) -> None:
    """Raises Refused if the failure needs access inside the pods and the driver could only delete them."""
    for node in service.nodes:
        driver = control(node)
        if driver and driver.stops_instead("KILL") and (failure := _failure_inside(node, traits)):
            raise Refused(
                f"{failure} needs access to the inside of the pods of {service.name}.",
                driver.remedy_for([Pids]),
            )


def _failure_inside(node: Node, traits: Trait) -> str:
    """Names the failure if it needs access to the inside of the node's pod, or else returns ""."""
    if Trait.KILLS in traits:
        return "A crash"
    if Trait.FREEZES_NODE in traits:
        return "A freeze"
    if node.upstream:
        return ""
    if Trait.ISOLATES in traits:
        return "A partition"
    return "A network failure" if Trait.SPARES_LEADER in traits else ""
