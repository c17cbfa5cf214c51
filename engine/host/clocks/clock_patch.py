"""A wrong wall clock for a process that runs already, whatever it is written in.

The kernel gives each process a page with the functions that tell the time, the vDSO. Here their first instruction
is replaced, in the memory of this one process, with a jump to code that adds an offset. The end of the fault stands
beside that code: the clock is right again from then on, even if nothing is left to undo the change. Processes that
this one forks have the same clock; programs that it starts have the right one.
"""

import platform
import struct
import time
from typing import NamedTuple

from engine.errors import EngineError, Refused
from engine.host import processes
from engine.host.clocks import elf
from engine.host.processes import Identity
from engine.host.ptrace import traced

TRIES = 100  # to find all threads of a process outside of these functions
# Two numbers, the end in epoch seconds and the offset, and three functions for x86-64 that ask the kernel by a system
# call and add the offset before the end: clock_gettime (only of the wall clock), gettimeofday and time.
_HEAD = struct.Struct("<qq")
_CODE = bytes.fromhex(
    "b8e40000000f0585c0751f85ff740583ff057516488b0e483b0dd2ffffff7d0a48030dd1ffffff48890ec30f1f440000"
    "b8600000000f0585c0751b4885ff7416488b0f483b0da6ffffff7d0a48030da5ffffff48890fc390"
    "b8c90000000f05483b058affffff7d0748030589ffffff4885ff7403488907c3"
)
_ENTRIES = {"__vdso_clock_gettime": 0x10, "__vdso_gettimeofday": 0x40, "__vdso_time": 0x68}
_JUMP = struct.Struct("<Bi")


class _Page(NamedTuple):
    start: int
    content: bytes


def refuse_unpatchable(process: Identity) -> None:
    """Raises Refused or EngineError where the clock of the process can't be changed."""
    if platform.machine() != "x86_64":
        raise Refused(
            f"The clock of a running process can't be changed on {platform.machine()}, only on x86-64."
        )
    own = _read_vdso("self")
    _find_free_offset(own.content)
    if _read_vdso(process["pid"]).content[:4096] != own.content[:4096] and not is_changed(process):
        raise Refused(
            f"{processes.short(process['pid'])} uses unsupported clock functions. It may be a 32-bit program."
        )


def change(process: Identity, offset: int, until: float) -> None:
    """Shifts the process's clock by `offset` seconds until the epoch time `until`, replacing an earlier shift."""
    own = _read_vdso("self").content
    at = _find_free_offset(own)
    names = elf.symbols(own)
    changes = {at: _HEAD.pack(int(until), offset) + _CODE}
    for name, entry in _ENTRIES.items():
        if name in names:
            changes[names[name]] = _JUMP.pack(0xE9, at + entry - names[name] - _JUMP.size)
    _write_vdso(process, changes)


def restore(process: Identity) -> None:
    """Puts the original clock functions back into the process. Idempotent."""
    if processes.status(process) != "gone" and is_changed(process):
        _write_vdso(process, {0: _read_vdso("self").content})


def is_changed(process: Identity) -> bool:
    try:
        page = _read_vdso(process["pid"]).content
    except EngineError:
        return False  # it has ended
    return _CODE in page


def offset_of(process: Identity) -> int | None:
    """Returns the seconds that the process now adds to the time, or None if it is not patched."""
    page = _read_vdso(process["pid"]).content
    if (at := page.find(_CODE)) < 0:
        return None
    until, offset = _HEAD.unpack_from(page, at - _HEAD.size)
    return int(offset) if time.time() < until else 0


def _find_free_offset(content: bytes) -> int:
    """Returns the offset after the page's last used byte, where the patch fits. Raises Refused."""
    at = -(-len(content.rstrip(b"\0")) // 16) * 16 + 16
    if at + _HEAD.size + len(_CODE) > len(content):
        raise Refused("The clock functions of this kernel can't be patched.")
    return at


def _write_vdso(process: Identity, changes: dict[int, bytes]) -> None:
    """Writes bytes into the process's vDSO page, by offset, while no thread executes that page."""
    pid = process["pid"]
    for _ in range(TRIES):
        page = _read_vdso(pid)
        with traced.pause_threads(pid) as instructions:
            if any(page.start <= at < page.start + len(page.content) for at in instructions):
                continue
            try:
                with open(f"/proc/{pid}/mem", "r+b", buffering=0) as memory:
                    for at, data in changes.items():
                        memory.seek(page.start + at)
                        memory.write(data)
            except OSError as error:
                raise EngineError(f"The memory of pid {pid} can't be written: {error.strerror}.") from None
            return
    raise EngineError(f"pid {pid} reads the time constantly, so its clock can't be changed.", "Try again.")


def _read_vdso(pid: int | str) -> _Page:
    try:
        with open(f"/proc/{pid}/maps") as maps:
            line = next((line for line in maps if line.endswith("[vdso]\n")), None)
        if line is None:
            raise Refused(f"pid {pid} does not use the kernel's clock functions (vDSO).")
        start, end = (int(text, 16) for text in line.split()[0].split("-"))
        with open(f"/proc/{pid}/mem", "rb", buffering=0) as memory:
            memory.seek(start)
            return _Page(start, memory.read(end - start))
    except OSError as error:
        raise EngineError(f"The memory of pid {pid} can't be read: {error.strerror}.") from None
