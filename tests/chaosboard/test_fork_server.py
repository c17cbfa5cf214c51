"""The parts as forks of one process: they look and end like programs of their own, and share only modules."""

import json
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from chaosboard import processes
from chaosboard.supervisor import fork_server, parts
from chaosboard.supervisor.forks import ForkServer
from chaosboard.supervisor.part import Keeper, Part
from engine import ROOT
from engine.host.forking.client import Forked
from tests.support.harness.deadline import DEADLINE, until

SLEEPER = "import time; print('here', flush=True); time.sleep(600)"
STOPPING = threading.Event()
# Each takes 5 MB or more, and an idle board needs none of them
HEAVY = {"apprise", "asyncssh", "docker", "grpc", "kubernetes", "mcp", "psycopg", "pyarrow"}
HEAVY |= {"opentelemetry.exporter", "prompt_toolkit", "scipy.sparse", "sphinx", "weasyprint"}
OF_THE_FORKS = {"celery", "django.db", "httpx", "numpy", "pydantic", "redis"}


def module_with(code: str) -> tuple[str, ...]:
    return (sys.executable, "-m", "timeit", "-n1", "-r1", code)


def started(state: Path, **more: str) -> tuple[ForkServer, bool]:
    server = ForkServer(STOPPING)
    return server, server.start(state, ROOT, {**parts.environment(state), **more})


@pytest.fixture(autouse=True)
def _patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """A server that is only slow must not be given up."""
    monkeypatch.setattr("engine.host.forking.client.FORK_TIMEOUT", DEADLINE)


@pytest.fixture(scope="module")
def state(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    folder = tmp_path_factory.mktemp("state")
    yield folder
    processes.stop(processes.find_processes(folder), grace=0)


@pytest.fixture(scope="module")
def server(state: Path) -> Iterator[ForkServer]:
    running, works = started(state)
    assert works, (state / "logs" / "fork-server.log").read_text()
    yield running
    running.stop()


def process_of_server(state: Path) -> psutil.Process:
    (process,) = [p for p in processes.find_processes(state) if processes.part(p) == fork_server.NAME]
    return process


def sleeper(state: Path, server: ForkServer, name: str) -> Keeper:
    part = Part(name, module_with(SLEEPER), lambda log: "here" in log, forked=True)
    keeper = Keeper(part, state, ROOT, {}, lambda _line: None, forks=server)
    until(lambda: keeper.check(0) or keeper.up)
    return keeper


def test_a_fork_is_a_child_with_the_marks_and_the_command_line_of_its_part(
    state: Path, server: ForkServer
) -> None:
    keeper = sleeper(state, server, "a-name-longer-than-that-of-the-server")
    assert isinstance(keeper.process, Forked)
    process = psutil.Process(keeper.process.pid)
    assert process in processes.find_processes(state)
    assert processes.part(process) == keeper.part.name
    assert process.environ()["PATH"] == os.environ["PATH"]
    assert tuple(filter(None, process.cmdline())) == keeper.part.argv
    assert (process.ppid(), os.getsid(process.pid), process.num_fds()) == (os.getpid(), process.pid, 3)

    process.kill()
    assert keeper.process.wait(DEADLINE) == -signal.SIGKILL


def test_a_fork_gives_its_status_its_outputs_and_its_environment(server: ForkServer) -> None:
    code = "import os; os.system('echo $CHAOSBOARD_PART $PATH'); raise SystemExit('the oven is cold')"
    done = server.run((sys.executable, "-m", "cProfile", "--no-such-flag"), "oven")
    assert done
    assert (done.returncode, done.stdout) == (2, "")
    assert "no such option" in done.stderr
    done = server.run(module_with(code), "oven")
    assert done
    assert (done.returncode, done.stdout) == (1, f"oven {os.environ['PATH']}\n")


def test_a_fork_that_is_waited_for_ends_when_the_board_stops(server: ForkServer) -> None:
    STOPPING.set()
    try:
        done = server.run(module_with(SLEEPER), "database")
    finally:
        STOPPING.clear()
    assert done
    assert done.returncode == -signal.SIGTERM


def test_the_forks_share_no_file_and_no_memory_that_they_could_write(state: Path, server: ForkServer) -> None:
    """A flag in shared memory would let one worker's stop abort the runs of the next."""
    process = process_of_server(state)
    assert [mapped.path for mapped in process.memory_maps(grouped=False) if mapped.perms == "rw-s"] == []
    assert process.num_fds() == 5  # its outputs, its input and a copy, and the socket


def test_the_forks_begin_with_the_modules_that_all_need_and_no_other_heavy_one(server: ForkServer) -> None:
    done = server.run(
        module_with("import chaosboard.asgi, json, sys; print(json.dumps([*sys.modules]))"), "web"
    )
    assert done
    assert HEAVY & {*json.loads(done.stdout.splitlines()[0])} == set()
    done = server.run(module_with("import json, sys; print(json.dumps([*sys.modules]))"), "web")
    assert done
    assert {*json.loads(done.stdout.splitlines()[0])} >= OF_THE_FORKS


@pytest.mark.slow
@pytest.mark.parametrize(
    "module", ["chaosboard.supervisor.__main__", "engine.undo.warden", "engine.proxy.server"]
)
def test_a_part_that_is_no_fork_imports_nothing_heavy(module: str) -> None:
    code = f"import sys, {module}; print(*sys.modules)"
    loaded = subprocess.run(
        [sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True, check=True
    )
    assert (HEAVY | OF_THE_FORKS) & {*loaded.stdout.split()} == set()


def test_all_parts_that_need_django_are_forks() -> None:
    assert [part.name for part in parts.board(Path(), "", 0) if not part.forked] == ["warden"]


@pytest.mark.slow
def test_a_server_that_cannot_load_forks_nothing(tmp_path: Path) -> None:
    server, works = started(tmp_path, TIME_ZONE="Nowhere")
    assert not works
    assert server.run(module_with("pass"), "database") is None
    assert processes.find_processes(tmp_path) == []


@pytest.mark.slow
def test_parts_outlive_a_server_that_hangs_and_then_start_without_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    server, _ = started(tmp_path)
    try:
        first = sleeper(tmp_path, server, "first")
        hanging = process_of_server(tmp_path)
        hanging.suspend()
        until(lambda: hanging.status() == psutil.STATUS_STOPPED)
        monkeypatch.setattr("engine.host.forking.client.FORK_TIMEOUT", 0.1)
        second = sleeper(tmp_path, server, "second")
        assert (type(first.process), type(second.process)) == (Forked, subprocess.Popen)
        assert sorted(map(processes.part, processes.find_processes(tmp_path))) == ["first", "second"]
    finally:
        server.stop()
        processes.stop(processes.find_processes(tmp_path), grace=0)


@pytest.mark.slow
@pytest.mark.parametrize("compiled", [False, True])
def test_bytecode_that_the_libraries_lack_and_python_may_not_write_is_kept_in_the_state_directory(
    tmp_path: Path, compiled: bool
) -> None:
    code = (
        "import django, py_compile, sys; from chaosboard.supervisor import fork_server;"
        f"sys.pycache_prefix = {str(tmp_path / 'usual')!r};"
        f"{compiled} and py_compile.compile(django.__path__[0] + '/shortcuts.py');"
        "fork_server.keep_bytecode(); import colorsys"
    )
    environ = {**os.environ, "CHAOSBOARD_STATE": str(tmp_path)}
    subprocess.run([sys.executable, "-B", "-c", code], cwd=ROOT, env=environ, check=True)
    assert any(tmp_path.glob("bytecode/**/colorsys.*.pyc")) != compiled
