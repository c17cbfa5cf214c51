"""Goroutines, from the page of net/http/pprof, if the program already serves it on the node's port."""

import http.client
import re
from contextlib import closing

from engine.collectors.stacks.threads import MAX_DUMP, TIMEOUT, Thread
from engine.errors import Refused
from engine.target import Node

_HANDLER = b"net/http/pprof.Index"
_FRAME = re.compile(r"^(\S+)\([^()]*\)\n\t(.+:\d+)", re.MULTILINE)


def threads(pid: int, node: Node) -> list[Thread]:
    dump = _fetch_goroutines(*node.own_endpoint) if node.kind == "http" and _has_pprof(pid) else ""
    if not dump.startswith("goroutine "):
        raise Refused(
            "Go exposes its stacks only through pprof.", "Serve net/http/pprof on the service's HTTP port."
        )
    return [  # without the arguments, which are the program's data
        Thread(block.split()[1], tuple(f"{name}(...)\n\t{place}" for name, place in _FRAME.findall(block)))
        for block in dump.split("\n\n")
        if re.match(r"goroutine \d", block)
    ]


def _has_pprof(pid: int) -> bool:
    """Returns whether the program includes pprof. Others get no request, which they might take for a user's."""
    with open(f"/proc/{pid}/exe", "rb") as program:
        tail = b""
        while chunk := program.read(2**20):
            if _HANDLER in tail + chunk:
                return True
            tail = chunk[-len(_HANDLER) :]
    return False


def _fetch_goroutines(host: str, port: int) -> str:
    try:
        with closing(http.client.HTTPConnection(host, port, timeout=TIMEOUT)) as connection:
            connection.request("GET", "/debug/pprof/goroutine?debug=2")
            return connection.getresponse().read(MAX_DUMP).decode(errors="replace")
    except (OSError, http.client.HTTPException):
        return ""
