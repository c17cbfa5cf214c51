"""Plans one failover of a store as an ordinary experiment, in which the application's journeys run too."""

from dataclasses import replace
from typing import NamedTuple

from engine.assessment.cluster import planning, question
from engine.assessment.cluster.question import Store
from engine.assessment.questions import Asking
from engine.clients.usage import usage_of
from engine.formats.json_object import Json
from engine.target import Target

CRASH, FREEZE, CUT, SWITCHOVER, COMMAND = "crash", "freeze", "cut", "switchover", "command"
QUESTIONS = {
    CRASH: "leader-crash",
    FREEZE: "leader-freeze",
    CUT: "leader-partition",
    SWITCHOVER: "switchover",
    COMMAND: "switchover",
}
GOOD_PASSES = 10  # in a row, since a pool may hand out a stale connection only now and then
HANGING = 45  # further seconds, which show an application that keeps waiting on its old connections


class Failover(NamedTuple):
    fault: Asking
    workload: Json
    store: Store
    has_manager: bool


def plan_store_failover(service: Target, way: str, command: str = "", *, live: bool) -> Failover:
    """Plans the fault and the workload of one failover. Without `live`, no node is asked for its timeouts. Raises Refused
    if no workload can run.
    """
    found = planning.describe_store(service, usage_of(service, live=live), live=live)
    # Something that chaosboard does not know may replace the leader, so the fault waits in any case.
    store = found._replace(failover=found.failover or None, detection=found.detection or None)
    if way == COMMAND:
        store = store._replace(failover_command=command)
    fault = question.all_cluster_questions()[QUESTIONS[way]].plan_failover(store)
    until = fault.until and replace(fault.until, good_passes=GOOD_PASSES)
    fault = fault._replace(longest=fault.longest + HANGING, until=until)
    ((name, parameters),) = planning.workload_for(store, fault.longest).items()
    workload = {name: parameters | {"rate": f"{planning.MIN_RATE}/s"}}
    return Failover(fault, workload, store, has_manager=found.detection != 0)
