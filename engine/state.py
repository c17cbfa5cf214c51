"""The state directory, which holds undo records, leases, the halt and the files of runs; atomic writes to it."""

import contextlib
import fcntl
import hashlib
import json
import os
import shutil
import tempfile
import time
from collections.abc import Iterable
from dataclasses import asdict, dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import IO, Any

from engine.errors import BadInput, EngineError, Problem, Refused
from engine.runtime import installation

# variables in the environment of processes that chaosboard started
OWNER = "CHAOSBOARD_OWNER"  # of all of them: the state directory
UMASK = "CHAOSBOARD_UMASK"  # of all of them: the umask of whoever started chaosboard, in octal
PART = "CHAOSBOARD_PART"  # of its own parts, which are never victims: the part's name
FAR = "far"  # the name of the part that works on an SSH host
MARK = "CHAOSBOARD_MARK"  # of processes that carry out a fault: the id of its undo record
CONTAINER = "CHAOSBOARD_CONTAINER"  # in an ephemeral container: the id of the container that faults hit

SECRETS = (  # variables of the board's own, which no process gets that is not a part of it
    "SECRET_KEY",
    "DATABASE_URL",
    "REDIS_URL",
    "EMAIL_URL",
    "CHAOSBOARD_SEAL_KEY",
    "GRAFANA_TOKEN",
    "ALERTMANAGER_URL",
    "ALERTMANAGER_TOKEN",
    "OIDC_CLIENT_SECRET",
    "OTEL_EXPORTER_OTLP_HEADERS",
    "OTEL_EXPORTER_OTLP_TRACES_HEADERS",
    "OTEL_EXPORTER_OTLP_METRICS_HEADERS",
)

_OWN = {"undo", "warden.lock", "secret_key", "supervisor.lock"}  # names that only a state directory has
HALT_SIZE = 4096  # bytes of disk space kept for the halt
RESERVE_SIZE = 16 * 2**20  # bytes of disk space kept for the end of runs: their last events and results
MAX_NAME = 200  # characters of an uploaded file's name
BOARD_LOCK = "supervisor.lock"  # in the state directory: held while a board runs


@dataclass(frozen=True)
class Halt:
    """Who stopped everything and why; `at` is an ISO 8601 time. `through` and `address` are for the audit log."""

    at: str
    by: str
    reason: str
    through: str = ""
    address: str = ""

    def __str__(self) -> str:
        return f"halted by {self.by}: {self.reason}"


def root() -> Path:
    """Returns the state directory: $CHAOSBOARD_STATE, the user's data directory if installed, or `var`."""
    default = installation.default_state if installation.INSTALLED else lambda: "var"
    return Path(os.environ.get("CHAOSBOARD_STATE") or default()).absolute()


def keep_private(root: Path) -> None:
    """Closes the state directory to other users, and all files that this process and its children will create.

    A directory that holds something, but nothing of chaosboard, stays as it is: it may be `/tmp`, given by mistake.
    """
    before = os.umask(0o077)
    os.environ.setdefault(UMASK, f"{before:o}")
    with contextlib.suppress(OSError):
        names = set(os.listdir(root))
        if root.stat().st_mode & 0o077 and (not names or names & _OWN):
            root.chmod(0o700)


def usual_umask() -> int:
    """Returns the umask that chaosboard was started with, for processes that it starts; -1 if unknown."""
    return int(os.environ.get(UMASK, "-1"), 8)


def reachable(path: Path) -> Path:
    """Makes `path` a link to a directory that other users can reach, outside the state directory, and returns that.

    Other users can reach it there. It is empty at first.
    """
    if path.is_dir() and not path.is_symlink():
        with contextlib.suppress(OSError):
            path.rmdir()
    if not path.exists():
        path.unlink(missing_ok=True)  # a link to a place that was cleared, as at a reboot
        place = Path(tempfile.mkdtemp(prefix="chaosboard-"))
        place.chmod(0o711)
        path.parent.mkdir(parents=True, exist_ok=True)
        try:
            path.symlink_to(place)
        except FileExistsError:  # another process was faster
            place.rmdir()
    return path.resolve()


def state_id(root: Path) -> str:
    """Returns a 12-character hash of the state directory's path, for where the path is too long, as in rules."""
    return hashlib.sha256(os.fsencode(os.path.realpath(root))).hexdigest()[:12]


def write(path: Path, data: Any, *, room: int = 0) -> None:
    """Writes JSON so that a reader sees the old file or the new one, also after a power cut.

    With `room`, later writes succeed on a full disk, if they need at most so many bytes more than the first one.
    """
    _replace_atomically(path, json.dumps(data, indent=1).encode(), sync=True, room=room)


def write_quickly(path: Path, text: str, *, room: int = 0) -> None:
    """Replaces a file atomically without waiting for the disk, for data that a reboot makes useless."""
    _replace_atomically(path, text.encode(), sync=False, room=room)


def write_once(path: Path, text: str) -> None:
    """Writes a file that only its owner reads, unless it exists: of several writers at once, one wins."""
    scratch = _scratch_path(path)
    _replace_atomically(scratch, text.encode(), sync=True)
    with contextlib.suppress(FileExistsError):
        os.link(scratch, path)
    scratch.unlink()


def read(path: Path) -> Any:
    """Returns the JSON in `path`, or None if there is no such file."""
    try:
        return json.loads(path.read_bytes())
    except FileNotFoundError:
        return None


def reserve(path: Path, size: int) -> None:
    """Creates a spare file of `size` bytes, so that the next write of `path` succeeds on a full disk."""
    path.parent.mkdir(parents=True, exist_ok=True)
    _create_file(_spare_path(path), b" " * size, sync=True)


def remove(path: Path) -> None:
    """Removes a file with its spare one; idempotent."""
    path.unlink(missing_ok=True)
    _spare_path(path).unlink(missing_ok=True)


def move(path: Path, to: Path, data: Any) -> None:
    """Replaces the file `path` by the file `to` with `data`. With a spare file it needs no disk space."""
    if scratch := _fill_spare(path, json.dumps(data, indent=1).encode(), sync=True):
        to.parent.mkdir(parents=True, exist_ok=True)
        os.replace(scratch, to)
    else:
        write(to, data)
    remove(path)


def _replace_atomically(path: Path, content: bytes, *, sync: bool, room: int = 0) -> None:
    """Replaces the file in one step, through its spare file if possible. `room` reserves a new spare."""
    try:
        if scratch := _fill_spare(path, content, sync=sync):
            _swap_with_spare(path, scratch)
        else:
            size = len(content) + room
            path.parent.mkdir(parents=True, exist_ok=True)
            scratch = _scratch_path(path)
            _create_file(scratch, content.ljust(size), sync=sync)
            os.replace(scratch, path)
            if room:
                reserve(path, size)
        if sync:
            _sync_folder(path.parent)
    except PermissionError as error:
        raise EngineError(
            f"{path.parent} cannot be written: {error.strerror}.", "Set CHAOSBOARD_STATE."
        ) from None


def _create_file(path: Path, content: bytes, *, sync: bool) -> None:
    """Writes a file that only its owner reads, and removes it again if the write fails."""
    try:
        with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
            file.write(content)
            file.flush()
            if sync:
                os.fsync(file.fileno())
    except OSError:
        with contextlib.suppress(OSError):
            path.unlink(missing_ok=True)
        raise


def _fill_spare(path: Path, content: bytes, *, sync: bool) -> Path | None:
    """Writes `content` into the spare file, and returns its new path, or None if it is missing or too small.

    It is overwritten in place, so it needs no disk space; the blanks after the content mean nothing in JSON.
    """
    scratch = _scratch_path(path)
    try:
        os.rename(_spare_path(path), scratch)  # of several writers at once, one gets it
    except FileNotFoundError:
        return None
    with open(scratch, "r+b") as file:
        size = os.fstat(file.fileno()).st_size
        if len(content) <= size:
            file.write(content.ljust(size))
            file.flush()
            if sync:
                os.fsync(file.fileno())
            return scratch
    scratch.unlink()
    return None


def _swap_with_spare(path: Path, scratch: Path) -> None:
    """Puts `scratch` in the place of `path`, whose old file becomes the spare one."""
    old = _scratch_path(path)
    with contextlib.suppress(OSError):  # there is no file yet, or the file system has no links
        os.link(path, old)
    os.replace(scratch, path)
    with contextlib.suppress(FileNotFoundError):
        os.replace(old, _spare_path(path))


def _spare_path(path: Path) -> Path:
    return path.with_name(f".{path.name}.spare")


def _scratch_path(path: Path) -> Path:
    return path.with_name(f".{path.name}.{os.getpid()}.{time.monotonic_ns()}")


def _sync_folder(folder: Path) -> None:
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def lock(path: Path, who: str, *, wait: bool = False, shared: bool = False) -> IO[str] | str:
    """Takes the lock at `path` and returns its open file, or else returns the `who` of its holder.

    The lock is held until the file is closed or this process ends. With `wait`, it waits until no other process holds the
    lock. With `shared`, others can share it.
    """
    path.parent.mkdir(parents=True, exist_ok=True)
    file = os.fdopen(
        os.open(path, os.O_RDWR | os.O_CREAT, 0o600), "r+", encoding="utf-8"
    )  # the caller holds the lock by it
    try:
        fcntl.flock(file, (fcntl.LOCK_SH if shared else fcntl.LOCK_EX) | (0 if wait else fcntl.LOCK_NB))
    except BlockingIOError:
        holder = file.read()
        file.close()
        return holder or "another"
    with contextlib.suppress(OSError):  # on a full disk the lock holds without a name in it
        os.ftruncate(file.fileno(), os.pwrite(file.fileno(), who.encode(), 0))
    return file


def is_locked(path: Path, *, shared: bool = False) -> bool:
    """Returns whether somebody holds the lock at `path`. Several processes can ask at the same time.

    With `shared`, a shared lock counts too, and of two such checks at once, one sees the other.
    """
    try:
        with open(path, "a", encoding="utf-8") as file:
            fcntl.flock(file, (fcntl.LOCK_EX if shared else fcntl.LOCK_SH) | fcntl.LOCK_NB)
            return False
    except BlockingIOError:
        return True
    except FileNotFoundError:
        return False


def has_dashboard(root: Path) -> bool:
    """Returns whether a dashboard has used this state directory. It may not be running."""
    return (root / "site").exists()


def site(root: Path) -> str:
    """Returns twelve random characters that identify the state directory among those of all hosts."""
    path = root / "site"
    if not path.exists():
        write_once(path, os.urandom(6).hex())
    return path.read_text(encoding="utf-8")


def board_runs(root: Path) -> bool:
    """Returns whether a board uses this state directory: its supervisor, or parts started one by one."""
    return is_locked(root / BOARD_LOCK, shared=True)


def keep_room(state: Path) -> None:
    """Reserves disk space for the end of runs, in case the disk fills up. An SSH host has no runs."""
    if os.environ.get(PART) != FAR and not (state / "reserve").exists():
        with open(os.open(state / "reserve", os.O_WRONLY | os.O_CREAT, 0o600), "wb") as file:
            os.posix_fallocate(file.fileno(), 0, RESERVE_SIZE)


def give_room(state: Path) -> None:
    """Frees the space that `keep_room` took."""
    with contextlib.suppress(OSError):
        (state / "reserve").unlink(missing_ok=True)


def halt(
    state: Path, by: str, reason: str, through: str = "terminal", address: str = "", at: str = ""
) -> bool:
    """Halts everything that works on `state`: runs and the warden look for the file that is written here.

    False where it was halted already: the first reason stays. On a full disk without room for the text, the file is
    empty, which halts as well. Raises OSError where not even that is possible.
    """
    if current_halt(state):
        return False
    file = state / "halt"
    try:
        write(file, asdict(Halt(at or datetime.now(UTC).isoformat(), by, reason, through, address)))
    except OSError:
        file.touch()
    return True


def prepare_halt(state: Path) -> None:
    """Reserves the disk space that `halt` will need."""
    if not _spare_path(state / "halt").exists():
        reserve(state / "halt", HALT_SIZE)


def resume(state: Path) -> bool:
    """Lifts the halt, and returns whether there was one."""
    file = state / "halt"
    was = file.exists()
    remove(file)
    return was


def current_halt(state: Path) -> Halt | None:
    """Returns the halt that is in force, or None. An empty or unreadable file halts too."""
    file = state / "halt"
    try:
        data = read(file)
    except (ValueError, PermissionError):  # whatever the file is, it halts
        data = {}
    if not isinstance(data, dict):
        return None
    unknown = {"by": "unknown", "reason": "the disk was too full to store the reason"}
    if not data:
        unknown["at"] = datetime.fromtimestamp(file.stat().st_mtime, UTC).isoformat()
    return Halt(
        *(str(data.get(key, unknown.get(key, ""))) for key in ("at", "by", "reason", "through", "address"))
    )


def upload_name(filename: str) -> str:
    """Returns an uploaded file's name without its folders. Raises BadInput if no disk would take it."""
    name = filename.replace("\\", "/").rpartition("/")[2].strip()
    if len(name) > MAX_NAME:
        raise BadInput([Problem("file", f"has a name of {len(name)} characters; at most {MAX_NAME}")])
    if not name.isprintable():
        raise BadInput([Problem("file", "has a character in its name that cannot be shown; rename it")])
    return name


def save_upload(file: Path, chunks: Iterable[bytes], *, most: int, free: int, remedy: str) -> int:
    """Writes an upload to a new file that only its owner may read, chunk by chunk; returns its size in bytes.

    Raises Refused above `most` bytes, or with `remedy` where less than `free` bytes of the disk would be left;
    BadInput where the upload is empty. The caller then deletes the file.
    """
    size = 0
    with open(os.open(file, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as out:
        for chunk in chunks:
            size += len(chunk)
            if size > most:
                raise Refused(f"The file is larger than {most / 1e6:,.0f} MB.", "Nothing was stored.")
            if shutil.disk_usage(file.parent).free < free + len(chunk):
                raise Refused("Not enough disk space for chaosboard.", remedy)
            out.write(chunk)
    if not size:
        raise BadInput([Problem("file", "is empty")])
    return size
