"""Where the ports of a balancer or pooler lead, and how it checks its servers, by its configuration."""

import pkgutil
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import psutil

from engine import kinds
from engine.host import processes
from engine.target import entry, normalize_address, split_address

MAX_CONFIGURATION = 1 << 20  # bytes of one file that are read
MAX_FILES = 100  # of one process
USUAL_FILES = {  # unless the command line names one
    "haproxy": ("etc/haproxy/haproxy.cfg",),
    "nginx": ("etc/nginx/nginx.conf", "etc/nginx/*.d/*.conf"),
}
_HAPROXY_DEFAULTS = {"inter": "2s", "fall": "3", "rise": "2", "downinter": "", "on-marked-down": "not set"}
_POOLERS = kinds.Table(lambda name, kind: kind.poolers)
_INCLUDE = re.compile(r"(?m)^[ \t]*%include[ \t](.*)")  # as PgBouncer has it
# In the name or the health check of a port that is not for writes
_READING = re.compile(
    r"replica(?!tion)|standby|slave|secondar|read(?![_-]?write|y|i)|\b(ro|a?sync)\b", re.IGNORECASE
)


class Route(NamedTuple):
    """The `servers` of one port, each as `host:port`. With `reads`, it leads to replicas."""

    servers: frozenset[str]
    reads: bool = False

    @classmethod
    def to(cls, servers: Sequence[str], *names: str) -> "Route":
        """Returns a route to the servers. It is for reads if one of `names`, those of the port and its health checks,
        says so.
        """
        known = frozenset(normalize_address(server) for server in servers)
        return cls(known, any(_READING.search(name.replace("_", "-")) for name in names))


def routes_of(pid: int) -> dict[int, Route]:
    """Returns the routes of a local balancer or pooler by port, or {} for other programs and unreadable files."""
    with suppress(psutil.Error, OSError):
        process = psutil.Process(pid)
        if (program := process.name()) in _READERS or program in _POOLERS:
            return routes(program, "\n".join(_configuration_texts(pid, program, process.cmdline())))
    return {}


def settings_at(address: str) -> dict[str, str]:
    """Returns the program and check settings of the local balancer or pooler at `address`, or {} if there is none."""
    with suppress(psutil.Error, OSError, ValueError):
        host, port = split_address(address)
        for pid in sorted(processes.listeners(port)) if processes.is_local(host) else ():
            process = psutil.Process(pid)
            if (program := process.name()) in _READERS or program in _POOLERS:
                text = _without_comments("\n".join(_configuration_texts(pid, program, process.cmdline())))
                return {entry.PROGRAM: program} | (
                    checks_of_haproxy(text, port) if program == "haproxy" else {}
                )
    return {}


def _configuration_texts(pid: int, program: str, argv: Sequence[str]) -> Iterator[str]:
    root, seen = Path(f"/proc/{pid}/root"), set[Path]()
    words = [word for text in argv for word in text.split() if not word.startswith("-")][1:]
    named = [_path_in_process(pid, word) for word in words]
    files = [file for path in named for file in ([path] if path.is_file() else sorted(path.glob("*.cfg")))]
    for file in files or (
        file for pattern in USUAL_FILES.get(program, ()) for file in sorted(root.glob(pattern))
    ):
        yield _read_with_includes(pid, file, seen)


def _path_in_process(pid: int, name: str) -> Path:
    """Returns the path on this host of the file that the process knows as `name`."""
    return Path(f"/proc/{pid}", "root" if name.startswith("/") else "cwd", name.lstrip("/"))


def _read_with_includes(pid: int, file: Path, seen: set[Path]) -> str:
    """Returns the file's text with each included file inserted, or "" if it is in `seen` or unreadable."""
    own = ""
    with suppress(OSError):
        if file not in seen and len(seen) < MAX_FILES and file.is_file():
            seen.add(file)
            with file.open(errors="replace") as text:
                own = text.read(MAX_CONFIGURATION)
    return _INCLUDE.sub(
        lambda line: _read_with_includes(pid, _path_in_process(pid, line[1].strip()), seen), own
    )


def routes(program: str, configuration: str) -> dict[int, Route]:
    read = pkgutil.resolve_name(_POOLERS[program]) if program in _POOLERS else _READERS[program]
    return dict(read(_without_comments(configuration)))


def _without_comments(configuration: str) -> str:
    return re.sub(r"(?m)(#|^\s*;).*", "", configuration)


def _haproxy_ports(text: str) -> Iterator[tuple[int, str, str, str]]:
    """Yields each port with the names of its section and its backend, and with the text of that backend."""
    _, *parts = re.split(r"(?m)^[ \t]*(listen|frontend|backend)[ \t]+(\S+)", text)
    sections = list(zip(parts[::3], parts[1::3], parts[2::3], strict=True))
    backends = {name: body for kind, name, body in sections if kind != "frontend"}
    for _, name, body in sections:
        backend = [name, *re.findall(r"\bdefault_backend\s+(\S+)", body)][-1]
        for addresses in re.findall(r"(?m)^[ \t]*bind\s+(\S+)", body):
            for port in re.findall(r":(\d{1,5})(?:,|$)", addresses):
                yield int(port), name, backend, backends.get(backend, "")


def _haproxy_routes(text: str) -> Iterator[tuple[int, Route]]:
    for port, name, backend, behind in _haproxy_ports(text):
        checks = re.findall(r"\b(?:httpchk|http-check send|tcp-check expect)\b(.*)", behind)
        yield port, Route.to(re.findall(r"(?m)^[ \t]*server\s+\S+\s+(\S+)", behind), name, backend, *checks)


def checks_of_haproxy(text: str, port: int) -> dict[str, str]:
    """Returns how the servers behind a port are checked. It is empty unless all are checked in the same way."""
    if not (behind := next((body for own, _, _, body in _haproxy_ports(text) if own == port), "")):
        return {}
    _, *defaults = re.split(r"(?m)^[ \t]*defaults\b", text.partition(behind)[0])
    inherited = re.split(r"(?m)^[ \t]*(?:listen|frontend|backend)\b", "".join(defaults[-1:]))[0]
    shared, servers = "", []
    for keyword, line in re.findall(r"(?m)^[ \t]*(default-server|server)([ \t].*)", inherited + behind):
        if keyword == "server":
            options = re.findall(rf"\s({'|'.join(_HAPROXY_DEFAULTS)})\s+(\S+)", shared + line)
            servers.append(_HAPROXY_DEFAULTS | dict(options) if "check" in (shared + line).split() else {})
        else:
            shared += line
    if not servers or not servers[0] or any(each != servers[0] for each in servers):
        return {}
    closing = servers[0].pop("on-marked-down")
    checks = " ".join(f"{name} {value}" for name, value in servers[0].items() if value)
    return {entry.CHECKS: checks, entry.CLOSING: closing}


def _nginx_routes(text: str) -> Iterator[tuple[int, Route]]:
    groups = dict(re.findall(r"\bupstream\s+(\S+)\s*\{([^{}]*)", text))
    for body in re.split(r"\bserver\s*\{", text)[1:]:
        if (
            len(
                passed := set(
                    re.findall(r"\b(?:proxy|fastcgi|uwsgi|scgi|grpc)_pass\s+(?:\w+://)?([^\s;/]+)", body)
                )
            )
            == 1
        ):
            name = passed.pop()
            route = Route.to(re.findall(r"\bserver\s+([^\s;]+)", groups.get(name, "")) or [name], name)
            yield from (
                (int(port), route) for port in re.findall(r"\blisten\s+(?:\S*:)?(\d{1,5})[\s;]", body)
            )


_READERS = {"haproxy": _haproxy_routes, "nginx": _nginx_routes}
