"""The engine on a node's host has no login to the store, so chaosboard's own host asks and sends the answers along."""

from collections.abc import Sequence

from engine.drivers import RemoteDriver
from engine.drivers.shared import former_leaders
from engine.errors import EngineError, Refused, Unreachable
from engine.faults import REGISTRY, Fault, ends_node
from engine.parameters import dump
from engine.target import Node
from engine.target.capabilities import Captured

__all__ = ["ask_store", "rehearse"]


def ask_store(fault: Fault, driver: RemoteDriver, node: Node, peers: Sequence[Node]) -> Captured:
    """Returns what the capture of the fault needs to know from the store. Raises Refused."""
    return former_leaders.ask_for_remote(node, peers) | driver.ask_arguments(node) | fault._ask_store(node)


def rehearse(fault: Fault, driver: RemoteDriver, node: Node, peers: Sequence[Node]) -> None:
    """Has the node's host check a partition, or a fault that ends the node. Raises Refused or Unreachable."""
    answers = ask_store(fault, driver, node, peers)
    message = driver.capture_message("rehearse", driver.remote_node(node), peers, answers)
    try:
        answer = driver.ask({**message, "fault": {REGISTRY.name_of(type(fault)): dump(fault)}})
    except (Refused, Unreachable):
        raise
    except EngineError:
        if "rehearse" in driver.ask({"do": "hello"}).get("messages", ()):
            raise
        if answers.get("electors"):
            raise _agent_too_old_error(driver, node) from None
        answer = {}
    risks_data = answers.get("led", {}).get("followers") or fault.breaks == "Disks and files"
    if risks_data and ends_node(fault.required(), driver) and not answer.get("guards_data"):
        raise _agent_too_old_error(driver, node)


def _agent_too_old_error(driver: RemoteDriver, node: Node) -> Refused:
    host = driver.ask({"do": "hello"})["host"]
    return Refused(
        f"The agent on {host} is too old for this fault on {node.name}.", "Upgrade chaosboard there."
    )
