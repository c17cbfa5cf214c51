"""Undo records and leases, on disk.

A record is a file `undo/<id>.json` in the state directory. Its lease is `undo/<id>.lease`: the monotonic seconds until
which the run is taken to be alive, moved on by its heartbeat. Both ends are monotonic, so that a wall clock that is set
neither shortens nor prolongs a fault. What was captured may hold secrets, as the environment of a process, and is sealed.
The record of a fault that was read back as clean moves to `undo/done/`; all others stay, and are healed again.
"""

import contextlib
import time
from collections.abc import Iterator
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from engine import credentials
from engine import state as files
from engine.formats.json_object import Json
from engine.host import locks
from engine.target import NodeDocument
from engine.target.capabilities import Captured

LEASE = 3.0  # seconds without a heartbeat after which a run is taken for dead
LONGEST_LEASE = 20.0  # seconds; one that is longer is from before a reboot
RETENTION = 30 * 86400.0  # seconds for which the record of a healed fault is kept
REMEMBERED = "undo/nodes"  # in the state directory: how to start the nodes of an assessment
REMEMBERED_RETENTION = 86400.0  # seconds after the last run that needed it
EPOCH = 1e9  # a lease above this is of an earlier version, in epoch seconds
LOCK_TIMEOUT = 15.0  # seconds to wait for another process that heals the same fault


@dataclass(frozen=True)
class UndoRecord:
    """All that is needed to heal one fault on one node. `injected_at` and `expires_at` are epoch seconds.

    `ends` is `expires_at` in monotonic seconds; None in a record of an earlier version.
    `state` is injecting, active, healing, clean, unverified, stuck or acknowledged.
    """

    id: str
    run: str
    step: str
    fault: str
    params: Json
    node: NodeDocument
    driver: str
    captured: Captured
    line: str
    state: str
    injected_at: float
    expires_at: float
    text: str = ""
    healed_at: float | None = None
    ends: float | None = None

    @property
    def node_name(self) -> str:
        return str(self.node["name"])


def folder(state: Path) -> Path:
    return state / "undo"


def records(state: Path) -> list[UndoRecord]:
    """Returns the records of all faults that are not known to be clean."""
    return [r for path in sorted(folder(state).glob("*.json")) if (r := read(state, path))]


def record_of(state: Path, id: str) -> UndoRecord | None:
    """Returns the record with this id, whether its fault is clean or not."""
    name = f"{id}.json"
    return read(state, folder(state) / name) or read(state, folder(state) / "done" / name)


def read(state: Path, path: Path) -> UndoRecord | None:
    """Reads a record, or returns None if it is missing or damaged: that must not stop the other rollbacks."""
    with contextlib.suppress(ValueError, TypeError, KeyError):
        if data := files.read(path):
            return UndoRecord(**{**data, "captured": credentials.reveal_data(state, data["captured"])})
    return None


def write(state: Path, record: UndoRecord, *, room: int = 0) -> None:
    captured = credentials.seal_data(state, record.captured)
    files.write(folder(state) / f"{record.id}.json", {**asdict(record), "captured": captured}, room=room)


def close(state: Path, record: UndoRecord) -> UndoRecord:
    """Moves the record to `done/`, without `captured`: that may hold secrets, and is needed no more."""
    closed = replace(record, captured={})
    file = folder(state) / f"{record.id}.json"
    files.move(file, folder(state) / "done" / file.name, asdict(closed))
    files.remove(file.with_suffix(".lease"))
    return closed


def forget(state: Path, id: str) -> None:
    files.remove(folder(state) / f"{id}.json")
    files.remove(folder(state) / f"{id}.lease")


def recent(state: Path, count: int) -> list[UndoRecord]:
    """Returns the last `count` records that were closed, the newest first."""
    paths = sorted((folder(state) / "done").glob("*.json"), key=_modified_at, reverse=True)
    return [r for path in paths[:count] if (r := read(state, path))]


def prune(state: Path) -> None:
    """Deletes the closed records after RETENTION, and the stored start commands of nodes after REMEMBERED_RETENTION."""
    for path in (*(folder(state) / "done").glob("*.json"), *folder(state).glob(".*.json.*")):
        if _modified_at(path) < time.time() - RETENTION:
            path.unlink(missing_ok=True)
    for path in (state / REMEMBERED).glob("*"):
        if _modified_at(path) < time.time() - REMEMBERED_RETENTION:
            path.unlink(missing_ok=True)


def _modified_at(path: Path) -> float:
    try:
        return path.stat().st_mtime
    except FileNotFoundError:
        return 0.0


def exists(state: Path, id: str) -> bool:
    """Returns whether the fault still has an open undo record, even an unreadable one."""
    return (folder(state) / f"{id}.json").exists()


def is_clean(state: Path, record: UndoRecord) -> bool:
    """Whether the fault was healed and read back as clean, by whatever process."""
    return not exists(state, record.id)


def write_lease(state: Path, id: str, lease: float = LEASE, *, room: int = 0) -> None:
    files.write_quickly(folder(state) / f"{id}.lease", f"{time.monotonic() + lease}", room=room)


def lease_of(state: Path, record: UndoRecord) -> float:
    """Returns the monotonic time until which the record's run counts as alive, or 0 if that is unknown."""
    try:
        lease = float((folder(state) / f"{record.id}.lease").read_text())
    except (OSError, ValueError):
        return 0.0
    return lease if lease < EPOCH else time.monotonic() + lease - time.time()


def remaining(record: UndoRecord) -> float:
    """Returns the seconds until the fault's planned end, or a negative number after it."""
    return record.expires_at - time.time() if record.ends is None else record.ends - time.monotonic()


def expired(state: Path, record: UndoRecord) -> bool:
    """Returns whether the fault's end or its lease has passed. A lease from before a reboot counts as passed."""
    left = lease_of(state, record) - time.monotonic()
    return remaining(record) <= 0 or not 0 < left <= LONGEST_LEASE


@contextlib.contextmanager
def lock(state: Path, id: str) -> Iterator[None]:
    """Lets only one process at a time change a record; the lock ends with the process that holds it.

    A lock that cannot be had in time is disregarded: healing twice does less harm than a rollback that waits.
    """
    path = folder(state) / ".lock" / id
    with contextlib.ExitStack() as open_file:
        with contextlib.suppress(OSError):  # without a lock file, the fault is healed all the same
            path.parent.mkdir(parents=True, exist_ok=True)
            file = open_file.enter_context(open(path, "a"))
            locks.wait(file, LOCK_TIMEOUT)
        yield
        if not exists(state, id):
            with contextlib.suppress(OSError):
                path.unlink(missing_ok=True)  # a process that waits for it then finds no record
