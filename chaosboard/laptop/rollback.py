"""A second container that rolls back faults when chaosboard's own is killed, removed or paused.

The warden ends with its container, and nothing in the kernel starts or unpauses the containers that faults have hit.
"""

import os
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from engine import ROOT, undo
from engine import state as files
from engine.drivers.docker import engine as containers
from engine.undo import store, warden

POLL_INTERVAL = 0.5  # seconds
HEAD_START = 2.0  # seconds after the end of a lease, for the warden
RETRY_TIMEOUT = 60.0  # seconds; what is left then waits for the next start
OPEN = ("injecting", "active", "healing")
RIGHTS = (
    "PidMode",
    "CgroupnsMode",
    "UsernsMode",
    "CapAdd",
    "CapDrop",
    "SecurityOpt",
    "Privileged",
    "GroupAdd",
)


@contextmanager
def run_rollback_container(own: containers.Attrs, state: Path) -> Iterator[None]:
    """Starts the second container, with the image, mounts and rights of `own`. It ends after this block or process.

    Raises EngineError where the engine refuses.
    """
    name = f"{containers.name_of(own)}-rollback-{os.urandom(3).hex()}"
    path = state / "containers" / f"{name}.lock"
    lock = files.lock(path, name)
    assert not isinstance(lock, str)
    config = {
        "Image": own["Image"],
        "Entrypoint": [sys.executable, "-m", "chaosboard.laptop.rollback", str(state), str(path)],
        "WorkingDir": str(ROOT),
        "User": own["Config"]["User"],
        "Env": own["Config"]["Env"],
        "Labels": {containers.OWN_LABEL: "rollback"},
        "HostConfig": {
            **{key: own["HostConfig"].get(key) for key in RIGHTS},
            "VolumesFrom": [own["Id"]],
            "NetworkMode": "host",
            "AutoRemove": True,
        },
    }
    with lock:
        with containers.engine(containers.usual_engine(), containers.ACT_TIMEOUT) as api:
            api.start(api.create_container_from_config(config, name))
        yield


def watch(state: Path, lock: Path) -> None:
    """Rolls back the faults whose lease has expired while `lock` is held, and all faults once it is released."""
    while files.is_locked(lock):
        overdue = time.monotonic() - HEAD_START
        _roll_back(
            state,
            [
                r
                for r in _active_records(state)
                if r.state != "healing" and 0 < store.lease_of(state, r) < overdue
            ],
        )
        time.sleep(POLL_INTERVAL)
    lock.unlink(missing_ok=True)
    left, end = _active_records(state), time.monotonic() + RETRY_TIMEOUT
    while left and time.monotonic() < end:
        _roll_back(state, left)
        if left := [record for record in left if undo.exists(state, record.id)]:
            time.sleep(POLL_INTERVAL)


def _active_records(state: Path) -> list[undo.UndoRecord]:
    return [record for record in undo.records(state) if record.state in OPEN]


def _roll_back(state: Path, records: list[undo.UndoRecord]) -> None:
    with ThreadPoolExecutor(undo.MAX_PARALLEL) as pool:
        for record in records:
            pool.submit(warden.heal, state, record)


if __name__ == "__main__":
    watch(Path(sys.argv[1]), Path(sys.argv[2]))
