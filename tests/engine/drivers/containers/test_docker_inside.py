"""Faults within a container, injected from its host: asked of the container and of the kernel, and healed also when
all that injected them is killed."""

import http.client
import socket
import sys
import time
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import docker as sdk
import psutil
import pytest

from engine import ROOT
from engine.drivers import drivers_of
from engine.faults import REGISTRY as FAULTS
from engine.host.actors.failed_writes import tracer_of
from engine.host.network import networks, nft
from engine.target import Node
from engine.target.capabilities import ways_of
from tests.engine.drivers.containers.test_docker import own_state
from tests.support.faults.doctor_scene import NEED_NAME_SERVER
from tests.support.harness.deadline import until
from tests.support.hosts import docker_engine
from tests.support.hosts.docker_engine import DockerEngine
from tests.support.hosts.remote_end import FarEnd
from tests.support.network.networks import Space, need_networks, tables
from tests.support.runs.wardens import end_warden

pytestmark = pytest.mark.systems
ID = "inside1"  # `kill_all` looks for it on the whole machine, where other tests run too
SERVERS = "httpd -f -p 80 -h /www & valkey --port 6379 --save '' --protected-mode no"


class Inside:
    """One container, and chaosboard's engine on its host."""

    def __init__(self, engine: DockerEngine, folder: Any) -> None:
        self.engine = engine
        self.folder = folder
        pool = sdk.types.IPAMPool(subnet="172.31.80.0/24")
        engine.client.networks.create("shop", driver="bridge", ipam=sdk.types.IPAMConfig(pool_configs=[pool]))
        self.container = engine.run(
            "web", SERVERS, network="shop", tmpfs={"/data": "size=16m"}, restart_policy={"Name": "always"}
        )
        self.container.reload()
        self.address = self.container.attrs["NetworkSettings"]["Networks"]["shop"]["IPAddress"]
        self.start()

    @property
    def space(self) -> Space:
        """The container has a new network after each start."""
        self.container.reload()
        return Space(
            "web", self.address, str(self.engine.proc(self.container.attrs["State"]["Pid"]) / "ns" / "net")
        )

    def start(self) -> None:
        inside = ["nsenter", "--all", "--target", str(self.engine.pid), f"--wd={ROOT}", "--"]
        self.far = FarEnd(
            self.folder / "far", [*inside, sys.executable, "-m", "engine.undo.remote", "--state"]
        )

    def prepare(self, fault: str, **params: Any) -> Any:
        driver = {"docker": {"container": "web", "base_url": self.engine.url}}
        return self.far.prepare(
            ID, fault, {"name": "web", "address": f"{self.address}:80", "driver": driver}, **params
        )

    def order(self, fault: str, **params: Any) -> None:
        assert self.prepare(fault, **params) == {}
        assert self.far.ask("inject", id=ID) == {}

    def heal(self) -> None:
        for _ in range(2):
            answer = self.far.ask("heal", id=ID)
            assert answer["gone"] is True, answer

    def kill_all(self) -> None:
        """kill -9 of everything that works on the fault."""
        for process in psutil.process_iter(["cmdline"]):
            if str(self.far.state) in (process.info["cmdline"] or []) or ID in (
                process.info["cmdline"] or []
            ):
                with suppress(psutil.NoSuchProcess):  # it ends with one that was killed before
                    process.kill()

    def run(self, *command: str) -> str:
        """What a program of the container says."""
        return self.engine.output(self.container, "busybox", *command)

    def ahead(self) -> int:
        """Hours by which the cache of the container is ahead of this host."""
        with self.engine.joined(), socket.create_connection((self.address, 6379), 10) as cache:
            cache.sendall(b"TIME\r\n")
            return round((int(cache.makefile().read(17).split()[2]) - time.time()) / 3600)

    def get(self) -> str:
        """The status and the body that the web server answers with; the error where there is none."""
        with self.engine.joined():
            connection = http.client.HTTPConnection(self.address, timeout=10)
            try:
                connection.request("GET", "/")
                answer = connection.getresponse()
                return f"{answer.status} {answer.read().decode()}"
            except OSError as error:
                return type(error).__name__
            finally:
                connection.close()


@pytest.fixture(scope="module")
def web(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Inside]:
    need_networks()
    with docker_engine.running() as engine:
        inside = Inside(engine, tmp_path_factory.mktemp("inside"))
        until(lambda: inside.get() == "200 ok")
        yield inside
        inside.far.close()
        end_warden(inside.far.state)


def test_requests_are_answered_with_errors_and_then_by_the_container_again(web: Inside) -> None:
    before = tables(web.space)
    web.order("http-abort", status=503)
    assert web.get().startswith("503")
    assert web.far.ask("look", id=ID)["gone"] is False
    web.heal()
    assert web.get() == "200 ok"
    assert tables(web.space) == before


def test_a_killed_link_proxy_lets_connections_through(web: Inside) -> None:
    web.order("reset")
    assert web.get() == "ConnectionResetError"
    web.kill_all()
    until(lambda: web.get() == "200 ok")
    web.start()
    web.heal()
    assert "chaosboard_" not in tables(web.space)


def test_a_reload_of_nftables_leaves_the_redirect_to_a_link_proxy_in_place(web: Inside) -> None:
    web.order("http-abort", status=503)
    networks.inside(web.space.path, lambda: nft.order("flush ruleset"))
    assert web.get().startswith("503")
    web.heal()


def test_a_partition_from_clients_spares_own_calls_and_ends_when_everything_is_killed(web: Inside) -> None:
    def connects(port: int) -> bool:
        with web.engine.joined(), socket.socket() as client:
            client.settimeout(0.3)
            return client.connect_ex((web.address, port)) == 0

    called = web.engine.run("called", "httpd -f -p 80 -h /www", network="shop")
    called.reload()
    address = called.attrs["NetworkSettings"]["Networks"]["shop"]["IPAddress"]
    until(lambda: web.engine.fetch(address) and connects(6379))
    before = tables(web.space)
    web.order("partition")
    assert web.run("timeout", "5", "wget", "-qO-", address) == "ok"
    assert (connects(80), connects(6379)) == (False, False)
    web.kill_all()
    web.start()
    web.heal()
    assert (web.get(), tables(web.space)) == ("200 ok", before)
    called.remove(force=True)


def test_a_full_disk_has_room_again_when_everything_is_killed(web: Inside) -> None:
    def free() -> int:
        return int(web.run("df", "-k", "/data").splitlines()[-1].split()[3])

    before = free()
    web.order("disk-fill", directory="/data")
    assert free() == 0 < before
    web.kill_all()
    until(lambda: free() == before)
    web.start()
    web.heal()
    refused = web.prepare("disk-fill", directory="/data", size="1GiB")
    assert "16 MiB free" in refused["error"]


def test_disks_are_limited_for_the_container_and_then_as_before(web: Inside) -> None:
    before = web.engine.disk_limits(web.container.id)
    web.order("slow-disk", rate="64KiB", operations=10)
    assert "65536" in web.engine.disk_limits(web.container.id)
    web.kill_all()
    web.start()
    web.heal()
    assert web.engine.disk_limits(web.container.id) == before


def test_a_process_that_nothing_starts_again_comes_back_with_its_container(web: Inside) -> None:
    """The container goes on without its cache, until the fault ends."""

    def programs() -> set[str]:
        return {line.split()[2] for line in web.run("ps").splitlines()}

    web.order("kill-process", process="valkey")
    assert {"httpd", "valkey"} & programs() == {"httpd"}
    assert web.get() == "200 ok"
    web.heal()
    assert {"httpd", "valkey"} <= programs()
    until(lambda: web.get() == "200 ok")
    assert "main process" in web.prepare("kill-process", process="trap")["error"]


def test_the_clock_of_a_running_container_is_wrong_until_the_end_of_the_fault(web: Inside) -> None:
    web.container.reload()
    started = web.container.attrs["State"]["StartedAt"]
    web.order("clock-skew", by="3h")
    assert web.ahead() == 3
    web.heal()
    assert web.ahead() == 0
    web.order("clock-skew", seconds=4, by="2h", direction="behind")
    web.kill_all()
    until(lambda: web.ahead() == 0)
    web.start()
    web.heal()
    web.container.reload()
    assert web.container.attrs["State"]["StartedAt"] == started


VIEWS = {  # what Docker, the container and the kernel show, each with the faults that change it
    "isolate": lambda web: own_state(web.container),
    "kill stop pause": lambda web: web.container.reload() or web.container.status,
    "throttle slow-disk": lambda web: (
        web.engine.limits(web.container.id),
        web.engine.disk_limits(web.container.id),
    ),
    "cpu memory kill-process": lambda web: len(web.engine.members(web.container.id)),
    "disk-fill dns-delay dns-failure": lambda web: web.run(
        "sh", "-c", "busybox df /data; busybox cat /etc/resolv.conf"
    ),
    "fail-writes": lambda web: any(tracer_of(int(pid)) for pid in web.engine.members(web.container.id)),
    "clock-skew clock-strobe": Inside.ahead,
    "all others": lambda web: "chaosboard_" in tables(web.space),
}
PARAMETERS: dict[str, dict[str, Any]] = {
    "cpu": {"workers": 1, "load": "5%"},
    "deploy": {"wait": "100ms"},
    "memory": {"size": "16 MB"},
    "disk-fill": {"directory": "/data"},
    "kill": {"keep_down": True},  # else the restart policy ends it before it is seen
    "kill-process": {"process": "valkey"},
    "clock-skew": {"by": "1h"},
    "clock-strobe": {"by": "1h"},
}
OFFERED = [
    name
    for name, fault in FAULTS
    if name not in NEED_NAME_SERVER
    # These need a whole run, as in tests/engine/applications/effects/test_in_a_container.py.
    and name not in ("power-failure", "disk-stall", "lose")
    and any(
        all(map(driver.offers, way))
        for way in ways_of(fault.needs)
        for _, driver in drivers_of(Node("web", "10.0.0.1:80", "", "docker", {"container": "web"}))
    )
]


def everything(web: Inside) -> dict[str, object]:
    until(lambda: web.get() == "200 ok" and ":6379" in web.run("netstat", "-ltn"))
    return {faults: view(web) for faults, view in VIEWS.items()}


@pytest.mark.parametrize("fault", OFFERED)
def test_each_fault_shows_in_the_system_and_leaves_it_as_it_was(web: Inside, fault: str) -> None:
    before, started = everything(web), web.container.attrs["State"]["StartedAt"]
    web.order(fault, **PARAMETERS.get(fault, {}))
    is_restart = fault in ("restart", "rolling-restart", "deploy", "cold-start")
    if not is_restart:
        view = next((faults for faults in VIEWS if fault in faults.split()), "all others")
        until(lambda: VIEWS[view](web) != before[view])
        assert web.far.ask("look", id=ID)["gone"] is False
    web.heal()
    assert everything(web) == before
    restarts = is_restart or fault in ("kill", "kill-process", "stop")
    assert (web.container.attrs["State"]["StartedAt"] != started) is restarts


def test_after_all_faults_the_container_starts_with_its_engine(web: Inside) -> None:
    before = everything(web)
    web.engine.restart()
    assert everything(web) == before
