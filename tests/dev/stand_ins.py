"""A small HTTP server for each node of services.yaml. Monitoring, runs and notifications reach nothing else.

The nodes have the driver `memory`, so a run can kill or pause them without touching a process.
"""

import sys
import threading
import time
from functools import partial
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import yaml

from chaosboard import ports, processes
from engine.host.simulated import active_faults
from engine.target import Node

FILE = "stand-ins.json"  # in the state directory: the services with their addresses
SERVICES = {
    each["name"]: each for each in yaml.safe_load(Path(__file__).with_name("services.yaml").read_text())
}


def start():
    """Returns the documents of the services. The servers end with this process."""
    return [
        {**service, "nodes": [_serve(name, node) for node in service["nodes"]]}
        for name, service in SERVICES.items()
    ]


def start_unlisted(state):
    """Starts a real process for discovery to find, and returns its port. The supervisor stops it by its mark."""
    (port,) = ports.choose(1)
    (folder := state / "website").mkdir(exist_ok=True)
    command = [sys.executable, "-m", "http.server", "--bind", "127.0.0.1", str(port)]
    processes.launch(command, state=state, log=state / "logs" / "website.log", cwd=folder)
    return port


def _serve(service, node):
    server = _Server(("127.0.0.1", 0), partial(_Handler, service, node))
    threading.Thread(target=server.serve_forever, args=(60,), daemon=True).start()
    address = f"127.0.0.1:{server.server_port}"
    return {"name": node, "address": address, "driver": {"memory": {"cluster": service}}}


def _faults(service, node):
    return active_faults(Node(node, "", control_params={"cluster": service}))


def _works(service):
    return _has_dependencies(service) and any(
        not any(_faults(service, node).values()) for node in SERVICES[service]["nodes"]
    )


def _has_dependencies(service):
    needed = set(SERVICES[service].get("depends_on", ())) - set(SERVICES[service].get("optional", ()))
    return all(map(_works, needed))


class _Server(ThreadingHTTPServer):
    def handle_error(self, request, client_address):
        """Probes hang up on a paused node, which is worth no traceback."""


class _Handler(BaseHTTPRequestHandler):
    def __init__(self, service, node, *connection):
        self.service, self.node = service, node
        super().__init__(*connection)

    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        while (faults := _faults(self.service, self.node)).get("paused"):
            time.sleep(0.05)  # the rollback only changes a file
        is_up = not faults.get("down") and _has_dependencies(self.service)
        self.send_response(HTTPStatus.OK if is_up else HTTPStatus.SERVICE_UNAVAILABLE)
        self.send_header("Content-Length", "0")
        self.end_headers()

    do_POST = do_GET

    def log_message(self, *_):
        pass
