"""Keeps chaosboard's folder on an SSH host small, and removes it. This runs on that host.

The folder has a copy of the engine for each version, and the state directories of the user and of root.
"""

import argparse
import json
import os
import re
import shutil
import time
from contextlib import suppress
from pathlib import Path

import psutil

from engine import ROOT, undo
from engine import state as files
from engine.errors import EngineError, Refused, to_answer
from engine.formats.text import join
from engine.host import marked, processes
from engine.runtime.installation import ENGINE
from engine.undo.leftovers import Outcome, outcomes

COPY = re.compile(r"\.?engine-[0-9a-f]{16}\w*")  # with a dot while it is unpacked or deleted
OF_ENGINE = {"undo", "warden.lock", "started", "locks"}  # a state directory is empty, or has one of these
OF_BOARD = {"secret_key", files.BOARD_LOCK, "runs", "labs"}  # only a user's own chaosboard makes these
NEW_COPY = 60.0  # seconds for which a new copy stays, since its engine may be about to start
EXIT_TIMEOUT = 15.0  # seconds for the processes of a run that has just ended; the link proxy needs 13


def prune(folder: Path) -> None:
    """Deletes the other copies of the engine that no process uses, unless a fault is not rolled back."""
    with suppress(OSError):  # only root can tell what root's engine needs
        if any(outcomes(state, []) for state in _state_directories(folder)):
            return
        for copy in _engine_copies(folder):
            if copy != ROOT and time.time() - copy.stat().st_mtime > NEW_COPY and not _processes_in([copy]):
                shutil.rmtree(copy.rename(folder / f".{copy.name.lstrip('.')}"))


def remove(folder: Path) -> dict[str, int]:
    """Deletes all that chaosboard has made in the folder, and returns the bytes by path. Raises Refused."""
    states = _state_directories(folder)
    made = [*states, *_engine_copies(folder)]
    end = time.monotonic() + EXIT_TIMEOUT
    while True:
        wardens = [one for state in states for one in marked.find_processes(state) if _is_warden(one)]
        users = [one.pid for one in _processes_in(made) if one not in wardens]
        if faults := [outcome.fault for state in states for outcome in outcomes(state, [])]:
            raise Refused(
                f"Not rolled back yet: {join(faults)}.",
                f"Wait for the end of the run, or run `{ENGINE} heal --all` where it was started.",
            )
        if not users:
            break
        if time.monotonic() > end:
            raise Refused(
                f"chaosboard is in use there: {processes.describe(max(users))}.",
                "End the runs and dashboards that use this host, and try again.",
            )
        time.sleep(0.2)
    marked.stop(wardens)
    links = [path.resolve() for state in states for path in state.iterdir() if path.is_symlink()]
    outside = [path for path in links if path.name.startswith("chaosboard-") and path.is_dir()]
    sizes = {str(path): _disk_usage(path) for path in (*outside, *made)}
    for path in sizes:
        shutil.rmtree(path)
    with suppress(OSError):  # it has files of the user
        folder.rmdir()
    return sizes


def _engine_copies(folder: Path) -> list[Path]:
    return [path for path in folder.iterdir() if COPY.fullmatch(path.name) and not path.is_symlink()]


def _state_directories(folder: Path) -> list[Path]:
    return list(filter(_is_remote_state, (folder / "state", folder / "root")))


def _is_remote_state(path: Path) -> bool:
    """Returns whether the folder is a remote engine's state directory, and not that of a user's own chaosboard."""
    if not path.is_dir() or path.is_symlink():
        return False
    names = set(os.listdir(path))
    return not names or bool(names & OF_ENGINE and not names & OF_BOARD)


def _processes_in(folders: list[Path]) -> list[psutil.Process]:
    """Returns the processes that work in one of the folders, as all parts of the engine do in their copy."""
    own = {os.getpid(), *processes.ancestors(os.getpid())}
    others = [(process, Path(cwd)) for process, cwd in processes.each_with("cwd") if process.pid not in own]
    return [process for process, cwd in others if any(map(cwd.is_relative_to, folders))]


def _is_warden(process: psutil.Process) -> bool:
    with suppress(psutil.Error):
        return process.environ().get(files.PART) == "warden"
    return False


def _disk_usage(folder: Path) -> int:
    return sum(path.lstat().st_blocks * 512 for path in folder.rglob("*"))


def main() -> None:
    parser = argparse.ArgumentParser(description="Rolls back the expired faults of a state directory.")
    parser.add_argument("--state", type=Path, required=True)
    parser.add_argument("--remove", action="store_true", help="then remove the folder that contains it")
    arguments = parser.parse_args()
    state, folder = arguments.state, arguments.state.parent.resolve()
    os.environ["CHAOSBOARD_STATE"] = str(state)
    answer: dict[str, object] = {}
    try:
        if _is_remote_state(state):
            files.keep_private(state)
            healed = undo.heal_all(state, expired_only=True)
            answer["faults"] = [str(Outcome(one.record.line, one.state, one.text)) for one in healed]
        answer["removed"] = remove(folder) if arguments.remove else {}
    except EngineError as error:
        answer |= to_answer(error)
    print(json.dumps(answer))


if __name__ == "__main__":
    main()
