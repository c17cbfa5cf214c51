from contextlib import suppress

from engine import faults
from engine.assessment.cluster import failover_command
from engine.assessment.cluster.question import MAINTENANCE, WRITES, ClusterQuestion, Store
from engine.assessment.questions import Asking, Scenario, Trait
from engine.drivers import driver_for
from engine.errors import Fix, Refused, Unreachable
from engine.experiment.until import Until
from engine.target import Target

TRANSFER = "transfer-leader"
IF_MANAGED = "If it is a managed store, enter its failover command in the plan, or add --failover-command."
USUAL_TRANSFER, USUAL_COMMAND = 10.0, 60.0  # seconds until the writes have resumed
LONGEST = 360.0  # seconds; a command itself gets 5 minutes


class Switchover(ClusterQuestion):
    """The leader of a cluster is moved on request, as for maintenance.

    Writes should pause only briefly, and none should be lost. The failover manager makes the switchover, or the nodes do
    if they elect their leader. With `--failover-command`, your command makes it, and the fault waits up to 6 minutes
    for another server. The leader is not moved back.
    """

    circumstance = "when {dependency} switched to another leader"
    order = 265
    group = MAINTENANCE
    applies_to = "a cluster that can move its leader on request, or a failover command"
    traits = Trait.HANDS_OVER

    def title(self, nodes: int, *, has_leader: bool) -> str:
        return "The leader is switched over"

    def faults(self, store: Store) -> list[Scenario]:
        if store.failover_command:
            parameters = failover_command.parse_fault_parameters(store.failover_command)
            if not (store.is_single or store.has_leader):
                parameters["nodes"] = "one"
            until = Until(new_leader=True, writes=WRITES)
            return [[Asking(failover_command.FAULT, parameters, USUAL_COMMAND, LONGEST, until)]]
        service = store.service
        can_transfer = (
            not store.is_single
            and store.has_leader
            and not faults.find_fault_class(TRANSFER).why_not_available(service.nodes[0])
        )
        if not any(node.control for node in service.nodes):  # it may be another party's to switch over
            _refuse_without_driver(service, can_transfer=can_transfer)
        if not can_transfer:
            return []
        store.refuse_without_failover()
        _refuse_impossible(store)
        return [[store.until_writes_resume(TRANSFER, {"nodes": "leader"})._replace(usual=USUAL_TRANSFER)]]

    def plan_failover(self, store: Store) -> Asking:
        """Returns the failover command or a leader transfer. The run's preflight checks whether it is possible."""
        if store.failover_command:
            return super().plan_failover(store)
        # The manager waits for no restart, as it may after a crash.
        return store.until_writes_resume(TRANSFER, {"nodes": store.leader}, is_silent=True)


def _refuse_without_driver(service: Target, *, can_transfer: bool) -> None:
    remedies = ["Choose a driver for its nodes."] if can_transfer else []
    remedies += [IF_MANAGED] if failover_command.can_identify_server(service) else []
    if remedies:
        raise Refused(
            f"{service.name} has no driver.", " ".join(remedies), fix=Fix("driver") if can_transfer else None
        )


def _refuse_impossible(store: Store) -> None:
    """Raises an EngineError if the login or the failover manager allows no switchover. Changes nothing."""
    if store.leader_name:
        fault, leader = faults.find_fault_class(TRANSFER)(), store.service.node(store.leader_name)
        with suppress(Unreachable):  # it may answer by the time of its step
            fault.capture_among(
                driver_for(leader, fault.needs)[1], leader, faults.other_nodes(store.service, [leader.name])
            )
