"""The processes of an assessment's runs are forks of one server, and behave like programs of their own."""

import os
from pathlib import Path

import psutil
import pytest

from engine import state
from engine.host import marked
from engine.run.child_processes import fork_server
from engine.run.child_processes.observers import Child
from tests.support.harness.deadline import DEADLINE, until

pytestmark = pytest.mark.slow


@pytest.fixture
def prober(tmp_path: Path):
    yield lambda *fds: Child(
        "engine.run.child_processes.prober", None, tmp_path, tmp_path / "log", fds, may_fork=True
    )
    marked.stop(marked.find_processes(tmp_path), grace=0)


def servers(folder: Path) -> list[psutil.Process]:
    return [p for p in marked.find_processes(folder) if p.environ()[state.PART] == fork_server.NAME]


def test_forks_share_a_server_have_their_files_and_end_with_their_input(prober, tmp_path: Path) -> None:
    read_end, write_end = os.pipe()
    first, second = prober(), prober(write_end)
    assert len(servers(tmp_path)) == 1
    process = psutil.Process(second.process.pid)
    assert (process.ppid(), process.environ()[state.PART]) == (os.getpid(), "prober")
    until(lambda: process.num_fds() == 4)
    assert os.readlink(f"/proc/{process.pid}/fd/{write_end}") == os.readlink(f"/proc/self/fd/{read_end}")

    for child in (first, second):
        child.process.stdin.close()
        assert child.process.wait(DEADLINE) == 1
    assert second.last_words().count("prober: ") == 2


def test_a_new_environment_or_a_dead_server_gets_a_new_server(prober, tmp_path: Path, monkeypatch) -> None:
    prober().discard()
    monkeypatch.setenv("SHOP_PASSWORD", "new")
    child = prober()
    assert psutil.Process(child.process.pid).environ()["SHOP_PASSWORD"] == "new"

    (server,) = servers(tmp_path)
    server.kill()
    until(lambda: not marked.is_alive(server))
    assert isinstance(prober().process, fork_server.Instrument)
    assert child.alive()
