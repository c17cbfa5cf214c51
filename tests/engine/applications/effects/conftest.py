"""A state directory for each file, and the web server of most scenes."""

import os
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import psutil
import pytest

from engine.formats.json_object import Json
from engine.host import marked
from engine.host.network import ports
from engine.host.processes import listeners
from engine.run.child_processes import observers
from tests.support.harness.deadline import until
from tests.support.harness.patience import bear_stalls
from tests.support.runs.wardens import end_warden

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


@pytest.fixture(scope="module")
def state(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """One warden and one link proxy serve all tests of a file."""
    yield (folder := tmp_path_factory.mktemp("state"))
    end_warden(folder)
    marked.stop(marked.find_processes(folder), grace=0)


@pytest.fixture(autouse=True)
def _settings(state: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(state))
    monkeypatch.setattr(observers, "LEADER_INTERVAL", 0.2)  # no run here is about the leader
    bear_stalls(monkeypatch.setattr)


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
    for process in psutil.process_iter(["cmdline"]):  # one that a rollback has started may not listen yet
        if (process.info["cmdline"] or [])[-2:] == [str(port), str(data)]:
            with suppress(psutil.NoSuchProcess):
                process.kill()
