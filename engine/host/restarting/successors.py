"""Processes that take the place of one that ended, as those that its supervisor starts.

A supervisor is whatever started the process and restarts it: supervisord, runsv, a gunicorn master, a shell loop. It
is recognized by what it is, the nearest living ancestor, not by its name.
"""

import contextlib
import hashlib
import os
import re
import sys
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import NotRequired, TypedDict

import psutil

from engine import state
from engine.errors import Unreachable
from engine.host import processes
from engine.host.network import networks, ports
from engine.host.processes import (
    HOST_LIFELINES,
    TICKS_PER_SECOND,
    Identity,
    ancestors,
    identity,
    status,
    ticks,
)
from engine.host.restarting import scripts

RESTART_TIMEOUT = 10.0  # seconds that a supervisor gets to start a process again
PARENT_TIMEOUT = 2.0  # the same for a parent that is not known to do so; if it does later, see `stand_in`
REAP_TIMEOUT = 1.0  # seconds in which a parent notices the end of a process, if it looks for it
SUPERVISORS = re.compile(r"supervis|runsv|circus|pm2|PM2")  # which do look for it, on a busy machine later
RESTARTERS = re.compile(rf"{SUPERVISORS.pattern}|gunicorn|\b(ba|da|z|k)?sh\b")  # a shell may have a loop
SETTLED = 0.2  # seconds; one that goes to the background ends sooner, and listens until then
MIN_AGE = 1.0  # seconds after which a new process without ports counts as one that works
START_TIMEOUT = 5.0  # seconds after which one counts as such although it does not listen yet


class Place(TypedDict):
    """What the successor of a process is recognized by."""

    ancestors: list[Identity]  # the nearest first
    line: str  # digest of the command line, or of the title in its place: it may hold a password
    group: int  # process group
    endpoints: list[str]  # where it listens, as `ports.endpoints` has them
    since: int  # start time, as in Identity, of the first process that may be its successor
    port_variables: NotRequired[dict[str, str]]  # of its environment, such as PORT
    script: NotRequired[str]  # the full path of the first file that its command line names by a relative one


def capture(family: list[Identity]) -> Place:
    """Records how to recognize a successor of the process and its descendants. Raises Unreachable if it is gone."""
    pid = family[0]["pid"]
    pids = [process["pid"] for process in family]
    serving = {} if networks.is_in_other_network(pid) else ports.endpoints("self", ports.TCP)
    try:
        endpoints = ports.held_by(pids, serving)
        numbers = (
            {str(port) for port in ports.held_by(pids, ports.sockets("self", ports.TCP))}
            if endpoints
            else set()
        )
        return {
            "ancestors": [identity(ancestor) for ancestor in _possible_supervisors(pid)],
            "line": _digest(psutil.Process(pid).cmdline()),
            "group": os.getpgid(pid),
            "endpoints": endpoints,
            "since": ticks(),
            "port_variables": {name: value for name, value in _environment(pid).items() if value in numbers},
            "script": _relative_script_path(pid),
        }
    except (ProcessLookupError, psutil.NoSuchProcess):
        raise Unreachable(
            f"There is no process with pid {pid}.", "The process may have exited. Look up its current pid."
        ) from None


def _possible_supervisors(pid: int) -> Iterator[int]:
    """Yields the ancestors up to a part of chaosboard. What runs above that restarts the part, and not the node."""
    for ancestor in ancestors(pid):
        if _is_not_just_adopter(ancestor, pid):
            yield ancestor
        if state.PART in _environment(ancestor):
            return


def _is_not_just_adopter(ancestor: int, pid: int) -> bool:
    """Returns False if `ancestor` is pid 1 and has only adopted `pid` as an orphan."""
    return ancestor != 1 or os.getsid(pid) == os.getsid(1)


def successor(place: Place, since: int | None = None, but: Collection[int] = ()) -> int:
    """Returns the pid of the process that replaced the ended one and started after `since`, or 0.

    It is a child of the same supervisor with the same command line, or listens where the process did, at best both.
    `but` are processes of other nodes.
    """
    young = _started_since(place["since"] if since is None else since)
    young = [pid for pid in young if not but or not any(other in but for other in (pid, *ancestors(pid)))]
    supervisor = supervisor_of(place)
    heirs = [pid for pid in young if supervisor and is_alike(place, pid) and started_by(supervisor, pid)]
    if len(heirs) == 1 or not place["endpoints"]:
        return next(iter(_eldest(heirs)), 0)
    serving = _current_listeners(place)
    listeners = [pid for pid in young if ports.held_by([pid], serving)]
    both = [pid for pid in heirs if pid in listeners]
    return next((pid for pids in (both, heirs, listeners) for pid in _eldest(pids)), 0)


def newest_child(place: Place, stand_in: int = 0) -> int:
    """Returns the successor that the supervisor has started, or 0. Unlike `successor`, it is quick enough for polling.

    `stand_in` is what chaosboard started in its place, which may run below the supervisor, too.
    """
    supervisor = supervisor_of(place)
    if not supervisor:
        return 0
    young = []
    for pid in processes.descendants(supervisor):
        with contextlib.suppress(Unreachable):
            if identity(pid)["started"] >= place["since"] and is_alike(place, pid):
                young.append(pid)
    heirs = [pid for pid in young if started_by(supervisor, pid) and stand_in not in (pid, *ancestors(pid))]
    return next(iter(_eldest(heirs)), 0)


def is_alike(place: Place, pid: int) -> bool:
    """Returns whether `pid` has the same command line as the process that `place` describes.

    One supervisor may run `node app.js` for several services. Another port or another app.js tells them apart.
    """
    if _command_digest(pid) != place["line"]:
        return False
    environment, files = _environment(pid), {place.get("script", ""), _relative_script_path(pid)} - {""}
    variables = place.get("port_variables", {})
    return len(files) <= 1 and all(environment.get(name, port) == port for name, port in variables.items())


def _environment(pid: int) -> dict[str, str]:
    try:
        return psutil.Process(pid).environ()
    except psutil.Error:
        return {}


def _relative_script_path(pid: int) -> str:
    with contextlib.suppress(psutil.Error):
        process = psutil.Process(pid)
        paths = (
            os.path.join(process.cwd(), word) for word in process.cmdline()[1:] if not os.path.isabs(word)
        )
        return next(filter(os.path.isfile, paths), "")
    return ""


def listens(place: Place, pid: int) -> bool:
    """Returns whether `pid` listens on an address on which the ended process listened."""
    return bool(place["endpoints"]) and bool(ports.held_by([pid], _current_listeners(place)))


def _current_listeners(place: Place) -> dict[str, str]:
    """Returns the sockets that now listen at the addresses of the ended process."""
    everywhere = ports.endpoints("self", ports.TCP)
    return {socket: endpoint for socket, endpoint in everywhere.items() if endpoint in place["endpoints"]}


def _eldest(pids: list[int]) -> list[int]:
    """Returns the pids that descend from none of the others, in reverse order: the newest first."""
    return [pid for pid in reversed(pids) if not set(ancestors(pid)) & set(pids)]


def _started_since(since: int) -> list[int]:
    """Returns the living pids that started at or after `since` (ticks), the oldest first."""
    found = []
    for pid in psutil.pids():
        try:
            process = identity(pid)
        except Unreachable:
            continue
        if process["started"] >= since and status(process) != "gone":
            found.append((process["started"], pid))
    return [pid for _, pid in sorted(found)]


def started_by(supervisor: int, pid: int) -> bool:
    """Whether `pid` descends from the supervisor, and not by way of chaosboard, which may run below it, too."""
    above = ancestors(pid)
    return supervisor in above and not any(map(_is_own, above[: above.index(supervisor)]))


def is_supervised(place: Place, pid: int) -> bool:
    """Returns whether `pid` was started by the supervisor of the ended process."""
    supervisor = supervisor_of(place)
    return supervisor > 0 and started_by(supervisor, pid)


def is_too_early_to_start(place: Place, ended: Identity, killed: int) -> bool:
    """Whether it is too early to start the process `ended` again, which was killed at `killed` (ticks).

    Its supervisor may still do so; and while its parent has not noticed its end, its pid file seems to be valid.
    """
    elapsed = (ticks() - killed) / TICKS_PER_SECOND
    supervisor = supervisor_of(place)
    name = processes.describe(supervisor) if supervisor else ""
    if _is_zombie(ended) and not SUPERVISORS.search(name):
        return elapsed < REAP_TIMEOUT
    if supervisor and elapsed > SETTLED and scripts.has_moved_on(supervisor, place["since"]):
        return False
    return supervisor > 0 and elapsed < (RESTART_TIMEOUT if RESTARTERS.search(name) else PARENT_TIMEOUT)


def supervisor_of(place: Place) -> int:
    """Returns the pid of the ended process's nearest living ancestor if that may restart it, or else 0."""
    pid = next((process["pid"] for process in place["ancestors"] if status(process) != "gone"), 0)
    if not pid or _is_own(pid) or _is_at_prompt(pid, place["group"]):
        return 0
    try:
        return 0 if psutil.Process(pid).name() in HOST_LIFELINES else pid
    except psutil.Error:
        return 0


def _is_own(pid: int) -> bool:
    """Returns whether `pid` is this process or a part of chaosboard."""
    try:
        return pid == os.getpid() or state.PART in psutil.Process(pid).environ()
    except psutil.Error:
        return False


def _is_at_prompt(pid: int, group: int) -> bool:
    """Returns whether `pid` is an interactive shell at its prompt, with the process `group` in the background."""
    if sys.platform != "linux":
        return False
    try:
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return False
    own_group, session, terminal, foreground = map(int, fields[2:6])
    return terminal != 0 and session == pid and foreground == own_group != group


def _is_zombie(process: Identity) -> bool:
    try:
        return (
            identity(process["pid"]) == process
            and psutil.Process(process["pid"]).status() == psutil.STATUS_ZOMBIE
        )
    except (Unreachable, psutil.Error):
        return False


def _command_digest(pid: int) -> str:
    try:
        return _digest(psutil.Process(pid).cmdline())
    except psutil.Error:
        return ""


def _digest(line: list[str]) -> str:
    return hashlib.sha256("\0".join(line).encode(errors="surrogateescape")).hexdigest()


def works(place: Place, family: list[Identity], released: int = 0, *, loading: bool = False) -> bool:
    """Returns whether a successor has taken over: it listens where the ended process did, or has lived long enough.

    One that was held until `released` (ticks) gets its time to listen from then on.
    `loading` says that it has no port of its own, and its manager does not listen for it yet.
    """
    if status(family[0]) in (psutil.STATUS_STOPPED, psutil.STATUS_TRACING_STOP):
        return False
    age = (ticks() - family[0]["started"]) / TICKS_PER_SECOND
    ran = min(age, (ticks() - released) / TICKS_PER_SECOND)
    if not place["endpoints"]:
        return ran >= (START_TIMEOUT if loading else MIN_AGE)
    listens = ports.held_by([process["pid"] for process in family], _current_listeners(place))
    return ran >= START_TIMEOUT or (age >= SETTLED and bool(listens))


def delay(killed: int, successor: Identity) -> float:
    """Seconds between the end of a process and the start of its successor, to a hundredth."""
    return max(0, successor["started"] - killed) / TICKS_PER_SECOND
