"""Gives the place of a process back to its supervisor, however late that starts it again.

Where a supervisor has not started a killed process in time, chaosboard starts it. This process, `python -m
engine.host.stand_in`, then waits for the supervisor: it holds what that starts, ends what chaosboard started, and lets
the other one go on. It ends with either of them.
"""

import json
import os
import signal
import subprocess
import sys
import threading
import time

import psutil

from engine import ROOT, state
from engine.host import processes
from engine.host.processes import Identity, status
from engine.host.restarting import holding, successors
from engine.host.restarting.successors import Place

POLL_INTERVAL = 0.005  # seconds between two looks: a program whose port is taken ends at once
EXPECTED_WITHIN = 60.0  # seconds; a parent that has started nothing by then seldom does
LATE_POLL_INTERVAL = 0.05  # seconds, from then on
MAX_AGE = 1.0  # seconds in which a new process becomes the program that it is started for
GRACE = 5.0  # seconds for what chaosboard started to end in good order


def watch(place: Place, stand_in: Identity) -> None:
    """Starts a watcher that ends `stand_in`, chaosboard's replacement, once the supervisor restarts the node itself."""
    supervisor = successors.supervisor_of(place)
    if not supervisor or sys.platform != "linux":
        return
    # Without the mark of an actor that starts it: the stand-in belongs to the node and outlives the fault.
    environ = {key: value for key, value in os.environ.items() if key not in (state.OWNER, state.MARK)}
    child = subprocess.Popen(
        [sys.executable, "-m", "engine.host.stand_in"],
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
        env={**environ, state.PART: "stand-in"},
        cwd=ROOT,
    )
    assert child.stdin
    with child.stdin as pipe:
        pipe.write(json.dumps([place, processes.identity(supervisor), stand_in]).encode())
    threading.Thread(target=child.wait, daemon=True).start()  # so that it leaves no zombie while we live


def main() -> None:
    """Waits until the supervisor starts its own process, holds that, and ends the stand-in so that its port is free."""
    place, supervisor, stand_in = json.load(sys.stdin)
    last, new = _last_pid(), range(0)
    began = looked = time.monotonic()
    young = dict.fromkeys(processes.descendants(supervisor["pid"]), began)  # when each was first seen
    while True:
        now = time.monotonic()
        if now - looked > 1:
            if "gone" in (status(supervisor), status(stand_in)):
                return
            looked = now
        before, last = last, _last_pid()
        again, new = new, range(before + 1 if last >= before else 1, last + 1)
        for pid in (*again, *new):  # a process has its pid a moment before it can be seen
            above = processes.ancestors(pid) if psutil.pid_exists(pid) else []  # not for a thread
            if supervisor["pid"] in above and stand_in["pid"] not in above:
                young[pid] = now
        if any(successors.is_alike(place, pid) for pid in young) and (
            heir := successors.newest_child(place, stand_in["pid"])
        ):
            holding.hold(heir)  # until this process ends
            _terminate_tree(stand_in)
            return
        young = {pid: since for pid, since in young.items() if now - since < MAX_AGE}
        time.sleep(POLL_INTERVAL if now - began < EXPECTED_WITHIN else LATE_POLL_INTERVAL)


def _last_pid() -> int:
    """The pid that the kernel gave out last. To list all processes at each look would take a whole core."""
    with open("/proc/loadavg", "rb", buffering=0) as file:
        return int(file.read(100).split()[-1])


def _terminate_tree(process: Identity) -> None:
    family = processes.tree(process["pid"]) if status(process) != "gone" else []
    processes.send(process, signal.SIGTERM)
    end = time.monotonic() + GRACE
    while status(process) != "gone" and time.monotonic() < end:
        time.sleep(0.01)
    for member in family:
        processes.send(member, signal.SIGKILL)


if __name__ == "__main__":
    main()
