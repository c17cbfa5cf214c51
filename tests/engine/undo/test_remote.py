"""The far end of a carrier, over a pipe: it hurts, keeps the lease and heals on its own."""

import subprocess
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import psutil
import pytest

from engine import undo
from engine.drivers import RemoteDriver
from engine.drivers.agent import Agent
from engine.faults import Fault
from engine.undo import remote
from tests.support.faults.windows import performed
from tests.support.harness.deadline import until
from tests.support.hosts.remote_end import FarEnd
from tests.support.runs.wardens import end_warden

pytestmark = pytest.mark.systems


@pytest.fixture
def far(tmp_path: Path) -> Iterator[FarEnd]:
    end = FarEnd(tmp_path / "far")
    yield end
    end.close()
    end_warden(end.state)


@pytest.fixture
def sleeper() -> Iterator[psutil.Process]:
    child = subprocess.Popen(["sleep", "600"])
    yield psutil.Process(child.pid)
    child.kill()
    child.wait()


def node(of: psutil.Process) -> dict[str, Any]:
    return {"name": "one", "address": "127.0.0.1:1", "driver": {"process": {"pid": of.pid}}}


def paused(process: psutil.Process) -> bool:
    return process.status() == psutil.STATUS_STOPPED


def test_it_says_what_would_be_hurt_and_why_not(far: FarEnd, sleeper: psutil.Process) -> None:
    assert far.ask("hello")["python"].startswith("3.")
    assert far.ask("victim", node={"kind": "", **node(sleeper)}) == {"what": f"pid {sleeper.pid}, sleep 600"}
    assert far.ask("refusal", node={"kind": "", **node(sleeper)}) == {"why": ""}
    why = far.ask("refusal", node={"kind": "", **node(psutil.Process(far.process.pid))})["why"]
    assert "chaosboard depends on it" in why


def test_it_hurts_and_heals_by_its_own_record(far: FarEnd, sleeper: psutil.Process) -> None:
    assert far.prepare("a1", "pause", node(sleeper)) == {}
    assert [r.id for r in undo.records(far.state)] == ["a1"]
    assert not paused(sleeper)
    assert far.ask("inject", id="a1") == {}
    until(lambda: paused(sleeper))
    for _ in range(2):
        assert far.ask("heal", id="a1")["gone"] is True
        assert far.ask("look", id="a1")["gone"] is True
        assert not paused(sleeper)
    assert undo.records(far.state) == []


def test_it_measures_the_effect_there(far: FarEnd, sleeper: psutil.Process) -> None:
    far.prepare("a1", "descriptors", node(sleeper))
    assert far.ask("effect", id="a1")["effect"]["holds"] is False
    far.ask("inject", id="a1")
    effect = far.ask("effect", id="a1")["effect"]
    assert (effect["holds"], effect["text"]) == (True, f"limited pid {sleeper.pid} to 3 open files")
    far.ask("heal", id="a1")
    assert far.ask("effect", id="a1")["effect"]["holds"] is False


def test_an_engine_that_is_too_old_to_measure_shows_no_figure(
    tmp_path: Path, sleeper: psutil.Process, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path / "here"))
    monkeypatch.setattr(Agent, "exchange", lambda self, message: remote.answer(tmp_path / "far", message))
    monkeypatch.setattr(Agent, "tell", Agent.exchange)
    driver = {"agent": {"host": "far", "local": node(sleeper)["driver"]}}
    assert performed(tmp_path / "here", driver, {"pause": {}}, "200ms").effect
    monkeypatch.delitem(remote._DO, "effect")
    monkeypatch.setattr(
        Fault, "is_measured", lambda self, target: False
    )  # so that the test waits for no figure
    window = performed(tmp_path / "here", driver, {"pause": {}}, "200ms")
    end_warden(tmp_path / "far")
    assert (window.state, window.effect, window.untested) == ("clean", "", "")


def test_silence_heals_there_even_when_the_pipe_is_cut(far: FarEnd, sleeper: psutil.Process) -> None:
    far.prepare("a1", "pause", node(sleeper), 600)
    far.ask("inject", id="a1")
    until(lambda: paused(sleeper))
    far.process.kill()
    until(lambda: not paused(sleeper), remote.LEASE + 30)
    until(lambda: undo.records(far.state) == [])


def test_its_errors_are_answers(far: FarEnd, sleeper: psutil.Process) -> None:
    gone = {"name": "one", "address": "127.0.0.1:1", "driver": {"process": {"match": "no such process"}}}
    refused = far.prepare("a1", "pause", gone)
    assert refused["kind"] == "Refused"
    assert "no such process" in refused["error"]
    assert "unknown parameter" in far.prepare("a1", "pause", node(sleeper), loudness=3)["error"]
    assert "called 'sing'" in far.prepare("a1", "sing", node(sleeper))["error"]
    assert "no fault was injected" in far.ask("inject", id="never-prepared")["error"]
    assert "failed" in far.ask("dance")["error"]
    assert undo.records(far.state) == []


class Wire(RemoteDriver):
    """A remote driver without the way to its host: it always has the same answer."""

    def __init__(self, answer: dict[str, Any]) -> None:
        object.__setattr__(self, "answer", answer)

    def exchange(self, message: dict[str, Any]) -> dict[str, Any]:
        return self.answer

    def tell(self, message: dict[str, Any]) -> None:
        pass


def test_a_host_that_lost_its_record_is_not_called_clean(far: FarEnd) -> None:
    wire = Wire(far.ask("heal", id="a1"))
    assert wire.heal_remote(SimpleNamespace(id="a1", captured={"prepared": "there"})).gone is None
    assert wire.heal_remote(SimpleNamespace(id="a1", captured={})).gone is True


def test_what_is_its_to_start_is_started_once_and_ended(far: FarEnd) -> None:
    described = {
        "kind": "",
        "name": "one",
        "address": "127.0.0.1:1",
        "driver": {"process": {"command": ["sleep", "601"]}},
    }
    assert far.ask("ready", node=described) == {"started": True}
    assert far.ask("ready", node=described) == {"started": False}
    assert "sleep 601" in far.ask("victim", node=described)["what"]
    assert far.ask("release", node=described) == {}
    assert far.ask("victim", node=described) == {"what": ""}


def test_what_was_left_hurt_is_healed_when_it_comes_up(far: FarEnd, sleeper: psutil.Process) -> None:
    far.prepare("a1", "pause", node(sleeper), 600)
    far.ask("inject", id="a1")
    far.process.kill()
    end_warden(far.state)
    until(lambda: paused(sleeper))
    (undo.folder(far.state) / "a1.lease").write_text("0")  # as after an hour
    again = FarEnd(far.state)
    try:
        until(lambda: not paused(sleeper), remote.LEASE + 30)
    finally:
        again.close()
