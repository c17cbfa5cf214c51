"""Finds a node's data directories on its own host, and checks there that they can move onto images."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from engine.drivers import RemoteDriver, driver_for
from engine.drivers.local import with_manager
from engine.drivers.shared import data_directories
from engine.errors import Refused
from engine.faults.own_disks import MoveToDisks, OnDisks, strangers
from engine.formats.json_object import Json
from engine.host.process_tracking import watchdog
from engine.host.storage import disks
from engine.records.causes import Cause, cause_of, with_same_cause
from engine.target import Node


def host_of(node: Node) -> str:
    """Returns a key that is equal for all nodes on the same host, and "" for this host."""
    _, driver = driver_for(node, OnDisks.needs)
    return repr(vars(driver) | {"local": None}) if isinstance(driver, RemoteDriver) else ""


def find_data_directories(
    node: Node, directory: str, largest: float, beside: Sequence[str] | None = None
) -> list[str]:
    """Returns the node's data directories as paths on its host. Raises Refused or Unreachable.

    With `beside`, the directories of the other nodes on that host, it also makes all checks before a run.
    """
    _, driver = driver_for(node, OnDisks.needs)
    if isinstance(driver, RemoteDriver):
        return _ask_remote_host(driver, node, {"directory": directory, "largest": largest, "beside": beside})
    if beside is not None:
        _check_host(node)
    own = data_directories.find(driver, node, directory)
    if beside is not None:
        _check_can_move(
            with_manager.wrap_with_manager(driver, node), node, own, [Path(path) for path in beside], largest
        )
    return [str(path) for path in own]


def _ask_remote_host(driver: RemoteDriver, node: Node, order: Json) -> list[str]:
    if "disks" not in (hello := driver.ask({"do": "hello"})).get("messages", ()):
        raise Refused(f"The agent on {hello['host']} is too old for a disk failure.", "Upgrade it.")
    return driver.ask({"do": "disks", "node": driver.remote_node(node), "order": order})["directories"]


def _check_host(node: Node) -> None:
    why = disks.why_not_here()
    if cause_of(why) is Cause.NEEDS_ROOT:  # the driver of another host replaces the remedy
        raise Refused(
            with_same_cause(why, f"A disk failure needs root on the host of {node.name}."),
            "Run chaosboard as root.",
        )
    if why:
        raise Refused(f"Can't fail a disk on the host of {node.name}. {why}")


def _check_can_move(driver: Any, node: Node, own: list[Path], beside: list[Path], largest: float) -> None:
    if why := MoveToDisks().capture_among(driver, node, ()).get("why_not_restart"):
        raise Refused(f"Can't target {node.name}: {why}")
    if shared := next((a for a in own for b in beside if a.is_relative_to(b) or b.is_relative_to(a)), None):
        raise Refused(
            f"Several nodes use {shared}, so a disk failure would hit them all.",
            "Give each node its own directory, or write {node} in `directory`.",
        )
    disks.refuse_unfit(beside + own, largest)
    pids = data_directories.pids_of(driver, node)
    watchdog.refuse_users(node.name, pids)
    for path in own:
        strangers.refuse_other_users(node, path, strangers.find_other_users(path, pids))
