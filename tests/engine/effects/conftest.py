"""A state directory for each test, and the web server of most scenes."""

import os
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import psutil
import pytest

from engine.host import marked, ports
from engine.host.processes import listeners
from engine.json_object import Json
from engine.run import observers
from tests.support.harness.deadline import until
from tests.support.harness.patience import bear_stalls

# Keeps a log in its directory, and goes on when that fails.
SERVER = """
import contextlib, http.server, sys

class Answer(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        with contextlib.suppress(OSError), open(sys.argv[2] + "/log", "a") as log:
            log.write("x" * 8192)
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"ok" * 200)

http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Answer).serve_forever()
"""


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path / "state"))
    monkeypatch.setattr(observers, "LEADER_INTERVAL", 0.2)  # no run here is about the leader
    bear_stalls(monkeypatch.setattr)
    (tmp_path / "state").mkdir()
    yield tmp_path / "state"
    marked.stop(marked.marked(tmp_path / "state"), grace=0)  # as the link proxy


@pytest.fixture
def data(tmp_path: Path) -> Path:
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "log").write_text("x" * 8192)
    return tmp_path / "data"


@pytest.fixture
def web(tmp_path: Path, data: Path) -> Iterator[Json]:
    """A node with the process driver. It is nobody's child, so no rollback waits for a supervisor."""
    (port,) = ports.choose(1)
    (tmp_path / "server.py").write_text(SERVER)
    os.system(
        f"cd {tmp_path} && setsid {sys.executable} -S server.py {port} {data} >/dev/null 2>&1 </dev/null &"
    )
    until(lambda: listeners(port))
    yield {"name": "one", "address": f"127.0.0.1:{port}", "driver": {"process": {"port": port}}}
    for pid in listeners(port, anew=True):
        with suppress(psutil.NoSuchProcess):
            psutil.Process(pid).kill()
