"""What other processes see of this one on Linux: its command line and the name of its part."""

import os
from collections.abc import Sequence
from pathlib import Path

from engine.state import PART

ROOM = " " * 1000  # a process that will change its label starts with this after its arguments and its part
FIELDS = slice(45, 49)  # of /proc/PID/stat after the name: arg_start, arg_end, env_start, env_end


def change(argv: Sequence[str], part: str) -> None:
    """Changes the command line and the part that /proc shows for this process. Raises OSError if that has no effect.

    The kernel reads both from the memory in which the process got them, which `os.environ` does not change.
    """
    os.environ[PART] = part
    for name, value in os.environb.items():
        os.putenv(name, value)  # makes a copy: the C library points into that memory too
    own = Path("/proc/self")
    mark = os.fsencode(f"{PART}=")
    others = [
        entry for entry in (own / "environ").read_bytes().split(b"\0") if entry and not entry.startswith(mark)
    ]
    arg_start, arg_end, env_start, env_end = map(
        int, (own / "stat").read_bytes().rpartition(b")")[2].split()[FIELDS]
    )
    _overwrite(arg_start, arg_end, [os.fsencode(word) for word in argv])
    _overwrite(env_start, env_end, [*others, mark + os.fsencode(part)])
    if mark + os.fsencode(part) not in (own / "environ").read_bytes().split(b"\0"):
        raise OSError("Can't change the label of a process: the kernel shows the old one.")


def _overwrite(start: int, end: int, words: Sequence[bytes]) -> None:
    text = b"\0".join(words)
    if len(text) >= end - start:
        raise OSError("Can't change the label of a process: the new one is too long.")
    with open("/proc/self/mem", "r+b", buffering=0) as memory:
        memory.seek(start)
        memory.write(text.ljust(end - start, b"\0"))
