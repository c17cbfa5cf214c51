"""Finds the question of an assessment that a fault of an experiment amounts to."""

from engine.assessment.plan_parts import (
    HANGING,
    LEADER_KILLED,
    LOST_RESPONSE,
    NODE_KILLED,
    RESTART,
    SLOW,
)
from engine.assessment.questions.idle_reset import IDLE
from engine.experiment import Step
from engine.judge.result import Fault, Result
from engine.target import Target

NARROWING = ("topology", "links", "ports", "path", "method", "after")  # parameters that spare some calls


def question_of(planned: Step, fault: Fault, service: Target, result: Result, *, has_callers: bool) -> str:
    """Returns the question that a fault of an experiment amounts to, or "". `service` owns the nodes it hit."""
    question, is_one = _question_by_parameters(planned), len(fault.nodes) == 1
    hits_leader = len(service.nodes) > 1 and _hits_leader(planned, fault, result)
    if question == NODE_KILLED and is_one:
        return LEADER_KILLED if hits_leader else NODE_KILLED
    if question == NODE_KILLED:
        return RESTART
    hits_all_calls = planned.fault.destination or hits_leader or len(fault.nodes) >= len(service.nodes)
    if hits_all_calls or question in (RESTART, SLOW, LOST_RESPONSE):
        return question
    return "frozen-node" if question == HANGING and is_one and has_callers else ""


def _question_by_parameters(planned: Step) -> str:
    given, question = vars(planned.fault), planned.fault.question(planned.duration)
    share = given.get("share")
    is_partial = any(map(given.get, NARROWING)) or (share is not None and share < 1)
    if given.get("between") == "peers" or (is_partial and question not in (SLOW, LOST_RESPONSE)):
        return ""
    # A pool trusts a connection that it has just used.
    return "" if question == "idle-reset" and (given.get("idle") or 0) < IDLE else question


def _hits_leader(planned: Step, fault: Fault, result: Result) -> bool:
    """Returns whether the fault selected the leader, or hit a node of the target that saw itself as leader."""
    views = {view.node: view.sees for view in result.leadership if view.at < fault.injected_at}
    was_seen = not fault.service and any(views.get(node) == node for node in fault.nodes)
    return was_seen or "leader" in planned.fault.nodes
