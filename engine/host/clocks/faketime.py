"""The clock of one process, changed by libfaketime: a library that is loaded before libc and reads a file.

The file holds one line, such as `+3600` or `-5 x1.5`; a process with the library reads it whenever it asks for the
time. A process that was started with FAKETIME_TIMESTAMP_FILE by its owner is *prepared*: its
clock is moved by changing that file. Any other is started again with a copy of the library, which
carries the mark of the fault in its name and so is seen in `/proc/PID/maps`.
"""

import contextlib
import importlib.util
import os
import shutil
import sys
from pathlib import Path

import psutil

from engine import state
from engine.errors import EngineError, Refused
from engine.host.clocks import elf
from engine.host.processes import describe
from engine.host.restarting import wrapping
from engine.target.capabilities import Captured

FILE = "FAKETIME_TIMESTAMP_FILE"
NO_OFFSET = "+0"
# Variables of libfaketime that would override the file
_OTHER_VARIABLES = (
    "FAKETIME",
    "FAKETIME_SHARED",
    "FAKETIME_FMT",
    "FAKETIME_CACHE_DURATION",
    "FAKETIME_XRESET",
)
# Files in /dev/shm that a killed process leaves behind, by its pid
_SHARED_MEMORY = ("faketime_shm_{}", "sem.faketime_sem_{}")


def format_setting(offset: float, rate: float) -> str:
    """Returns libfaketime's line for a clock that is `offset` seconds off and runs at `rate`."""
    return f"{offset:+.9f}".rstrip("0").rstrip(".") + ("" if rate == 1 else f" x{rate:g}")


def offset_in(text: str) -> float:
    """Returns the seconds of offset in the last line of a libfaketime file."""
    return float(text.splitlines()[-1].split()[0])


# Which programs, with which library


def find_library(pid: int) -> str:
    """The path of the library for `pid`; raises Refused where there is none, or its program would ignore it."""
    if not sys.platform.startswith("linux"):
        raise Refused("The clock of a single process can only be changed on Linux.")
    program = _read_compatible_program(pid)
    libraries = _libraries(threaded=psutil.Process(pid).num_threads() > 1)
    matching = [path for path in libraries if _machine(path) == program.machine]
    if matching:
        return matching[0]
    raise Refused(
        f"libfaketime for {program.machine} is not installed, so the clock can't be changed.",
        "Install the package libfaketime from Debian or PyPI.",
    )


def _read_compatible_program(pid: int) -> elf.Program:
    """Describes the program of `pid`. Raises Refused if libfaketime would have no effect on it."""
    try:
        path = f"/proc/{pid}/exe"
        program, mode = elf.read(path), os.stat(path).st_mode
        raised = "security.capability" in os.listxattr(path)
    except OSError as error:
        raise Refused(f"The program of {describe(pid)} cannot be read: {error.strerror}.") from None
    if mode & 0o6000 or raised:
        raise Refused(
            f"{describe(pid)} runs with elevated privileges (setuid), so libfaketime can't be loaded into it."
        )
    why = "is not an ELF program" if program is None else ""
    if program and program.go:
        why = "is written in Go, which asks the kernel for the time itself"
    elif program and not program.interpreter:
        why = "is statically linked, so no library can be loaded into it"
    elif program and "musl" in program.interpreter:
        why = "is linked with musl, and libfaketime with glibc"
    elif wrapping.has_mapped_file(pid, "libjemalloc") and b"\0mallocx\0" in Path(path).read_bytes():
        why = "calls jemalloc itself, which hangs under libfaketime"  # as Redis 8; see `loaded_besides`
    if program is None or why:
        raise Refused(
            f"{describe(pid)} {why}. Its wall clock can't be changed separately from the host's.",
            "To shift its monotonic clock instead, set `clock` to monotonic.",
        )
    return program


def _libraries(threaded: bool) -> list[str]:
    """Returns the installed copies of libfaketime, Debian's before PyPI's. The thread-safe build comes first if
    `threaded`.
    """
    names = ["libfaketimeMT.so.1", "libfaketime.so.1"][:: 1 if threaded else -1]
    folders = [*Path("/usr/lib").glob("*/faketime"), *Path("/usr").glob("lib*/faketime")]
    spec = importlib.util.find_spec("libfaketime")
    if spec and spec.origin:
        folders += Path(spec.origin).parent.glob("vendor/*/src")
    return [str(folder / name) for folder in folders for name in names if (folder / name).exists()]


def _machine(path: str) -> str:
    program = elf.read(path)
    return program.machine if program else ""


# A process started again under the library


def library_copy(mark: str) -> Path:
    return folder() / f"libfaketime.{mark}.so.1"


def time_file(mark: str) -> Path:
    return folder() / f"{mark}.time"


def folder() -> Path:
    """Returns the folder for the library and the clock files, which other users can reach."""
    return state.reachable(state.root() / "clock")


def refuse_unreadable(uid: int) -> None:
    """Raises Refused if a process of the user `uid` could not load the library and the clock file."""
    folder = time_file("x").parent
    folder.mkdir(parents=True, exist_ok=True)
    if any(c in str(folder) for c in " :\n"):
        raise Refused(
            f"{folder} has a space or a colon in it, so no library can be loaded from there.",
            "Set CHAOSBOARD_STATE to another directory.",
        )
    closed = [f for f in (folder, *folder.parents) if f.stat().st_uid != uid and not f.stat().st_mode & 1]
    if uid != 0 and closed:
        raise Refused(
            f"The user {uid} of the process cannot read {closed[-1]}, which holds the clock setting.",
            "Set CHAOSBOARD_STATE to a directory that it can read.",
        )


def install_files(mark: str, library: str, text: str) -> None:
    """Copies libfaketime for the fault `mark`, and writes `text` into its clock file."""
    time_file(mark).parent.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(library, library_copy(mark))
    library_copy(mark).chmod(0o755)
    set_time(mark, text)


def set_time(mark: str, text: str) -> None:
    """Atomically replaces the clock file of the fault `mark`, which its process reads at once."""
    scratch = time_file(mark).with_suffix(".new")
    scratch.write_text(f"{text}\n")
    scratch.chmod(0o644)
    scratch.replace(time_file(mark))


def loaded_besides(pid: int, preload: str) -> str:
    """Returns the libraries that `pid` must preload besides libfaketime, including those in `preload`.

    jemalloc asks for the time before libfaketime is ready, and hangs, unless libc's allocator is loaded first.
    """
    return f"{'libc.so.6' if wrapping.has_mapped_file(pid, 'libjemalloc') else ''} {preload}".strip()


def environment_changes(mark: str, besides: str) -> dict[str, str | None]:
    """Returns the variables that make a process load libfaketime. None removes a variable."""
    loaded = f"{library_copy(mark)} {besides}".strip()
    quiet = {"FAKETIME_NO_CACHE": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1", "DONT_FAKE_MONOTONIC": "1"}
    return {**dict.fromkeys(_OTHER_VARIABLES), "LD_PRELOAD": loaded, FILE: str(time_file(mark)), **quiet}


def has_library_loaded(pid: int, mark: str) -> bool:
    return wrapping.has_mapped_file(pid, library_copy(mark).name)


def record_pids(mark: str, captured: Captured) -> None:
    """Writes down the pids of processes with the library, so that their shared memory can be removed."""
    pids = wrapping.find_affected_pids(
        wrapping.limit_to_new_processes(captured, lambda pid: has_library_loaded(pid, mark))
    )
    with contextlib.suppress(OSError), open(time_file(mark).with_suffix(".pids"), "a") as file:
        file.writelines(f"{pid}\n" for pid in pids)


def clear(mark: str) -> None:
    """Removes the files of a fault; idempotent. Call it when no process uses them any more."""
    pids = time_file(mark).with_suffix(".pids")
    if pids.exists():
        for pid in pids.read_text().split():
            _clear_shared(int(pid))
    for path in (time_file(mark).with_suffix(".new"), time_file(mark), library_copy(mark), pids):
        path.unlink(missing_ok=True)


def _clear_shared(pid: int) -> None:
    if wrapping.has_mapped_file(pid, _SHARED_MEMORY[0].format(pid)):
        return  # another process with the library has this pid by now
    for name in _SHARED_MEMORY:
        with contextlib.suppress(OSError):
            Path("/dev/shm", name.format(pid)).unlink()


def describe_leftovers(mark: str) -> list[str]:
    """Describes the processes, or else the files, that remain of the fault `mark`."""
    pids = wrapping.find_affected_pids(lambda pid: has_library_loaded(pid, mark))
    files = [path for path in (time_file(mark), library_copy(mark)) if path.exists()]
    return [f"pid {pid} has libfaketime loaded" for pid in pids] or [f"the file {path}" for path in files]


# A process that its owner has prepared


def prepared_clock_file(pid: int, environ: dict[str, str]) -> str:
    """Returns the libfaketime file that `pid` already reads, as the process sees its path, or ""."""
    path = environ.get(FILE, "")
    if not path or "FAKETIME" in environ or not wrapping.has_mapped_file(pid, "libfaketime"):
        return ""
    return os.path.join(os.readlink(f"/proc/{pid}/cwd"), path)


def path_on_host(pid: int, path: str) -> str:
    """Returns the path by which this process reaches the file that `pid` knows as `path`."""
    return f"/proc/{pid}/root{path}" if wrapping.is_in_container(pid) else path


def read_prepared(path: str) -> str | None:
    try:
        return Path(path).read_text()
    except FileNotFoundError:
        return None
    except (OSError, UnicodeDecodeError) as error:
        raise Refused(f"The clock file {path} cannot be read: {error}.") from None


def write_prepared(path: str, mark: str, text: str) -> None:
    """Writes the fault's mark and `text` into a process's own clock file, in place, so it keeps its owner."""
    _overwrite(path, f"# chaosboard {mark}\n{text}\n")


def restore_prepared(path: str, mark: str, before: str | None) -> None:
    """Restores the content of the file, unless somebody else has changed it since."""
    if mark not in (read_prepared(path) or ""):
        return
    if before is None:
        Path(path).unlink()
    else:
        _overwrite(path, before)


def _overwrite(path: str, text: str) -> None:
    try:
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT, 0o644)
        try:
            data = text.encode()
            os.write(descriptor, data)
            os.ftruncate(descriptor, len(data))
        finally:
            os.close(descriptor)
    except OSError as error:
        raise EngineError(f"The clock file {path} cannot be written: {error.strerror}.") from None
