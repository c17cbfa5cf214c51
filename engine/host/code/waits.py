"""Asks the preloads of `exec` where the calls of a process wait.

Each `exec` has a folder, which its relay holds open. A run writes a token into the file `question` there. Each process
answers once, in `answers/TOKEN-PID`. An answer has a block for each stack: a line with the ids of the threads, tasks or
promises, and maybe the kernel's id of a thread, and then the frames, innermost first.

Node.js notes stacks only while `question` is younger than 10 s. Ruby looks at it only at a signal.
"""

import os
import re
import stat
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from engine.host import processes, under_exec
from engine.host.process_tracking import descriptors

VARIABLE, PREFIX, QUESTION, ANSWERS = "CHAOSBOARD_WAITS", "chaosboard-waits-", "question", "answers"
SIGNAL = 61  # a real-time signal, since Ruby's servers have a use for nearly all others
TIMEOUT = 1.2  # seconds for all processes of a node together
MAX_ANSWER = 8 * 2**20  # bytes
_HEADING = re.compile(r"([\d,]+)(?: (\d{1,10}))?")


class Block(NamedTuple):
    ids: list[str]
    task: int
    frames: tuple[str, ...]


class Preloads:
    """Asks the preloads in the processes below one relay for their stacks. The folder is open only during a call."""

    def __init__(self, link: str) -> None:
        self._link, self._token, self._deadline = link, "", 0.0

    @classmethod
    def of(cls, pid: int) -> "Preloads | None":
        """Returns the preloads of the process's relay, or None if it is not under `exec` or has no preloads."""
        with suppress(OSError):
            if relay := under_exec.relay_of(pid):
                for link in Path(f"/proc/{relay}/fd").iterdir():
                    is_named = os.path.basename(processes.link(str(link))).startswith(PREFIX)
                    if is_named and link.stat().st_uid == link.lstat().st_uid:
                        return cls(str(link))
        return None

    def renew(self) -> None:
        """Makes Node.js keep recording stacks for the next 10 s. Raises OSError."""
        with self._open_folder() as folder:
            try:
                os.utime(QUESTION, dir_fd=folder, follow_symlinks=False)
            except FileNotFoundError:
                self._write_question(folder, "")

    def ask(self) -> None:
        """Writes a new question, which each process answers with its stacks. Raises OSError."""
        self._clear_answers()
        self._token, self._deadline = os.urandom(12).hex(), 0.0
        with self._open_folder() as folder:
            self._write_question(folder, self._token)

    def answer(self, pid: int, *, needs_signal: bool = False) -> list[Block] | None:
        """Waits for the stacks of one process, and returns None if it does not answer. Raises OSError."""
        if needs_signal and not _signal_if_caught(pid):
            return None
        fields = _read_proc_status(pid)
        self._deadline = self._deadline or time.monotonic() + TIMEOUT
        with self._open_folder(ANSWERS) as folder:
            name, last = f"{self._token}-{fields['NSpid'][-1]}", max(self._deadline, time.monotonic() + 0.2)
            while not os.access(name, os.F_OK, dir_fd=folder):
                if time.monotonic() > last:
                    return None
                time.sleep(0.02)  # the process does not announce its file
            with open(os.open(name, os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=folder), "rb") as file:
                status = os.fstat(file.fileno())
                if not stat.S_ISREG(status.st_mode) or str(status.st_uid) not in fields["Uid"]:
                    return None
                text = file.read(MAX_ANSWER).decode(errors="replace")
            os.unlink(name, dir_fd=folder)
        blocks = (block.split("\n") for block in text.split("\n\n"))
        return [
            Block(heading[1].split(","), int(heading[2] or 0), tuple(frames))
            for first, *frames in blocks
            if (heading := _HEADING.fullmatch(first))
        ]

    def close(self) -> None:
        with suppress(OSError), self._open_folder() as folder:
            os.unlink(QUESTION, dir_fd=folder)
            self._clear_answers()

    def _clear_answers(self) -> None:
        with self._open_folder(ANSWERS) as folder:
            for name in os.listdir(folder):
                with suppress(OSError):
                    os.unlink(name, dir_fd=folder)

    @contextmanager
    def _open_folder(self, name: str = ".") -> Iterator[int]:
        """Opens the relay's folder, or one in it. It follows no link there, since the folder may be another user's."""
        if not os.path.basename(os.readlink(self._link)).startswith(PREFIX):
            raise FileNotFoundError(self._link)  # another process has the relay's pid by now
        descriptor = os.open(f"{self._link}/{name}", os.O_DIRECTORY | os.O_NOFOLLOW)
        try:
            yield descriptor
        finally:
            os.close(descriptor)

    @staticmethod
    def _write_question(folder: int, token: str) -> None:
        name = os.urandom(8).hex()
        with open(os.open(name, os.O_WRONLY | os.O_CREAT | os.O_EXCL, dir_fd=folder), "w") as file:
            os.fchmod(file.fileno(), 0o644)
            file.write(token)
        os.rename(name, QUESTION, src_dir_fd=folder, dst_dir_fd=folder)


def _read_proc_status(pid: int) -> dict[str, list[str]]:
    lines = Path(f"/proc/{pid}/status").read_text("utf-8", "replace").splitlines()
    return {name: value.split() for name, _, value in (line.partition(":") for line in lines)}


def _signal_if_caught(pid: int) -> bool:
    """Sends SIGNAL and returns True if the process catches it. Any other process would die of it."""
    with ExitStack() as opened:
        process = descriptors.of_process(pid)
        opened.callback(os.close, process)
        if is_caught := bool(int(_read_proc_status(pid)["SigCgt"][0], 16) >> (SIGNAL - 1) & 1):
            descriptors.send_signal(process, SIGNAL)
    return is_caught
