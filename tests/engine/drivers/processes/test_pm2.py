"""Apps of a real pm2: pm2 starts them, and afterwards each instance runs once."""

import os
import re
import signal
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import psutil
import pytest

from engine.drivers.process import Process
from engine.errors import Refused
from engine.host import actor
from engine.host.restarting import successors
from engine.inspection.sources.processes import _process_driver_parameters
from engine.run.preparation import exited_nodes as _exited_nodes
from engine.target import Node
from engine.undo.restarts import exited_nodes
from tests.support.faults.injections import injected, one_process, prepared
from tests.support.faults.injections import state as state
from tests.support.harness.deadline import until
from tests.support.hosts.pm2 import PM2, Pm2, running_pm2
from tests.support.runs.exits import watching
from tests.support.runs.logs import collecting

pytestmark = pytest.mark.systems
CLUSTER = {"exec_mode": "cluster", "instances": 2}
MODES = {"fork": {}, "cluster": CLUSTER, "wrapped": {"wrapper": "{}; exit 1"}}
in_every_mode = pytest.mark.parametrize("settings", MODES.values(), ids=MODES.keys())


@pytest.fixture(scope="module")
def daemon() -> Iterator[Pm2]:
    if not PM2.exists():
        assert os.environ.get("CI") != "true", "run .ci/npm tests/clients"
        pytest.skip("there is no pm2; run .ci/npm tests/clients")
    with running_pm2() as pm2:
        yield pm2


@pytest.fixture
def pm2(daemon: Pm2) -> Iterator[Pm2]:
    yield daemon
    daemon.clear()


@in_every_mode
def test_pm2_replaces_a_killed_app_and_its_log_is_read(pm2: Pm2, state: Path, settings: dict) -> None:
    app = pm2.start("shop", **settings)
    before = app.copies()
    with collecting(one_process(app.port)) as logs, watching("process", port=app.port) as watch:
        kill = injected(state, one_process(app.port), "one", "kill")
        until(lambda: kill.effect().ended)
        assert watch.wait_for(1)[0]["how"] == "was killed by SIGKILL"
        healed = kill.roll_back()
        logs.wait_for("loaded")
    assert ("started by pm2 after" in healed.text, healed.own_wait) == (True, 0)
    until(app.runs_once)
    assert not app.copies() & before


@in_every_mode
def test_what_pm2_starts_is_held_until_the_rollback(pm2: Pm2, state: Path, settings: dict) -> None:
    app = pm2.start("shop", **settings)
    kill = injected(state, one_process(app.port), "one", "kill", keep_down=True)
    until(lambda: all(row["pm2_env"]["restart_time"] and row["pid"] for row in app.listed()))
    assert (app.listed()[0]["pm2_env"]["restart_time"] > 0, app.answers(), kill.effect().holds) == (
        True,
        0,
        True,
    )
    # A wrapper may be frozen before it has started its child.
    how = "" if "wrapper" in settings else " and kept frozen by chaosboard"
    assert f"started by pm2{how}" in kill.roll_back().text
    until(app.runs_once)


def test_an_app_that_has_exited_is_started_by_pm2_and_found_by_its_pid_file(pm2: Pm2, state: Path) -> None:
    app = pm2.start("shop", autorestart=False)
    (pid,) = app.copies()
    found_by = _process_driver_parameters(pid, "shop.js")
    assert found_by == {"pid_file": app.listed()[0]["pm2_env"]["pm_pid_path"]}
    exited_nodes.remember(state, shop := one_process(app.port, **found_by))
    os.kill(pid, signal.SIGKILL)
    until(lambda: app.listed()[0]["pm2_env"]["status"] != "online")
    (note,) = _exited_nodes.start_exited(state, shop, lambda: None)
    assert "started by pm2 at chaosboard's request" in note
    until(app.runs_once)


def test_a_rollback_waits_until_pm2_listens_for_a_cluster(
    pm2: Pm2, state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(successors, "MIN_AGE", 0.0)
    monkeypatch.setattr(successors, "START_TIMEOUT", 600.0)
    app = pm2.start("slow", **CLUSTER)
    before = app.copies()
    app.hold.touch()
    kill = injected(state, one_process(app.port), "one", "kill")
    until(lambda: len(app.copies() - before) == 2)
    assert "does not serve yet" in kill.try_roll_back().text
    app.hold.unlink()
    kill.roll_back()
    assert all(Path(row["pm2_env"]["pm_pid_path"]).read_text() == str(row["pid"]) for row in app.listed())
    until(app.runs_once)


def test_a_held_app_goes_on_when_what_holds_it_is_killed(pm2: Pm2, state: Path) -> None:
    app = pm2.start("shop")
    kill = injected(state, one_process(app.port), "one", "kill", keep_down=True)

    def is_held() -> bool:
        with suppress(psutil.NoSuchProcess):  # pm2 may still list the killed one
            pid = app.listed()[0]["pid"]
            return bool(pid) and psutil.Process(pid).status() == psutil.STATUS_TRACING_STOP
        return False

    until(is_held)
    (keeper,) = actor.describe_processes(kill.record.id)
    os.kill(int(keeper.split()[1]), signal.SIGKILL)
    until(app.runs_once)


@pytest.mark.parametrize(
    ("settings", "status"),
    [
        ({"autorestart": False}, "stopped"),
        ({"autorestart": False, "restart_delay": 100}, "waiting restart"),
        ({"max_restarts": 1, "min_uptime": 600_000}, "errored"),
        ({"autorestart": False, **CLUSTER}, "stopped"),
    ],
)
def test_pm2_is_asked_for_an_app_that_it_gave_up(pm2: Pm2, state: Path, settings: dict, status: str) -> None:
    app = pm2.start("shop", **settings)
    kill = injected(state, one_process(app.port), "one", "kill")
    until(lambda: {row["pm2_env"]["status"] for row in app.listed()} == {status})
    assert "started by pm2 at chaosboard's request" in kill.roll_back().text
    until(app.runs_once)


def test_a_wrapper_that_outlives_its_server_is_restarted_by_pm2(pm2: Pm2, state: Path) -> None:
    app = pm2.start("shop", wrapper="{}; sleep 600")
    assert injected(state, one_process(app.port), "one", "kill").roll_back().own_wait > 0
    until(app.runs_once)


def test_a_stopped_app_stays_stopped_until_the_rollback(pm2: Pm2, state: Path) -> None:
    app = pm2.start("shop")
    stop = injected(state, one_process(app.port), "one", "stop")
    assert (app.listed()[0]["pm2_env"]["status"], app.copies()) == ("stopped", set())
    stop.roll_back()
    until(app.runs_once)


def test_only_the_app_behind_the_port_or_the_named_instance_is_hit(pm2: Pm2, state: Path) -> None:
    other, app = pm2.start("other", **CLUSTER), pm2.start("shop", **CLUSTER)
    spared = other.copies()
    injected(state, one_process(app.port), "one", "restart").roll_back()
    until(app.runs_once)
    first, second = app.listed()
    instance = one_process(app.port, pid_file=first["pm2_env"]["pm_pid_path"])
    injected(state, instance, "one", "kill").roll_back()
    until(app.runs_once)
    assert (other.copies(), app.copies() & {first["pid"], second["pid"]}) == (spared, {second["pid"]})


def test_apps_with_the_same_port_are_told_apart_by_their_address(pm2: Pm2) -> None:
    shop = pm2.start("shop", exec_mode="cluster")
    blog = pm2.start("blog", at=("127.0.0.2", shop.port), exec_mode="cluster")
    for app in (shop, blog):
        assert {Process(port=app.port).find(Node(app.name, f"{app.host}:{app.port}"))} == app.copies()


def test_a_crash_loop_outlasts_the_patience_of_pm2(pm2: Pm2, state: Path) -> None:
    app = pm2.start("shop", max_restarts=2, min_uptime=600_000)
    loop = injected(state, one_process(app.port), "one", "crash-loop", lives="1s", down="100ms")
    until(lambda: re.search(r"at least ([3-9]|\d\d)", loop.effect().text))
    loop.roll_back()
    until(app.runs_once)


def test_a_fault_that_changes_the_environment_is_refused_before_it_stops_the_app(
    pm2: Pm2, state: Path
) -> None:
    app = pm2.start("shop")
    with pytest.raises(Refused, match="pm2 starts pid"):
        prepared(state, one_process(app.port), "one", "clock-skew", rate=2)


def test_further_instances_of_a_cluster_count_as_workers(pm2: Pm2) -> None:
    app = pm2.start("shop", **CLUSTER)
    with watching("process", port=app.port) as watch:
        second = app.listed()[1]["pid"]
        until(lambda: second in watch.workers())
        os.kill(second, signal.SIGKILL)
        until(lambda: not psutil.pid_exists(second))
    assert [(row["worker"], row["signal"]) for row in watch.rows()] == [(True, "SIGKILL")]
