"""The context of `targets/access/_access.html`: the remote nodes of a service and of its dependencies."""

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import replace
from typing import NamedTuple

from django.contrib.auth.models import AnonymousUser, User

from apps import rights
from apps.accounts import permissions  # noqa: F401  defines accounts.edit
from apps.targets.access import logins, stored
from apps.targets.applications import with_workers
from apps.targets.models import Target
from engine import inspection, kinds
from engine.assessment.plans.data_loss import is_store
from engine.formats.text import count
from engine.inspection.access import remote_nodes, ssh_hosts
from engine.target import Node
from engine.target import Target as EngineTarget
from engine.wire import agent

ROLE_TIMEOUT = 2.0  # seconds


class State(NamedTuple):
    """Whether chaosboard has access to a node."""

    label: str
    tone: str  # the class of its pill
    problem: str = ""
    runs_as: str = ""
    is_waiting: bool = False  # for its host to be allowed
    continues: bool = False  # the node is looked for as soon as its host is allowed


NOT_CHECKED = State("Not checked", "unknown")
NO_ANSWER_YET = State("No answer yet", "unknown")


class Line(NamedTuple):
    """A row of the table."""

    node: Node
    host: str  # for SSH
    role: str
    state: State
    choice: str  # as the form names the node with the host that the page has shown


class Group(NamedTuple):
    row: Target
    lines: list[Line]


def remote_services(target: Target) -> dict[Target, EngineTarget]:
    """Returns those of the service, its dependencies and its workers in its environment that have nodes on other hosts."""
    in_environment = Target.objects.filter(environment=target.environment_id)
    if not in_environment.filter(nodes__control__in=("", *logins.REMOTE_DRIVERS)).exists():
        return {}
    rows = (row for row in with_workers(target) if row.environment_id == target.environment_id)
    return {row: service for row in rows if remote_nodes(service := row.to_engine())}


def choice_of(row: Target, node: str, host: str) -> str:
    return f"{row.pk}/{node} {host}"


def card(target: Target, user: User | AnonymousUser, *, waits: bool = False) -> dict[str, object] | None:
    """Returns the context of the card on access to remote nodes, or None if there are none.

    It logs in only with stored drivers, to allowed hosts.

    Unless it `waits` for every host, what has not answered within a few seconds is shown as pending.
    """
    if not (services := remote_services(target)):
        return None
    patience = None if waits else logins.PATIENCE
    started = {row: logins.start_logins(service) for row, service in services.items()}
    pool = ThreadPoolExecutor()
    checks = {row: pool.submit(_check_roles, service) for row, service in services.items()}
    hosts = dict(zip(services, pool.map(ssh_hosts, services.values()), strict=True))
    pool.shutdown(wait=False)
    done, late = wait(checks.values(), patience)
    seen = {
        (row, node.name): node for row, check in checks.items() if check in done for node in check.result()
    }
    groups = [Group(row, []) for row in services]
    for row, lines in groups:
        for node in remote_nodes(services[row]):
            host, role = hosts[row][node.name], _role(seen.get((row, node.name)))
            state = _access_state(row, node, host, started[row].get(node.name), patience)
            lines.append(Line(node, host, role, state, choice_of(row, node.name, host)))
    is_pending = bool(late) or any(line.state is NO_ANSWER_YET for group in groups for line in group.lines)
    own = [line for group in groups if user.has_perm("accounts.edit", group.row) for line in group.lines]
    return {
        "groups": groups,
        "summary": _summary(target, groups),
        "is_pending": is_pending,
        "is_slow": is_pending or any(node.timed_out for node in seen.values()),
        "user": next((row.access["user"] for row in services if "user" in row.access), ""),
        "may_log_in": user.has_perm(rights.PERMISSION),
        **_question_context(own),
    }


def _summary(target: Target, groups: list[Group]) -> str:
    first, service = groups[0], groups[0].row.to_engine()
    if first.row == target and is_store(service) and len(first.lines) == len(service.nodes):
        product = kinds.facts_of(service.kind).label.replace(" and ", " or ")
        return f"{product}, {count(len(first.lines), 'node')}. {target.access.get('election', '')}".strip()
    nodes = sum(len(group.lines) for group in groups)
    return "1 node runs on another host." if nodes == 1 else f"{nodes} nodes run on other hosts."


def _question_context(lines: list[Line]) -> dict[str, object]:
    """Returns the context of the form that asks how to reach the nodes without access, or else all nodes."""
    missing = [line for line in lines if line.state.tone != "ok" and line.state is not NO_ANSWER_YET]
    waiting = [line for line in lines if line.state.is_waiting]
    forbidden = sorted({line.host for line in waiting if rights.is_allowable(line.host)})
    return {
        "is_open": bool(missing),
        "asked": missing or lines,
        "hosts": sorted({line.host for line in missing or lines}),
        "is_first": all(line.state is NOT_CHECKED for line in missing),
        "waiting": waiting,
        "forbidden": forbidden,
        "command": rights.command_to_allow(forbidden),
        "matches_agents": any(not line.node.control for line in lines) and bool(agent.present()),
    }


def _check_roles(service: EngineTarget) -> Sequence[inspection.NodeSeen]:
    """Asks the servers of a cluster for their roles, since saving a driver clears the last check of its node."""
    if len(service.nodes) < 2 or any(node.portless for node in service.nodes):
        return ()
    plain = tuple(replace(node, control="", control_params={}) for node in service.nodes)
    return inspection.check(replace(service, nodes=plain, entry="", selector={}), ROLE_TIMEOUT).nodes


def _role(seen: inspection.NodeSeen | None) -> str:
    if seen is None:
        return ""
    return "down" if seen.health is inspection.Health.DOWN else seen.role


def _access_state(
    row: Target, node: Node, host: str, login: logins.Login | None, patience: float | None
) -> State:
    failure = stored.failure_of(row, node)
    if failure and failure.is_waiting:
        return State(failure.label, "warn", is_waiting=True, continues=True)
    if login is None:
        return State(failure.label, "warn", failure.problem, failure.runs_as) if failure else NOT_CHECKED
    if node.control == "ssh" and rights.is_allowable(host):
        return State(stored.NOT_ALLOWED.label, "warn", is_waiting=True)
    if (access := login.result(patience)) is None:
        return NO_ANSWER_YET
    return State(access.label, "ok" if access.driver else "warn", access.problem, access.runs_as)
