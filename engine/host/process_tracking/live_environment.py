"""The variables that a process has now. /proc/PID/environ has only those with which it started."""

import os
import re
import struct
from collections.abc import Collection
from functools import cache
from pathlib import Path

from engine.host.clocks import elf

MAX_VARIABLES = 2000
MAX_ENTRY = 1000  # bytes that are read of each
_LIBC = re.compile(r"^(\w+)-\w+ \S+ 0+ \S+ \d+ +(/.*/(?:libc[.-][^/]*|ld-musl[^/]*))$", re.MULTILINE)


def read(pid: int, names: Collection[str]) -> dict[str, str]:
    """Reads the variables `names` from the memory of a running process. It finds none in a static program, or without the
    right to read the memory.
    """
    try:
        libc = _LIBC.search(Path(f"/proc/{pid}/maps").read_text(errors="replace"))
        if not libc or (slot := _environ_slot(libc[2])) is None:
            return {}
        with open(f"/proc/{pid}/mem", "rb", buffering=0) as memory:
            entries = _read_environ_entries(memory.fileno(), int(libc[1], 16) + slot)
    except (OSError, OverflowError, ValueError, struct.error):
        return {}
    pairs = (entry.decode(errors="replace").partition("=") for entry in entries)
    return {name: value for name, _, value in pairs if name in names}


@cache
def _environ_slot(library: str) -> int | None:
    return elf.find_variable_slot(Path(library).read_bytes(), ("__environ", "_environ", "environ"))


def _read_environ_entries(memory: int, slot: int) -> list[bytes]:
    def pointer(address: int) -> int:
        return int(struct.unpack("<Q", os.pread(memory, 8, address))[0])

    array, entries = pointer(pointer(slot)), list[bytes]()
    while len(entries) < MAX_VARIABLES and (entry := pointer(array + 8 * len(entries))):
        entries.append(os.pread(memory, MAX_ENTRY, entry).partition(b"\0")[0])
    return entries
