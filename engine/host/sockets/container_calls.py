"""The addresses that containers of this host call, from the TCP tables of their networks."""

import re
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

import psutil

from engine.host import processes
from engine.host.network import listening, ports

ID = re.compile(r"(?<!conmon-)\b[0-9a-f]{64}\b")  # in the path of a control group; CRI-O's monitor is outside
LISTEN, TIME_WAIT = "0A", "06"
MAX_CALLS = 200  # of one container


def calls(ids: Collection[str]) -> dict[str, list[str]]:
    """Returns the addresses that each of these containers calls, by id, for those that run on this host."""
    members: dict[str, list[int]] = {}
    for pid in psutil.pids():
        with suppress(OSError):  # it has ended
            for id in set(ID.findall(Path(f"/proc/{pid}/cgroup").read_text())).intersection(ids):
                members.setdefault(id, []).append(pid)
    return {id: called_by(pids) for id, pids in members.items()}


def called_by(pids: list[int]) -> list[str]:
    """Returns the addresses to which the processes are connected, or were within the last minute.

    A closed one has no owner, so it counts only in a network that is not the host's.
    """
    rows: list[tuple[str, list[str]]] = []
    for table in ports.TCP:
        with suppress(OSError), open(f"/proc/{pids[0]}/net/{table}") as lines:
            rows += [(table, line.split()) for line in list(lines)[1:]]
    served = {fields[1].rpartition(":")[2] for _, fields in rows if fields[3] == LISTEN}
    opened = [
        (fields[3], f"socket:[{fields[9]}]", listening.address_of(f"{table} {fields[2]}"))
        for table, fields in rows
        if fields[1].rpartition(":")[2] not in served
    ]
    found = set(ports.held_by(pids, {socket: peer for _, socket, peer in opened}))
    if processes.link(f"/proc/{pids[0]}/ns/net") != processes.link("/proc/1/ns/net"):
        found.update(peer for state, _, peer in opened if state == TIME_WAIT)
    return sorted(peer for peer in found if not peer.startswith(("127.", "[::1]")))[:MAX_CALLS]
