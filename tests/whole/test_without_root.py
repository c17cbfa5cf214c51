"""The first start of an ordinary user on a machine without Redis."""

import os
import shlex
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import psutil
import pytest

from chaosboard import ports
from engine import ROOT
from engine.inspection.sources.processes import PORTS
from engine.lab import programs
from engine.lab.health import is_healthy
from tests.support.dashboard.board import clear, tables
from tests.support.harness.deadline import DEADLINE, until
from tests.support.harness.root import needs_root
from tests.support.harness.unprivileged_user import another_user

pytestmark = [pytest.mark.systems, needs_root]


def without_redis() -> list[str]:
    """A command before one that is to find no Redis or Valkey."""
    folders = [*os.get_exec_path(), *programs.SBIN, programs.CONDA]
    servers = {Path(folder, name).resolve() for folder in folders for name in programs.VALKEY.commands}
    hide = [f"mount --bind /dev/null {shlex.quote(str(server))}" for server in servers if server.exists()]
    return ["unshare", "--mount", "sh", "-ec", "; ".join([*hide, 'exec "$@"']), "sh"]


def test_the_board_runs_on_the_redis_that_it_fetched_from_debian(tmp_path: Path) -> None:
    (port,) = ports.choose(1)
    log = tmp_path / "log"
    with tempfile.TemporaryDirectory() as home, log.open("w") as output:
        state = Path(home)
        (state / "db.sqlite3").write_bytes(tables().read_bytes())
        for path in (state, state / "db.sqlite3"):
            os.chown(path, 65534, 65534)
        proxies = {name: value for name, value in os.environ.items() if name.lower().endswith("_proxy")}
        supervisor = subprocess.Popen(
            [
                *without_redis(),
                *another_user(),
                sys.executable,
                "-m",
                "chaosboard.supervisor",
                f"--port={port}",
            ],
            cwd=ROOT,
            env={**proxies, "PATH": os.defpath, "HOME": home, "CHAOSBOARD_STATE": home, PORTS: str(port)},
            stdout=output,
            stderr=output,
        )
        try:
            until(lambda: "Press Ctrl-C" in log.read_text() or supervisor.poll() is not None, 300)
            tree = state / "programs" / "packages" / "redis-server"
            assert f"Fetching the package redis-server with apt into {tree}" in log.read_text()
            assert supervisor.poll() is None, log.read_text()
            until(lambda: is_healthy(f"http://127.0.0.1:{port}/readyz", DEADLINE))
            (redis,) = [part for part in psutil.Process(supervisor.pid).children() if "redis" in part.name()]
            assert Path(redis.exe()).is_relative_to(tree)
            assert redis.uids().effective == 65534
            supervisor.send_signal(signal.SIGINT)
            assert supervisor.wait(120) == 0, log.read_text()
        finally:
            clear(state)
            supervisor.kill()
            supervisor.wait()
