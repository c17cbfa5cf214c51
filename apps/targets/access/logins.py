"""Tries the stored drivers of remote nodes, all at once, so that a host that is down delays a page only briefly."""

import time
from concurrent.futures import Future, ThreadPoolExecutor, wait
from typing import NamedTuple

from apps import rights
from engine import drivers
from engine.errors import EngineError, Unreachable
from engine.host.process_tracking import host_snapshot
from engine.inspection.access import NodeAccess
from engine.records.causes import Cause, cause_of
from engine.target import Node, Target
from engine.target.capabilities import Needs

PATIENCE = 3.0  # seconds for which a page waits for a host
REMOTE_DRIVERS = ("ssh", "agent")


class Login(NamedTuple):
    """An attempt that runs in the background, and may outlast the request."""

    node: Node
    answer: Future[NodeAccess]
    started: float  # monotonic seconds

    def result(self, patience: float | None) -> NodeAccess | None:
        """Returns None if the host has not answered within `patience` seconds of the start."""
        left = None if patience is None else max(0.0, self.started + patience - time.monotonic())
        return self.answer.result() if wait([self.answer], left).done else None


def start_logins(service: Target) -> dict[str, Login]:
    """Starts a login to each remote node in the background, and returns them by node. A page and its plan share them."""
    return {node.name: _start_login(node) for node in service.nodes if node.control in REMOTE_DRIVERS}


def why_unreachable(service: Target, needs: Needs, *, waits: bool) -> str:
    """Returns why a remote host can't be reached that a fault with these `needs` must use, or ""."""
    patience = None if waits else PATIENCE
    for name, login in start_logins(service).items():
        if not _needs_remote_driver(login.node, needs):
            continue
        if (access := login.result(patience)) is None:
            return f"The host of {name} has not answered within {patience:g} s."
        if access.cause is not Cause.OTHER:
            return access.problem
    return ""


def _needs_remote_driver(node: Node, needs: Needs) -> bool:
    try:
        return isinstance(drivers.driver_for(node, needs)[1], drivers.RemoteDriver)
    except EngineError:  # the rehearsal says why the fault is impossible
        return False


@host_snapshot.once
def _start_login(node: Node) -> Login:
    pool = ThreadPoolExecutor(1, "login")
    login = Login(node, pool.submit(_try_driver, node, rights.why_not_driver(node)), time.monotonic())
    pool.shutdown(wait=False)
    return login


def _try_driver(node: Node, refusal: str) -> NodeAccess:
    host = node.control_params.get("host", "")
    if refusal:
        return NodeAccess(node.name, host, problem=refusal)
    try:
        driver = drivers.control(node)
        assert isinstance(driver, drivers.RemoteDriver)
        if why := driver.ask({"do": "refusal", "node": driver.remote_node(node)})["why"]:
            return NodeAccess(node.name, host, problem=why)
    except EngineError as error:
        cause = cause_of(error.message)
        if cause is Cause.OTHER and isinstance(error, Unreachable):  # such as a connection that broke
            cause = Cause.HOST_DOWN
        return NodeAccess(node.name, host, problem=str(error), cause=cause)
    return NodeAccess(node.name, host, {node.control: node.control_params}, _runs_as(driver, node))


def _runs_as(driver: drivers.RemoteDriver, node: Node) -> str:
    """Returns what the node is on its host: a container, a unit or a process."""
    (local,) = driver.local.values()
    if container := local.get("container"):
        return f"container {container}"
    return local.get("unit") or " ".join(driver.victim(node).split()[:3])  # such as `pid 4711, etcd`
