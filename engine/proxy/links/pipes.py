"""A pool of pipes for splicing."""

import contextlib
import fcntl
import os

from engine.proxy import file_limit

SIZE = 1 << 20  # bytes; the most that Linux allows without privileges
MAX_IDLE = 32  # pipes


class Pipe:
    """A kernel pipe. `held` is the number of bytes in it."""

    __slots__ = ("held", "inlet", "outlet")

    def __init__(self) -> None:
        self.outlet, self.inlet = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        self.held = 0
        with contextlib.suppress(OSError):  # a user with many pipes has to do with 64 KiB
            fcntl.fcntl(self.inlet, fcntl.F_SETPIPE_SZ, SIZE)

    def drain(self) -> bytes:
        """Takes the bytes out of the pipe."""
        data = b""
        while len(data) < self.held:
            data += os.read(self.outlet, self.held - len(data))
        self.held = 0
        return data

    def close(self) -> None:
        file_limit.give_back(2)
        os.close(self.outlet)
        os.close(self.inlet)


_idle: list[Pipe] = []


def take() -> Pipe | None:
    """Returns a pipe from the pool, or None if no more files can be opened: the flow then copies its bytes."""
    if _idle:
        return _idle.pop()
    if not file_limit.take(2):
        return None
    try:
        return Pipe()
    except OSError:
        file_limit.give_back(2)
        return None


def give_back(pipe: Pipe) -> None:
    if pipe.held or len(_idle) >= MAX_IDLE:
        pipe.close()
    else:
        _idle.append(pipe)
