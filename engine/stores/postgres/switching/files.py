"""What a switch-over writes into the data directory of the old primary, so that whoever comes after a kill knows.

Beside the data stands `chaosboard-<id>.<stage>` while it lasts. A stage is left by a rename, which one
process alone can do: where a healer has renamed `prepared` to `returning`, nobody promotes any more, and
where the injector has renamed it to `promoting`, nobody makes the old primary lead again.
"""

import contextlib
import os
import subprocess
from dataclasses import dataclass
from pathlib import Path

from engine.errors import EngineError, Refused

PREPARED, PROMOTING, RETURNING = STAGES = ("prepared", "promoting", "returning")


@dataclass(frozen=True)
class Files:
    data: Path
    id: str

    @property
    def signal(self) -> Path:
        return self.data / "standby.signal"

    @property
    def _mark(self) -> str:
        return f"chaosboard {self.id}\n"

    def _stage(self, name: str) -> Path:
        return self.data / f"chaosboard-{self.id}.{name}"

    def stage(self) -> str:
        """Returns the switchover's current stage, or "" if it has not begun or is over."""
        return next((name for name in STAGES if self._stage(name).exists()), "")

    def begin(self) -> None:
        self._write(self._stage(PREPARED), "")
        self._sync()

    def move(self, old: str, new: str) -> bool:
        """Durably changes the switchover's stage from `old` to `new`. Returns False if another process was first."""
        try:
            os.rename(self._stage(old), self._stage(new))
        except FileNotFoundError:
            return False
        self._sync()
        return True

    def make_standby(self) -> None:
        """Writes standby.signal, so that the server starts as a standby. Raises Refused where the file exists."""
        scratch = self._stage("signal")
        self._write(scratch, self._mark)
        try:
            os.link(scratch, self.signal)  # atomic, with our mark in it, and never over another file
        except FileExistsError:
            raise Refused(f"{self.signal} already exists, and chaosboard did not create it.") from None
        finally:
            scratch.unlink(missing_ok=True)
        self._sync()

    def make_primary(self) -> None:
        """Removes standby.signal if `make_standby` wrote it, so that the server starts as a primary."""
        with contextlib.suppress(FileNotFoundError):
            if self.signal.read_text() == self._mark:
                self.signal.unlink()
        self._sync()

    def end(self) -> None:
        """Deletes the stage files, and clears chaosboard's mark from standby.signal, which stays."""
        with contextlib.suppress(FileNotFoundError):
            if self.signal.read_text() == self._mark:
                os.truncate(self.signal, 0)
        for name in (*STAGES, "signal"):
            self._stage(name).unlink(missing_ok=True)
        self._sync()

    def _write(self, path: Path, text: str) -> None:
        """Creates a file that belongs to the owner of its directory, as the server needs it."""
        path.unlink(missing_ok=True)
        owner = os.stat(self.data)
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        try:
            if os.geteuid() != owner.st_uid:
                os.fchown(descriptor, owner.st_uid, owner.st_gid)
            os.write(descriptor, text.encode())
            os.fsync(descriptor)
        finally:
            os.close(descriptor)

    def _sync(self) -> None:
        descriptor = os.open(self.data, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)


def read_shutdown_position(pg_controldata: str, data: Path) -> str:
    """Returns the WAL position of the server's shutdown. Raises EngineError if that was not clean."""
    environ = {**os.environ, "LC_ALL": "C"}
    try:
        done = subprocess.run([pg_controldata, "-D", str(data)], capture_output=True, text=True, env=environ)
    except OSError as error:
        raise EngineError(f"{pg_controldata} cannot be run: {error.strerror}.") from None
    report = dict(line.split(":", 1) for line in done.stdout.splitlines() if ":" in line)
    state = report.get("Database cluster state", "").strip()
    if state != "shut down":
        raise EngineError(f"The server of {data} did not shut down cleanly: its state is {state!r}.")
    return report["Latest checkpoint location"].strip()
