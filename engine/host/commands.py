"""Commands of the user, such as smoke tests. Each runs in a process group of its own, which ends with chaosboard."""

import contextlib
import os
import re
import shlex
import shutil
import signal
import subprocess
import threading
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from engine import credentials, state
from engine.errors import Refused
from engine.formats.text import printable
from engine.host.restarting.code_variables import runs_code
from engine.parameters import param
from engine.secrets import Masker, reveal_arguments, seal_arguments, secrets_of_arguments
from engine.target import Node
from engine.target.connection import sealed

INHERITED = (  # variables that a started command gets of this process's, as systemd gives them to its services
    "HOME",
    "LANG",
    "LC_ALL",
    "LOGNAME",
    "PATH",
    "SHELL",
    "TMPDIR",
    "TZ",
    "USER",
    "XDG_RUNTIME_DIR",
)
# Leads the process group, and kills it when its input closes: also after `kill -9` of the process that started it.
GUARD = ("/bin/sh", "-c", "trap '' HUP INT TERM; read -r line; kill -s KILL 0")
MAX_OUTPUT = 16_384  # bytes that are kept of the end of the output
READ_TIMEOUT = 1.0  # seconds for the rest of the output; a process that left the group may keep the pipe open
HIDDEN = "[secret]"
_VARIABLE = re.compile(r"[A-Za-z_]\w*", re.ASCII)
_TERMINAL_CODE = re.compile(r"\x1b\[[\d;?]*[A-Za-z]")


@dataclass(frozen=True)
class CommandLine:
    """The parameters of a command."""

    command: list[str] = param(
        privilege="program", help="Program and arguments. They are not run through a shell."
    )
    cwd: str = param("", help="Working directory of the command. Default: chaosboard's working directory.")
    env: dict[str, str] = param({}, help="Extra environment variables, for example {TOKEN: env:SHOP_TOKEN}.")

    def __post_init__(self) -> None:
        if not self.command or not self.command[0]:
            raise ValueError("command: Enter a program with its arguments.")
        if any("\0" in str(text) for text in (*self.command, self.cwd, *self.env.values())):
            raise ValueError("command: Remove the null character.")
        for name in self.env:
            if not _VARIABLE.fullmatch(name):
                raise ValueError(f"env: Can't set {name!r}. Use letters, digits and _.")
            if runs_code(name):
                raise ValueError(
                    f"env: Can't set {name}: it can run other code. Set the variable in a script, and run that script instead."
                )
        object.__setattr__(self, "command", seal_arguments(self.command))
        object.__setattr__(self, "env", sealed(self.env))

    @property
    def program(self) -> str:
        """Returns the program's name for display. Arguments are left out, since they may hold secrets."""
        return shlex.quote(Path(self.command[0]).name)

    def why_not_start(self) -> str:
        if self.cwd and not Path(self.cwd).is_dir():
            return f"Can't run {self.program}: there is no directory {self.cwd}."
        name = self.command[0]
        if not shutil.which(os.path.join(self.cwd, name) if os.sep in name else name):
            return f"Can't run {name}: no such program on this host. Install it, or enter its full path."
        return ""

    def start(self, variables: Mapping[str, str], output: IO[bytes] | None = None) -> "Running":
        """Starts the command with these extra variables. If `output` is a file, `lines` has only the errors. Raises
        Refused.
        """
        if why := self.why_not_start():
            raise Refused(why)
        own = {name: credentials.reveal(value) for name, value in self.env.items()}
        inherited = {name: os.environ[name] for name in INHERITED if name in os.environ}
        environ = {**inherited, **variables, **own, state.OWNER: str(state.root())}
        secrets = [value for name, value in own.items() if value and value != self.env[name]]
        secrets += secrets_of_arguments(self.command)
        try:
            return Running(reveal_arguments(self.command), self.cwd, environ, secrets, output)
        except OSError as error:
            raise Refused(f"Can't run {self.program}: {error.strerror}.") from None


def variables_of(node: Node) -> dict[str, str]:
    """Returns the environment variables that tell a command which node it is for."""
    return {"CHAOSBOARD_NODE": node.name, "CHAOSBOARD_ADDRESS": node.address}


def _reset_sigint() -> None:
    """Restores the default action of SIGINT, which a command would inherit as ignored if chaosboard is a background job."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)


class Running:
    """A command that was started. `close` must follow."""

    def __init__(
        self,
        argv: list[str],
        cwd: str,
        environ: Mapping[str, str],
        secrets: list[str],
        output: IO[bytes] | None = None,
    ) -> None:
        self._secrets = secrets
        self._tail = b""
        self._has_waited_for_output = False
        self._guard = subprocess.Popen(
            GUARD,
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            env={},
            process_group=0,
        )
        try:
            self._process = subprocess.Popen(
                argv,
                stdin=subprocess.DEVNULL,
                stdout=output or subprocess.PIPE,
                stderr=subprocess.PIPE if output else subprocess.STDOUT,
                cwd=cwd or None,
                env=environ,
                process_group=self._guard.pid,
                preexec_fn=_reset_sigint if signal.getsignal(signal.SIGINT) == signal.SIG_IGN else None,
            )
        except OSError:
            self._guard.communicate()
            raise
        if os.getpriority(os.PRIO_PROCESS, 0) < 0:  # the prober's priority would starve the service
            with contextlib.suppress(OSError):
                os.setpriority(os.PRIO_PGRP, self._guard.pid, 0)
        self._reader = threading.Thread(target=self._collect_output, name="command", daemon=True)
        self._reader.start()

    def _collect_output(self) -> None:
        pipe = self._process.stdout or self._process.stderr
        assert pipe
        with pipe:
            while chunk := os.read(pipe.fileno(), 65536):
                self._tail = (self._tail + chunk)[-MAX_OUTPUT:]

    def status(self, wait: float = 0.0) -> int | None:
        """Returns the exit status or the negative signal, or None if the command still runs after `wait` seconds."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            return self._process.wait(wait)
        return None

    def send(self, number: signal.Signals) -> None:
        """Sends a signal to the command's whole process group."""
        if self._guard.returncode is None:  # until the guard is reaped, no other group has its number
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.killpg(self._guard.pid, number)

    def close(self) -> None:
        """Kills the command's remaining processes, and waits for the rest of its output."""
        self.send(signal.SIGKILL)
        self._process.kill()  # it may have left the group
        if self._guard.returncode is None:
            self._guard.communicate()
        self._process.wait()
        self._reader.join(READ_TIMEOUT)
        self._has_waited_for_output = True

    def lines(self) -> list[str]:
        """Returns the last lines of the command's output as a terminal would show them, without secrets."""
        if self._process.returncode is not None and not self._has_waited_for_output:
            self._reader.join(READ_TIMEOUT)  # its last lines may still be in the pipe
            self._has_waited_for_output = True
        tail = self._tail
        text = tail.decode(errors="replace")
        for secret in self._secrets:
            text = text.replace(secret, HIDDEN)
        lines = Masker(self._secrets)(_TERMINAL_CODE.sub("", text)).strip("\r\n").split("\n")
        if len(tail) == MAX_OUTPUT:  # the first line is cut, perhaps in the middle of a secret
            del lines[0]
        return [printable(line.rstrip().rpartition("\r")[2]) for line in lines]


def describe_exit(status: int) -> str:
    """Returns a text such as `exit status 99`, or `signal 9` for a negative status."""
    return f"exit status {status}" if status >= 0 else f"signal {-status}"
