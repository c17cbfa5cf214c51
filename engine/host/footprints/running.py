"""The footprints of processes and containers."""

import re
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

import psutil

from engine.errors import Unreachable
from engine.host import processes
from engine.host.footprints import sockets
from engine.host.footprints.footprint import Footprint, this_host
from engine.host.network import listening

CONTAINER_ID = re.compile(r"[0-9a-f]{64}")  # in the path of a control group
FORWARDERS = {"docker-proxy", "rootlesskit", "rootlessport", "conmon", "pasta", "ssh", "kubectl", "socat"}


def is_forwarder(pid: int) -> bool:
    """Whether the process holds ports on behalf of others. Raises psutil.Error."""
    name = psutil.Process(pid).name()
    return name in FORWARDERS or name.startswith(("PM2", "toxiproxy"))


def of_containers(ids: Iterable[str]) -> Footprint:
    return Footprint.of(f"container {id}" for id in ids if id)


def of_processes(pids: Iterable[int]) -> Footprint:
    """Returns the footprint of the processes and their descendants. It leaves out what the host or chaosboard needs, such
    as pid 1.
    """
    found = Footprint()
    for pid in pids:
        with suppress(Unreachable):  # it has just ended
            if _name(pid) not in found.own and not listening.is_protected(pid, processes.holders()):
                family = [pid, *processes.descendants(pid)]
                near = [*map(_name, processes.ancestors(pid)), *sockets.served_by(family)]
                found |= Footprint.of(map(_name, family), near) | _container_of(pid).as_near()
    return found


def _name(pid: int) -> str:
    return f"process {pid} {this_host('pid')}"


def _container_of(pid: int) -> Footprint:
    try:
        return of_containers(CONTAINER_ID.findall(Path(f"/proc/{pid}/cgroup").read_text()))
    except OSError:
        return Footprint()
