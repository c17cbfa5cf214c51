"""Two sites of `manage.py part` processes, which monitor services and share one PostgreSQL and one Redis."""

import json
import os
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

from chaosboard import ports, processes
from chaosboard.supervisor import parts
from chaosboard.supervisor.part import Keeper
from engine.inspection.sources.processes import PORTS
from tests.support.dashboard.deployment import Deployment
from tests.support.dashboard.parts import PARTS
from tests.support.harness.deadline import until

SERVICES = 21
START_TIMEOUT = 240.0  # seconds
READY = {part.name: part.ready for part in parts.board(Path(), "", 0) if part.forked and part.name != "web"}


class Healthy(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response_only(200)
        self.end_headers()


@contextmanager
def run_sites(root: Path, folder: Path, database: str) -> Iterator[list[Path]]:
    """Gives their state directories once all parts are up. Only the first site has a link proxy."""
    with ExitStack() as stack:
        redis, url = parts.bundled_redis(folder)
        keeper = Keeper(redis, folder, root, {}, lambda _line: None)
        stack.callback(lambda: processes.stop(processes.find_processes(folder)))
        until(lambda: _is_up(keeper))
        first, second = (Deployment(folder / name, database, url, root) for name in "ab")
        _manage(first, "migrate", "--skip-checks")
        _manage(first, "register_services", str(_serve_services(stack, folder)))
        second.environ |= {
            "SECRET_KEY": (first.state / "secret_key").read_text(),
            "CHAOSBOARD_SEAL_KEY": (first.state / "seal.key").read_text().strip(),
        }
        _start_parts(stack, first, PARTS)
        _start_parts(stack, second, PARTS - {"links"})
        yield [first.state, second.state]


def _is_up(keeper: Keeper) -> bool:
    keeper.check(0)
    return keeper.up


def _manage(site: Deployment, *arguments: str) -> None:
    done = site.manage(*arguments)
    assert done.returncode == 0, done.stderr


def _serve_services(stack: ExitStack, folder: Path) -> Path:
    """Returns the file that registers them."""
    services = []
    for number in range(SERVICES):
        server = stack.enter_context(HTTPServer(("127.0.0.1", 0), Healthy))
        threading.Thread(target=server.serve_forever, args=(0.2,), daemon=True).start()
        stack.callback(server.shutdown)
        node = {"name": "one", "address": f"127.0.0.1:{server.server_port}"}
        services.append({"name": f"web-{number}", "kind": "http", "nodes": [node]})
    file = folder / "services.yaml"
    file.write_text(json.dumps({"targets": services}))
    return file


def _start_parts(stack: ExitStack, site: Deployment, names: set[str]) -> None:
    (port,) = ports.choose(1)
    environ = site.environ | {"PORT": str(port), PORTS: os.environ[PORTS]}
    site.state.mkdir(mode=0o700, parents=True, exist_ok=True)
    stack.callback(lambda: processes.stop(processes.find_processes(site.state)))
    for name in names:
        with (site.logs / name).open("wb") as log:
            command = [sys.executable, "manage.py", "part", name]
            part = subprocess.Popen(command, cwd=site.version, env=environ, stdout=log, stderr=log)
        stack.callback(part.kill)  # it has no mark while it starts
    until(lambda: all(ready((site.logs / name).read_text()) for name, ready in READY.items()), START_TIMEOUT)
    until(lambda: not ports.free(port), START_TIMEOUT)
    assert {*map(processes.part, processes.find_processes(site.state))} == names
