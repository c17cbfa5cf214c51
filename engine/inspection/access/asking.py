"""Asks the engine on each host, over SSH or through an agent, what serves a node's address there."""

from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from engine.drivers import REGISTRY, RemoteDriver
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.inspection.access.hosts import remote_nodes
from engine.inspection.access.node_access import NodeAccess
from engine.parameters import build
from engine.records.causes import Cause, cause_of
from engine.target import Node, Target, split_address
from engine.wire import agent

MAX_PARALLEL = 16  # questions at the same time
NO_ROOT = (Cause.SUDO_PASSWORD, Cause.NO_SUDO)
LOOPBACK = ("localhost", "127.0.0.1", "::1")


def over_ssh(service: Target, hosts: Mapping[str, str], user: str = "") -> list[NodeAccess]:
    """Finds each node's process over SSH at its host in `hosts`. An error becomes that node's problem."""
    nodes = [node for node in service.nodes if node.name in hosts]
    with ThreadPoolExecutor(MAX_PARALLEL) as pool:
        return list(pool.map(lambda node: _ask_with_sudo_first(node, hosts[node.name], user), nodes))


def through_agents(service: Target) -> list[NodeAccess]:
    """Finds each remote node's process by asking all running agents. Only the one on the node's host answers."""
    agents = sorted(agent.present())
    with ThreadPoolExecutor(MAX_PARALLEL) as pool:
        asked = {
            node.name: (node, [pool.submit(_ask_agent, node, name) for name in agents])
            for node in remote_nodes(service)
        }
    accesses = []
    for node, futures in asked.values():
        answers = [answer for future in futures if (answer := future.result())]
        problem = f"No agent runs on the host of {node.name} ({node.host}). Start one there, or use SSH."
        missing = NodeAccess(node.name, "", problem=problem, cause=Cause.NO_AGENT)
        accesses.append(max(answers, key=lambda answer: bool(answer.driver), default=missing))
    return accesses


def _ask_with_sudo_first(node: Node, host: str, user: str) -> NodeAccess:
    """Locates the node over SSH with sudo, or else without it, since users can still stop their own processes. The node
    keeps its other SSH settings.
    """
    kept = node.control_params if node.control == "ssh" else {}
    login = {key: value for key, value in kept.items() if key not in ("local", "sudo")}
    login |= {"host": host} | ({"user": user} if user else {})
    as_root = _ask_ssh(node, login | {"sudo": True})
    if as_root.cause not in NO_ROOT:
        return as_root
    as_user = _ask_ssh(node, login)
    if as_user.driver or as_user.cause is Cause.NOT_RUNNING:
        return as_user
    return replace(as_root, runs_as=as_user.runs_as, problem=f"{as_user.problem} {as_root.problem}")


def _ask_ssh(node: Node, login: Json) -> NodeAccess:
    host = login["host"]
    try:
        access = _locate_node(node, "ssh", login)
    except EngineError as error:
        return NodeAccess(node.name, host, problem=str(error), cause=cause_of(error.message))
    problem = (
        f"{node.name} is at {node.host}, but the SSH host {host} does not have that address. "
        "Use the node's own address, or correct the host in ~/.ssh/config."
    )
    return access or NodeAccess(node.name, host, problem=problem)


def _ask_agent(node: Node, name: str) -> NodeAccess | None:
    try:
        return _locate_node(node, "agent", {"host": name})
    except EngineError:  # it is away, or has an older version
        return None


def _locate_node(node: Node, name: str, params: Json) -> NodeAccess | None:
    """Asks the remote engine what serves the node's address. Returns None if the address is another host's. Raises
    EngineError.
    """
    driver = build(REGISTRY.get(name), params | {"local": {"process": {"port": node.port}}})
    assert isinstance(driver, RemoteDriver)
    found = driver.ask({"do": "locate", "node": {"name": node.name, "address": node.address}})["location"]
    if not (found.get("driver") or found.get("problem")):
        return None
    return NodeAccess(
        node.name,
        params["host"],
        {name: params | {"local": found["driver"]}} if "driver" in found else {},
        found.get("runs_as", ""),
        found["host_name"],
        tuple(_replace_loopback_host(address, node) for address in found.get("coordinators", ())),
        found.get("problem", ""),
        Cause(found.get("cause", Cause.OTHER)),
    )


def _replace_loopback_host(address: str, node: Node) -> str:
    """Replaces a loopback host in a coordinator's address by the node's host, so that others can reach it."""
    host, port = split_address(address)
    return f"{node.address.rpartition(':')[0]}:{port}" if host in LOOPBACK else address
