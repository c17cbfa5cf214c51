"""Faults inside a pod by an agent or an ephemeral container. A container of Docker stands for the pod's."""
# ruff: noqa: F811 - the fixtures are imported

import json
import select
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import psutil
import pytest

from engine import ROOT, drivers, undo
from engine.collectors.stacks.sampling import Sampler
from engine.drivers import ephemeral
from engine.drivers import pod as pods
from engine.drivers.kubernetes.driver import Kubernetes
from engine.drivers.pod import Pod
from engine.errors import Refused
from engine.faults.kill import Kill
from engine.faults.kill_process import KillProcess
from engine.faults.pause import Pause
from engine.faults.slow_disk import SlowDisk
from engine.host import actor
from engine.run.injection import sampler as effects
from engine.state import CONTAINER
from engine.target import Node, Target
from engine.undo import remote
from engine.wire import agent
from tests.engine.drivers.pods.test_kubernetes_rights import ROLES
from tests.support.harness.deadline import DEADLINE, until
from tests.support.hosts.docker_engine import GROUPS, V2, DockerEngine, docker_engine  # noqa: F401 - fixture
from tests.support.kubernetes.api import Server
from tests.support.kubernetes.fixtures import in_target, params, server, state  # noqa: F401 - fixtures
from tests.support.runs.wardens import end_warden

pytestmark = pytest.mark.systems
NODE = Node("one", "10.0.0.1:80")


@pytest.fixture
def links(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(pods, "LINKS", tmp_path / "containers")
    (tmp_path / "containers").mkdir()
    return tmp_path / "containers"


@pytest.fixture
def container(docker_engine: DockerEngine) -> Iterator[Any]:
    container = docker_engine.run("web")
    container.reload()
    yield container
    docker_engine.clear()


def test_a_container_is_found_by_the_link_of_its_kubelet(
    docker_engine: DockerEngine, container: Any, links: Path
) -> None:
    driver = Pod(pod="web-1", namespace="shop")
    assert (
        driver.why_not_inject(NODE)
        == "No container of pod web-1 runs on this host. Check whether the pod moved to another Kubernetes node."
    )
    for name in ("web-1_shop_main", "web-1_other_main"):
        (links / f"{name}-{'0' * 64}.log").touch()  # of a container that has ended
    (links / f"web-1_shop_main-{container.id}.log").touch()
    main = docker_engine.inner(container.attrs["State"]["Pid"])
    assert driver.why_not_inject(NODE) == ""
    assert driver.pids(NODE)[0] == driver.capture(NODE)["main"]["pid"] == main
    assert all(container.id in group for group in driver.groups(driver.capture(NODE)))
    assert "in pod web-1" in driver.victim(NODE)
    assert Pod(pod="web-1", namespace="shop", container="main").why_not_inject(NODE) == ""
    for other in ({"container": "sidecar"}, {"namespace": "other"}, {"pod": "web"}):
        assert Pod(**{"pod": "web-1", "namespace": "shop", **other}).why_not_inject(NODE)
    assert "is essential to the cluster" in Pod(pod="dns", namespace="kube-system").why_not_inject(NODE)


def test_a_probe_that_ends_meanwhile_does_not_hide_the_container(monkeypatch: pytest.MonkeyPatch) -> None:
    with subprocess.Popen(["true"]) as probe:
        pass
    own = psutil.Process().pid
    monkeypatch.setenv(CONTAINER, "0" * 64)
    monkeypatch.setattr(pods, "pids_in", lambda _id: [probe.pid, own])
    assert Pod(pod="web-1", namespace="shop").capture(NODE)["main"]["pid"] == own


def test_a_sidecar_does_not_stand_in_for_the_application(container: Any, links: Path) -> None:
    for name in ("istio-proxy", "main-sidecar"):
        (links / f"web-1_shop_{name}-{container.id}.log").touch()
    (links / f"web-1_shop_main-{'0' * 64}.log").touch()  # it has ended
    for name in ("", "main"):
        assert "No container" in Pod(pod="web-1", namespace="shop", container=name).why_not_inject(NODE)
    assert Pod(pod="web-1", namespace="shop", container="istio-proxy").why_not_inject(NODE) == ""


@pytest.mark.parametrize("name", ["crio-conmon-{}", "crio-conmon-{}.scope"])
def test_the_monitor_of_cri_o_is_not_the_container(
    request: pytest.FixtureRequest, docker_engine: DockerEngine, links: Path, name: str
) -> None:
    with subprocess.Popen(["sleep", "120"]) as monitor:
        try:
            container = request.getfixturevalue("container")
            group = (GROUPS if V2 else GROUPS / "memory") / docker_engine.group / name.format(container.id)
            group.mkdir()
            (group / "cgroup.procs").write_text(str(monitor.pid))
            (links / f"web-1_shop_main-{container.id}.log").touch()
            pids = Pod(pod="web-1", namespace="shop").pids(NODE)
        finally:
            monitor.kill()
    assert pids[0] == docker_engine.inner(container.attrs["State"]["Pid"])


def test_the_agent_of_the_kubernetes_node_acts_in_the_pod(
    container: Any,
    links: Path,
    params: dict[str, Any],
    state: Path,
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    docker_engine: DockerEngine,
) -> None:
    asked: list[str] = []

    def post(host: str, message: Any, seconds: float) -> Any:
        asked.append(host)
        return remote.answer(state, message)

    monkeypatch.setattr(agent, "_post", post)
    selector = {"kubernetes": {"port": 80, "workload": "statefulset/db", "agents": True, **params}}
    node = drivers.find(Target.from_dict({"name": "db", "kind": "http", "selector": selector})).nodes[0]
    (links / f"db-0_shop_main-{container.id}.log").touch()
    fault = SlowDisk(rate=65536)
    board = tmp_path / "board"
    try:
        before = docker_engine.disk_limits(container.id)
        record = undo.inject(board, undo.prepare(board, "r", "f0", "slow-disk", fault, node, 60))
        assert "65536" in docker_engine.disk_limits(container.id)
        healed = undo.heal(board, record.id)
        assert healed
        assert (healed.state, docker_engine.disk_limits(container.id)) == ("clean", before)
        assert set(asked) == {node.control_params["agent"]}
        moved = replace(node, control_params={**node.control_params, "pod": "db-7"})
        with pytest.raises(Refused, match="There is no pod db-7"):
            undo.prepare(board, "r", "f0", "slow-disk", fault, moved, 60)
    finally:
        end_warden(state)


def test_the_agent_takes_the_stacks_of_a_pod(
    params: dict[str, Any], state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def post(host: str, message: Any, seconds: float) -> Any:
        return json.loads(json.dumps(remote.answer(state, message)))

    waiting = (
        "import threading\ndef wait_for_db(): print(flush=True); threading.Event().wait()\nwait_for_db()"
    )
    with subprocess.Popen([sys.executable, "-c", waiting], stdout=subprocess.PIPE) as application:
        try:
            application.stdout.readline()
            monkeypatch.setattr(agent, "_post", post)
            monkeypatch.setattr(Pod, "_main", lambda self: application.pid)
            sample = Sampler().take(in_target(Kubernetes(pod="db-0", agent="node-1", **params)))
        finally:
            application.kill()
    (stack,) = sample.stacks.values()
    assert "line 2, in wait_for_db" in stack.text
    assert len(stack.threads) == 1


def run_in_db_0(server: Server, id: str) -> None:
    status = {"name": "main", "ready": True, "state": {"running": {}}, "containerID": f"docker://{id}"}
    server.cluster.patch("pods", "shop", "db-0", {"status": {"containerStatuses": [status]}})


def test_a_pod_has_local_processes_only_if_its_container_runs_here(
    docker_engine: DockerEngine, container: Any, server: Server, params: dict[str, Any]
) -> None:
    driver = Kubernetes(pod="db-0", **params)
    run_in_db_0(server, container.id)
    assert docker_engine.inner(container.attrs["State"]["Pid"]) in driver.local_pids(NODE)
    for other in ("0" * 64, ""):
        run_in_db_0(server, other)
        assert driver.local_pids(NODE) == []


@pytest.mark.parametrize("way", ["agent", "image"])
@pytest.mark.parametrize(("name", "code"), [("KILL", 137), ("TERM", 0)])
def test_kill_signals_the_container_and_leaves_its_restart_to_the_kubelet(
    container: Any,
    links: Path,
    server: Server,
    params: dict[str, Any],
    state: Path,
    monkeypatch: pytest.MonkeyPatch,
    docker_engine: DockerEngine,
    way: str,
    name: str,
    code: int,
) -> None:
    """The container ends with 0 at SIGTERM. The ephemeral container sees it as pid 1, and ends with it."""
    main = docker_engine.inner(container.attrs["State"]["Pid"])
    enter = ("nsenter", f"--target={main}", "--pid", "unshare", "--mount-proc", "env", f"--chdir={ROOT}")
    engine = (f"{CONTAINER}={container.id}", sys.executable, *ephemeral.ENGINE[1:-1], str(state / "inside"))
    monkeypatch.setattr(ephemeral, "ENGINE", (*enter, *engine))
    monkeypatch.setattr(agent, "_post", lambda host, message, seconds: remote.answer(state, message))
    (links / f"db-0_shop_main-{container.id}.log").touch()
    run_in_db_0(server, container.id)
    server.granted = ROLES["view"] | ROLES["kill"] | ROLES["ephemeral"]
    node = in_target(Kubernetes(pod="db-0", **{way: "chaosboard"}, **params))

    def kubelet() -> int:
        code = container.wait(timeout=DEADLINE)["StatusCode"]
        server.cluster.set_ready("shop", "db-0", False)
        return code

    record = undo.prepare(state, "r", "f0", "kill", Kill(signal=name), node, 60)
    assert (record.line, undo.effect(record).holds) == (f"kill one (SIG{name})", False)
    with ThreadPoolExecutor() as pool:
        ended = pool.submit(kubelet)
        record = undo.inject(state, record)
        assert ended.result() == code
    assert undo.effect(record).holds
    assert undo.heal(state, record.id, patience=0).returning
    server.cluster.set_ready("shop", "db-0", True)
    assert undo.heal(state, record.id).state == "clean"
    assert server.asked("DELETE", "db-0") == []


ECHO = """
import socket, threading
server = socket.create_server(("127.0.0.1", 0))
print(server.getsockname()[1], flush=True)
def echo(peer):
    while data := peer.recv(9):
        peer.send(data)
while True:
    threading.Thread(target=echo, args=[server.accept()[0]]).start()
"""


@pytest.fixture
def echo(
    server: Server, state: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[tuple[subprocess.Popen[bytes], socket.socket]]:
    """A server that an agent takes for the container of db-0, and an open connection to it."""
    with subprocess.Popen([sys.executable, "-c", ECHO], stdout=subprocess.PIPE) as process:
        try:
            monkeypatch.setattr(Pod, "_main", lambda self: process.pid)
            monkeypatch.setattr(agent, "_post", lambda host, message, seconds: remote.answer(state, message))
            with socket.create_connection(("127.0.0.1", int(process.stdout.readline())), DEADLINE) as client:
                client.send(b"a")
                assert client.recv(1) == b"a"
                yield process, client
        finally:
            process.kill()
            end_warden(state)


def held(board: Path, params: dict[str, Any], name: str, fault: Any) -> undo.UndoRecord:
    node = in_target(Kubernetes(pod="db-0", agent="node-1", **params))
    record = undo.inject(board, undo.prepare(board, "r", "f0", name, fault, node, 60))
    assert undo.effect(record).holds
    return record


def test_a_pod_that_is_kept_down_has_crashed_for_its_clients_but_not_yet_for_its_kubelet(
    echo: Any, server: Server, params: dict[str, Any], tmp_path: Path
) -> None:
    (process, client), board = echo, tmp_path / "board"
    address = client.getpeername()
    restarted = {"restartCount": 2, "state": {"running": {"startedAt": "2999-01-01T00:00:00Z"}}}
    report_db_0(server, "1", **restarted)
    record = held(board, params, "kill", Kill(keep_down=True))
    assert client.recv(1) == b""
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(address, DEADLINE)
    assert process.poll() is None
    server.cluster.set_ready("shop", "db-0", False)
    assert undo.heal(board, record.id, patience=0).returning
    assert process.wait(DEADLINE) == -signal.SIGKILL
    report_db_0(server, "2", **restarted, lastState={"terminated": {"finishedAt": "2998-12-31T23:59:40Z"}})
    healed = undo.heal(board, record.id)
    assert (healed.state, healed.own_wait) == ("clean", 20)
    assert "after Kubernetes' back-off" in healed.text


def report_db_0(server: Server, id: str, **more: Any) -> None:
    server.cluster.set_ready("shop", "db-0", True)
    status = {"name": "main", "ready": True, "containerID": f"none://{id}", **more}
    server.cluster.patch("pods", "shop", "db-0", {"status": {"containerStatuses": [status]}})


def test_a_frozen_pod_goes_on_by_itself_when_the_agent_dies(
    echo: Any, params: dict[str, Any], tmp_path: Path
) -> None:
    _, client = echo
    record = held(tmp_path / "board", params, "pause", Pause())
    client.send(b"b")
    assert select.select([client], [], [], 0.3)[0] == []
    (holder,) = actor.find_processes(record.id)
    holder.kill()
    assert client.recv(1) == b"b"
    assert undo.heal(tmp_path / "board", record.id).state == "clean"


def test_the_restart_of_a_frozen_pod_is_the_reaction_of_the_system(
    echo: Any, params: dict[str, Any], tmp_path: Path
) -> None:
    process, _ = echo
    record = held(tmp_path / "board", params, "pause", Pause())
    process.kill()
    process.wait(DEADLINE)
    sampler = effects.Sampler(Pause(), "one", 60, lambda: undo.effect(record))
    until(lambda: sampler.ended_after)
    assert sampler.text == "paused one until Kubernetes restarted its container"
    assert sampler.why_too_short(sampler.began + 60 * 10**9, 60) == ""
    assert undo.heal(tmp_path / "board", record.id).state == "clean"


def test_a_new_ephemeral_container_rolls_back_what_a_killed_one_did(
    container: Any,
    server: Server,
    params: dict[str, Any],
    state: Path,
    monkeypatch: pytest.MonkeyPatch,
    docker_engine: DockerEngine,
) -> None:
    inside = state.with_name("inside")
    engine = (
        "env",
        f"--chdir={ROOT}",
        f"{CONTAINER}={container.id}",
        sys.executable,
        *ephemeral.ENGINE[1:-1],
        str(inside),
    )
    monkeypatch.setattr(ephemeral, "ENGINE", engine)

    def kill_ephemeral() -> None:
        for process in psutil.process_iter(["cmdline"]):
            if str(inside) in (process.info["cmdline"] or ()):
                with suppress(psutil.NoSuchProcess):
                    process.kill()

    run_in_db_0(server, container.id)
    server.granted = ROLES["view"] | ROLES["ephemeral"]
    node = in_target(Kubernetes(pod="db-0", image="chaosboard", **params))
    before = docker_engine.disk_limits(container.id)
    try:
        record = undo.inject(
            state, undo.prepare(state, "r", "f0", "slow-disk", SlowDisk(rate=65536), node, 60)
        )
        lease = undo.lease_of(inside, record)
        until(lambda: undo.renew(state, record) or undo.lease_of(inside, record) > lease)
        kill_ephemeral()
        inside.rename(inside.with_name("lost"))
        ended = [{"name": "chaosboard-1", "state": {"terminated": {}}}]
        server.cluster.patch("pods", "shop", "db-0", {"status": {"ephemeralContainerStatuses": ended}})
        assert "65536" in docker_engine.disk_limits(container.id)
        assert undo.heal(state, record.id).state == "clean"
    finally:
        kill_ephemeral()
    assert docker_engine.disk_limits(container.id) == before
    added = server.cluster.get("pods", "shop", "db-0")["spec"]["ephemeralContainers"]
    assert [one["name"] for one in added] == ["chaosboard-1", "chaosboard-2"]
    assert ROLES["ephemeral"] <= server.used


def test_what_keeps_an_ephemeral_container_from_starting_is_named(
    server: Server, params: dict[str, Any], state: Path
) -> None:
    node = in_target(Kubernetes(pod="db-0", image="missing", **params))
    assert "missing" in [privilege.name for privilege in drivers.privileges_of(node, "driver")]

    def refusal() -> str:
        with pytest.raises(Refused) as refused:
            undo.prepare(state, "r", "f0", "slow-disk", SlowDisk(), node, 60)
        return str(refused.value)

    run_in_db_0(server, "1")
    assert refusal() == "Can't start missing in pod db-0: ErrImagePull. Check the image."
    server.granted = ROLES["view"] | ROLES["exec"]
    assert "may not patch pods/ephemeralcontainers in namespace shop" in refusal()
    server.cluster.patch("pods", "shop", "db-0", {"spec": {"hostNetwork": True}})
    assert "shares the network" in refusal()
    assert undo.records(state) == []


def test_a_pod_that_does_not_start_a_killed_process_again_is_replaced(
    server: Server, params: dict[str, Any], state: Path
) -> None:
    node, uid = (
        in_target(Kubernetes(pod="db-0", **params)),
        server.cluster.get("pods", "shop", "db-0")["metadata"]["uid"],
    )
    server.granted = ROLES["view"] | ROLES["kill"] | ROLES["exec"]
    with subprocess.Popen([f"worker of {uid}", "120"], executable="sleep") as worker:
        record = undo.inject(
            state, undo.prepare(state, "r", "f0", "kill-process", KillProcess(process=uid), node, 60)
        )
    assert worker.returncode == -signal.SIGKILL
    assert undo.read_back(record).gone is False
    until(lambda: undo.heal(state, record.id).state == "clean")
    assert server.cluster.get("pods", "shop", "db-0")["metadata"]["uid"] != uid
