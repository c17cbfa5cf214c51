"""Rollbacks and the halt need no disk space: tried on a disk on which not a byte fits any more."""

import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import psutil
import pytest

from engine import state as files
from engine import undo
from engine.__main__ import main
from engine.errors import Refused
from engine.faults.cpu import Cpu
from engine.faults.pause import Pause
from engine.host import actor
from engine.target import Node
from engine.undo import UndoRecord, warden
from tests.support.harness.deadline import until
from tests.support.hosts import small_disk
from tests.support.runs.wardens import end_warden

pytestmark = pytest.mark.systems


@pytest.fixture
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    with small_disk.mounted(tmp_path / "state") as folder:
        monkeypatch.setenv("CHAOSBOARD_STATE", str(folder))
        yield folder
        end_warden(folder)


@pytest.fixture
def sleeper() -> Iterator[psutil.Process]:
    child = subprocess.Popen(["sleep", "600"])
    yield psutil.Process(child.pid)
    child.kill()
    child.wait()


def paused(state: Path, process: psutil.Process, seconds: float = 60) -> UndoRecord:
    """A paused process, and a disk that was filled meanwhile."""
    node = Node("one", "127.0.0.1:1", control="process", control_params={"pid": process.pid})
    record = undo.inject(state, undo.prepare(state, "r1", "f0", "pause", Pause(), node, seconds))
    until(lambda: process.status() == psutil.STATUS_STOPPED)
    small_disk.fill(state)
    assert small_disk.refuses(state)
    return record


@pytest.fixture
def engine(state: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[..., int]:
    """`python -m engine` with these arguments, in this process."""

    def call(*arguments: str) -> int:
        monkeypatch.setattr(sys, "argv", ["engine", *arguments, "--state", str(state)])
        return main()

    return call


def test_the_warden_rolls_back_and_says_so(state: Path, sleeper: psutil.Process) -> None:
    record = paused(state, sleeper)
    warden.ensure(state)
    until(lambda: undo.is_clean(state, record))
    assert sleeper.status() != psutil.STATUS_STOPPED
    assert undo.record_of(state, record.id).state == "clean"


def test_a_run_renews_its_lease(state: Path, sleeper: psutil.Process) -> None:
    record = paused(state, sleeper)
    before = undo.lease_of(state, record)
    for _ in range(20):
        undo.renew(state, record)
    assert undo.lease_of(state, record) > before
    extended = undo.extend(state, record, 60)
    assert undo.remaining(extended) > 100


def test_heal_all_heals(state: Path, sleeper: psutil.Process, engine: Callable[..., int]) -> None:
    paused(state, sleeper)
    assert engine("heal", "--all") == 0
    assert undo.records(state) == []
    assert sleeper.status() != psutil.STATUS_STOPPED


def test_halt_halts_with_its_reason(state: Path, sleeper: psutil.Process, engine: Callable[..., int]) -> None:
    paused(state, sleeper)
    assert engine("halt", "--reason", "the disk is full", "--by", "ada") == 0
    assert str(files.current_halt(state)) == "halted by ada: the disk is full"
    assert sleeper.status() != psutil.STATUS_STOPPED
    assert engine("resume") == 0
    assert files.current_halt(state) is None


def test_a_halt_without_room_for_its_reason_halts(state: Path) -> None:
    small_disk.fill(state)
    assert files.halt(state, "ada", "an incident")
    halt = files.current_halt(state)
    assert "too full" in str(halt)


def test_an_actor_ends_with_its_lease(state: Path, sleeper: psutil.Process) -> None:
    node = Node("one", "127.0.0.1:1", control="process", control_params={"pid": sleeper.pid})
    record = undo.inject(state, undo.prepare(state, "r1", "f0", "cpu", Cpu(load=0.1, workers=1), node, 60))
    small_disk.fill(state)
    warden.ensure(state)
    until(lambda: undo.is_clean(state, record))
    assert actor.describe_processes(record.id) == []


def test_nothing_is_injected_below_the_minimum_of_free_space(state: Path, sleeper: psutil.Process) -> None:
    small_disk.fill(state)
    node = Node("one", "127.0.0.1:1", control="process", control_params={"pid": sleeper.pid})
    with pytest.raises(Refused, match=r"Only .* free .* needs 64 MiB free to inject a fault"):
        undo.prepare(state, "r1", "f0", "pause", Pause(), node, 5)
    assert undo.records(state) == []


def test_a_heal_goes_on_where_the_disk_refuses_every_write(state: Path, sleeper: psutil.Process) -> None:
    record = paused(state, sleeper)
    subprocess.run(["mount", "-o", "remount,ro", str(state)], check=True)
    healed = undo.heal(state, record.id)
    assert getattr(healed, "state", None) == "clean"
    assert sleeper.status() != psutil.STATUS_STOPPED
