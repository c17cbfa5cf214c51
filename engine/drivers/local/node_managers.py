"""The failover manager of a node, such as Patroni, and what it calls.

It serves one node, so a partition treats it as a part of that node. pm2, systemd and supervisord also serve other
workloads, and are never counted.
"""

from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress

import psutil

from engine import managers as family
from engine.drivers.local import kubelet
from engine.host import local_servers, processes
from engine.host.managers import failover
from engine.host.network import callers, networks
from engine.host.process_tracking import host_snapshot
from engine.target import split_address
from engine.target.capabilities import Captured


@host_snapshot.once
def managers_of(pids: Sequence[int]) -> list[int]:
    """Returns the pids of the failover manager, such as Patroni, of the server with these `pids`."""
    if not pids:
        return []
    if found := family.processes_of(pids):
        return found
    parents = list(_filter_by_manager_name([*pids, *processes.ancestors(pids[0])]))
    helpers = _filter_by_manager_name(
        [child for parent in parents for child in processes.descendants(parent)]
    )
    return sorted({*parents, *helpers})


def _filter_by_manager_name(pids: Sequence[int]) -> Iterator[int]:
    for pid in pids:
        with suppress(psutil.Error):
            if psutil.Process(pid).name() in failover.list_parents():
                yield pid


def capture(pids: Sequence[int]) -> Captured:
    """Returns what it takes to cut the node's manager off from its coordinator, and to verify that."""
    if not (managers := managers_of(pids)):
        return {"coordinators": []}
    users = set()
    for pid in managers:
        with suppress(psutil.Error):
            users.add(psutil.Process(pid).uids().effective)
    return {
        "coordinators": coordinators(pids),
        "member_ports": _member_ports(pids),
        "manager_users": sorted(users),
    }


def capture_in_pod(pids: Sequence[int], found: Sequence[str], peers: Collection[str]) -> Captured:
    """Records the API server if it is a coordinator, the manager's status port, and the kubelet's IP.

    The operator's pods are in a namespace that chaosboard may not read, so only the kubelet may call that port.
    """
    address = family.api_server(managers_of(pids))
    captured: Captured = {"api_server": address} if address in found else {}
    for manager in family.every():
        port = manager.status_port if manager.processes(pids) else 0
        if port and (prober := kubelet.address_at(pids[0], port, but=peers)):
            captured |= {"status_port": port, "kubelet": prober}
    return captured


def coordinators(pids: Sequence[int]) -> list[str]:
    """Returns the addresses at which the node's manager keeps or checks the leader's lock."""
    if not (managers := managers_of(pids)):
        return []
    called = {
        *(address for manager in family.every() for address in manager.coordinators(pids)),
        *(address for pid in managers for address in callers.opened_by(pid)),
    }
    of_members = _member_ports(pids)
    return sorted(address for address in called if split_address(address)[1] not in of_members)


def _member_ports(pids: Sequence[int]) -> list[int]:
    """Returns the ports of the node, of the other members of its cluster on this host, and of their managers.

    Members on other hosts usually have the same ports. A manager's call to any other port is for its coordinator.
    """
    server = local_servers.of_process(pids[0])
    others = filter(None, (other.find_pid() for other in server.find_relatives())) if server else ()
    members = [list(pids), *([pid] for pid in others)]
    return networks.listening_ports([pid for own in members for pid in (*own, *managers_of(own))], pids[0])
