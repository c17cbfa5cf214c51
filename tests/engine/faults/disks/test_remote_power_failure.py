"""A power failure over a real sshd: the host does the work, and returns the files when it loses the run."""

import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from engine import ROOT, undo
from engine.drivers import driver_for
from engine.drivers.ssh.driver import Ssh
from engine.errors import Refused
from engine.faults.kill import Kill
from engine.faults.pause import Pause
from engine.faults.power_failure import PowerFailure
from engine.formats.json_object import Json
from engine.host import marked
from engine.host.process_tracking import watchdog
from engine.host.processes import listeners
from engine.records.verdict import Verdict
from engine.target import Node, Target
from engine.undo import remote, store
from tests.support.faults.power_scene import JOURNEY, Scene, assert_is_home, document, perform, serving
from tests.support.harness.deadline import until
from tests.support.harness.patience import bear_stalls
from tests.support.harness.root import needs_root
from tests.support.hosts.sshd import Sshd
from tests.support.runs.wardens import end_warden

pytestmark = [pytest.mark.systems, needs_root]


@pytest.fixture(scope="module")
def sshd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Sshd]:
    server = Sshd(tmp_path_factory.mktemp("sshd"))
    yield server
    end_warden(server.home / "state")
    server.stop()


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(folder := tmp_path / "state"))
    bear_stalls(monkeypatch.setattr)
    yield folder
    undo.heal_all(folder)
    end_warden(folder)


def service(sshd: Sshd, *scenes: Scene) -> Json:
    """The host's Python has no packages."""
    (python := sshd.folder / "bare").write_text(f'#!/bin/sh\nexec {sys._base_executable} -S -s "$@"\n')
    python.chmod(0o755)
    nodes = [
        node | {"name": f"n{i}", "driver": {"ssh": sshd.driver(local=node["driver"], python=str(python))}}
        for i, node in enumerate(scene.service["nodes"][0] for scene in scenes)
    ]
    return scenes[0].service | {"nodes": nodes}


def test_all_nodes_freeze_first_and_lose_their_unsynced_writes(sshd, tmp_path, monkeypatch):
    (tmp_path / "two").mkdir()
    with serving(tmp_path, "careless") as one, serving(tmp_path / "two", "careless") as two:
        one.write("earlier")
        inject, states = Ssh.inject_remote, []

        def look_and_inject(driver: Ssh, id: str, *seconds: float) -> str | None:
            if undo.record_of(tmp_path / "state", id).fault == "power-failure":
                pid = min(listeners(driver.local["process"]["port"], anew=True))
                states.append(until(lambda: psutil.Process(pid).status() == "stopped"))
            return inject(driver, id, *seconds)

        monkeypatch.setattr(Ssh, "inject_remote", look_and_inject)
        described = document(service(sshd, one, two), fault={"nodes": "all"}, journeys=[JOURNEY])
        described["targets"][0]["entry"] = f"127.0.0.1:{one.port}"
        result = perform(described)
        assert states == [True, True]
        assert (result.verdict, result.clean) == (Verdict.VIOLATED, True), result.headline
        assert result.journeys[0].effects[0].lost > 0
        assert one.records()[0] == "earlier"
        assert_is_home(one)
        assert_is_home(two)


def test_the_host_returns_the_files_by_itself_after_kill_9_during_the_fault(sshd, tmp_path, state):
    with serving(tmp_path, "careful") as scene:
        scene.write("earlier")
        (file := tmp_path / "run.yaml").write_text(json.dumps(document(service(sshd, scene), "60s")))
        command = [sys.executable, "-m", "engine", "run", file]
        with subprocess.Popen(command, cwd=ROOT, start_new_session=True) as run:
            until(lambda: run.poll() is not None or any(tmp_path.glob(".data*/off")))
            os.killpg(run.pid, signal.SIGKILL)
        marked.stop(marked.find_processes(state), grace=0)
        assert scene.beside()
        for record in undo.records(there := sshd.home / "state"):
            store.write_lease(there, record.id, 0)  # saves the wait for its end
        until(lambda: not undo.records(there))
        assert scene.records() == ["earlier"]
        assert_is_home(scene)


def test_the_plan_names_the_directory_and_the_refusals_of_the_host(sshd, tmp_path):
    with serving(tmp_path, "careful") as scene:
        target = Target.from_dict(service(sshd, scene))
        assert PowerFailure().plan_notes(target)[0].endswith(f"unsynced data in {scene.data}.")
        with pytest.raises(Refused, match="Raise `largest`"):
            PowerFailure(largest=1).rehearse(target)
        with (scene.data / "foreign").open("w"), pytest.raises(Refused, match="data too"):
            PowerFailure().rehearse(target)


def test_a_host_without_root_and_an_old_engine_get_their_remedy(sshd, tmp_path, monkeypatch):
    target = Target.from_dict(service(sshd, Scene(tmp_path, 1)))
    monkeypatch.setattr(Ssh, "exchange", lambda driver, message: dict(remote.answer(tmp_path, message)))
    monkeypatch.setattr("engine.host.restarting.kernel_attributes.has_capability", lambda capability: False)
    with pytest.raises(Refused, match=r"needs root on the host of n0\. Allow sudo without a password on 127"):
        PowerFailure().rehearse(target)
    monkeypatch.delitem(remote._DO, "disks")
    with pytest.raises(Refused, match="too old for a disk failure"):
        PowerFailure().rehearse(target)


def test_a_slow_answer_is_awaited(sshd, tmp_path, monkeypatch):
    sent = []

    def exchange(driver, message):
        sent.append(message["do"])
        return dict(remote.answer(tmp_path, message))

    monkeypatch.setattr(Ssh, "exchange", exchange)
    monkeypatch.setattr(remote, "BUSY_AFTER", 0.01)
    monkeypatch.setitem(remote._DO, "inject", lambda *_: until(lambda: len(sent) > 2) and {"note": "done"})
    assert Ssh(host="db1", local={"process": {"port": 1}}).inject_remote("id") == "done"
    assert sent[:3] == ["inject", "await", "await"]


@pytest.mark.parametrize("fault", [Kill(), Pause()])
def test_a_process_with_the_hosts_watchdog_is_refused(tmp_path, monkeypatch, fault):
    monkeypatch.setattr(watchdog, "DEVICE", str(device := tmp_path / "watchdog"))
    with device.open("w") as opened, subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=opened) as user:
        node = Node("db1", "", kind="worker", control="process", control_params={"pid": user.pid})
        with pytest.raises(Refused, match="would reset the host of db1"):
            undo.capture(fault, driver_for(node, fault.required())[1], node, ())


def test_a_short_fault_waits_for_the_host_that_prepares_slowest(sshd, tmp_path, monkeypatch):
    (tmp_path / "two").mkdir()
    with serving(tmp_path, "careless") as one, serving(tmp_path / "two", "careless") as two:
        prepare, inject, lasts = Ssh.prepare_remote, Ssh.inject_remote, []
        longest = 1 + Pause.setup + undo.LEASE

        def prepare_late(driver: Ssh, record, *others):
            if driver.local["process"]["port"] == two.port:
                time.sleep(longest + 1)  # longer than the other host's fault may last
            return prepare(driver, record, *others)

        def inject_and_look(driver: Ssh, id: str, *seconds: float):
            note = inject(driver, id, *seconds)
            lasts.append(undo.remaining(undo.record_of(sshd.home / "state", id)))
            return note

        monkeypatch.setattr(Ssh, "prepare_remote", prepare_late)
        monkeypatch.setattr(Ssh, "inject_remote", inject_and_look)
        described = document(service(sshd, one, two))
        result = perform(described | {"faults": [{"at": "0s", "for": "1s", "pause": {"nodes": "all"}}]})
        assert (len(lasts), result.clean) == (2, True), result.headline
        assert max(lasts) <= longest
