"""The option `--ssh` of `assess`, `discover` and `init`."""

import shlex
import sys
from collections.abc import Sequence
from dataclasses import replace

from engine import credentials
from engine.errors import Refused
from engine.formats.text import count, join
from engine.inspection.access.asking import over_ssh
from engine.inspection.access.coordinator import coordinator_of
from engine.inspection.access.hosts import remote_nodes, ssh_hosts
from engine.inspection.access.node_access import NodeAccess, named_after_hosts, with_access
from engine.inspection.discovery import Discovered, Discovery, free_name
from engine.runtime.installation import ENGINE
from engine.target import Target, urls


class SshOption:
    """Asks the user before the first login to each host, since a server may have supplied its name."""

    def __init__(self, user: str, *, is_confirmed: bool) -> None:
        self._user, self._is_confirmed = user, is_confirmed
        self._agreed: set[str] = set()
        self._accesses: dict[str, list[NodeAccess]] = {}  # by the name of the service

    def in_discovery(self, found: Discovery) -> Discovery:
        """Returns the services with drivers for their remote nodes, and with their coordinator. Raises Refused."""
        main = found.main and found.main.service.name
        self._connect_to_hosts([one.service for one in found.services])
        services = [self._with_drivers(one) for one in found.services]
        for i, one in enumerate(list(services)):
            if coordinator := self._new_coordinator(one, services):
                needs = (*one.service.depends_on, coordinator.service.name)
                services[i] = replace(one, service=replace(one.service, depends_on=needs))
                services.append(coordinator)
        services.sort(key=lambda one: one.service.name in {each.service.name for each in found.services})
        return Discovery(
            tuple(services), found.problems, next((one for one in services if one.service.name == main), None)
        )

    def in_services(self, services: Sequence[Target]) -> list[Target]:
        """Returns the services with drivers for the remote nodes that had none. Raises Refused."""
        self._connect_to_hosts(services)
        return [with_access(service, self._accesses[service.name]) for service in services]

    def refuse_unreached(self, service: str) -> None:
        """Raises Refused unless all remote nodes of this service were reached."""
        if failed := [access.host for access in self._accesses.get(service, ()) if not access.driver]:
            raise Refused(
                f"Assessment not started: no access to {join(failed)}.",
                "Fix the problems above, and try again.",
            )

    def _connect_to_hosts(self, services: Sequence[Target], *, is_optional: bool = False) -> None:
        hosts = {service.name: ssh_hosts(_only_nodes_without_driver(service)) for service in services}
        if not (wanted := list(dict.fromkeys(host for each in hosts.values() for host in each.values()))):
            _say("note: --ssh is not needed, since no node on another host lacks a driver.")
        elif not self._confirm_hosts(wanted):
            if not is_optional:
                raise Refused("No host was contacted.", "Answer y, or add --yes.")
            hosts = {name: {} for name in hosts}
        for service in services:
            self._accesses[service.name] = over_ssh(service, hosts[service.name], self._user)
            _print_accesses(service, self._accesses[service.name])
        if wanted and not any(access.driver for each in self._accesses.values() for access in each):
            raise Refused("No node can be reached over SSH.", "Fix the problems above.")

    def _confirm_hosts(self, hosts: Sequence[str]) -> bool:
        if not (new := [host for host in hosts if host not in self._agreed]):
            return True
        login = f"over SSH to {join(new)}{f' as {self._user}' if self._user else ''}"
        if self._is_confirmed:
            _say(f"Connecting {login}")
        else:
            _say(
                f"chaosboard copies its engine to ~/.chaosboard on {count(len(new), 'host')}, and runs it with sudo."
            )
            print(f"Connect {login}? [y/N] ", end="", file=sys.stderr, flush=True)
            if _read_user_answer() not in ("y", "yes"):
                return False
        self._agreed.update(new)
        return True

    def _with_drivers(self, found: Discovered) -> Discovered:
        accesses = self._accesses[found.service.name]
        service = named_after_hosts(with_access(found.service, accesses), accesses)
        names = {old.name: new.name for old, new in zip(found.service.nodes, service.nodes, strict=True)}
        return replace(found, service=service, roles={names[old]: role for old, role in found.roles.items()})

    def _new_coordinator(self, of: Discovered, known: Sequence[Discovered]) -> Discovered | None:
        """Discovers the coordinator that the service's nodes use, unless it is known already or doesn't answer."""
        accesses = self._accesses[of.service.name]
        if not (addresses := sorted({address for access in accesses for address in access.coordinators})):
            return None
        if any(node.address in addresses for one in known for node in one.service.nodes):
            return None
        if not (found := coordinator_of(accesses)):
            _say(f"note: The coordinator at {join(addresses)} does not answer this host, and is left out.")
            return None
        name = free_name(found.service.kind, [one.service.name for one in known])
        found = replace(found, service=replace(found.service, name=name))
        self._connect_to_hosts([found.service], is_optional=True)
        return self._with_drivers(found)


def next_command(command: str, source: str, services: Sequence[Target], more: Sequence[str] = ()) -> str:
    """Returns advice with the `--ssh` command if remote nodes have no driver, or "". A URL's password is encrypted."""
    if not (
        hosts := [
            node.host for service in services for node in remote_nodes(_only_nodes_without_driver(service))
        ]
    ):
        return ""
    is_plain = urls.is_url(source) and not urls.is_reference(source)
    words = [command, (urls.seal_secrets(source) or "URL") if is_plain else source, *more, "--ssh"]
    sealed = " (with the password encrypted)" if credentials.SEALED in words[1] else ""
    return (
        f"The nodes run on other hosts ({join(list(dict.fromkeys(hosts)))}). To reach them over SSH, run{sealed}:\n"
        f"  {ENGINE} {shlex.join(words)}"
    )


def _only_nodes_without_driver(service: Target) -> Target:
    return replace(service, nodes=tuple(node for node in service.nodes if not node.control))


def _print_accesses(service: Target, accesses: Sequence[NodeAccess]) -> None:
    for access in accesses:
        place = f"  {service.name} on {access.host}"
        if not access.driver:
            _say(f"{place}: {access.problem}")
        elif access.driver["ssh"].get("sudo"):
            _say(f"{place}: {access.runs_as}, with sudo")
        else:
            _say(f"{place}: {access.runs_as}, without sudo, which network and power failures need")


def _read_user_answer() -> str:
    try:
        return input().strip().lower()
    except EOFError:
        _say("")
        raise Refused(
            "No host was contacted: there is no terminal to ask.", "Add --yes to connect."
        ) from None
    except KeyboardInterrupt:
        return ""


def _say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)
