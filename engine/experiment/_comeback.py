"""Refuses a fault from which a cluster would not come back."""

from engine import kinds
from engine.drivers import RemoteDriver, driver_for
from engine.drivers.shared import rejoining
from engine.faults import Fault, ends_node, other_nodes
from engine.faults.shared import remote_nodes
from engine.target import Target
from engine.target.capabilities import Captured, Crash, Evict, Kill, Restart, ways_of


def rehearse(fault: Fault, service: Target) -> None:
    """Raises Refused if the cluster would not form again after this fault. Pods are left to their operator."""
    if len(service.nodes) < 2 or not kinds.facts_of(service.kind).bootstrap:
        return
    captures: list[Captured] = []
    for node in fault.candidates(service):
        _, driver = driver_for(node, fault.required())
        if not ends_node(fault.required(), driver) or driver.offers(Evict) or driver.offers(Crash):
            return
        if isinstance(driver, Restart) and not isinstance(driver, RemoteDriver):
            captures.append(
                driver.capture_followers(node, other_nodes(service, [node.name]), driver.capture(node))
            )
        else:
            captures.append({})
    if rejoin := rejoining.rejoin_of(service.kind):
        kills = any(Kill in way for way in ways_of(fault.required()))
        is_crash = kills and getattr(fault, "signal", "KILL") == "KILL"
        rejoin.refuse_outage(service, fault.max_nodes(service), captures, is_crash=is_crash)


def rehearse_remote_nodes(fault: Fault, service: Target) -> None:
    """Checks in advance that the fault can end its remote nodes. The run itself would notice too late."""
    for node in fault.candidates(service):
        name, driver = driver_for(node, fault.required())
        if isinstance(driver, RemoteDriver) and name == node.control and ends_node(fault.required(), driver):
            remote_nodes.rehearse(fault, driver, node, other_nodes(service, [node.name]))
