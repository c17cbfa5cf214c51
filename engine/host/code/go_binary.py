"""What the executable of a Go program tells. Its frames have the paths of the machine that built it."""

import mmap
import os
import re
from dataclasses import dataclass, field
from functools import lru_cache

from engine.formats.stack_traces import go

_BUILD_NOTE = b"\x04\0\0\0Go\0\0"  # type and owner of the ELF note with Go's build id


@dataclass(frozen=True)
class _Executable:
    """A cache key that is equal for all processes that run the same file, such as the nodes of a cluster."""

    device: int
    inode: int
    changed_at: int
    pid: int = field(compare=False)


def is_go(pid: int) -> bool:
    with open(f"/proc/{pid}/exe", "rb") as program:
        return _BUILD_NOTE in program.read(2**16)


def source_files(pid: int) -> tuple[str, ...]:
    """Returns a Go program's own source files, without libraries. Any other program has none."""
    if not is_go(pid):
        return ()
    file = os.stat(f"/proc/{pid}/exe")
    return _read_source_files(_Executable(file.st_dev, file.st_ino, file.st_ctime_ns, pid))


@lru_cache(maxsize=64)
def _read_source_files(executable: _Executable) -> tuple[str, ...]:
    """Finds the program's own source files in its executable. The runtime's table has each name between two zero bytes,
    also in a stripped executable.
    """
    with (
        open(f"/proc/{executable.pid}/exe", "rb") as program,
        mmap.mmap(program.fileno(), 0, prot=mmap.PROT_READ) as data,
    ):
        ends = [found.end() - 1 for found in re.finditer(rb"\.go\0", data)]
        names = {os.fsdecode(data[data.rfind(b"\0", 0, end) + 1 : end]) for end in ends}
    standard = tuple(
        name.removesuffix("runtime/proc.go") for name in names if name.endswith("/runtime/proc.go")
    )
    own = (name for name in names if not name.startswith(standard) and not go.is_library(name))
    return tuple(sorted(filter(str.isprintable, own)))
