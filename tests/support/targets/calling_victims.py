"""Victims whose outgoing calls get the faults: an API that calls another server for each request."""

import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import httpx

from chaosboard import ports
from engine import proxy
from engine.host.network import nft
from engine.host.processes import listeners
from tests.support.harness.deadline import until
from tests.support.targets.victims import Faults, Single, disturbed

API = """
import http.client, http.server, sys, threading
own = threading.local()
class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_GET(self):
        self.send_response(self.call() if len(sys.argv) > 2 else 200)
        self.send_header("Content-Length", "0")
        self.end_headers()
    def call(self):
        own.kept = getattr(own, "kept", None) or http.client.HTTPConnection(sys.argv[2], timeout=0.4)
        try:
            own.kept.request("GET", "/")
            return (answer := own.kept.getresponse()).read() == b"" and answer.status or 502
        except (OSError, http.client.HTTPException):
            own.kept.close()
            return 502
    def log_message(self, *arguments):
        pass
http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""
FAULTS: Faults = {
    "latency": {"delay": "300ms"},
    "partition": {},
    "hang": {},
    "reset": {},
    "loss": {"share": "100%"},
    "http-abort": {},
    "lose-response": {},
    "disconnect": {"idle": "300ms", "may_miss": True},
    "half-open": {"may_miss": True},
    "http-abort throttled": {"status": 429, "retry_after": "1s"},
}
TRIES = 3  # requests of which one must succeed: a busy machine may miss the API's timeout


class Direct(Single):
    """The kernel selects its calls."""

    name, kind = "caller", "http"

    def __init__(self, folder: Path) -> None:
        (behind,) = ports.choose(1)
        self.server = subprocess.Popen([sys.executable, "-c", API, str(behind)], stderr=subprocess.DEVNULL)
        until(lambda: listeners(behind))
        self.to = self.way_to(f"127.0.0.1:{behind}", folder / "state")
        self.faults = {name: {**params, "to": self.to} for name, params in FAULTS.items()}
        if self.to.endswith(f":{behind}"):  # a link can't make lookups fail
            self.faults["disconnect lookups"] = {"to": self.to, "fail_lookups": True, "may_miss": True}
        super().__init__(folder)

    def way_to(self, address: str, state: Path) -> str:
        return address

    def command(self) -> list[str]:
        return [sys.executable, "-c", API, str(self.port), self.to]

    def close(self) -> None:
        super().close()
        self.server.kill()
        self.server.wait()

    def wrong(self, state: Path) -> list[str]:
        faults = self.left(state) + ["its calls fail"] * (not any(self._calls() for _ in range(TRIES)))
        return super().wrong(state) + [f"{self.name}: {fault}" for fault in faults]

    def left(self, state: Path) -> list[str]:
        return [f"the table {nft.table_of(mark)} is left" for mark in nft.marks()]

    def _calls(self) -> bool:
        with suppress(httpx.HTTPError):
            return (
                httpx.get(f"http://127.0.0.1:{self.port}/", trust_env=False, verify=False).status_code == 200
            )
        return False


class ThroughLink(Direct):
    """It calls a link, as without root."""

    name = "linked-caller"

    def way_to(self, address: str, state: Path) -> str:
        listen = f"127.0.0.1:{ports.choose(1)[0]}"
        proxy.ensure(state)
        proxy.call(state, {"do": "open", "listen": listen, "upstream": address})
        return listen

    def left(self, state: Path) -> list[str]:
        return disturbed(state, self.to)
