"""What the files and processes of a PostgreSQL server on this host show, without a login."""

import contextlib
import os
from collections.abc import Iterable
from pathlib import Path
from typing import ClassVar, Self

import psutil

from engine.errors import Unreachable
from engine.host import processes
from engine.host.local_servers import LocalServer

ACCEPTING = ("ready", "standby")  # in line 8 of postmaster.pid; "standby" is one without hot_standby
STANDBY_FILES = ("standby.signal", "recovery.conf")  # the latter up to PostgreSQL 11
SETTLED = 0.5  # seconds; the WAL receiver of a standby that has diverged ends or idles sooner


class Server(LocalServer):
    kind = "postgres"
    programs = ("postgres", "postmaster")
    parents: ClassVar = {"pg_autoctl": "pg_auto_failover", "stolon-keeper": "Stolon"}

    @property
    def _control_file(self) -> Path:
        return self.data / "global" / "pg_control"

    def has_data(self) -> bool:
        return self._control_file.exists()

    def find_pid(self) -> int:
        with contextlib.suppress(OSError, ValueError, IndexError, psutil.Error):
            pid = int(self._read_lock_file()[0])  # negative in single-user mode
            if (
                pid > 0
                and psutil.Process(pid).name() in self.programs
                and self.data.samefile(f"/proc/{pid}/cwd")
            ):
                return pid
        return 0

    def accepts(self) -> bool:
        return "".join(self._read_lock_file()[7:8]).strip() in ACCEPTING

    def read_port(self) -> str:
        return "".join(self._read_lock_file()[3:4])

    def _read_lock_file(self) -> list[str]:
        try:
            return (self.data / "postmaster.pid").read_text(errors="replace").splitlines()
        except OSError:
            return []

    def is_standby(self) -> bool:
        return any(os.path.exists(self.data / name) for name in STANDBY_FILES)

    def count_senders(self, pid: int) -> int:
        return len(_find_workers(pid, "walsender"))

    def has_receiver(self, pid: int) -> bool:
        return bool(_find_workers(pid, "walreceiver"))

    def streams(self, pid: int) -> bool:
        """Returns whether the server's WAL receiver has been streaming for a moment."""
        for receiver, activity in _find_workers(pid, "walreceiver"):
            with contextlib.suppress(Unreachable):
                ticks = processes.ticks() - processes.identity(receiver.pid)["started"]
                is_settled = ticks / processes.TICKS_PER_SECOND >= SETTLED
                return is_settled and not activity.startswith(("idle", "restarting"))
        return False

    def find_relatives(self) -> list[Self]:
        own, relatives = self._read_system_identifier(), []
        for process, name in processes.each_with("name"):
            if own and name in self.programs:
                other = type(self)(Path(processes.link(f"/proc/{process.pid}/cwd") or "/"))
                if (
                    other != self
                    and other.find_pid() == process.pid
                    and other._read_system_identifier() == own
                ):
                    relatives.append(other)
        return relatives

    def _read_system_identifier(self) -> bytes:
        """Returns the cluster's system identifier, which initdb wrote at the start of pg_control."""
        try:
            with self._control_file.open("rb") as file:
                return file.read(8)
        except OSError:
            return b""

    def find_successor(self, earlier: Iterable[str] = ()) -> Self | None:
        """Returns a server of the same cluster that was promoted after this one's last write, or None."""
        with contextlib.suppress(OSError):
            last_write, own = self._control_file.stat().st_mtime, self._name_newest_history()
            others = [*self.find_relatives(), *(type(self)(Path(data)) for data in earlier)]
            for other in sorted(others, key=Server.is_standby):
                newest = other._name_newest_history()
                if newest > own and (other.data / "pg_wal" / newest).stat().st_mtime >= last_write:
                    return other
        return None

    def _name_newest_history(self) -> str:
        """Returns the name of the newest timeline history file, which the last promotion left, or ""."""
        return max((file.name for file in (self.data / "pg_wal").glob("*.history")), default="")


def _find_workers(pid: int, kind: str) -> list[tuple[psutil.Process, str]]:
    """Returns the server's processes of a kind, such as `walsender`, each with the rest of its title."""
    found = []
    with contextlib.suppress(psutil.Error):
        for child in psutil.Process(pid).children():
            with contextlib.suppress(psutil.Error):
                _, word, rest = f"{' '.join(child.cmdline())} ".partition(f": {kind} ")
                if word:
                    found.append((child, rest.strip()))
    return found
