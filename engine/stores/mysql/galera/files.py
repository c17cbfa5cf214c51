"""The state that a Galera node keeps in its data directory."""

import os
import re
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from engine.drivers.shared.processes import wait_until
from engine.host import processes
from engine.host.restarting import respawn

STATE = "grastate.dat"
VIEW = "gvwstate.dat"  # the last primary component; a graceful shutdown deletes it
RECOVERY_TIMEOUT = 60.0  # seconds


class State(NamedTuple):
    cluster: str
    seqno: int  # of the last transaction; -1 while the node runs, and after a crash
    left_last: bool


def read_state(data: str) -> State:
    fields = dict(re.findall(r"(?m)^(\w+): +(\S+)", _read(Path(data, STATE))))
    return State(fields.get("uuid", ""), int(fields.get("seqno", -1)), fields.get("safe_to_bootstrap") == "1")


def read_view(data: str) -> list[str]:
    """The ids of the members of the last primary component; empty if the node has none."""
    return sorted(re.findall(r"(?m)^member: (\S+)", _read(Path(data, VIEW))))


def set_state_field(data: str, field: str, value: int) -> None:
    """Changes one field of grastate.dat in place, so that the file keeps its owner."""
    with open(Path(data, STATE), "r+", opener=_open_without_following_links) as file:
        text = re.sub(rf"(?m)^({field}: +)\S+", rf"\g<1>{value}", file.read())
        file.seek(0)
        file.write(text)
        file.truncate()


def recover_position(launch: respawn.Launch) -> None:
    """Has the crashed server find its last transaction, as its unit would, and saves that in its state."""
    data = launch["cwd"]
    log, pid_file = Path(data, "chaosboard-recovery.err"), Path(data, "chaosboard-recovery.pid")
    options = ["--wsrep-recover", "--skip-networking", f"--log-error={log}", f"--pid-file={pid_file}"]
    log.unlink(missing_ok=True)
    process = respawn.start({**launch, "argv": [*launch["argv"], *options]})
    if not wait_until(lambda: processes.status(process) == "gone", RECOVERY_TIMEOUT):
        return
    found = re.search(r"Recovered position:? +([\w-]+):(\d+)", _read(log))
    if found and found[1] == read_state(data).cluster:  # Galera clears the id while its data is inconsistent
        set_state_field(data, "seqno", int(found[2]))
    for file in (log, pid_file):
        file.unlink(missing_ok=True)


def _read(path: Path) -> str:
    with suppress(OSError), open(path, errors="replace", opener=_open_without_following_links) as file:
        return file.read()
    return ""


def _open_without_following_links(path: str, flags: int) -> int:
    """Opens a file but no symbolic link, since the server's user may have fewer rights than chaosboard."""
    return os.open(path, flags | os.O_NOFOLLOW)
