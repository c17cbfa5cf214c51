"""Finds the drivers of remote nodes, over SSH or through agents, and saves them with their services."""

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace

from django.contrib.auth.models import User

from apps import rights
from apps.accounts.visibility import all_that_is_seen
from apps.targets import discovery
from apps.targets.access import stored
from apps.targets.access.page import choice_of, remote_services
from apps.targets.access.stored import Failure
from apps.targets.dependencies import add_dependency
from apps.targets.models import Target
from apps.targets.services import change_target, save_target
from engine import drivers
from engine.errors import BadInput, EngineError, Refused
from engine.inspection import access as _access
from engine.inspection.access import NodeAccess
from engine.parameters import Privilege
from engine.target import Node

USER_NAME = re.compile(r"(\w[\w.@-]{0,63})?", re.ASCII)  # ~/.ssh/config may put the name into a command


@dataclass
class Attempt:
    """A user's attempt to get drivers for remote nodes, and for the coordinators that it finds."""

    by: User
    user: str | None  # for SSH; None asks the agents instead
    is_unasked: bool = False  # the page has begun it by itself, so a node without an agent is no problem
    has_saved: bool = False  # a driver
    warnings: list[str] = field(default_factory=list)

    def reach(self, target: Target, choices: Collection[str]) -> None:
        """Finds and saves drivers for the remote nodes that `choices` names with their hosts. Raises Refused."""
        if self.user is not None and not self.by.has_perm(rights.PERMISSION):
            raise Refused("SSH needs the right to use chaosboard's host.", "Ask an administrator.")
        if not USER_NAME.fullmatch(self.user or ""):
            raise Refused("The user name is not valid.", "Enter a name such as deploy, or leave it empty.")
        with all_that_is_seen():
            rows = [row for row in remote_services(target) if self.by.has_perm("accounts.edit", row)]
        for row in rows:
            hosts = _access.ssh_hosts(row.to_engine())
            shown = {name: host for name, host in hosts.items() if choice_of(row, name, host) in choices}
            coordinator = self._add_coordinator(row, self._reach_nodes(row, shown))
            if coordinator and coordinator not in rows:
                service = coordinator.to_engine()
                new = replace(service, nodes=tuple(node for node in service.nodes if not node.control))
                self._reach_nodes(coordinator, _access.ssh_hosts(new))

    def _reach_nodes(self, row: Target, hosts: Mapping[str, str]) -> list[NodeAccess]:
        """Looks for the nodes on these hosts over SSH or through agents, and saves the drivers and failures."""
        if not hosts:
            return []
        service = row.to_engine()
        nodes = tuple(node for node in service.nodes if node.name in hosts)
        if self.user is None:
            failures, accesses = {}, _access.through_agents(replace(service, nodes=nodes))
        else:
            failures = {
                stored.key_of(node): _why_login_forbidden(node, hosts[node.name], self.by) for node in nodes
            }
            allowed = {node.name: hosts[node.name] for node in nodes if not failures[stored.key_of(node)]}
            accesses = _access.over_ssh(service, allowed, self.user)
        accesses = _save_drivers(row, accesses, self.by)
        for access in accesses:
            node = service.node(access.node)
            if access.driver:
                self.has_saved = True
                failures[stored.key_of(node)] = None
            elif not self.is_unasked:
                failures[stored.key_of(node)] = Failure(access.label, access.problem, access.runs_as)
                if node.control:  # its row goes on showing the earlier driver
                    self.warnings.append(f"{access.node} keeps its driver. {access.problem}")
        stored.remember_attempt(row, failures, self.user)
        return accesses

    def _add_coordinator(self, row: Target, accesses: Sequence[NodeAccess]) -> Target | None:
        """Adds the coordinator that the nodes name, such as etcd, as a dependency of `row`, and returns it.

        One that belongs to another team is left out.
        """
        if not (addresses := sorted({address for access in accesses for address in access.coordinators})):
            return None
        found = _access.coordinator_of(accesses)
        try:
            if found is None:
                raise Refused(f"{addresses[0]} does not answer this host.")
            found = replace(found, service=replace(found.service, name=f"{row.name}-{found.service.kind}"))
            if not (offers := discovery.offers([found])):
                raise Refused("It belongs to a service that you are not allowed to change.")
            place = {"environment": row.environment.name, "team": row.team.name if row.team else ""}
            document = offers[0].discovered.document() | place
            coordinator = offers[0].registered or save_target(document, force=True, by=self.by)
        except EngineError as error:
            self.warnings.append(f"The coordinator of {row.name} is not added: {error}")
            return None
        add_dependency(row, coordinator)
        return coordinator


def _why_login_forbidden(node: Node, host: str, by: User) -> Failure | None:
    """Returns why the user may not log in to the host with the node's SSH settings, or None."""
    if rights.is_allowable(host):
        return stored.NOT_ALLOWED
    kept = drivers.privileges_of(node, "driver") if node.control == "ssh" else []
    problems = rights.problems([Privilege("", "login", host), *kept], by)
    return Failure("Not allowed", f"{problems[0].message}.") if problems else None


def _save_drivers(row: Target, accesses: list[NodeAccess], by: User) -> list[NodeAccess]:
    """Saves the drivers that are accepted. In the result, a refused driver is replaced by the reason."""
    while found := [access.node for access in accesses if access.driver]:
        service = _access.with_access(row.to_engine(), accesses)
        try:
            change_target(row, service.to_dict(), by, force=True)
            break
        except EngineError as error:
            refused = _problems_by_node(error, service.nodes, found) or dict.fromkeys(found, str(error))
        accesses = [
            NodeAccess(access.node, access.host, problem=refused[access.node])
            if access.node in refused
            else access
            for access in accesses
        ]
    return accesses


def _problems_by_node(error: EngineError, nodes: Sequence[Node], names: Collection[str]) -> dict[str, str]:
    return {
        node.name: problem.message
        for problem in (error.problems if isinstance(error, BadInput) else ())
        for i, node in enumerate(nodes)
        if node.name in names and problem.where.startswith(f"nodes.{i}.")
    }
