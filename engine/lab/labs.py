"""Starting and ending the labs of a state directory, and removing what dead labs have left."""

import json
import os
import re
import select
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from engine import ROOT, state
from engine.errors import BadInput, EngineError, Problem, Refused
from engine.formats.json_object import Json
from engine.host.processes import status
from engine.lab import namespaces, records, segment
from engine.lab.records import LabSpec, Record
from engine.proxy import MAX_SOCKET_PATH
from engine.runtime.installation import ENGINE

START_TIMEOUT = 120.0  # seconds, enough for the slowest system
STOP_TIMEOUT = 15.0  # seconds for the keeper of a lab to end it
_NAME = re.compile(r"[a-z0-9][a-z0-9-]{0,30}")


def up(
    root: Path,
    name: str,
    system: Mapping[str, Json] | None,
    names: Sequence[str],
    *,
    with_root: bool,
    leash: bool = False,
) -> "tuple[Record, subprocess.Popen[bytes]]":
    """Starts a lab and waits until it serves; returns its record and its keeper.

    The lab outlives this process; with `leash`, it ends with this process or when the keeper's input is closed.
    Raises EngineError.
    """
    clear(root)
    folder = _create_empty_folder(root, name)
    spec: LabSpec = {
        "name": name,
        "folder": str(folder),
        "state": str(root),
        "system": system,
        "names": list(names),
        "root": with_root,
        "leash": leash,
    }
    with open(folder / "keeper.log", "ab") as log:
        keeper = subprocess.Popen(
            [sys.executable, "-m", "engine.lab.keeper"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=log,
            env={**os.environ, state.OWNER: str(root), state.PART: "lab"},
            start_new_session=True,
            cwd=ROOT,
        )
    assert keeper.stdin
    keeper.stdin.write(json.dumps(spec).encode() + b"\n")
    keeper.stdin.flush()
    if not leash:
        keeper.stdin.close()
    return _wait_until_ready(keeper, folder), keeper


def _create_empty_folder(root: Path, name: str) -> Path:
    """An empty folder for the lab `name`; raises BadInput or Refused."""
    if not _NAME.fullmatch(name):
        raise BadInput(
            [Problem("--name", f"{name!r} is not a valid lab name: use lowercase letters, digits and dashes")]
        )
    folder = records.folder(root) / name
    if len(os.fsencode(folder / "switch.sock")) > MAX_SOCKET_PATH:
        raise Refused(f"The lab's path is too long for a Unix socket: {folder}.", "Set CHAOSBOARD_STATE.")
    if (existing := records.read(folder)) and existing.alive:
        raise Refused(f"A lab called {name} is already running.", f"End it: {ENGINE} lab down {name}")
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    return folder


def _wait_until_ready(keeper: "subprocess.Popen[bytes]", folder: Path) -> Record:
    assert keeper.stdout
    ready, _, _ = select.select([keeper.stdout], [], [], START_TIMEOUT)
    reply = keeper.stdout.readline() if ready else b""
    record = records.read(folder)
    if reply == b"ready\n" and record:
        return record
    keeper.terminate()
    with suppress(ValueError, KeyError):
        raise EngineError(json.loads(reply)["error"])
    raise EngineError("The lab did not come up.", f"See {folder / 'keeper.log'}.")


def down(record: Record) -> None:
    """Ends a lab and all processes in it; raises EngineError where one does not end."""
    if record.alive:
        os.kill(record.keeper["pid"], signal.SIGTERM)
    end = time.monotonic() + STOP_TIMEOUT
    while record.alive:
        if time.monotonic() > end:
            os.kill(record.keeper["pid"], signal.SIGKILL)
            break
        time.sleep(0.02)
    _kill_leftovers(record)


def clear(root: Path) -> list[str]:
    """Removes what dead labs have left; returns their names."""
    dead = [record for record in records.all_of(root) if not record.alive]
    for record in dead:
        _kill_leftovers(record)
    return [record.name for record in dead]


def _kill_leftovers(record: Record) -> None:
    """Ends the processes of a lab without keeper. The kernel then removes its namespaces and their cables."""
    end = time.monotonic() + namespaces.KILL_TIMEOUT
    while pids := remaining_pids(record):
        for pid in pids:
            with suppress(OSError):
                os.kill(pid, signal.SIGKILL)
        if time.monotonic() > end:
            raise EngineError(f"pid {pids[0]} of the lab {record.name} would not end.", "End it by hand.")
        time.sleep(0.01)
    Path(record.folder, records.FILE).unlink(missing_ok=True)


def remaining_pids(record: Record) -> list[int]:
    inhabitants = namespaces.processes_in(record.networks.values())
    return [
        process["pid"]
        for process in inhabitants
        if status(process) != "gone" and segment.is_in_lab(process["pid"], Path(record.folder))
    ]
