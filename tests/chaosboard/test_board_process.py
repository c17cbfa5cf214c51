"""The supervisor with all parts of the board: start, restart of a part, kill, second start and shutdown."""

from collections.abc import Iterator
from pathlib import Path

import httpx
import pytest

from chaosboard import ports, processes
from engine.lab.health import is_healthy
from tests.support.dashboard.board import Command, clear
from tests.support.harness.deadline import DEADLINE, until

pytestmark = pytest.mark.systems


@pytest.fixture
def state(tmp_path: Path) -> Iterator[Path]:
    directory = tmp_path / "state"
    yield directory
    clear(directory)


def test_the_board_comes_up_outlives_its_parts_and_its_supervisor_and_leaves_nothing(state: Path) -> None:
    port = ports.choose(1)[0]
    first = Command(state, port)
    first.wait_for("Press Ctrl-C to roll back all faults and stop")
    assert "Sign in: admin /" in first.printed()
    assert httpx.get(f"http://127.0.0.1:{port}/healthz", trust_env=False, verify=False).status_code == 200

    until(lambda: is_healthy(f"http://127.0.0.1:{port}/readyz", DEADLINE))

    second = Command(state, port)
    assert second.process.wait(DEADLINE) == 1
    assert f"already running in {state}: http://127.0.0.1:{port}" in second.printed()

    web = next(p for p in processes.find_processes(state) if processes.part(p) == "web")
    assert sum(mapped.shared_dirty for mapped in web.memory_maps()) > 20e6  # the modules of the fork server
    web.kill()
    first.wait_for("web             was ended by SIGKILL")
    until(lambda: first.printed().count("web             up") == 2)

    first.process.kill()
    first.process.wait(10)
    third = Command(state, port)
    third.wait_for("from an earlier start")
    third.wait_for("Press Ctrl-C to roll back all faults and stop")
    assert "password" not in third.printed()

    printed = third.end()
    assert "Stopped. 0 faults rolled back." in printed
    assert "Still running" not in printed
    assert processes.find_processes(state) == []
    assert ports.free(port)
