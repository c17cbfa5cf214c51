"""Containers of a real engine, hurt and healed; read back from the engine and from the kernel."""

import os
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path
from typing import Any

import docker as sdk
import pytest

from engine import drivers, undo
from engine.drivers import Life
from engine.drivers.docker import driver as docker
from engine.drivers.docker import engine as containers
from engine.drivers.docker import refusals
from engine.drivers.docker.driver import Docker
from engine.drivers.redirect import Redirect
from engine.errors import Refused, Unreachable
from engine.faults import REGISTRY as FAULTS
from engine.faults.kill import Kill as KillFault
from engine.faults.pause import Pause as PauseFault
from engine.host.control_groups import group_limits
from engine.parameters import build
from engine.run.injector import FaultWindow
from engine.run.preparation import exited_nodes as _exited_nodes
from engine.target import Node, Target
from engine.target.capabilities import Isolate, Limit, Pause
from engine.undo.restarts import exited_nodes
from tests.support.faults.heartbeat import heartbeat
from tests.support.faults.windows import performed
from tests.support.harness.deadline import until
from tests.support.hosts.docker_engine import IMAGE, DockerEngine
from tests.support.runs.exits import watching
from tests.support.runs.logs import collecting, postmortem, service
from tests.support.runs.wardens import end_warden

pytestmark = pytest.mark.systems
NODE = Node("one", "127.0.0.1:1")
MIB = 2**20
SUBNETS = {"front": "172.31.77.0/24", "back": "172.31.78.0/24"}


@pytest.fixture
def engine(docker_engine: DockerEngine) -> Iterator[DockerEngine]:
    yield docker_engine
    docker_engine.clear()


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    for name in ("DOCKER_HOST", *refusals.SERVICES):
        monkeypatch.delenv(name, raising=False)
    return tmp_path


def driver_of(engine: DockerEngine, container: str) -> Docker:
    return Docker(container=container, base_url=engine.url)


def status(container: Any) -> str:
    container.reload()
    return str(container.attrs["State"]["Status"])


def pid_of(container: Any) -> int:
    container.reload()
    return int(container.attrs["State"]["Pid"])


def endpoints(container: Any) -> dict[str, tuple[str, set[str]]]:
    """By network: the address and the names of the container there."""
    container.reload()
    networks = container.attrs["NetworkSettings"]["Networks"]
    return {
        name: (endpoint["IPAddress"], set(endpoint["Aliases"] or [])) for name, endpoint in networks.items()
    }


def web_on_two_networks(engine: DockerEngine) -> Any:
    """A web server at a fixed address on `front`, and where the engine chose on `back`."""
    for name, subnet in SUBNETS.items():
        pool = sdk.types.IPAMPool(subnet=subnet)
        engine.client.networks.create(name, driver="bridge", ipam=sdk.types.IPAMConfig(pool_configs=[pool]))
    web = engine.run("web-1", "httpd -f -p 80 -h /www", network="back")
    engine.api.connect_container_to_network(web.id, "front", ipv4_address="172.31.77.9", aliases=["web"])
    until(lambda: engine.fetch("172.31.77.9") == "ok")
    return web


# Who is hurt, and who is not


def test_the_victim_is_named_with_its_image_and_pid(engine: DockerEngine) -> None:
    container = engine.run("web-1", restart_policy={"Name": "always"})
    driver = driver_of(engine, "web-1")
    assert driver.why_not_inject(NODE) == ""
    named = f"container web-1 (image chaos-busybox:local), pid {pid_of(container)}, restart policy always"
    assert driver.victim(NODE) == named
    assert driver_of(engine, container.id[:12]).victim(NODE) == named


def test_a_container_that_is_not_there_or_does_not_run_is_named(engine: DockerEngine) -> None:
    engine.run("web-1").kill()
    assert "is not running: it is exited" in driver_of(engine, "web-1").why_not_inject(NODE)
    assert "has no container web-2" in driver_of(engine, "web-2").why_not_inject(NODE)
    assert driver_of(engine, "web-2").victim(NODE) == ""
    with pytest.raises(Unreachable, match="no container web-2"):
        driver_of(engine, "web-2").capture(NODE)


def test_chaosboard_and_what_it_needs_are_refused(
    engine: DockerEngine, monkeypatch: pytest.MonkeyPatch
) -> None:
    engine.run("part", labels={"chaosboard.part": "web"})
    engine.run("other-part", environment={"CHAOSBOARD_PART": "worker"})
    for name in ("part", "other-part"):
        assert "part of chaosboard" in driver_of(engine, name).why_not_inject(NODE)
    engine.client.networks.create("board", driver="bridge")
    engine.run("store", network="board", ports={"6379/tcp": ("127.0.0.1", 16379)})
    address = endpoints(engine.client.containers.get("store"))["board"][0]
    assert driver_of(engine, "store").why_not_inject(NODE) == ""
    for url in ("redis://127.0.0.1:16379/0", "redis://store:6379/0", f"redis://{address}:6379"):
        monkeypatch.setenv("REDIS_URL", url)
        assert "serves the REDIS_URL of chaosboard" in driver_of(engine, "store").why_not_inject(NODE)
    with pytest.raises(Refused, match="of chaosboard"):
        driver_of(engine, "store").capture(NODE)


def test_a_process_in_a_container_knows_it(engine: DockerEngine) -> None:
    container, other = engine.run("web-1"), engine.run("web-2")
    inside = engine.proc(pid_of(container)) / "mountinfo"
    assert containers.hosts_this_process(container.id, inside)
    assert not containers.hosts_this_process(other.id, inside)
    # that of dockerd, around them all
    assert not containers.hosts_this_process(container.id, engine.proc(1) / "mountinfo")


def test_a_foreign_pause_is_in_the_way(engine: DockerEngine, state: Path) -> None:
    container = engine.run("web-1")
    containers.pause(engine.api, container.id)
    driver = driver_of(engine, "web-1")
    assert "already paused" in driver.why_not_inject(NODE)
    for capture in (driver.capture, driver.capture_limits, driver.capture_networks):
        with pytest.raises(Refused, match="docker unpause web-1"):
            capture(NODE)
    assert engine.frozen(container.id)


# Kill and restart


def test_a_container_that_is_kept_down_stays_down_until_it_is_started_again(engine: DockerEngine) -> None:
    container = engine.run("web-1", restart_policy={"Name": "always"})
    driver = driver_of(engine, "web-1")
    pid, captured = pid_of(container), {**driver.capture(NODE), "keep_down": True}
    driver.signal(captured, "KILL")
    driver.signal(captured, "KILL")  # there is nobody left to get it
    assert status(container) == "exited"
    assert container.attrs["State"]["ExitCode"] == 137
    assert not engine.proc(pid).exists()
    assert driver.running(NODE, captured).gone is False

    driver.start(NODE, captured)
    driver.start(NODE, captured)

    answer = driver.running(NODE, captured)
    assert answer.gone is True
    assert answer.text == f"container web-1 runs, pid {pid_of(container)}"
    assert engine.proc(pid_of(container)).exists()
    assert container.attrs["HostConfig"]["RestartPolicy"]["Name"] == "always"


def test_a_container_that_restarts_always_is_kept_down_and_comes_back(
    engine: DockerEngine, state: Path
) -> None:
    container = engine.run("web-1", restart_policy={"Name": "always"})
    node = Node("one", "127.0.0.1:1", "", "docker", {"container": "web-1", "base_url": engine.url})
    with heartbeat(state):
        fault = KillFault(keep_down=True)
        record = undo.inject(state, undo.prepare(state, "r", "f0", "kill", fault, node, 60))
        assert status(container) == "exited"
        healed = undo.heal(state, record.id)
    assert healed is not None
    assert (healed.state, status(container)) == ("clean", "running")


def test_a_remembered_container_that_has_exited_is_started(engine: DockerEngine, state: Path) -> None:
    container = engine.run("web-1")
    node = Node("one", "127.0.0.1:1", "", "docker", {"container": "web-1", "base_url": engine.url})
    exited_nodes.remember(state, web := Target("web", (node,)))
    container.kill()
    until(lambda: exited_nodes.is_down(node))
    assert (len(list(_exited_nodes.start_exited(state, web, lambda: None))), status(container)) == (
        1,
        "running",
    )


def test_what_the_restart_policy_did_meanwhile_is_told(engine: DockerEngine) -> None:
    container = engine.run("web-1", restart_policy={"Name": "always"})
    driver = driver_of(engine, "web-1")
    captured = driver.capture(NODE)
    container.exec_run(["sh", "-c", "kill 1"])  # it ends by itself, so its engine starts it
    until(
        lambda: (
            container.reload() or (container.attrs["RestartCount"] == 1 and status(container) == "running")
        )
    )
    assert "its restart policy started it 1 time meanwhile" in driver.running(NODE, captured).text
    life = driver.life(NODE, captured["started_at"])
    assert life == Life(container.attrs["State"]["StartedAt"], "exit code 0")


def test_a_restart_stops_in_good_order_and_starts_the_same_container(engine: DockerEngine) -> None:
    container = engine.run("web-1")
    driver = driver_of(engine, "web-1")
    captured = driver.capture(NODE)
    driver.stop(captured, grace=60.0)
    assert status(container) == "exited"
    assert container.attrs["State"]["ExitCode"] == 0  # by its own hand, at SIGTERM
    driver.start(NODE, captured)
    assert status(container) == "running"
    assert engine.client.containers.get("web-1").id == captured["id"]


def test_one_that_does_not_stop_in_time_is_killed(engine: DockerEngine) -> None:
    container = engine.client.containers.run(
        "chaos-busybox:local", ["sleep", "600"], name="deaf", detach=True, network_mode="none"
    )
    driver_of(engine, "deaf").stop(driver_of(engine, "deaf").capture(NODE), grace=0.2)
    assert status(container) == "exited"
    assert container.attrs["State"]["ExitCode"] == 137


def test_a_container_that_would_vanish_is_not_ended(engine: DockerEngine, state: Path) -> None:
    container = engine.run("brief", auto_remove=True)
    node = Node("one", "127.0.0.1:1", "", "docker", {"container": "brief", "base_url": engine.url})
    with pytest.raises(Refused, match="--rm"):
        undo.prepare(state, "r", "f0", "kill", KillFault(), node, 60)
    assert status(container) == "running"
    assert undo.records(state) == []


# Pause


def test_a_paused_container_stands_still_and_goes_on(engine: DockerEngine) -> None:
    container = engine.run("web-1")
    driver = driver_of(engine, "web-1")
    captured = driver.capture(NODE)
    driver.pause(captured)
    assert status(container) == "paused"
    assert engine.frozen(container.id)
    assert driver.unpaused(captured).gone is False
    for _ in range(2):
        driver.unpause(captured)
        assert driver.unpaused(captured).gone is True
    assert status(container) == "running"
    assert not engine.frozen(container.id)


def test_a_pause_of_its_next_life_is_not_ours(engine: DockerEngine) -> None:
    container = engine.run("web-1")
    driver = driver_of(engine, "web-1")
    captured = driver.capture(NODE)
    driver.pause(captured)
    container.unpause()
    container.restart(timeout=0)
    containers.pause(engine.api, container.id)
    driver.unpause(captured)
    answer = driver.unpaused(captured)
    assert answer.gone is True
    assert "paused outside chaosboard" in answer.text
    assert engine.frozen(container.id)


# Limit


def test_a_container_without_limits_has_none_again(engine: DockerEngine) -> None:
    container = engine.run("web-1")
    before = container.attrs["HostConfig"]
    driver = driver_of(engine, "web-1")
    captured = driver.capture_limits(NODE)
    assert engine.limits(container.id) == (None, None)
    driver.limit(captured, "mark", 0.1, 64 * MIB)
    assert engine.limits(container.id) == (0.1, 64 * MIB)
    answer = driver.unlimited(captured, "mark")
    assert answer.gone is False
    assert "may use 0.1 processors and 64MiB of memory" in answer.text
    for _ in range(2):
        driver.unlimit(captured, "mark")
        assert driver.unlimited(captured, "mark").gone is True
    assert engine.limits(container.id) == (None, None)
    container.restart(timeout=0)
    assert engine.limits(container.id) == (None, None)
    container.reload()
    assert container.attrs["HostConfig"] == before
    with containers.engine(engine.url, 5.0) as api:
        containers.update(api, container.id, {"NanoCpus": 500_000_000})  # its owner may limit it afterwards
    assert engine.limits(container.id) == (0.5, None)


@pytest.mark.parametrize(
    "had",
    [
        {"nano_cpus": 1_000_000_000, "mem_limit": 128 * MIB},
        {"cpu_quota": 50_000, "cpu_period": 25_000, "mem_limit": 128 * MIB, "memswap_limit": -1},
    ],
    ids=["processors", "quota"],
)
@pytest.mark.parametrize("elsewhere", [False, True])
def test_the_limits_that_it_had_come_back_exactly(
    engine: DockerEngine, had: dict[str, int], elsewhere: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    if elsewhere:
        monkeypatch.setattr(group_limits, "capture", lambda id: {})
    container = engine.run("web-1", **had)
    driver = driver_of(engine, "web-1")
    before = engine.limits(container.id)
    captured = driver.capture_limits(NODE)
    driver.limit(captured, "mark", 0.1, 64 * MIB)
    assert engine.limits(container.id) == (0.1, 64 * MIB)
    driver.unlimit(captured, "mark")
    assert engine.limits(container.id) == before
    host = container.attrs["HostConfig"]
    container.reload()
    assert container.attrs["HostConfig"] == host
    assert driver.unlimited(captured, "mark").gone is True


def test_an_engine_elsewhere_is_given_no_limit_that_it_could_not_remove(
    engine: DockerEngine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(group_limits, "capture", lambda id: {})
    engine.run("web-1")
    driver = driver_of(engine, "web-1")
    with pytest.raises(Refused, match="can't remove one once it is set"):
        driver.limit(driver.capture_limits(NODE), "mark", 0.1, None)


def test_without_the_right_to_write_the_group_the_engine_throttles_or_the_run_is_refused(
    engine: DockerEngine, monkeypatch: pytest.MonkeyPatch
) -> None:
    are_writable = group_limits.are_writable

    def for_nobody(limits: Any) -> bool:
        os.seteuid(65534)
        try:
            return are_writable(limits)
        finally:
            os.seteuid(0)

    monkeypatch.setattr(group_limits, "are_writable", for_nobody)
    container = engine.run("web-1", nano_cpus=10**9)
    driver, throttle = driver_of(engine, "web-1"), FAULTS.get("throttle")
    assert "Run as root" in throttle(memory=32 * MIB).why_not_inject(driver, NODE)
    assert throttle(cpu=0.5).why_not_inject(driver, NODE) == ""
    driver.limit(driver.capture_limits(NODE), "", 0.5, None)
    container.reload()
    assert container.attrs["HostConfig"]["NanoCpus"] == 10**9 // 2


def test_a_throttle_that_would_give_more_is_refused(engine: DockerEngine) -> None:
    container = engine.run("web-1", nano_cpus=500_000_000, mem_limit=64 * MIB)
    driver = driver_of(engine, "web-1")
    captured = driver.capture_limits(NODE)
    with pytest.raises(Refused, match=r"already limited to 0\.5 processors"):
        driver.limit(captured, "mark", 1.0, None)
    with pytest.raises(Refused, match="already limited to 64MiB of memory"):
        driver.limit(captured, "mark", None, 128 * MIB)
    with pytest.raises(Refused, match="at least 6 MiB"):
        driver.limit(captured, "mark", None, MIB)
    assert engine.limits(container.id) == (0.5, 64 * MIB)


# Isolate


def test_an_isolated_container_comes_back_with_its_names_and_addresses(engine: DockerEngine) -> None:
    web = web_on_two_networks(engine)
    client = engine.run("client", network="front")
    driver = driver_of(engine, "web-1")
    pid, before = pid_of(web), endpoints(web)
    assert len(engine.interfaces(pid)) == 2
    captured = driver.capture_networks(NODE)

    driver.isolate(captured, "mark")

    assert engine.interfaces(pid) == set()
    assert status(web) == "running"
    assert engine.fetch("172.31.77.9") == ""
    answer = driver.rejoined(captured, "mark")
    assert answer.gone is False
    assert "back and front" in answer.text

    for _ in range(2):
        driver.rejoin(captured, "mark")
        assert driver.rejoined(captured, "mark").text == "container web-1 is on its networks again"
    assert endpoints(web) == before
    assert pid_of(web) == pid
    assert len(engine.interfaces(pid)) == 2
    until(lambda: engine.fetch("172.31.77.9") == "ok")
    assert "172.31.77.9" in engine.output(client, "busybox", "nslookup", "web")


def test_a_network_that_somebody_put_back_without_its_names_is_put_right(engine: DockerEngine) -> None:
    web = web_on_two_networks(engine)
    driver = driver_of(engine, "web-1")
    before, captured = endpoints(web), driver.capture_networks(NODE)
    driver.isolate(captured, "mark")
    engine.api.connect_container_to_network(web.id, "front")
    assert driver.rejoined(captured, "mark").gone is False
    driver.rejoin(captured, "mark")
    assert endpoints(web) == before


def test_an_isolated_container_that_gets_one_network_back_has_leaked(engine: DockerEngine) -> None:
    web = web_on_two_networks(engine)
    driver, fault = driver_of(engine, "web-1"), build(FAULTS.get("isolate"), {})
    driver.isolate(captured := driver.capture_networks(NODE), "mark")
    assert not fault.effect(driver, NODE, captured, "mark").leaked
    engine.api.connect_container_to_network(web.id, "front")
    effect = fault.effect(driver, NODE, captured, "mark")
    assert (effect.leaked, effect.text) == (True, f"{NODE.name} was connected to front")


def test_what_could_not_be_put_back_is_not_taken_away(engine: DockerEngine) -> None:
    engine.run("bare")
    engine.client.networks.create("front", driver="bridge")
    engine.run("published", network="front", ports={"80/tcp": None})
    host = engine.run("host", network="front")
    engine.run("guest", network_mode=f"container:{host.id}")
    for name, why in (
        ("bare", "no network of its own"),
        ("published", "published on a random port"),
        ("host", "shares its network with guest"),
        ("guest", "no network of its own"),
    ):
        with pytest.raises(Refused, match=why):
            driver_of(engine, name).capture_networks(NODE)


# What an engine itself knows of a container


def own_state(container: Any) -> dict[str, Any]:
    """What the engine starts the container by, next time."""
    container.reload()
    networks = container.attrs["NetworkSettings"]["Networks"]
    return {
        "host": {
            name: value for name, value in container.attrs["HostConfig"].items() if value
        },  # [] and None
        "networks": {
            name: (endpoint["IPAMConfig"] or {}, endpoint["Aliases"]) for name, endpoint in networks.items()
        },
    }


def test_container_and_engine_start_as_before_after_each_fault(engine: DockerEngine, state: Path) -> None:
    """The network has no subnet of its own, so the engine would not start a container with a fixed address there."""
    engine.client.networks.create("shop", driver="bridge")
    containers = {
        name: engine.run(name, network="shop", restart_policy={"Name": "always"})
        for name in ("kill", "stop", "restart", "pause", "throttle", "isolate")
    }
    before = {name: own_state(container) for name, container in containers.items()}
    for name in containers:
        node = Node(name, "127.0.0.1:1", "", "docker", {"container": name, "base_url": engine.url})
        fault = build(FAULTS.get(name), {})
        record = undo.inject(state, undo.prepare(state, "r", name, name, fault, node, 60))
        assert undo.heal(state, record.id).state == "clean"
    assert {name: own_state(container) for name, container in containers.items()} == before

    for container in containers.values():  # it ends by itself, and the policy is to start it
        started = container.attrs["State"]["StartedAt"]
        container.exec_run(["sh", "-c", "kill 1"])
        until(lambda c=container, old=started: c.reload() or c.attrs["State"]["StartedAt"] != old)
    engine.restart()
    until(lambda: all(status(container) == "running" for container in containers.values()))
    assert {name: own_state(container) for name, container in containers.items()} == before


# What happened to a fault


def on_web(state: Path, engine: DockerEngine, fault: dict[str, Any], length: str) -> FaultWindow:
    """The window of a fault on the container `web-1`, after its rollback."""
    return performed(state, {"docker": {"container": "web-1", "base_url": engine.url}}, fault, length)


def test_a_signal_that_a_container_ignores_is_no_test(engine: DockerEngine, state: Path) -> None:
    """And the engine keeps its restart policy, which it forgets when it sends any signal."""
    container = engine.client.containers.run(
        "chaos-busybox:local",
        ["sleep", "600"],
        name="web-1",
        detach=True,
        network_mode="none",
        restart_policy={"Name": "always"},
    )
    window = on_web(state, engine, {"kill": {"signal": "TERM"}}, "1s")
    assert (window.state, window.untested) == ("clean", "no effect on one")
    os.kill(engine.inner(pid_of(container)), signal.SIGKILL)
    until(lambda: container.reload() or container.attrs["RestartCount"] == 1)


@pytest.mark.parametrize(("keep_down", "length"), [(False, "60s"), (True, "3s")])
def test_the_engine_ends_a_kill_early_unless_the_container_is_kept_down(
    engine: DockerEngine, state: Path, keep_down: bool, length: str
) -> None:
    """The engine restarts what ended by another signal than its stop signal, also if it sent that signal."""
    command = ["sh", "-c", "trap 'exit 1' TERM; sleep 600 & wait"]
    container = engine.client.containers.run(
        "chaos-busybox:local",
        command,
        name="web-1",
        detach=True,
        network_mode="none",
        stop_signal="QUIT",
        restart_policy={"Name": "always"},
    )
    until(lambda: containers.reacts_to_signal(engine.api, container.attrs, signal.SIGTERM))
    window = on_web(state, engine, {"kill": {"signal": "TERM", "keep_down": keep_down}}, length)
    assert ("ended after" in window.text) != keep_down
    assert (window.state, window.untested, status(container)) == ("clean", "", "running")
    assert container.attrs["HostConfig"]["RestartPolicy"]["Name"] == "always"


# Removed meanwhile, replaced, halted


def test_what_was_done_to_a_container_that_was_removed_is_gone_with_it(engine: DockerEngine) -> None:
    web = web_on_two_networks(engine)
    driver = driver_of(engine, "web-1")
    captured = {**driver.capture_limits(NODE), **driver.capture_networks(NODE)}
    web.remove(force=True)
    driver.unpause(captured)
    driver.unlimit(captured, "mark")
    driver.rejoin(captured, "mark")
    for answer in (
        driver.unpaused(captured),
        driver.unlimited(captured, "m"),
        driver.rejoined(captured, "m"),
    ):
        assert answer.gone is True
        assert "was removed" in answer.text
    for hurt in (
        driver.pause,
        lambda c: driver.limit(c, "m", 0.1, None),
        lambda c: driver.isolate(c, "m"),
        lambda c: driver.signal(c, "KILL"),
    ):
        with pytest.raises(Unreachable, match="has just been removed"):
            hurt(captured)


def test_a_killed_container_that_was_removed_is_unknown_until_another_runs(
    engine: DockerEngine, state: Path
) -> None:
    container = engine.run("web-1")
    node = Node("one", "127.0.0.1:1", "", "docker", {"container": "web-1", "base_url": engine.url})
    record = undo.inject(state, undo.prepare(state, "r", "f0", "kill", KillFault(), node, 60))
    container.remove()
    healed = undo.heal(state, record.id, patience=0.1)
    assert (healed.state, "re-create it" in healed.text) == ("unverified", True)
    engine.run("web-1")
    healed = undo.heal(state, record.id, patience=0.1)
    assert (healed.state, "another container with the same name is running" in healed.text) == ("clean", True)


def test_a_halted_engine_is_told_in_words_and_healed_later(
    engine: DockerEngine, state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    container = engine.run("web-1")
    node = Node("one", "127.0.0.1:1", "", "docker", {"container": "web-1", "base_url": engine.url})
    record = undo.inject(state, undo.prepare(state, "r", "f0", "pause", PauseFault(), node, 60))
    for name in ("READ_TIMEOUT", "ACT_TIMEOUT"):
        monkeypatch.setattr(docker, name, 0.3)
        monkeypatch.setattr(containers, name, 0.3)
    monkeypatch.setattr(containers, "_info_cache", {})
    os.kill(engine.pid, signal.SIGSTOP)
    try:
        why = driver_of(engine, "web-1").why_not_inject(NODE)
        healed = undo.heal(state, record.id, patience=0.1)
        cannot = driver_of(engine, "web-1").why_not_offered(Pause)
    finally:
        os.kill(engine.pid, signal.SIGCONT)
    for text in (why, healed.text, cannot):
        assert f"The Docker engine at {engine.url} is not responding. Check whether it is overloaded." in text
    assert healed.state == "unverified"
    monkeypatch.undo()
    monkeypatch.setenv("CHAOSBOARD_STATE", str(state))
    assert undo.heal(state, record.id).state == "clean"
    assert status(container) == "running"


def test_an_engine_that_is_not_there_is_told_in_words(tmp_path: Path) -> None:
    nowhere = Docker(container="web-1", base_url=f"unix://{tmp_path}/socket")
    assert "t be reached: there is no such socket. Start it" in nowhere.why_not_inject(NODE)
    assert "no such socket" in nowhere.why_not_offered(Isolate)
    node = Node("one", "127.0.0.1:1", "", "docker", {"container": "web-1", "base_url": nowhere.base_url})
    assert "no such socket" in drivers.why_not_supported(node, Limit)
    with pytest.raises(Unreachable):
        nowhere.capture(NODE)


def test_the_faults_that_a_container_can_suffer(engine: DockerEngine) -> None:
    engine.run("web-1")
    node = Node("one", "127.0.0.1:1", "", "docker", {"container": "web-1", "base_url": engine.url})
    can = {name for name, fault in FAULTS if not drivers.why_not_supported(node, fault.needs)}
    assert {"kill", "pause", "stop", "restart", "rolling-restart", "throttle", "isolate"} <= can
    assert "crash-loop" not in can  # it needs a node whose host is this one
    assert "clock-skew" not in can  # the engine has pids of its own, as one on another host
    assert "found on this host. Use the ssh driver" in Redirect().why_not_inject(node)


# When everything that hurt them is dead

INJECTOR = """
import sys, time
from pathlib import Path
from engine import undo
from engine.undo import warden
from engine.faults import REGISTRY
from engine.parameters import build
from engine.target import Node
from tests.support.faults.heartbeat import heartbeat
state, url = Path(sys.argv[1]), sys.argv[2]
warden.ensure(state)
with heartbeat(state):
    for i, name in enumerate(sys.argv[3:]):
        node = Node(name, f"127.0.0.1:{i + 1}", "", "docker", {"container": f"{name}d", "base_url": url})
        fault = build(REGISTRY.get(name), {})
        undo.inject(state, undo.prepare(state, "r", f"f{i}", name, fault, node, 600))
    print("hurt", flush=True)
    time.sleep(600)  # holds its faults until the test kills it
"""


def test_the_warden_heals_all_of_it_when_who_hurt_is_killed(engine: DockerEngine, state: Path) -> None:
    """kill -9 of the injecting process: a kill, a pause, a throttle and an isolation heal by their leases."""
    engine.client.networks.create("front", driver="bridge")
    faults = ("kill", "pause", "throttle", "isolate")
    killed, paused, throttled, isolated = (engine.run(f"{name}d", network="front") for name in faults)
    before, pid = endpoints(isolated), pid_of(isolated)
    command = [sys.executable, "-c", INJECTOR, str(state), engine.url, *faults]
    injector = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
    assert injector.stdout.readline() == "hurt\n"
    assert status(killed) == "exited"
    assert engine.frozen(paused.id)
    assert engine.limits(throttled.id) == (0.1, None)
    assert engine.interfaces(pid) == set()
    injector.send_signal(signal.SIGKILL)
    injector.wait()

    until(lambda: undo.records(state) == [])

    assert status(killed) == "running"
    assert not engine.frozen(paused.id)
    assert engine.limits(throttled.id) == (None, None)
    assert len(engine.interfaces(pid)) == 1
    assert endpoints(isolated).keys() == before.keys()
    end_warden(state)


@pytest.mark.parametrize("tty", [False, True])
def test_the_log_is_followed_through_a_restart_and_a_replacement(engine: DockerEngine, tty: bool) -> None:
    def run(word: str) -> Any:
        script = f"trap 'echo bye $DB_PASSWORD >&2; exit' TERM; echo {word}; sleep 600 & wait"
        how = {"tty": tty, "environment": {"DB_PASSWORD": "rhubarb7"}, "network_mode": "none"}
        return engine.client.containers.run(IMAGE, ["sh", "-c", script], name="web", detach=True, **how)

    first, before = run("began"), set(threading.enumerate())
    until(first.logs)
    with collecting(service(docker={"container": "web", "base_url": engine.url})) as logs:
        logs.wait_until_read()
        first.restart()
        logs.wait_for("began")
        first.remove(force=True)
        run("replaced")
        logs.wait_for("replaced")
        assert logs.counts() == {"bye …": 1, "began": 1, "replaced": 1}
    until(lambda: set(threading.enumerate()) <= before)


def test_a_stopped_container_leaves_its_exit_and_its_last_lines(engine: DockerEngine) -> None:
    script = "trap 'echo bye $DB_PASSWORD; exit 3' TERM; echo began; sleep 600 & wait"
    how = {"environment": {"DB_PASSWORD": "rhubarb7"}, "network_mode": "none"}
    container = engine.client.containers.run(IMAGE, ["sh", "-c", script], name="web", detach=True, **how)
    until(container.logs)
    with postmortem(service(docker={"container": "web", "base_url": engine.url})) as watch:
        container.stop()
        watch.poll()
        assert watch.exit["how"] == "exited with status 3"
        assert watch.last_lines() == [{"source": "container web", "text": "began\nbye …"}]


def test_each_exit_under_a_restart_policy_has_its_status(engine: DockerEngine) -> None:
    script = "[ -e /go ] && exit 3; until [ -e /go ]; do sleep 0.1; done; x=x; while :; do x=$x$x; done; true"
    limits = {"mem_limit": "16m", "memswap_limit": "16m"}
    policy = {"Name": "on-failure", "MaximumRetryCount": 2}
    container = engine.run("web-1", script, restart_policy=policy, **limits)
    with watching("docker", **asdict(driver_of(engine, "web-1"))) as watch:
        container.exec_run(["sh", "-c", ": > /go"], detach=True)
        until(lambda: status(container) == "exited")
        watch.wait_for(3)
    assert [(row["how"], row["back_at"] is None) for row in watch.rows()] == [
        ("ran out of memory", False),
        ("exited with status 3", False),
        ("exited with status 3", True),
    ]
