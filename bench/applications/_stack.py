"""An application and its servers, in a folder and a network namespace of their own. It has only loopback."""

import os
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import threading
from contextlib import suppress
from pathlib import Path

import psutil

from bench.recall._build import SetupError
from engine import ROOT
from engine.host.network import networks
from tests.support.harness.deadline import until

WEB_USER = "www-data"
START_LIMIT = 180  # seconds


class Stack:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.env = {"PATH": f"{os.defpath}:/usr/sbin:/usr/local/bin", "LANG": "C.UTF-8", "HOME": str(folder)}
        folder.chmod(0o755)
        self._holder = subprocess.Popen(["unshare", "--net", "sleep", "infinity"], start_new_session=True)
        until(lambda: self._holder.poll() is not None or networks.is_in_other_network(self._holder.pid))
        if self._holder.returncode is not None:
            raise SetupError("Can't create a network namespace. Run the bench as root.")
        self.namespace = f"/proc/{self._holder.pid}/ns/net"
        self.run("ip link set lo up")

    def directory(self, name: str, user: str = WEB_USER) -> Path:
        path = self.folder / name
        path.mkdir()
        shutil.chown(path, user, user)
        return path

    def write(self, name: str, text: str) -> Path:
        path = self.folder / name
        path.write_text(text)
        return path

    def run(self, line: str, user: str | None = None, stdin: str = "", cwd: Path | None = None) -> str:
        """Runs a command line to its end, without a shell, and returns its output."""
        done = subprocess.run(
            self.command(shlex.split(line), user),
            cwd=cwd or self.folder,
            env=self.env,
            input=stdin,
            capture_output=True,
            text=True,
        )
        if done.returncode:
            raise SetupError(f"`{line[:80]}` failed: {(done.stdout + done.stderr)[-1000:]}")
        return done.stdout

    def start(
        self, name: str, line: str, at: int | Path | None, user: str | None = None, cwd: Path | None = None
    ) -> None:
        """Starts a server, and waits until it listens `at` a port or a Unix socket."""
        log = self.folder / f"{name}.log"
        with log.open("a") as output:
            if user:
                shutil.chown(log, user)
            process = subprocess.Popen(
                self.command(shlex.split(line), user),
                cwd=cwd or self.folder,
                env=self.env,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )
        # PostgreSQL does not start again while its killed process is a zombie.
        threading.Thread(target=process.wait, daemon=True).start()
        if at is None:
            return
        with suppress(AssertionError):
            until(lambda: process.returncode is not None or self._listens(at), START_LIMIT)
        if not self._listens(at):
            raise SetupError(f"{name} did not start: {log.read_text()[-1000:]}")

    def under_exec(self, line: str) -> str:
        """Returns the command line for `chaosboard exec`, which gives the stacks of Node.js and Ruby."""
        return f"env PYTHONPATH={ROOT} CHAOSBOARD_STATE={self.folder}/state {sys.executable} -m engine exec -- {line}"

    def command(self, argv: list[str], user: str | None = None) -> list[str]:
        as_user = ["setpriv", f"--reuid={user}", f"--regid={user}", "--init-groups"] if user else []
        return ["nsenter", f"--net={self.namespace}", "--", *as_user, *argv]

    def close(self) -> None:
        """Ends all processes in the namespace, since a restarted node has a new pid and parent."""
        namespace = networks.namespace_inode(self._holder.pid)
        number = signal.SIGTERM  # lets PostgreSQL remove its shared memory
        while left := [process for process in psutil.process_iter() if _runs_in(process, namespace)]:
            for process in left:
                with suppress(psutil.NoSuchProcess):
                    process.send_signal(number)
            psutil.wait_procs(left, timeout=5)
            number = signal.SIGKILL

    def _listens(self, at: int | Path) -> bool:
        def connect() -> bool:
            with socket.socket(socket.AF_INET if isinstance(at, int) else socket.AF_UNIX) as client:
                return client.connect_ex(("127.0.0.1", at) if isinstance(at, int) else str(at)) == 0

        return networks.inside(self.namespace, connect)


def _runs_in(process: psutil.Process, namespace: int) -> bool:
    try:
        return os.stat(f"/proc/{process.pid}/ns/net").st_ino == namespace
    except OSError:
        return False
