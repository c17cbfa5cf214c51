"""How real processes and their workers end, with each source that a kernel may offer."""

import os
import signal
import subprocess
import sys
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import psutil
import pytest

from engine.host.control_groups import cgroups
from engine.host.exits import exit_status
from engine.host.network import ports
from engine.host.restarting import respawn
from tests.support.faults.injections import state as state
from tests.support.harness.deadline import until
from tests.support.harness.root import needs_root
from tests.support.runs.exits import watching

pytestmark = [pytest.mark.systems, pytest.mark.usefixtures("state")]
SOURCES = {
    "pidfd": (exit_status, "code_of_reaped", lambda pidfd: None),
    "events": (exit_status.Connector, "codes", lambda self: ()),
    "zombie": (exit_status, "code_of_zombie", lambda process: None),
}
PROGRAM = """
import os, signal, threading, time
threading.Thread(target=time.sleep, args=[60], daemon=True).start()
signal.signal(signal.SIGUSR1, lambda *_: os._exit(7))
signal.signal(signal.SIGUSR2, lambda *_: b"x" * 2**28)
print(os.getpid(), flush=True)
time.sleep(60)
"""
APPLICATION = """
import subprocess, sys
def app(environ, respond):
    subprocess.run([sys.executable, "-Sc", "import time; time.sleep(0.1); 1 / 0"])
    respond("200 OK", [])
    return []
"""
Start = Callable[..., int]


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Start]:
    """Runs a shell script in which `"$@"` is PROGRAM. Returns the pid that it prints."""
    shells = []

    def run(script: str = '"$@"; true') -> int:
        command = ["sh", "-c", script, "sh", sys.executable, "-Sc", PROGRAM]
        shells.append(subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE, start_new_session=True))
        return int(shells[-1].stdout.readline())

    yield run
    for shell in shells:
        with suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGKILL)
        shell.communicate()


def keep_only(source: str, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in SOURCES.keys() - {source}:
        monkeypatch.setattr(*SOURCES[name])


@needs_root
@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize(
    ("sent", "how"), [(signal.SIGUSR1, "exited with status 7"), (signal.SIGTERM, "was killed by SIGTERM")]
)
def test_each_source_alone_knows_the_status(
    start: Start, monkeypatch: pytest.MonkeyPatch, source: str, sent: int, how: str
) -> None:
    if source == "pidfd" and [int(part) for part in os.uname().release.split(".")[:2]] < [6, 15]:
        pytest.skip("a pidfd has the status since Linux 6.15")
    if source == "events" and os.readlink("/proc/self/ns/pid") != exit_status.HOST_PID_NAMESPACE:
        pytest.skip("the kernel sends no process events into a container")
    keep_only(source, monkeypatch)
    monkeypatch.setattr("engine.host.exits.exit_monitor.STATUS_TIMEOUT", 10.0)  # a busy parent reaps late
    pid = start('"$@" & exec sleep 60') if source == "zombie" else start()
    with watching("process", pid=pid) as watch:
        os.kill(pid, sent)
        (row,) = watch.wait_for(1)
    assert (row["how"], row["out_of_memory"], row["back_at"]) == (how, False, None)
    assert f"one {how}" in [note.text for note in watch.notes]


def test_without_a_source_only_an_own_child_has_a_status(
    start: Start, monkeypatch: pytest.MonkeyPatch
) -> None:
    keep_only("", monkeypatch)
    own = respawn.start({"argv": ["/bin/sleep", "60"], "cwd": "/", "environ": {}})["pid"]
    for pid, timeout, expected in [(own, 10.0, "SIGTERM"), (start(), 0.0, None)]:
        monkeypatch.setattr("engine.host.exits.exit_monitor.STATUS_TIMEOUT", timeout)
        with watching("process", pid=pid) as watch:
            os.kill(pid, signal.SIGTERM)
            until(lambda pid=pid: not psutil.pid_exists(pid))
        assert [(row["status"], row["signal"]) for row in watch.rows()] == [(None, expected)]


@needs_root
def test_only_the_process_that_the_kernel_killed_ran_out_of_memory(start: Start) -> None:
    greedy, other = start(), start()
    marks = {pid: f"exits{pid}" for pid in (greedy, other)}
    captured = {pid: cgroups.capture([pid]) for pid in marks}
    try:
        for pid, mark in marks.items():
            cgroups.limit(captured[pid], mark, lambda pid=pid: {pid}, None, 2**25)
        with watching("process", pid=greedy) as first, watching("process", pid=other) as second:
            os.kill(greedy, signal.SIGUSR2)
            assert first.wait_for(1)[0]["how"] == "ran out of memory"
            os.kill(other, signal.SIGKILL)
            assert second.wait_for(1)[0]["how"] == "was killed by SIGKILL"
    finally:
        for pid, mark in marks.items():
            cgroups.remove_limits(captured[pid], mark)


def test_recycled_and_crashed_workers_are_recorded_but_no_helpers(start: Start, tmp_path: Path) -> None:
    (tmp_path / "shop.py").write_text(APPLICATION)
    (port,) = ports.choose(1)
    master = start(f'echo $$; HOME=. exec "$1" -m gunicorn -b 127.0.0.1:{port} --max-requests 1 shop:app')
    with watching("process", "http", pid=master) as web, watching("process", "postgres", pid=master) as store:
        (first,) = until(web.workers)
        store.poll()
        urllib.request.urlopen(f"http://127.0.0.1:{port}", timeout=30).read()
        (second,) = until(lambda: set(web.workers()) - {first})
        os.kill(second, signal.SIGKILL)
        web.wait_for(2)
        os.killpg(master, signal.SIGKILL)
        web.wait_for(3)
    assert [(row["worker"], row["how"]) for row in web.rows()] == [
        (True, "exited with status 0"),
        (True, "was killed by SIGKILL"),
        (False, "was killed by SIGKILL"),
    ]
    assert web.notes[0].text == "A worker of one was killed by SIGKILL"
    assert [row["worker"] for row in store.rows()] == [False]
