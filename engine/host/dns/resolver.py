"""The resolv.conf of a host or a container, and one with our name server that is mounted over it."""

import contextlib
import ipaddress
import os
import shutil
from collections.abc import Mapping
from pathlib import Path
from urllib.parse import urlsplit

from engine import state
from engine.errors import Refused
from engine.host.storage import mounts

PATH = "/etc/resolv.conf"
PROGRAMS = ("unshare", "mount", "sh")
_MAX_SERVERS = 3  # name servers that libc uses
_SCRIPT = '"$1" --bind "$2" "$3" && shift 3 && exec "$@"'


def root_of(pid: int) -> str:
    """The path of the root directory of `pid`; "" for this process."""
    return "" if pid == os.getpid() else f"/proc/{pid}/root"


def real_path(pid: int) -> str:
    """Returns the process's path of resolv.conf with links resolved. Raises Refused if its folder is missing."""
    path = mounts.resolve_in_root(root_of(pid), PATH)
    if not os.path.isdir(root_of(pid) + os.path.dirname(path)):
        raise Refused(
            f"{PATH} points to {path}, whose directory is missing.", "Repair the symbolic link first."
        )
    return path


def read(pid: int, path: str) -> str | None:
    """Returns the text of a file as the process sees it, or None if it is missing. Raises Refused."""
    try:
        return Path(root_of(pid) + path).read_text(errors="replace")
    except FileNotFoundError:
        return None
    except OSError as error:
        raise Refused(f"{path} cannot be read: {error.strerror}.") from None


def servers(text: str | None) -> list[str]:
    """The name servers in a resolv.conf; without any, libc asks this host."""
    words = [line.split() for line in (text or "").splitlines()]
    addresses = [line[1] for line in words if len(line) > 1 and line[0] == "nameserver"]
    return addresses[:_MAX_SERVERS] or ["127.0.0.1"]


def replace_servers(text: str | None, address: str, mark: str) -> str:
    """Returns a resolv.conf with `address` as its only name server. Search domains and options stay."""
    kept = [line for line in (text or "").splitlines() if line.split()[:1] != ["nameserver"]]
    return "\n".join([f"# chaosboard {mark}", *kept, f"nameserver {address}", ""])


def replacement_file(mark: str) -> Path:
    return state.root() / "dns" / f"{mark}.conf"


def write_replacement(mark: str, text: str) -> Path:
    replacement_file(mark).parent.mkdir(parents=True, exist_ok=True)
    replacement_file(mark).write_text(text)
    replacement_file(mark).chmod(0o644)
    return replacement_file(mark)


def command_prefix(mark: str, path: str) -> list[str]:
    """Returns the words that start a command with the fault's resolv.conf mounted over `path`, for it alone."""
    unshare, mount, sh = (shutil.which(name) or name for name in PROGRAMS)
    return [
        unshare,
        "--mount",
        "--propagation",
        "slave",
        sh,
        "-c",
        _SCRIPT,
        "sh",
        mount,
        str(replacement_file(mark)),
        path,
    ]


def create_placeholder(pid: int, path: str) -> None:
    """Creates a missing resolv.conf as an empty file to mount over. Programs treat it like no file."""
    with contextlib.suppress(FileExistsError):
        os.close(os.open(root_of(pid) + path, os.O_CREAT | os.O_EXCL, 0o644))


def remove_placeholder(pid: int, path: str) -> None:
    """Removes the empty resolv.conf that was created to mount over, unless it has content by now."""
    with contextlib.suppress(OSError):
        if os.path.getsize(root_of(pid) + path) == 0:
            os.unlink(root_of(pid) + path)


def refuse_covered(path: str) -> None:
    """Raises Refused where something is mounted over the resolv.conf of this process already."""
    over = [mount.source for mount in mounts.table(os.getpid()) if mount.target == path]
    if over:
        raise Refused(
            f"{over[-1]} is already mounted over {path}, and chaosboard won't hide another program's mount.",
            "Unmount it, or use `scope: process`.",
        )


def own_names(environ: Mapping[str, str]) -> list[str]:
    """Lists the host names that chaosboard itself must resolve, as texts such as `REDIS_URL needs redis.example`."""
    wanted = {
        key: value
        for key, value in environ.items()
        if key in ("REDIS_URL", "DATABASE_URL") or key.startswith("CHAOSBOARD_")
    }
    return [f"{key} needs {host}" for key, value in wanted.items() if (host := _host(value))]


def _host(value: str) -> str:
    """The host of a URL if its name must be resolved; "" for an IP address, localhost or no URL."""
    try:
        host = urlsplit(value).hostname or ""
    except ValueError:
        return ""
    if not host or host == "localhost" or host.startswith("%2f"):
        return ""
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return host
    return ""
