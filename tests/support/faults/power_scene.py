"""A server that keeps records in files, and runs that cut its power."""

import os
import stat
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import httpx
import psutil

from engine import state
from engine.experiment import Experiment
from engine.formats.json_object import Json
from engine.host.network import ports
from engine.host.processes import listeners
from engine.host.storage.disks import loops
from engine.judge.result import Result
from engine.run import runner
from tests.support.harness.deadline import until

# `careless` syncs nothing. `fragile` syncs each record, but not the content of an index that it needs to start.
SERVER = """
import http.server, json, os, sys, time
port, data, mode = sys.argv[1:]
if os.path.exists(f"{data}/slow"):
    os.remove(f"{data}/slow")
    time.sleep(7)  # longer than a driver waits for a port
for name in os.listdir(data):
    if name.endswith(".index"):
        json.load(open(f"{data}/{name}"))
records = open(f"{data}/records", "ab", buffering=0)

class Answer(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(open(f"{data}/records", "rb").read())

    def do_POST(self):
        record = self.path.strip("/")
        if mode == "fragile":
            with open(f"{data}/{record}.index", "w") as index:
                index.write("{}")
        records.write(record.encode() + b"\\n")
        if mode != "careless":
            os.fsync(records.fileno())
        self.do_GET()

http.server.HTTPServer(("127.0.0.1", int(port)), Answer).serve_forever()
"""
JOURNEY = {
    "name": "record",
    "rate": "20/s",
    "steps": [{"post": "/{mark}"}],
    "effects": [{"name": "stored", "get": "/", "within": "1s"}],
}


@dataclass(frozen=True)
class Scene:
    data: Path
    port: int

    @property
    def service(self) -> Json:
        node = {
            "name": "one",
            "address": f"127.0.0.1:{self.port}",
            "driver": {"process": {"port": self.port}},
        }
        return {"name": "files", "kind": "http", "nodes": [node]}

    def write(self, record: str) -> None:
        httpx.post(f"http://127.0.0.1:{self.port}/{record}", verify=False).raise_for_status()

    def records(self) -> list[str]:
        return httpx.get(f"http://127.0.0.1:{self.port}/", verify=False).text.split()

    def beside(self) -> list[str]:
        """What else is named after the data directory."""
        return [path.name for path in self.data.parent.glob("*data?*")]


@contextmanager
def serving(folder: Path, mode: str, *, is_supervised: bool = False) -> Iterator[Scene]:
    (port,), data = ports.choose(1), folder / "data"
    data.mkdir(mode=0o750)
    (folder / "server.py").write_text(SERVER)
    (folder / "loop.sh").write_text('while true; do "$@"; sleep 0.05; done')
    command = f"{'sh loop.sh' if is_supervised else ''} {sys.executable} -S server.py {port} {data} {mode}"
    os.system(f"cd {folder} && setsid {command} >/dev/null 2>&1 &")
    until(lambda: listeners(port))
    try:
        yield Scene(data, port)
    finally:
        for process in psutil.process_iter(["cmdline"]):
            if (process.info["cmdline"] or [])[-3:] == [str(port), str(data), mode]:
                with suppress(psutil.NoSuchProcess):
                    process.kill()


def assert_is_home(scene: Scene, *beside: str) -> None:
    folder = str(scene.data.parent)
    assert folder not in Path("/proc/mounts").read_text()
    assert not [file for file in loops.backing_files().values() if file.is_relative_to(folder)]
    assert scene.beside() == list(beside)
    assert stat.S_IMODE(scene.data.stat().st_mode) == 0o750
    scene.write("afterwards")
    assert (scene.data / "records").read_text().endswith("afterwards\n")


def document(
    service: Json,
    lasts: str = "300ms",
    fault: Json | None = None,
    kind: str = "power-failure",
    **parts: object,
) -> Json:
    return {
        "name": "power",
        "targets": [service],
        "steady_state": [{"probe": service["kind"], "every": "100ms", "timeout": "5s"}],
        "baseline": "500ms",
        "faults": [{"at": "0s", "for": lasts, kind: {"watch": "300ms", "grace": "2s", **(fault or {})}}],
        "recovery": {"timeout": "60s", "stable": "300ms"},
        **parts,
    }


def perform(described: Json, stop=lambda: "") -> Result:
    experiment = Experiment.from_dict(described)
    return runner.run(
        experiment,
        experiment.targets[0],
        directory=state.root() / "runs/power",
        state=state.root(),
        emit=lambda events: None,
        stop=stop,
        run_id="power",
    )
