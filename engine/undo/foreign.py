"""A fault is injected only after the running warden has loaded the same code of other packages: the fault and the store.

The warden may be older than the package, or run in another environment. So a run asks it, by a file in the state
directory. The warden answers with a lock that names what it loaded, and that ends with the warden.
"""

import contextlib
import subprocess
import sys
import time
import uuid
from pathlib import Path
from typing import IO, Any

from engine import drivers, kinds, managers, stores
from engine import state as files
from engine.errors import BadInput, Refused
from engine.faults import REGISTRY as FAULTS
from engine.registry import Registry
from engine.runtime import plugins

LOAD_TIMEOUT = 20.0  # seconds for the import of a plug-in
ANSWER_TIMEOUT = 2 * LOAD_TIMEOUT + 5.0  # the warden imports it twice
REMEDY = "Install a working version of the plug-in's package in chaosboard's Python environment, then restart chaosboard."
STORE = "store."  # begins the name of a store, which is otherwise that of a fault
OF_ROLLBACKS: tuple[Registry[Any], ...] = (kinds.REGISTRY, drivers.REGISTRY, managers.REGISTRY)


def require(state: Path, fault: str, kind: str) -> None:
    """Raises Refused unless the warden of `state` has the code to roll this fault back on this kind of service."""
    _require_plug_in(state, fault, fault)
    _require_plug_in(state, STORE + kind, fault)


def _require_plug_in(state: Path, name: str, fault: str) -> None:
    """Raises Refused unless the warden has loaded the same plug-in `name` as this process."""
    ours, lock = _origin(name), _lock_path(state, name)
    if not ours or (files.is_locked(lock) and lock.read_text() == ours):
        return
    why = _ask_warden_to_load(state, name)
    if not why and (theirs := lock.read_text()) != ours:
        why = f"it has loaded {theirs}, not {ours}"
    if why:
        raise Refused(f"The rollback watchdog could not roll back {fault}: {why.rstrip('.')}.", REMEDY)


def _ask_warden_to_load(state: Path, name: str) -> str:
    """Asks the warden to load the plug-in. Returns why it can't, or "" once it has."""
    question = _folder(state) / f"{uuid.uuid4().hex}.question"
    reply = question.with_suffix(".reply")
    files.write(question, name)
    end = time.monotonic() + ANSWER_TIMEOUT
    try:
        while (why := files.read(reply)) is None:
            if time.monotonic() > end or not files.is_locked(state / "warden.lock"):
                return "it does not answer"
            time.sleep(0.02)
        return str(why)
    finally:
        files.remove(question)
        files.remove(reply)


class Loader:
    """The warden's side: loads the plug-ins that runs ask for, and keeps them."""

    def __init__(self, state: Path) -> None:
        self.state = state
        self._locks: dict[str, IO[str] | str] = {}

    def questions(self) -> list[Path]:
        """Returns the files in which runs ask for a plug-in."""
        return sorted(_folder(self.state).glob("*.question"))

    def answer(self) -> None:
        """Loads each plug-in that a run asks for, and replies with "" or why that failed."""
        for question in self.questions():
            with contextlib.suppress(OSError, ValueError):  # the run gets no answer, and refuses the fault
                name = files.read(question)
                files.remove(question)
                if isinstance(name, str):
                    files.write(question.with_suffix(".reply"), self._load(name))

    def _load(self, name: str) -> str:
        """Loads the plug-in, and holds a lock that names it. Returns why that failed, or ""."""
        if name in self._locks:
            return ""
        if why := _why_not_in_new_process(name):
            return why
        plugins.look_again()
        if why := _why_not_here(name):
            return why
        self._locks[name] = files.lock(_lock_path(self.state, name), _origin(name), wait=True)
        return ""


def _why_not_in_new_process(name: str) -> str:
    """Returns why a new process can't import the plug-in, or "". A crash or hang there spares this warden."""
    try:
        tried = subprocess.run(
            [sys.executable, "-m", __spec__.name, name],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            timeout=LOAD_TIMEOUT,
        )
    except subprocess.TimeoutExpired:
        return f"its import takes more than {LOAD_TIMEOUT:.0f} s"
    last = (tried.stdout.splitlines() or [f"its import ends the process (status {tried.returncode})"])[-1]
    return "" if last == "loaded" else last


def _why_not_here(name: str) -> str:
    """Returns why this process can't load the fault or store, or "" if it can."""
    if name.startswith(STORE):
        return "" if _origin(name) else f"no package of {sys.prefix} has a working {name.replace('.', ' ')}"
    with contextlib.suppress(BadInput):
        FAULTS.get(name)
        return ""
    skipped = FAULTS.foreign.skipped(name)
    return skipped[0].why if skipped else f"no package of {sys.prefix} has that fault"


def _origin(name: str) -> str:
    """Loads another package's fault or store and names its code, or returns "" for a built-in or unknown one."""
    if name.startswith(STORE):
        entries = [
            registry.entry_point(file.name)
            for registry in OF_ROLLBACKS
            for file in stores.find_foreign_parts(registry.part, name.removeprefix(STORE))
        ]
    else:
        entries = [FAULTS.entry_point(name)]
    return ", ".join(f"{entry.value} of {entry.package}" for entry in entries if entry)


def _folder(state: Path) -> Path:
    return state / "plugins"


def _lock_path(state: Path, name: str) -> Path:
    return _folder(state) / f"{name}.lock"


if __name__ == "__main__":
    print(_why_not_here(sys.argv[1]) or "loaded")
