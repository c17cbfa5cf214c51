"""What the faults within a container have in common: its processes and control groups, reached from its host."""

from typing import Any

from engine.target import Node
from engine.target.capabilities import Contained, Host

WITHIN = "within the limits of its container"


def is_container(driver: Any) -> bool:
    """Returns whether the driver's node is a container, so that a fault goes into it and not onto its host."""
    return isinstance(driver, Contained) and not isinstance(driver, Host)


def container_groups(driver: Any, node: Node) -> list[str]:
    """Returns the control groups of a container node, or [] for any other node."""
    return driver.groups(driver.capture(node)) if is_container(driver) else []
