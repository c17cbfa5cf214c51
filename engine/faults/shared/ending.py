"""How the faults that end a node measure their effect."""

from typing import Any

from engine.target import Node
from engine.target.capabilities import Captured, Effect, ReadBack


def describe_victim(node: Node, captured: Captured) -> str:
    """Returns `pid 4711` for a process of this host, or else the node's name."""
    family = captured.get("family")
    return f"pid {family[0]['pid']}" if family else node.name


def measure_downtime(driver: Any, node: Node, captured: Captured, verb: str) -> Effect:
    """Measures a fault that ends a node. It is in effect until the node and its dependents work again."""
    now: ReadBack = driver.works(node, captured)
    if now.gone is None:
        return Effect(None, now.text)
    if now.untouched:
        return Effect(False, f"did not end {describe_victim(node, captured)}")
    text = f"{verb} {describe_victim(node, captured)}"
    if now.gone:
        return Effect(False, text, ended=True)
    # A node that is starting may answer before its driver says that it works.
    is_absent = must_fall_silent(captured) and (
        captured.get("keep_down") or driver.running(node, captured).gone is False
    )
    return Effect(True, text, absent=is_absent)


def must_fall_silent(captured: Captured) -> bool:
    """Returns whether the node's address must stop answering, unlike one that several workers share."""
    return not captured.get("may_answer_when_down")


def measure_restart(driver: Any, node: Node, captured: Captured) -> Effect:
    """Measures a restart. It is in effect once the captured process or container has ended."""
    now: ReadBack = driver.running(node, captured)
    if now.gone is None:
        return Effect(None, now.text)
    if now.untouched:
        return Effect(False, f"did not end {describe_victim(node, captured)}")
    return Effect(True, f"{'restarted' if now.gone else 'stopped'} {describe_victim(node, captured)}")
