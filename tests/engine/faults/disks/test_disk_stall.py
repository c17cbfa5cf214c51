"""A stalled disk blocks the node's writes, and returns whoever dies meanwhile."""

import json
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import psutil
import pytest

from engine import ROOT, undo
from engine.host import actor, marked
from engine.host.processes import listeners
from engine.host.storage.disks import DataDisk
from engine.undo import UndoRecord, warden
from tests.support.faults.power_scene import Scene, assert_is_home, document, serving
from tests.support.harness.deadline import until
from tests.support.harness.root import needs_root
from tests.support.runs.wardens import end_warden

pytestmark = [pytest.mark.systems, needs_root]


@pytest.fixture(autouse=True)
def state(tmp_path, monkeypatch):
    monkeypatch.setenv("CHAOSBOARD_STATE", str(folder := tmp_path / "state"))
    yield folder
    undo.heal_all(folder)
    end_warden(folder)


def active_stall(state: Path) -> UndoRecord | None:
    return next((r for r in undo.records(state) if (r.fault, r.state) == ("disk-stall", "active")), None)


@contextmanager
def stalled(scene: Scene, state: Path) -> Iterator[tuple[int, UndoRecord]]:
    """Yields the pid of a run whose stall is active, and the record of that stall."""
    (file := state.with_name("run.yaml")).write_text(
        json.dumps(document(scene.service, "10m", kind="disk-stall")), encoding="utf-8"
    )
    with subprocess.Popen([sys.executable, "-m", "engine", "run", file], cwd=ROOT) as run:
        try:
            yield run.pid, until(lambda: active_stall(state))
        finally:
            run.kill()


def blocked_write(scene: Scene) -> "subprocess.Popen[bytes]":
    write = subprocess.Popen(["touch", "--no-create", scene.data])
    until(lambda: psutil.Process(write.pid).status() == psutil.STATUS_DISK_SLEEP)
    return write


@pytest.mark.parametrize("survivor", ["actor", "a new warden"])
def test_the_disk_thaws_after_kill_9_of_the_run_the_warden_and_the_node(tmp_path, state, survivor):
    with serving(tmp_path, "careful") as scene:
        scene.write("earlier")
        with stalled(scene, state) as (run, record):
            write, node = blocked_write(scene), min(listeners(scene.port, anew=True))
            assert undo.effect(record).holds
            assert undo.read_back(record).gone is False
            spared = actor.find_processes(record.id) if survivor == "actor" else []
            for pid in (
                run,
                node,
                *(each.pid for each in marked.find_processes(state) if each not in spared),
            ):
                with suppress(ProcessLookupError):  # it has ended with the run
                    os.kill(pid, signal.SIGKILL)
        if not spared:
            until(lambda: not warden.watching(state))  # a killed process keeps its lock for a moment
            warden.ensure(state)
        until(lambda: write.poll() == 0)
        until(lambda: not actor.describe_processes(record.id))
        undo.heal_all(state)
        assert undo.records(state) == []
        assert scene.records() == ["earlier"]
        assert_is_home(scene)


@pytest.mark.parametrize("ending", [DataDisk.power_off, DataDisk.move_back])
def test_no_other_step_leaves_the_image_frozen(tmp_path, ending):
    (data := tmp_path / "data").mkdir()
    disk = DataDisk(data, "test")
    disk.prepare("one")
    disk.move_in()
    try:
        assert not disk.is_frozen
        disk.freeze()
        assert disk.is_frozen
        write = blocked_write(Scene(data, 0))
        ending(disk)
        until(lambda: write.poll() is not None)
    finally:
        disk.thaw()
        disk.move_back()
        disk.release()
        disk.remove()
    until(lambda: not disk.leftover())
