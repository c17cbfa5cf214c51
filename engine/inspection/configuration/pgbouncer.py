"""Where the port of PgBouncer leads, by its configuration."""

import re
from collections.abc import Iterator

from engine.inspection.configuration.balancers import Route

_DATABASES = re.compile(r"(?ms)^[ \t]*\[databases\](.*?)(?=^[ \t]*\[|\Z)")


def routes(text: str) -> Iterator[tuple[int, Route]]:
    """Yields PgBouncer's port with the servers that its configuration lists for it."""
    databases = re.findall(r"=(.*)", "\n".join(_DATABASES.findall(text)))
    servers = [
        f"{_tcp_host(host)}:{_setting('port', line, '5432')}"
        for line in databases
        for host in _setting("host", line, "").split(",")
    ]
    if (port := _setting("listen_port", text, "6432")).isdecimal():
        yield int(port), Route.to(servers)


def _tcp_host(host: str) -> str:
    """Returns "localhost" for an empty host or a socket path, which both mean a server on PgBouncer's own host."""
    return "localhost" if host[:1] in ("", "/", "@") else host


def _setting(name: str, text: str, usual: str) -> str:
    return str([usual, *re.findall(rf"\b{name}\s*=\s*'?([^\s']+)", text)][-1])
