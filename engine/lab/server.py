"""One server of a lab system: a process with a pid file, a log and the address where it listens."""

import subprocess
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

import psutil

from engine.host import marked
from engine.lab.links import Door
from engine.lab.places import Place

LAB = "CHAOSBOARD_LAB"  # the variable that holds the system's directory in the environment of its servers

_DUMPED = "Crash dump is being written"  # Erlang prints it after the cause


@dataclass(frozen=True)
class Server:
    """`group` names the part of the system that it belongs to; "" is the one that clients use.

    `argv` is run in `place`; what it says goes to `log_file`, or beside it where it keeps a log itself.
    Where `address` is that of a link proxy, it listens on `behind`; its peers come through `doors`, if they are
    any. `companions` are pid files of other servers that share the node with it.
    `own_pid_file` is one that the program writes; it knows of a start that was not ours.
    A worker's `address` is "". Without `has_driver`, it stands for a third party's service.
    """

    name: str
    address: str
    directory: Path
    place: Place
    argv: tuple[str, ...]
    environ: Mapping[str, str] = field(default_factory=dict)
    group: str = ""
    own_pid_file: Path | None = None
    behind: str = ""
    doors: tuple[Door, ...] = ()
    companions: tuple[Path, ...] = ()
    has_driver: bool = True

    @property
    def host(self) -> str:
        return self.address.rpartition(":")[0]

    @property
    def port(self) -> int:
        return int(self.address.rpartition(":")[2] or 0)

    @property
    def pid_file(self) -> Path:
        return self.directory / f"{self.name}.pid"

    @property
    def log_file(self) -> Path:
        return self.directory / f"{self.name}.log"

    @property
    def data(self) -> Path:
        return self.directory / f"{self.name}.data"

    @property
    def pid(self) -> int | None:
        """Returns the pid of the server's running process, or else of its last one, or None."""
        known = [pid for file in (self.own_pid_file, self.pid_file) if file and (pid := _read_pid_file(file))]
        return next(filter(_is_alive, known), known[-1] if known else None)

    @property
    def running(self) -> bool:
        return _is_alive(self.pid)

    def start(self, state: Path) -> subprocess.Popen[bytes]:
        process = marked.launch(
            self.place.command(self.argv),
            state=state,
            log=self.log_file.with_suffix(".out"),
            cwd=self.directory,
            extra={LAB: str(self.directory), **self.environ},
        )
        self.pid_file.write_text(f"{process.pid}\n")
        return process

    def last_line(self) -> str:
        """Returns the last line of the server's output, or else of its log. Early errors are only in the output."""
        for path in (self.log_file.with_suffix(".out"), self.log_file):
            with suppress(OSError):
                lines = [line for line in path.read_text(errors="replace").splitlines() if line.strip()]
                if messages := [line for line in lines if not line.startswith(_DUMPED)]:
                    return messages[-1][:300]
        return "it left no message"


def _read_pid_file(file: Path) -> int | None:
    with suppress(OSError, ValueError, IndexError):
        return int(file.read_text().split()[0])
    return None


def _is_alive(pid: int | None) -> bool:
    """Returns whether the process runs. A pid may be negative: PostgreSQL writes one in single-user mode, as during
    initdb.
    """
    with suppress(psutil.Error):
        return pid is not None and pid > 0 and marked.is_alive(psutil.Process(pid))
    return False
