"""A power failure discards what was not synced, and the node ends up in its own directory whoever dies when."""

import errno
import json
import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import psutil
import pytest

from engine import ROOT, undo
from engine.assessment.advice import remedies
from engine.assessment.plan_parts import Options
from engine.assessment.plans import planning
from engine.assessment.wording import warnings_of
from engine.errors import EngineError, Refused
from engine.faults.power_failure import PowerFailure
from engine.host import marked
from engine.host.processes import listeners
from engine.host.storage.disks import data_disk, loops, originals
from engine.judge.result_parts import power_result
from engine.records.verdict import Verdict
from engine.run.preparation.disk_moves import DiskMover
from engine.target import Target
from tests.support.faults.power_scene import JOURNEY, assert_is_home, document, perform, serving
from tests.support.harness.deadline import until
from tests.support.harness.patience import bear_stalls
from tests.support.harness.root import needs_root
from tests.support.runs.wardens import end_warden, shorten_leases

pytestmark = [pytest.mark.systems, needs_root]


@pytest.fixture(autouse=True)
def state(tmp_path, monkeypatch):
    monkeypatch.setenv("CHAOSBOARD_STATE", str(folder := tmp_path / "state"))
    bear_stalls(monkeypatch.setattr)
    yield folder
    undo.heal_all(folder)
    end_warden(folder)


@contextmanager
def shell(command: str, folder: Path, *wrapper: str) -> Iterator["subprocess.Popen[str]"]:
    """Yields a shell that has run the command, and waits for more."""
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen(
        [*wrapper, "sh", "-ec", f"{command}; echo; exec sh"], cwd=folder, **pipes
    ) as process:
        assert process.stdout.readline()
        yield process


def before_the_fault(monkeypatch, action: Callable[[], object]) -> None:
    """Acts once, when the node runs on its copy and all checks before the run have passed."""
    move = DiskMover.open
    monkeypatch.setattr(DiskMover, "open", lambda *arguments: (move(*arguments), action()))


def test_writes_without_a_sync_are_lost_and_earlier_data_is_not(tmp_path):
    with serving(tmp_path, "careless") as scene:
        scene.write("earlier")
        result = perform(document(scene.service, journeys=[JOURNEY]))
        (effect,) = result.journeys[0].effects
        assert result.verdict is Verdict.VIOLATED, result.headline
        assert 0 < effect.lost < effect.acknowledged
        assert effect.lost_span > 0
        assert power_result.explanation(result).startswith("The lost writes span")
        assert "fsync" in remedies.advise_on_run(result, "http", ["one"])[0].words
        assert scene.records()[0] == "earlier"
        assert len(scene.records()) > 1
        assert_is_home(scene)


def test_synced_writes_survive_also_on_a_node_that_starts_slowly(tmp_path):
    with serving(tmp_path, "careful") as scene:
        (scene.data / "slow").touch()
        result = perform(document(scene.service, journeys=[JOURNEY]))
        assert (result.verdict, result.journeys[0].effects[0].lost) == (Verdict.HELD, 0), result.headline
        assert len(scene.records()) >= result.journeys[0].effects[0].acknowledged > 0


def test_a_directory_that_the_node_does_not_write_to_proves_nothing(tmp_path):
    (tmp_path / "other").mkdir()
    with serving(tmp_path, "careless") as scene:
        result = perform(document(scene.service, fault={"directory": str(tmp_path / "other")}))
    assert result.verdict is Verdict.UNKNOWN
    assert result.faults[0].untested == f"one had written nothing to {tmp_path}/other"


def test_a_node_that_cannot_start_is_a_finding_and_gets_working_files(tmp_path):
    with serving(tmp_path, "fragile") as scene:
        scene.write("earlier")
        result = perform(document(scene.service, journeys=[JOURNEY]))
        assert (result.verdict, result.headline) == (
            Verdict.VIOLATED,
            "one did not start after the power failure",
        )
        assert (result.faults[0].state, result.faults[0].restored) == ("clean", ("one",))
        assert (
            "which file the node could not read" in remedies.advise_on_run(result, "http", ["one"])[0].words
        )
        (saved,) = tmp_path.glob("data.after-power-failure-*")
        assert str(saved) in result.faults[0].text
        assert len((saved / "records").read_text().split()) > 1
        assert scene.records()[0] == "earlier"
        assert_is_home(scene, saved.name)


def test_an_abort_during_the_fault_brings_the_node_home(tmp_path):
    with serving(tmp_path, "careful") as scene:
        scene.write("earlier")
        result = perform(
            document(scene.service, "60s"), lambda: "stop" if any(tmp_path.glob(".data*/off")) else ""
        )
        assert (result.ending, result.faults[0].state) == ("aborted", "clean")
        assert scene.records() == ["earlier"]
        assert_is_home(scene)


@pytest.mark.parametrize("moment", ["new", "off", "taken-*"])
def test_heal_finishes_the_rollback_after_kill_9_of_everything(tmp_path, state, moment):
    with serving(tmp_path, "careful") as scene:
        scene.write("earlier")
        (scene.data / "ballast").write_bytes(ballast := os.urandom(32 << 20))
        (file := tmp_path / "run.yaml").write_text(json.dumps(document(scene.service, "1s")))
        with subprocess.Popen(
            [sys.executable, "-m", "engine", "run", file], cwd=ROOT, start_new_session=True
        ) as run:
            while not any(tmp_path.glob(f".data*/{moment}")):  # a pause might miss the moment
                assert run.poll() is None
            os.killpg(run.pid, signal.SIGKILL)
        marked.stop(marked.find_processes(state), grace=0)
        assert scene.beside()
        undo.heal_all(state)
        assert undo.records(state) == []
        assert scene.records() == ["earlier"]
        assert (scene.data / "ballast").read_bytes() == ballast
        assert_is_home(scene)


def test_all_nodes_are_frozen_before_the_first_one_ends_and_a_rollback_wakes_them(tmp_path, monkeypatch):
    (tmp_path / "two").mkdir()
    with serving(tmp_path, "careful") as one, serving(tmp_path / "two", "careful") as two:
        seen = []

        def look_and_fail(*_):
            pids = [min(listeners(scene.port, anew=True)) for scene in (one, two)]
            until(lambda: {psutil.Process(pid).status() for pid in pids} == {"stopped"} or seen)
            seen.append(pids)
            raise EngineError("The injection ends here.")

        monkeypatch.setattr(PowerFailure, "inject", look_and_fail)
        nodes = [*one.service["nodes"], two.service["nodes"][0] | {"name": "two"}]
        result = perform(document(one.service | {"nodes": nodes}, fault={"nodes": "all"}))
        assert seen
        assert (result.ending, result.faults[0].state) == ("failed", "clean")
        assert_is_home(one)
        assert_is_home(two)


def test_a_run_fails_if_the_files_cannot_return_and_the_node_stays_on_its_copy(tmp_path, state, monkeypatch):
    def refuse(*_):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(originals, "sync", lambda path: refuse() if (path / "kept").exists() else None)
    with serving(tmp_path, "careful") as scene:
        result = perform(document(scene.service, journeys=[JOURNEY]))
        assert (result.verdict, result.clean) == (Verdict.VIOLATED, False)
        assert result.headline.startswith("Rollback failed: one is not back in its own directory")
        shorten_leases(state)
        until(lambda: not undo.records(state))  # the warden has room
        assert len(scene.records()) >= result.journeys[0].effects[0].acknowledged
        assert_is_home(scene)


def test_a_supervisor_that_restarts_the_node_at_once_gets_no_old_files(tmp_path):
    with serving(tmp_path, "careful", is_supervised=True) as scene:
        scene.write("earlier")
        result = perform(document(scene.service, journeys=[JOURNEY]))
        assert (result.verdict, result.journeys[0].effects[0].lost) == (Verdict.HELD, 0), result.headline
        assert scene.records()[0] == "earlier"
        assert_is_home(scene)


def test_the_original_cannot_be_written_while_the_copy_is_in_use(tmp_path):
    """As after a reboot, which removes the mount."""
    (data := tmp_path / "data").mkdir()
    (data / "votes").write_text("1")
    disk = data_disk.DataDisk(data, "test")
    disk.prepare("one")
    try:
        disk.protect_original()
        disk.move_in()
        (data / "votes").write_text("2")
        with (data / "votes").open("a"), pytest.raises(EngineError, match="still writes to the copy"):
            disk.move_back()
        disk.detach()
        assert (data / "votes").read_text() == "1"
        for name in ("votes", "other"):
            with pytest.raises(PermissionError):
                (data / name).write_text("3")
    finally:
        disk.move_back()
        disk.release()
        disk.remove()
    assert (data / "votes").read_text() == "2"
    assert not originals.is_protected(data)


def test_only_the_file_system_of_the_faults_own_image_is_shut_down(tmp_path):
    own, other, place = tmp_path / "own", tmp_path / "other", tmp_path / "place"
    place.mkdir()
    for image in (own, other):
        loops.create(image, 16 << 20)
    loops.mount(other, place)
    try:
        with pytest.raises(EngineError, match="is not on the image"):
            loops.shut_down(place, own)
        (place / "file").write_text("still works")
        loops.shut_down(place, other)
        with pytest.raises(OSError, match="Input/output error"):
            (place / "next").write_text("")
    finally:
        loops.unmount(place)


def test_the_disk_comes_back_although_a_reader_keeps_the_stopped_one_open(tmp_path):
    (data := tmp_path / "data").mkdir()
    (data / "log").write_text("synced")
    disk = data_disk.DataDisk(data, "test")
    disk.prepare("one")
    try:
        disk.move_in()
        with (data / "log").open():
            disk.power_off()
            disk.power_on()
            (data / "next").write_text("works")
    finally:
        disk.move_back()
        disk.release()
        disk.remove()
    assert (data / "log").read_text() + (data / "next").read_text() == "syncedworks"
    until(lambda: not disk.leftover())


def test_a_writer_that_came_and_went_during_the_baseline_keeps_its_file(tmp_path, monkeypatch):
    with serving(tmp_path, "careless") as scene:
        before_the_fault(monkeypatch, lambda: os.system(f"echo saved > {scene.data}/notes"))
        result = perform(document(scene.service, journeys=[JOURNEY]))
        assert (scene.data / "notes").read_text() == "saved\n"
        assert result.verdict is Verdict.UNKNOWN
        assert f"(sh) wrote to {scene.data} during the run" in result.ending_reason
        assert_is_home(scene)


def test_a_shell_that_arrives_during_the_baseline_stays_in_the_directory(tmp_path, state, monkeypatch):
    with serving(tmp_path, "careful") as scene, ExitStack() as stack:
        shells = []
        before_the_fault(monkeypatch, lambda: shells.append(stack.enter_context(shell(":", scene.data))))
        result = perform(document(scene.service, journeys=[JOURNEY]))
        assert f"pid {shells[0].pid} (sh) works in {scene.data} too" in result.ending_reason
        (record,) = undo.records(state)
        assert f"pid {shells[0].pid} (sh) still works in the copy" in record.text
        server = listeners(scene.port, anew=True)
        undo.heal_all(state)
        assert listeners(scene.port, anew=True) == server
        shells[0].communicate("echo saved > notes")
        shorten_leases(state)
        until(lambda: not undo.records(state))
        assert (scene.data / "notes").read_text() == "saved\n"
        assert_is_home(scene)


def test_a_node_that_came_back_is_not_taken_for_another_writer(tmp_path):
    with serving(tmp_path, "careless") as scene:
        described = document(scene.service, journeys=[JOURNEY])
        described["faults"].append(described["faults"][0] | {"at": "4s"})
        result = perform(described)
        assert [fault.state for fault in result.faults] == ["clean", "clean"], result.ending_reason
        assert result.ending == "finished"


MAPS = "import ctypes, os; f = os.open('{mount}/jobs', os.O_RDWR); ctypes.CDLL(None).mmap(None, 1, 3, 1, f, None)"


@pytest.mark.parametrize(
    ("command", "use"),
    [
        ("mount --bind {data} {mount}; exec 5>>{mount}/jobs; umount -l {mount}", "writes to"),
        ("mount --bind {data} {mount}; cd {mount}/deeper; umount -l {mount}", "works in"),
        ("mount --bind {data} {mount}", "has a mount of"),
        ("mount --bind {data}/deeper {mount}", "has a mount of"),
        (
            "mount --bind {data} {mount}; "
            f'exec {sys.executable} -Sc "{MAPS}; os.close(f); print(flush=True); os.read(0, 1)"',
            "writes to",
        ),
    ],
    ids=["open file", "working directory", "idle volume", "part of it", "mapped file"],
)
def test_a_user_in_another_mount_namespace_is_named(tmp_path, command, use):
    (mount := tmp_path / "mount").mkdir()
    with serving(tmp_path, "careful") as scene:
        (scene.data / "deeper").mkdir()
        (scene.data / "jobs").write_text("1")
        with (
            shell(command.format(data=scene.data, mount=mount), tmp_path, "unshare", "--mount") as user,
            pytest.raises(Refused, match=rf"pid {user.pid} \(\S+\) {use} {scene.data}.* of its own"),
        ):
            PowerFailure().rehearse(Target.from_dict(scene.service))


def test_a_reader_and_an_unrelated_mount_namespace_are_no_obstacle(tmp_path):
    with (
        serving(tmp_path, "careful") as scene,
        shell(f"exec 5<{scene.data}/records", tmp_path, "unshare", "--mount"),
    ):
        PowerFailure().rehearse(Target.from_dict(scene.service))


@pytest.mark.parametrize("file", ["views.py", "src/shop/main.go", ".git/HEAD", "package.json", ".bashrc"])
def test_a_project_or_a_home_is_refused_although_nothing_else_works_there(tmp_path, file):
    with serving(tmp_path, "careful") as scene:
        (scene.data / file).parent.mkdir(parents=True, exist_ok=True)
        (scene.data / file).touch()
        with pytest.raises(Refused, match=f"so {scene.data} is not a data directory"):
            PowerFailure().rehearse(Target.from_dict(scene.service))


def test_a_dry_run_names_the_directory(tmp_path):
    with serving(tmp_path, "careful") as scene:
        (file := tmp_path / "run.yaml").write_text(json.dumps(document(scene.service)))
        command = [sys.executable, "-m", "engine", "run", "--dry-run", file]
        assert f"unsynced data in {scene.data}." in subprocess.check_output(command, cwd=ROOT, text=True)
        (scene.data / "manage.py").touch()
        refused = subprocess.run(command, cwd=ROOT, text=True, capture_output=True)
        assert refused.returncode
        assert "manage.py belongs to a project" in refused.stdout + refused.stderr


def test_the_plan_of_an_assessment_names_the_directory(tmp_path):
    with serving(tmp_path, "careful") as scene:
        requests = {"write": "POST /{key}", "read": "GET /{key}"}
        store = Target.from_dict(scene.service | {"connection": {"requests": requests}})
        plan = planning.plan(store, [store], options=Options(only=("power-failure",), allow_data_loss=True))
        assert f"unsynced data in {scene.data}." in " ".join(map(str, warnings_of(plan.steps)))


def test_a_plan_refuses_before_anything_is_stopped(tmp_path, monkeypatch):
    with serving(tmp_path, "careful") as scene:
        target = Target.from_dict(scene.service)
        PowerFailure().rehearse(target)
        with pytest.raises(Refused, match="Raise `largest`"):
            PowerFailure(largest=1).rehearse(target)
        with (scene.data / "foreign").open("w"), pytest.raises(Refused, match="data too"):
            PowerFailure().rehearse(target)
        monkeypatch.setattr(data_disk, "RESERVE", 2**60)
        with pytest.raises(Refused, match="Free up disk space"):
            PowerFailure().rehearse(target)
        monkeypatch.setattr(loops, "CONTROL", tmp_path / "none")
        result = perform(document(scene.service))
        assert not result.started
        assert "needs loop devices" in result.ending_reason
        assert not scene.beside()
