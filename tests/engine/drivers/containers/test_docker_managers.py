"""Docker's restart policy and Swarm keep control of a container, and a rollback restores all that ended with it."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import docker as sdk
import psutil
import pytest

from engine import ROOT, drivers, undo
from engine.drivers.docker.policy import _should_policy_restart
from engine.errors import Refused
from engine.faults import REGISTRY as FAULTS
from engine.host.control_groups import group_limits
from engine.parameters import build
from engine.target import Node, Target
from engine.undo import UndoRecord, store
from tests.engine.drivers.containers.test_docker import MIB, engine, pid_of, state, status  # noqa: F401 - two are fixtures
from tests.support.databases.postgres import running_pair
from tests.support.harness.deadline import until
from tests.support.hosts.docker_engine import IMAGE, DockerEngine
from tests.support.hosts.remote_end import FarEnd
from tests.support.runs.wardens import end_warden

# ruff: noqa: F811 - fixtures
pytestmark = pytest.mark.systems
ALWAYS = {"Name": "always"}
# takes all memory when it is told to, once
GREEDY = "until [ -e /go ]; do sleep 0.05; done; busybox rm /go; a=x; while :; do a=$a$a; done"


def node_of(engine: DockerEngine, name: str) -> Node:
    return Node("one", "127.0.0.1:1", "", "docker", {"container": name, "base_url": engine.url})


def inject(state: Path, engine: DockerEngine, name: str, kind: str, **params: Any) -> UndoRecord:
    """From here, where the pids of the engine are out of reach."""
    fault = build(FAULTS.get(kind), params)
    return undo.inject(
        state, undo.prepare(state, "r", kind, kind, fault, node_of(engine, name), 600, together=True)
    )


def rolled_back(state: Path, record: UndoRecord) -> str:
    healed = undo.heal_and_wait(state, record.id)
    assert healed
    assert healed.state == "clean", healed.text
    return healed.text


@contextmanager
def on_its_host(engine: DockerEngine, folder: Path) -> Iterator[FarEnd]:
    inside = ["nsenter", "--all", "--target", str(engine.pid), f"--wd={ROOT}", "--"]
    far = FarEnd(folder / "far", [*inside, sys.executable, "-m", "engine.undo.remote", "--state"])
    yield far
    far.close()
    end_warden(far.state)


def first_process(engine: DockerEngine, name: str, script: str, **how: Any) -> Any:
    return engine.client.containers.run(
        IMAGE, ["sh", "-c", script], name=name, detach=True, network_mode="none", **how
    )


def has_policy(engine: DockerEngine, container: Any) -> bool:
    """Crashes the container, and returns when its engine has started it again."""
    pid, restarts = pid_of(container), container.attrs["RestartCount"]
    engine.client.containers.run(IMAGE, ["sh", "-c", f"kill -9 {pid}"], pid_mode="host", network_mode="none")
    return until(lambda: pid_of(container) not in (0, pid) and container.attrs["RestartCount"] > restarts)


# The restart policy


def test_a_kill_is_a_crash_after_which_the_restart_policy_acts(engine: DockerEngine, state: Path) -> None:
    with on_its_host(engine, state) as far:
        for name in ("unless-stopped", "always", "on-failure"):
            container = engine.run(name, restart_policy={"Name": name})
            pid = pid_of(container)
            assert far.prepare(name, "kill", node_of(engine, name).to_dict()) == {}
            assert far.ask("effect", id=name)["effect"]["ended"] is False
            assert far.ask("inject", id=name) == {}
            until(lambda c=container, old=pid: pid_of(c) not in (0, old) and status(c) == "running")
            assert far.ask("effect", id=name)["effect"]["ended"] is True
            assert "its restart policy started it 1 time" in far.ask("heal", id=name)["text"]


@pytest.mark.parametrize(("policy", "after"), [("unless-stopped", "running"), ("no", "exited")])
def test_a_container_out_of_reach_is_started_as_by_its_policy(
    engine: DockerEngine, state: Path, policy: str, after: str
) -> None:
    container = engine.run("web", restart_policy={"Name": policy})
    pid = pid_of(container)
    record = inject(state, engine, "web", "kill")
    assert status(container) == after
    assert pid_of(container) != pid
    rolled_back(state, record)
    assert policy == "no" or has_policy(engine, container)


@pytest.mark.parametrize(
    ("policy", "code", "restarts", "due"),
    [
        ({"Name": "on-failure"}, 137, 9, True),
        ({"Name": "on-failure"}, 0, 0, False),
        ({"Name": "on-failure", "MaximumRetryCount": 2}, 1, 1, True),
        ({"Name": "on-failure", "MaximumRetryCount": 2}, 1, 2, False),
        ({"Name": "always"}, 0, 0, True),
        ({"Name": ""}, 1, 0, False),
    ],
)
def test_a_policy_starts_only_what_it_covers(policy: Any, code: int, restarts: int, due: bool) -> None:
    ended = {"Running": False, "ExitCode": code}
    assert (
        _should_policy_restart(
            {"State": ended, "HostConfig": {"RestartPolicy": policy}, "RestartCount": restarts}
        )
        == due
    )


@pytest.mark.parametrize("shell", [True, False])
def test_a_container_that_survives_a_signal_keeps_its_policy(
    engine: DockerEngine, state: Path, shell: bool
) -> None:
    remove = "" if shell else "busybox rm /bin/sh; "
    script = f"{remove}trap 'echo reloaded' HUP; echo ready; while :; do sleep 0.1; done"
    container = engine.client.containers.run(
        IMAGE, ["busybox", "sh", "-c", script], name="web", detach=True, network_mode="none",
        restart_policy={"Name": "unless-stopped"}, stop_signal="KILL",
    )  # fmt: skip
    until(lambda: b"ready" in container.logs())
    pid = pid_of(container)
    record = inject(state, engine, "web", "kill", signal="HUP")
    until(lambda: b"reloaded" in container.logs())
    assert undo.read_back(record).untouched
    rolled_back(state, record)
    assert (pid_of(container) == pid) == shell
    assert has_policy(engine, container)


def test_the_wait_for_a_policy_that_was_turned_off_is_not_the_fault_of_the_service(
    engine: DockerEngine, state: Path
) -> None:
    late = "until [ -e /go ]; do sleep 0.05; done; busybox rm /go; exit 1"
    script = f"busybox rm /bin/sh; trap '{late}' TERM; echo ready; while :; do sleep 0.1; done"
    container = engine.client.containers.run(
        IMAGE, ["busybox", "sh", "-c", script], name="web", detach=True, network_mode="none",
        restart_policy={"Name": "unless-stopped"},
    )  # fmt: skip
    until(lambda: b"ready" in container.logs())
    record = inject(state, engine, "web", "kill", signal="TERM")
    container.exec_run(["busybox", "touch", "/go"])
    until(lambda: status(container) == "exited")
    engine.run("meanwhile", "sleep 600").exec_run(["sleep", "0.2"])
    healed = undo.heal(state, record.id)
    assert (healed.state, healed.own_wait > 0.1) == ("clean", True)


@pytest.mark.parametrize("command", [["postgres"], ["sh", "-c", "postgres; exit"], ["start-the-database"]])
def test_a_database_container_stays_down_after_a_promotion(
    engine: DockerEngine, state: Path, command: list[str]
) -> None:
    """The roles are those of real servers; the container stands in for the process of the primary."""
    files = {
        "bin/postgres": "#!/bin/sh\nsleep 600 & wait\n",
        "bin/start-the-database": "#!/bin/sh\npostgres & wait\n",
    }
    engine.make_image("database", 5432, files=files)
    container = engine.client.containers.run(
        "database:local", command, name="db", detach=True, network_mode="none"
    )
    with running_pair() as pair:
        leader, other = (pair.target.node(name) for name in pair.roles())
        node = replace(leader, control="docker", control_params=node_of(engine, "db").control_params)
        for promoted in (False, True):
            fault = build(FAULTS.get("kill"), {})
            record = undo.inject(
                state, undo.prepare(state, "r", "f0", "kill", fault, node, 600, peers=[other])
            )
            if promoted:
                pair.order(other.name, "SELECT pg_promote()")
            healed = undo.heal(state, record.id, patience=0)
            assert ("would be a second primary" in healed.text) == promoted
            assert (healed.state, status(container)) == (
                ("stuck", "exited") if promoted else ("clean", "running")
            )


# Containers that share namespaces


@pytest.mark.parametrize("kind", ["kill", "stop", "restart"])
def test_containers_that_share_its_network_or_pids_work_again(
    engine: DockerEngine, state: Path, kind: str
) -> None:
    engine.client.networks.create("shop", driver="bridge")
    host = engine.run("vpn", network="shop", restart_policy=ALWAYS)
    web = engine.run("web", "httpd -f -p 80 -h /www", network_mode="container:vpn")
    second = engine.run("second", network_mode="container:web", pid_mode="container:web")
    tracer = engine.run("tracer", pid_mode="container:vpn")
    stopped = engine.run("stopped", network_mode="container:vpn")
    stopped.kill()
    record = inject(state, engine, "vpn", kind)
    # After a restart, the policy may still be starting the container.
    until(lambda: undo.read_back(record).gone == (kind == "restart"))

    assert "also running: " in rolled_back(state, record)

    pids = [pid_of(container) for container in (host, web, second, tracer)]
    assert len({(engine.proc(pid) / "ns" / "net").stat().st_ino for pid in pids[:3]}) == 1
    assert (status(tracer), status(stopped)) == ("running", "exited")
    until(lambda: engine.fetch(host.attrs["NetworkSettings"]["Networks"]["shop"]["IPAddress"]) == "ok")
    assert undo.heal_and_read_back(record, 0).gone
    assert [pid_of(container) for container in (host, web, second, tracer)] == pids


def test_the_warden_restores_the_guests_when_the_run_is_killed(engine: DockerEngine, state: Path) -> None:
    host, web = engine.run("vpn", restart_policy=ALWAYS), engine.run("web", network_mode="container:vpn")
    with on_its_host(engine, state) as far:
        assert far.prepare("a1", "kill", node_of(engine, "vpn").to_dict(), 600, keep_down=True) == {}
        assert far.ask("inject", id="a1") == {}
        assert status(host) == "exited"
        psutil.Process(far.process.pid).children()[0].kill()  # nsenter has forked
        for record in undo.records(far.state):
            undo.renew(far.state, record)  # for the last time, and for less than from another host
        until(lambda: undo.records(far.state) == [])
    assert len({(engine.proc(pid_of(c)) / "ns" / "net").stat().st_ino for c in (host, web)}) == 1
    assert has_policy(engine, host)


def test_a_guest_that_is_gone_fails_the_rollback(engine: DockerEngine, state: Path) -> None:
    engine.run("vpn")
    web = engine.run("web", network_mode="container:vpn")
    record = inject(state, engine, "vpn", "kill")
    web.remove(force=True)
    healed = undo.heal(state, record.id, patience=0)
    assert (healed.state, healed.text.endswith("but web was removed")) == ("stuck", True)


@pytest.mark.parametrize(
    ("own", "guest", "why"),
    [
        ({}, {"pid_mode": "container:web", "auto_remove": True}, "would break guest.*--rm"),
        ({}, {"network_mode": "container:web", "labels": {"chaosboard.part": "web"}}, "part of chaosboard"),
        ({"labels": {"io.kubernetes.pod.name": "web"}}, {}, "Kubernetes would replace it"),
    ],
)
def test_what_could_not_be_started_again_is_not_ended(
    engine: DockerEngine, state: Path, own: Any, guest: Any, why: str
) -> None:
    container = engine.run("web", **own)
    engine.run("guest", **guest)
    with pytest.raises(Refused, match=why):
        inject(state, engine, "web", "kill")
    assert status(container) == "running"


# A container that ends under another fault


@pytest.mark.parametrize("elsewhere", [False, True])
def test_a_container_that_a_memory_limit_kills_runs_again(
    engine: DockerEngine, state: Path, elsewhere: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    if elsewhere:
        monkeypatch.setattr(group_limits, "capture", lambda id: {})
    container = first_process(engine, "web", GREEDY, mem_limit=128 * MIB, memswap_limit=128 * MIB)
    record = inject(state, engine, "web", "throttle", memory="32MiB")
    idle = undo.effect(record)
    assert (idle.holds, idle.enough, idle.text.endswith("of 32 MiB")) == (True, False, True)
    container.exec_run(["busybox", "touch", "/go"])
    until(lambda: status(container) == "exited")
    killed = undo.effect(record)
    assert (killed.holds, killed.enough, killed.text) == (True, True, "ended under the limit of 32 MiB")
    assert "container web runs" in rolled_back(state, record)
    assert (status(container), engine.limits(container.id)) == ("running", (None, 128 * MIB))


def test_a_memory_limit_is_refused_where_the_container_would_vanish(
    engine: DockerEngine, state: Path
) -> None:
    engine.run("web", auto_remove=True)
    with pytest.raises(Refused, match=r"A memory limit can kill one.*--rm"):
        inject(state, engine, "web", "throttle", memory="32MiB")
    rolled_back(state, inject(state, engine, "web", "throttle", cpu=0.1))


@pytest.mark.parametrize("elsewhere", [False, True])
def test_a_processor_limit_counts_once_it_is_reached(
    engine: DockerEngine, state: Path, elsewhere: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    if elsewhere:
        monkeypatch.setattr(group_limits, "capture", lambda id: {})
    container = engine.run("web", nano_cpus=10**9)
    fault = build(FAULTS.get("throttle"), {"cpu": 0.2})
    record = undo.prepare(state, "r", "f0", "throttle", fault, node_of(engine, "web"), 600)
    assert undo.effect(record).holds is False
    record = undo.inject(state, record)
    idle = undo.effect(record)
    assert (idle.holds, idle.enough, idle.text) == (True, False, "never reached the limit of 0.2 processors")
    container.exec_run(["sh", "-c", "while :; do :; done"], detach=True)
    until(lambda: undo.effect(record).enough)
    assert undo.effect(record).text.startswith("throttled for ")
    rolled_back(state, record)


@pytest.mark.parametrize(("removed", "after"), [(False, "clean"), (True, "unverified")])
def test_a_container_that_ends_under_any_fault_runs_again_or_is_named(
    engine: DockerEngine, state: Path, removed: bool, after: str
) -> None:
    engine.client.networks.create("shop", driver="bridge")
    container = engine.run("web", network="shop")
    record = inject(state, engine, "web", "isolate")
    container.remove(force=True) if removed else container.kill()
    assert undo.heal(state, record.id, patience=0.1).state == after
    assert removed or status(container) == "running"


def test_a_rollback_does_not_start_what_another_fault_keeps_down(engine: DockerEngine, state: Path) -> None:
    container = engine.run("web")
    throttle, stop = (inject(state, engine, "web", kind) for kind in ("throttle", "stop"))
    rolled_back(state, throttle)
    assert status(container) == "exited"
    rolled_back(state, stop)
    assert status(container) == "running"


# Swarm


@pytest.fixture(scope="module")
def manager(docker_engine: DockerEngine) -> Iterator[None]:
    docker_engine.api.init_swarm(advertise_addr="127.0.0.1", listen_addr="127.0.0.1:2377")
    yield
    docker_engine.api.leave_swarm(force=True)


class Service:
    def __init__(self, engine: DockerEngine, replicas: int = 1, **policy: Any) -> None:
        self.engine = engine
        self.service = engine.client.services.create(
            IMAGE,
            ["sh", "-c", "trap 'exit 0' TERM; sleep 600 & wait"],
            name="web",
            mode=sdk.types.ServiceMode("replicated", replicas),
            restart_policy=sdk.types.RestartPolicy(**{"condition": "any", "delay": 10**9, **policy}),
            healthcheck={"Test": ["CMD", "sleep", "0"], "Interval": 300_000_000},
        )
        until(lambda: [task["Status"]["State"] for task in self.service.tasks()] == ["running"] * replicas)

    def running(self) -> list[str]:
        return sorted(container["Names"][0][1:] for container in self.engine.api.containers())


@pytest.fixture
def swarm(manager: None, engine: DockerEngine) -> Iterator[DockerEngine]:
    yield engine
    for service in engine.client.services.list():
        service.remove()
    until(lambda: not engine.api.containers(all=True))


def test_swarm_replaces_a_task_and_the_rollback_waits_for_it(swarm: DockerEngine, state: Path) -> None:
    service = Service(swarm, replicas=2)
    selector = {
        "docker": {"labels": {"com.docker.swarm.service.name": "web"}, "port": 80, "base_url": swarm.url}
    }
    target = Target.from_dict({"name": "web", "selector": selector})
    first, other = service.running()
    for kind in ("kill", "stop", "restart"):
        before = service.running()[0]
        assert "Swarm replaced the task of web.1" in rolled_back(state, inject(state, swarm, first, kind))
        now, untouched = service.running()
        assert (now != before, untouched) == (True, other)
        assert [node.name for node in drivers.find(target).nodes] == ["web.1", "web.2"]
    tasks = service.running()
    rolled_back(state, inject(state, swarm, "web.1", "pause"))
    assert service.running() == tasks


def test_a_task_that_ends_under_another_fault_is_left_to_swarm(swarm: DockerEngine, state: Path) -> None:
    service = Service(swarm)
    (before,) = service.running()
    record = inject(state, swarm, "web.1", "pause")
    swarm.api.kill(before)
    assert "Swarm replaced" in rolled_back(state, record)
    (now,) = service.running()
    assert now != before


def test_a_record_of_an_older_version_starts_no_second_task(swarm: DockerEngine, state: Path) -> None:
    service = Service(swarm)
    record = inject(state, swarm, "web.1", "kill")
    keys = ("engine", "id", "name", "started_at", "restarts", "why_not_restart")
    store.write(state, replace(record, captured={key: record.captured[key] for key in keys}))
    rolled_back(state, record)
    (now,) = service.running()
    assert now != record.captured["name"]


@pytest.mark.parametrize(
    ("policy", "faults", "why"),
    [
        ({}, [{"kill": {"keep_down": True}}, {"isolate": {}}], "Swarm replaces it|only Swarm can connect"),
        (
            {"condition": "none"},
            [{"kill": {}}, {"throttle": {"memory": "32MiB"}}],
            "restart condition is none",
        ),
        (
            {"condition": "on-failure"},
            [{"stop": {}}, {"kill": {"signal": "TERM"}}],
            "condition is on-failure",
        ),
        ({"max_attempts": 1}, [{"kill": {}}], "used its restart attempts"),
    ],
)
def test_what_swarm_would_undo_or_not_replace_is_refused(
    swarm: DockerEngine, state: Path, policy: Any, faults: list[dict[str, Any]], why: str
) -> None:
    service = Service(swarm, **policy)
    if "max_attempts" in policy:
        rolled_back(state, inject(state, swarm, "web.1", "kill"))
    before = service.running()
    for ((kind, params),) in (fault.items() for fault in faults):
        with pytest.raises(Refused, match=why):
            inject(state, swarm, "web.1", kind, **params)
    assert (service.running(), undo.records(state)) == (before, [])
