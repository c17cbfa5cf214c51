"""Finding the process of a node: by pid, pid file, port or command line, also after a restart."""

import contextlib
import hashlib
import json
import os
import time
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from engine import managers, state
from engine.drivers import Driver
from engine.drivers.shared import starting
from engine.drivers.shared.heirs import Heirs, heirs
from engine.drivers.shared.processes import not_running, why_not_working
from engine.errors import EngineError, Refused, Unreachable
from engine.formats.text import uncapitalize
from engine.host import footprints, processes, under_exec
from engine.host.managers import pm2
from engine.host.network import listening
from engine.host.process_tracking import host_snapshot
from engine.host.processes import Identity, describe, identity, status
from engine.host.restarting import respawn, successors
from engine.host.sockets import address_owners
from engine.parameters import param
from engine.records.causes import Cause, cause_of
from engine.secrets import reveal_arguments
from engine.target import Node, split_address
from engine.target.capabilities import Captured

PID_FILE_START = 256  # bytes that are read
MAX_PID = 2**22  # the limit of Linux
TRACE_ROOM = 4096  # bytes by which the trace of a process may grow on a full disk
FOUND_MAX_AGE = 2.0  # seconds for which a process that lives is not searched for again
_last_found: dict[str, tuple[float, Identity]] = {}  # by node: when (monotonic seconds), and the process


@dataclass(frozen=True)
class FoundProcess(Driver):
    """The parameters of the process driver, and the process that they mean now."""

    pid_file: str = param("", help="File that contains the process ID.")
    port: int | None = param(
        None, help="TCP port that the process listens on, at the node's address.", least=1, most=65535
    )
    match: str = param("", help="Part of the command line that matches only this process.")
    pid: int | None = param(None, help="Current process ID.", least=1)
    command: list[str] = param(
        [], privilege="program", help="Command with which chaosboard starts the process."
    )
    cwd: str = param("", help="Working directory of the command. Default: chaosboard's state directory.")
    restart_command: list[str] = param(
        [],
        privilege="program",
        help="Command that restarts the process. Needed if the program hides how it was started.",
    )

    def __post_init__(self) -> None:
        ways = {
            "pid_file": self.pid_file,
            "port": self.port,
            "match": self.match,
            "pid": self.pid,
            "command": self.command,
        }
        given = [name for name, value in ways.items() if value]
        if not given:
            raise ValueError("Choose the process: enter its port, pid, pid_file, match or command.")
        if len(given) > 1:
            raise ValueError(f"Choose the process in one way. Keep only one of {', '.join(given)}.")

    def find(self, node: Node) -> int:
        """The pid of the node's process; raises Unreachable where it does not run."""
        return under_exec.wrapper_of(self._find(node))

    @host_snapshot.once
    def _find(self, node: Node) -> int:
        if self.pid is not None:
            return self._by_pid(self.pid)
        if self.port is not None:
            pid = _listener(node, self.port)
            return pm2.instance_at(pid, self.port, node.own_endpoint[0]) or processes.main_process(pid)
        if self.match:
            return self._find_by_command_line()
        try:
            return self._read_pid_file(self._pid_file_path())
        except Unreachable:
            if process := starting.noted_if_running(self._pid_file_path()):
                return process["pid"]
            raise

    def footprint(self, node: Node) -> footprints.Footprint:
        """Identifies the process, the other pm2 instances that a fault would hit, and its failover manager."""
        pids = [self.find(node)]
        with contextlib.suppress(EngineError):  # a manager that does not answer hides no process
            pids += managers.processes_of(pids, node.kind)
            if app := pm2.find(pids[0], self.port):
                pids += [process["pid"] for process in app.family(pids[0])]
        return footprints.of_processes(pids)

    def why_not_running(self, node: Node) -> str:
        key = f"{state.root()} {self} {node.own_address}"
        found_at, process = _last_found.get(key, (0.0, None))
        if process is None or status(process) == "gone" or time.monotonic() - found_at > FOUND_MAX_AGE:
            _last_found.pop(key, None)
            try:
                process = self._find_even_if_port_closed(node)
            except Unreachable as error:
                is_hidden = cause_of(error.message) is Cause.OTHER_USER
                if is_hidden or (self.pid_file and _is_unreadable(self._pid_file_path())):
                    raise
                return not_running(uncapitalize(error.message).rstrip("."))
            _last_found[key] = time.monotonic(), process
        return why_not_working(process)

    def _find_even_if_port_closed(self, node: Node) -> Identity:
        """Returns the node's process, also if it has closed its port for a while. Raises Unreachable.

        It remembers the last listener in a file, since the port may be closed when another run first asks.
        """
        if self.port is None:
            return identity(self.find(node))
        key = ("listened", self.port, node.own_address)
        try:
            process = identity(self.find(node))
        except Unreachable:
            if last := starting.noted_if_running(key):
                return last
            raise
        if process != starting.read_note(key):
            starting.write_note(key, process)
        return process

    def _find_by_command_line(self) -> int:
        pids = processes.find_by_command_line(self.match)
        eldest = [pid for pid in pids if not set(processes.ancestors(pid)) & set(pids)]
        if not eldest:
            raise Unreachable(f"No process has {self.match!r} in its command line.", "Start it first.")
        if len(eldest) > 1:
            some = "; ".join(describe(pid) for pid in eldest[:3])
            raise Refused(
                f"{len(eldest)} processes have {self.match!r} in their command line: {some}.",
                "In the node's driver settings, enter more of the command line in match, or use pid_file or pid instead.",
            )
        return eldest[0]

    def _identifying_command(self) -> list[str]:
        """Returns the command with its secrets decrypted, or as it is if the key is missing, as in a rollback."""
        try:
            return reveal_arguments(self.command)
        except Refused:
            return self.command

    def _pid_file_path(self) -> Path:
        if self.pid_file:
            return Path(self.pid_file)
        name = hashlib.sha256(json.dumps([self._identifying_command(), self.cwd]).encode()).hexdigest()[:16]
        return state.root() / "started" / f"{name}.pid"

    def _read_pid_file(self, file: Path) -> int:
        """Returns the running pid in the file. Errors hide whether the file exists, as any user can name it."""
        text = []
        with contextlib.suppress(OSError, ValueError):
            if file.is_file():
                with file.open("rb") as opened:
                    text = opened.read(PID_FILE_START).split()
        if not text or not text[0].isdigit() or int(text[0]) > MAX_PID:
            raise Unreachable(
                f"The pid file {file} is missing, unreadable or without a process id.",
                "Start the process, or check the file's path and permissions.",
            )
        pid = int(text[0])
        if status(_identity_or_none(pid)) == "gone":
            raise Unreachable(
                f"The process with pid {pid} from {file} is no longer running.", "Start it first."
            )
        return pid

    def _by_pid(self, pid: int) -> int:
        """Returns `pid`, or the pid of the process that has replaced it. Raises Unreachable."""
        if recorded := self._pid_or_replacement(pid):
            return recorded
        known = state.read(self._replacement_file()) or {}
        place = known.get("place")
        # Without a port, only its age tells a successor from a sibling with the same command line.
        if place and (successor := self._successor(place, since=0 if place["endpoints"] else None)):
            self._remember(known["old"], identity(successor))
            return successor
        raise Unreachable(f"There is no process with pid {pid}.", "Enter its current pid.")

    def _successor(self, place: successors.Place, since: int | None = None) -> int:
        """Returns the pid of the process that replaced this one, or 0. Skips workers that other nodes claim."""
        if place["endpoints"]:
            return successors.successor(place, since)
        with self._heirs() as known:
            if pid := successors.successor(place, since, known.claimed_by_others()):
                known.claim(pid)
            return pid

    def _heirs(self) -> contextlib.AbstractContextManager[Heirs]:
        ways = [self.pid, self.pid_file, self.port, self.match, self._identifying_command(), self.cwd]
        return heirs(hashlib.sha256(json.dumps(ways).encode()).hexdigest()[:16])

    def _pid_or_replacement(self, pid: int) -> int:
        """Returns `pid` if it runs, or else the pid of its recorded replacement, or 0."""
        process = _identity_or_none(pid)
        known = state.read(self._replacement_file()) or {}
        if status(process) != "gone" and process != known.get("old"):
            self._remember(process, process)
        elif status(process) == "gone":
            process = known.get("new", process)
        return process["pid"] if status(process) != "gone" else 0

    def _replacement_file(self) -> Path:
        """Returns the file that records which process has replaced the configured pid."""
        return state.root() / "started" / f"{self.pid}.json"

    def _remember(self, old: Identity, new: Identity) -> None:
        """Records that `new` runs in the place of `old`, the process that was given by its pid."""
        place = successors.capture(processes.tree(new["pid"]))
        if not place["endpoints"]:  # it has just been started, and does not listen yet
            before = (state.read(self._replacement_file()) or {}).get("place", place)
            place["endpoints"] = before["endpoints"]
        with contextlib.suppress(OSError):  # a rollback needs it only where the process changes once more
            state.write(self._replacement_file(), {"old": old, "new": new, "place": place}, room=TRACE_ROOM)

    def _still_starting(self, captured: Captured) -> int:
        """Returns the pid of a recorded replacement that has no port or title yet, or 0."""
        process = starting.read_note(self._starting_key(captured))
        if process is None or process["started"] <= captured["family"][0]["started"]:
            return 0
        if status(process) != "gone":
            return process["pid"]
        return starting.find_background_child(process) if self.restart_command else 0

    def _starting_key(self, captured: Captured) -> object:
        """Returns the key of the note on a starting process. Its address separates nodes with equal ports."""
        return (self, captured["address"]) if self.port and "address" in captured else self

    def _record_replacement(self, captured: Captured, new: Identity) -> None:
        """Records that `new` has replaced the captured process, so that it can be found again."""
        if self.pid is not None:
            known = state.read(self._replacement_file()) or {"old": captured["family"][0]}
            with contextlib.suppress(Unreachable):  # one that goes to the background ends at once
                self._remember(known["old"], new)
        elif captured.get("pid_file_patience"):
            starting.write_note(self._pid_file_path(), new)
        elif self.port or self.match:
            starting.write_note(self._starting_key(captured), new)
        else:
            respawn.write_pid(self._pid_file_path(), new["pid"])


def _listener(node: Node, port: int) -> int:
    """Returns the process that listens on `port` at the node's host. Raises Refused or Unreachable.

    If the node has no address on this host, or another port, a server at any address counts if it is the only one.
    """
    host, own_port = node.own_endpoint
    ips = address_owners.local_ips(host)
    servers = {pid for ip in ips if (pid := address_owners.server_at(ip, port))}
    if not servers and not (ips and port == own_port):
        everywhere = listening.addresses(processes.listeners(port))
        hosts = {at[0] for at in map(split_address, everywhere) if at[1] == port}
        servers = {pid for ip in hosts if (pid := address_owners.server_at(ip, port))}
    if len(set(map(processes.main_process, servers))) > 1:
        raise Refused(
            f"Several servers listen on port {port}: {'; '.join(map(describe, sorted(servers)))}.",
            f"Enter the IP address of {node.name}, or use pid_file instead of port.",
        )
    if servers:
        return min(servers)
    if os.geteuid() != 0 and _users_at(ips or address_owners.LOOPBACK.values(), port) - {os.geteuid()}:
        raise processes.of_other_user(f"The process on port {port}")
    if processes.listeners(port):
        raise Unreachable(
            f"No process listens at {node.own_address}. The server with port {port} has another address.",
            "Start the node, or correct its address.",
        )
    raise Unreachable(f"No process on this host listens on port {port}.", "Start it first.")


def _users_at(ips: Iterable[str], port: int) -> set[int]:
    """Returns the uids that listen at these addresses. Unlike pids, these are visible for all users."""
    if not (sockets := address_owners.sockets_at(ips, port)):
        return set()
    tables = [table.read_text() for table in Path("/proc/self/net").glob("tcp*")]
    rows = [line.split() for table in tables for line in table.splitlines()]
    return {int(row[7]) for row in rows if f"socket:[{row[9]}]" in sockets}


def _is_unreadable(file: Path) -> bool:
    """Returns whether this user lacks the permission to read the file, which may exist."""
    try:
        file.stat()
    except (OSError, ValueError) as error:
        return isinstance(error, PermissionError)
    return not os.access(file, os.R_OK)


def _identity_or_none(pid: int) -> Identity:
    try:
        return identity(pid)
    except Unreachable:
        return {"pid": pid, "started": -1}
