"""What the faults on processes do to a real one, and that nothing of them is left when all else is dead."""

import os
import random
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, nullcontext, suppress
from pathlib import Path
from typing import Any

import psutil
import pytest

from chaosboard import ports
from engine import undo
from engine.drivers.process import Process
from engine.errors import EngineError, Refused
from engine.experiment import Experiment
from engine.faults import REGISTRY, Fault
from engine.faults.rolling_restart import RollingRestart
from engine.host import actor, processes
from engine.parameters import build
from engine.run.injector import FaultWindow, Injector
from engine.state import MARK
from engine.target import Node, Target
from engine.target.capabilities import Captured, ReadBack
from tests.support.faults.heartbeat import heartbeat
from tests.support.harness.deadline import DEADLINE, until
from tests.support.runs.wardens import end_warden
from tests.support.targets.orphans import start_orphan

pytestmark = pytest.mark.systems
SERVE = "import socket, sys, time; s = socket.create_server(('127.0.0.1', int(sys.argv[1]))); time.sleep(600)"


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    yield tmp_path
    undo.heal_all(tmp_path)


class Server:
    """A real process on a port, controlled by its pid file."""

    def __init__(self, folder: Path, name: str) -> None:
        (self.port,) = ports.choose(1)
        self.file = folder / f"{name}.pid"
        self.file.write_text(str(start_orphan([sys.executable, "-c", SERVE, str(self.port)])))
        self.node = Node(
            name, f"127.0.0.1:{self.port}", control="process", control_params={"pid_file": str(self.file)}
        )
        until(self.pids)

    def pids(self) -> set[int]:
        return processes.listeners(self.port)


@pytest.fixture
def servers(tmp_path: Path) -> Iterator[list[Server]]:
    started = [Server(tmp_path, f"n{i}") for i in (1, 2, 3)]
    yield started
    undo.heal_all(tmp_path)
    for server in started:
        for pid in processes.find_by_command_line(
            f"{SERVE} {server.port}"
        ):  # also one that does not listen yet
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)


def hurt(state: Path, server: Server, name: str, seconds: float = 60, **params: Any) -> undo.UndoRecord:
    fault: Fault = build(REGISTRY.get(name), params)
    return undo.inject(state, undo.prepare(state, "r", "f0", name, fault, server.node, seconds, lease=15))


def test_stop_holds_a_process_down_until_it_heals(state: Path, servers: list[Server]) -> None:
    (old,) = servers[0].pids()
    record = hurt(state, servers[0], "stop")
    assert servers[0].pids() == set()
    assert undo.heal(state, record.id).state == "clean"
    until(servers[0].pids)
    assert servers[0].pids() != {old}


def test_a_crash_loop_kills_again_and_again_and_ends_with_the_fault(
    state: Path, servers: list[Server]
) -> None:
    seen: set[int] = set()

    def three() -> bool:
        seen.update(map(int, servers[0].file.read_text().split()))  # it may be killed before it listens
        return len(seen) >= 3

    with heartbeat(state):
        record = hurt(state, servers[0], "crash-loop", lives="150ms", down="50ms")
        until(three)
    assert undo.heal(state, record.id).state == "clean"
    assert actor.describe_processes(record.id) == []
    until(servers[0].pids)
    assert len(servers[0].pids()) == 1


def test_a_crash_loop_ends_by_itself_where_nobody_is_left_to_end_it(
    state: Path, servers: list[Server]
) -> None:
    record = hurt(state, servers[0], "crash-loop", lives="150ms", down="50ms")
    assert len(actor.describe_processes(record.id)) == 1
    undo.renew(state, record)  # for the last time, and no warden watches
    until(lambda: undo.expired(state, record))
    until(lambda: actor.describe_processes(record.id) == [])
    assert undo.heal(state, record.id).state == "clean"
    until(servers[0].pids)


def test_an_actor_ends_although_its_fault_hangs(state: Path, servers: list[Server]) -> None:
    code = (
        "import sys, time; from engine.faults.pause import Pause; from engine.host import actor as host;"
        "from engine.undo import actor; actor.GRACE = 0.1;"
        "Pause.act = lambda *_: (host.acting(), time.sleep(600));"
        "actor.main(sys.argv[1])"
    )
    record = hurt(state, servers[0], "pause")
    environ = {**os.environ, MARK: record.id}
    hanging = subprocess.Popen([sys.executable, "-c", code, record.id], env=environ, stdout=subprocess.PIPE)
    assert hanging.stdout
    assert hanging.stdout.readline() == actor.READY
    undo.renew(state, record)  # for the last time
    assert hanging.wait(DEADLINE) == 1
    hanging.stdout.close()


def test_whoever_heals_ends_the_crash_loop_of_a_dead_injector(state: Path, servers: list[Server]) -> None:
    code = (
        "from engine import undo; from engine.undo import warden; from engine.faults.crash_loop import CrashLoop;"
        "from engine.target import Node; from pathlib import Path; import sys, time;"
        "from tests.support.faults.heartbeat import heartbeat;"
        "state = Path(sys.argv[1]); warden.ensure(state);"
        "node = Node('n1', sys.argv[2], control='process', control_params={'pid_file': sys.argv[3]});"
        "beat = heartbeat(state); beat.__enter__();"
        "undo.inject(state, undo.prepare(state, 'r', 'f0', 'crash-loop', CrashLoop(lives=0.2), node, 60));"
        "print('hurt', flush=True); time.sleep(60)"
    )
    server = servers[0]
    injector = subprocess.Popen(
        [sys.executable, "-c", code, str(state), server.node.address, str(server.file)],
        stdout=subprocess.PIPE,
        text=True,
    )
    assert injector.stdout
    assert injector.stdout.readline() == "hurt\n"
    (record,) = undo.records(state)
    injector.kill()
    injector.wait()
    injector.stdout.close()

    until(lambda: undo.records(state) == [])
    assert actor.describe_processes(record.id) == []
    until(server.pids)
    end_warden(state)


def hurting(
    state: Path, servers: list[Server], step: dict[str, Any], states: list[tuple[str, str]]
) -> Injector:
    experiment = Experiment.from_dict(
        {"name": "x", "target": "t", "steady_state": [{"probe": "tcp"}], "faults": [step]}
    )
    target = Target("t", tuple(server.node for server in servers))

    def say(window: FaultWindow) -> None:
        states.append((window.id, window.state))

    return Injector(experiment, target, state, "r", say)


def perform(injector: Injector, look: Callable[[], object] = lambda: False) -> None:
    """Until all is healed, or `look` says that it has seen enough."""
    from engine.runtime.clock import now_ns

    since = now_ns()

    def settled() -> bool:
        injector.tick(since)
        return bool(look()) or injector.settled()

    try:
        until(settled)
    finally:
        injector.heal_all()
        injector.close()


def test_a_rolling_restart_has_one_node_down_at_a_time(state: Path, servers: list[Server]) -> None:
    before = [server.pids() for server in servers]
    most = 0

    def look() -> bool:
        nonlocal most
        most = max(most, sum(not server.pids() for server in servers))
        return ("f0", "active") in states  # all of them are back

    states: list[tuple[str, str]] = []
    step = {"at": "0s", "for": "100s", "rolling-restart": {"pause": "200ms"}}
    perform(hurting(state, servers, step, states), look)
    until(lambda: all(server.pids() for server in servers))
    assert all(server.pids() != old for server, old in zip(servers, before, strict=True))
    assert most <= 1
    assert [s for _, s in states] == ["injecting", "active", "healing", "clean"]


@pytest.mark.parametrize("is_over", [True, False], ids=["the fault is over", "it has no time left"])
def test_a_node_that_is_not_back_in_time_fails_a_rolling_restart_only_while_it_lasts(
    servers: list[Server], is_over: bool
) -> None:
    class Slow(Process):
        """Its node is stopped, and never ready again."""

        def works(self, node: Node, captured: Captured) -> ReadBack:
            return ReadBack(False, "it starts")

    node = servers[0].node
    driver = Slow(pid_file=str(servers[0].file))
    fault = RollingRestart(back_within=60 if is_over else 0)
    end = time.time() + (0 if is_over else 60)
    with nullcontext() if is_over else pytest.raises(EngineError, match="n1 did not come back"):
        fault.inject(driver, node, driver.capture(node), "", end)


def test_a_pulse_hurts_and_heals_each_time(state: Path, servers: list[Server]) -> None:
    states: list[tuple[str, str]] = []
    step = {"at": "0s", "for": "1200ms", "pulse": "200ms on, 300ms off", "pause": {"nodes": ["n2"]}}
    perform(hurting(state, servers, step, states))
    assert [id for id, s in states if s == "clean"] == ["f0.1", "f0.2", "f0.3"]
    assert undo.records(state) == []


def test_what_somebody_else_has_paused_is_not_paused(state: Path, servers: list[Server]) -> None:
    (pid,) = servers[0].pids()
    os.kill(pid, signal.SIGSTOP)
    until(lambda: psutil.Process(pid).status() == psutil.STATUS_STOPPED)
    try:
        with pytest.raises(Refused, match="paused outside chaosboard"):
            hurt(state, servers[0], "pause")
        assert undo.records(state) == []
        assert psutil.Process(pid).status() == psutil.STATUS_STOPPED
    finally:
        os.kill(pid, signal.SIGCONT)


@pytest.mark.parametrize("parent_dies", [False, True])
def test_a_child_that_was_forked_after_the_record_is_paused_and_resumed(
    state: Path, tmp_path: Path, parent_dies: bool
) -> None:
    (port,) = ports.choose(1)
    forking = SERVE.replace("time.sleep", "s.accept(); import os; os.fork() or os.setsid(); time.sleep")
    parent = psutil.Process(start_orphan([sys.executable, "-c", forking, str(port)]))
    (file := tmp_path / "pid").write_text(str(parent.pid))
    node = Node("n1", f"127.0.0.1:{port}", control="process", control_params={"pid_file": str(file)})
    with ExitStack() as stack:
        stack.callback(processes.send, processes.identity(parent.pid), signal.SIGKILL)
        until(lambda: processes.listeners(port))
        record = undo.prepare(state, "r", "f0", "pause", build(REGISTRY.get("pause"), {}), node, 60)
        socket.create_connection(("127.0.0.1", port)).close()
        (child,) = until(parent.children)
        stack.callback(child.kill)
        until(lambda: os.getsid(child.pid) == child.pid)
        undo.inject(state, record)
        until(lambda: child.status() == psutil.STATUS_STOPPED)
        if parent_dies:
            parent.kill()
            until(lambda: child.ppid() != parent.pid)
        undo.heal(state, record.id)
        assert child.status() != psutil.STATUS_STOPPED


def test_a_halt_between_the_record_and_the_injection_leaves_nothing(
    state: Path, servers: list[Server], monkeypatch: pytest.MonkeyPatch
) -> None:
    fault: Fault = build(REGISTRY.get("pause"), {})
    record = undo.prepare(state, "r", "f0", "pause", fault, servers[0].node, 60)
    assert undo.heal(state, record.id).state == "clean"
    with pytest.raises(Exception, match="rolled back before the injection was complete"):
        undo.inject(state, record)
    (pid,) = servers[0].pids()
    assert psutil.Process(pid).status() != psutil.STATUS_STOPPED


def test_fifty_records_heal_side_by_side(state: Path, servers: list[Server]) -> None:
    dice = random.Random(1)
    nodes = [Node(f"m{i}", f"127.0.0.1:{i}", control="memory") for i in range(1, 51)]
    fault: Fault = build(REGISTRY.get("kill"), {})
    for node in dice.sample(nodes, len(nodes)):
        undo.inject(state, undo.prepare(state, "r", "f0", "kill", fault, node, 60))
    assert [h.state for h in undo.heal_all(state)] == ["clean"] * 50
    assert undo.records(state) == []
