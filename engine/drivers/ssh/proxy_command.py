"""Runs a ProxyCommand as ssh does. asyncssh would use no shell, and take the command's errors for the server's data."""

import getopt
import os
import shlex
import signal
import socket
import subprocess
import tempfile
from contextlib import suppress

from engine.drivers.ssh.place import Place, place_at

PLAIN_OPTIONS = "46AaCqTvxe:i:l:p:W:"  # of ssh; with others, its login may differ from chaosboard's


class ProxyCommand:
    """The process talks to `socket`. asyncssh closes this object together with the connection."""

    def __init__(self, command: str) -> None:
        self.command = command
        self.socket, theirs = socket.socketpair()
        self._errors = tempfile.TemporaryFile()  # noqa: SIM115
        with theirs:
            self._process = subprocess.Popen(
                ["/bin/sh", "-c", command],
                stdin=theirs.fileno(),
                stdout=theirs.fileno(),
                stderr=self._errors,
                start_new_session=True,
            )

    def last_error(self) -> str:
        self._errors.seek(0)
        return self._errors.read().decode(errors="replace").strip().rpartition("\n")[2]

    def jump_host(self) -> Place | None:
        """Returns the host of a plain command such as `ssh -W db1:22 bastion`."""
        with suppress(ValueError, getopt.GetoptError):
            program, *words = shlex.split(self.command)
            pairs, (destination, *_) = getopt.gnu_getopt(words, PLAIN_OPTIONS)
            options = dict(pairs)
            if os.path.basename(program) == "ssh":
                destination += f":{options['-p']}" if "-p" in options else ""
                return place_at(destination, options.get("-l", ""), key=options.get("-i", ""), is_jump=True)
        return None

    def close(self) -> None:
        with suppress(OSError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()
        self._errors.close()
        self.socket.close()

    async def wait_closed(self) -> None:
        """Does nothing, since `close` has already waited for the process."""
