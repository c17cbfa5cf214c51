"""Cuts in the kernel of nodes that the docker, systemd and ssh drivers control: what comes through is asked of the nodes
themselves, and it comes through again when all that made the cut is killed."""

import json
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import docker as sdk
import psutil
import pytest

from engine import ROOT, undo
from engine.faults.partition import Partition
from engine.host.network import networks
from engine.target import Node, Target
from tests.support.harness.deadline import until
from tests.support.hosts import docker_engine
from tests.support.hosts.docker_engine import DockerEngine
from tests.support.hosts.remote_end import FarEnd
from tests.support.hosts.sshd import Sshd
from tests.support.hosts.systemd_host import MODES, Booted
from tests.support.network.kernel_nodes import inject
from tests.support.network.networks import (
    Space,
    join,
    need_networks,
    network,
    reaches,
    seen,
    space_of,
    tables,
)
from tests.support.runs.wardens import end_warden

pytestmark = pytest.mark.systems
GONE = "the firewall rules are removed"
UP_TO = 15.0  # seconds after which the kernel itself ends a cut
BARE = '#!/bin/sh\nexec {python} -S -s "$@"\n'  # a Python without anybody's packages
ID = "a1"


@dataclass
class Host:
    """A network with nodes, and how chaosboard's engine is started where the node `victim` is controlled."""

    spaces: list[Space]
    victim: dict[str, Any]
    command: list[str]

    @property
    def peers(self) -> list[dict[str, str]]:
        others = [space for space in self.spaces if space.name != self.victim["name"]]
        return [{"name": space.name, "address": f"{space.address}:80"} for space in others]

    def cut(self, far: FarEnd, first: str, direction: str, seconds: float = 60) -> None:
        """What `first`, or the victim, sends the other one: nobody else is meant."""
        params = {"nodes": [self.victim["name"]], "between": "peers", "direction": direction}
        record = {
            "id": ID,
            "run": "r",
            "step": "f0",
            "fault": "partition",
            "params": params,
            "seconds": seconds,
        }
        peers = [peer for peer in self.peers if peer["name"] == first]
        for order in (
            {"do": "prepare", "record": record, "node": {"kind": "", **self.victim}, "peers": peers},
            {"do": "inject", "id": ID},
        ):
            assert far.ask(order.pop("do"), **order) == {}


@pytest.fixture(scope="module")
def engine() -> Iterator[DockerEngine]:
    with docker_engine.running() as server:
        yield server


@pytest.fixture
def containers(engine: DockerEngine) -> Iterator[Host]:
    """Three on a network of the engine; the second is hurt."""
    need_networks()
    pool = sdk.types.IPAMPool(subnet="172.31.79.0/24")
    engine.client.networks.create("front", driver="bridge", ipam=sdk.types.IPAMConfig(pool_configs=[pool]))
    spaces = []
    for name in ("n1", "n2", "n3"):
        container = engine.run(name, network="front")
        container.reload()
        state, settings = container.attrs["State"], container.attrs["NetworkSettings"]
        path = engine.proc(state["Pid"]) / "ns" / "net"
        spaces.append(Space(name, settings["Networks"]["front"]["IPAddress"], str(path)))
    driver = {"docker": {"container": "n2", "base_url": engine.url}}
    victim = {"name": "n2", "address": f"{spaces[1].address}:80", "driver": driver}
    inside = ["nsenter", "--all", "--target", str(engine.pid), f"--wd={ROOT}", "--"]
    yield Host(spaces, victim, inside)
    engine.clear()


def _running(init: int, word: str) -> list[psutil.Process]:
    processes = []
    for process in psutil.Process(init).children(recursive=True):
        with suppress(psutil.Error):
            processes += [process] if word in process.cmdline() else []
    return processes


@pytest.fixture
def units(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Host]:
    """Two nodes, and a unit with a network of its own: the third, which is hurt."""
    need_networks()
    host = Booted(tmp_path_factory.mktemp("booted"), MODES[0])
    try:
        host.systemctl("start", "dbus", "apart")
        until(lambda: _running(host.init, "1005"))  # systemd tells of a start before the program is there
        [sleeps] = _running(host.init, "1005")
        with network(2) as net:
            unit = space_of("n3", "10.77.0.3", sleeps.pid)
            join(net.hub, unit, sleeps.pid)
            victim = {"name": "n3", "address": "10.77.0.3:80", "driver": {"systemd": {"unit": "apart"}}}
            yield Host([*net.spaces, unit], victim, host.inside())
    finally:
        host.stop()


@pytest.fixture(params=["containers", "units"])
def host(request: pytest.FixtureRequest) -> Host:
    return request.getfixturevalue(request.param)


@pytest.fixture
def far(host: Host, tmp_path: Path) -> Iterator[FarEnd]:
    yield from started(host, tmp_path)


def started(host: Host, folder: Path) -> Iterator[FarEnd]:
    remote = FarEnd(folder / "far", [*host.command, sys.executable, "-m", "engine.undo.remote", "--state"])
    yield remote
    remote.close()
    end_warden(remote.state)


def kill_all(state: Path) -> None:
    """Whatever of chaosboard works on this state directory."""
    for process in psutil.process_iter(["cmdline"]):
        if str(state) in (process.info["cmdline"] or []):
            with suppress(psutil.NoSuchProcess):  # it ends with one that was killed before
                process.kill()


@pytest.mark.parametrize("direction", ["to-node", "from-node"])
def test_one_way_between_two_nodes_is_cut_and_healed(host: Host, far: FarEnd, direction: str) -> None:
    before = [tables(space) for space in host.spaces]  # Docker has rules of its own there
    assert seen(host.spaces) == set()
    other, name = host.spaces[0].name, host.victim["name"]
    host.cut(far, other, direction)
    far.ask("renew", id=ID)
    assert seen(host.spaces) == {(other, name) if direction == "to-node" else (name, other)}
    assert far.ask("look", id=ID)["gone"] is False
    for _ in range(2):
        assert far.ask("heal", id=ID) == {"gone": True, "text": GONE}
    assert seen(host.spaces) == set()
    assert [tables(space) for space in host.spaces] == before


@pytest.mark.parametrize(
    "host", ["containers", pytest.param("units", marks=pytest.mark.sweep)], indirect=True
)
def test_all_of_it_is_killed_and_the_cut_ends_by_itself(host: Host, far: FarEnd, tmp_path: Path) -> None:
    other, name = host.spaces[0].name, host.victim["name"]
    host.cut(far, other, "both", UP_TO)
    far.ask("renew", id=ID)
    kill_all(far.state)
    assert seen(host.spaces) == {(other, name), (name, other)}
    until(lambda: seen(host.spaces) == set())
    victim = next(space for space in host.spaces if space.name == name)
    assert "chaosboard_" in tables(victim)  # what is left does nothing
    for again in started(host, tmp_path):  # it heals first
        until(lambda: "chaosboard_" not in tables(victim))
        assert again.ask("look", id=ID) == {"gone": True, "text": GONE}


# Loads and names within a container, from its host


def order(host: Host, far: FarEnd, fault: str, params: dict[str, Any]) -> None:
    record = {"id": ID, "run": "r", "step": "f0", "fault": fault, "params": params, "seconds": 60}
    node = {"kind": "", **host.victim}
    assert far.ask("prepare", record=record, node=node, peers=[]) == {}
    assert far.ask("inject", id=ID) == {}


@pytest.fixture
def in_container(containers: Host, tmp_path: Path) -> Iterator[FarEnd]:
    yield from started(containers, tmp_path)


@pytest.mark.parametrize("fault", ["cpu", "memory"])
def test_a_load_works_within_the_limits_of_the_container(
    containers: Host, in_container: FarEnd, engine: DockerEngine, fault: str
) -> None:
    id = engine.client.containers.get("n2").id
    before = engine.members(id)
    order(containers, in_container, fault, {"load": "20%"} if fault == "cpu" else {"size": "32MiB"})
    assert len(engine.members(id)) > len(before)
    assert in_container.ask("heal", id=ID)["gone"] is True
    until(lambda: engine.members(id) == before)  # a killed process takes a moment to leave


def test_names_fail_in_the_container_alone(
    containers: Host, in_container: FarEnd, engine: DockerEngine
) -> None:
    others = {name: engine.client.containers.get(name) for name in ("n1", "n2")}

    def finds() -> dict[str, bool]:
        ask = ["busybox", "nslookup", "n3"]
        return {name: container.exec_run(ask).exit_code == 0 for name, container in others.items()}

    until(lambda: finds() == {"n1": True, "n2": True})
    order(containers, in_container, "dns-failure", {})
    until(lambda: finds() == {"n1": True, "n2": False})
    assert in_container.ask("heal", id=ID)["gone"] is True
    until(lambda: finds() == {"n1": True, "n2": True})


# By ssh: this machine stands for the other host too


@pytest.fixture(scope="module")
def sshd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Sshd]:
    server = Sshd(tmp_path_factory.mktemp("sshd"))
    yield server
    end_warden(server.home / "state")
    server.stop()


@pytest.fixture
def by_ssh(sshd: Sshd, state: Path) -> Iterator[tuple[list[Space], Target]]:
    """Three nodes, each with a network of its own, reached by a Python that has nothing but psutil."""
    need_networks()
    python = sshd.folder / "python"
    python.write_text(BARE.format(python=sys._base_executable))
    python.chmod(0o755)
    with network(3) as net:
        sleepers = [net.start(space, "sleep", "600") for space in net.spaces]
        until(lambda: all(networks.is_in_other_network(sleeper.pid) for sleeper in sleepers))
        nodes = tuple(
            Node(
                space.name,
                f"{space.address}:80",
                control="ssh",
                control_params=sshd.driver(local={"process": {"pid": sleeper.pid}}, python=str(python)),
            )
            for space, sleeper in zip(net.spaces, sleepers, strict=True)
        )
        yield net.spaces, Target("far", nodes)
        undo.heal_all(state)
    end_warden(state)


def test_a_link_between_nodes_of_another_host_is_cut_there(
    by_ssh: tuple[list[Space], Target], state: Path
) -> None:
    spaces, target = by_ssh
    records = inject(state, target, Partition(links=["n1 -> n2"]))
    for record in records:
        undo.renew(state, record)
    assert seen(spaces) == {("n1", "n2")}
    assert [(healed.state, healed.text) for healed in undo.heal_all(state)] == [("clean", GONE)]
    assert seen(spaces) == set()
    assert [tables(space) for space in spaces] == ["", "", ""]


INJECTOR = """
import json, os, random, sys, time
from pathlib import Path
from engine import undo
from engine.undo import warden
from engine.faults.partition import Partition
from engine.target import Target
state, target = Path(os.environ["CHAOSBOARD_STATE"]), Target.from_dict(json.loads(sys.argv[1]))
warden.ensure(state)
[piece] = Partition(links=["n1 -> n2"]).aim(target, None, random.Random(0)).pieces
record = undo.inject(
    state, undo.prepare(state, "r", "f0", "partition", piece.fault, piece.node, float(sys.argv[2]), peers=piece.peers)
)
while True:
    undo.renew(state, record)
    print("cut", flush=True)
    time.sleep(0.5)
"""


def test_here_and_there_all_is_killed_and_the_cut_ends_by_itself(
    by_ssh: tuple[list[Space], Target], sshd: Sshd, state: Path
) -> None:
    spaces, target = by_ssh
    argv = [sys.executable, "-c", INJECTOR, json.dumps(target.to_dict()), str(UP_TO)]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True, cwd=ROOT) as injector:
        assert injector.stdout
        assert injector.stdout.readline() == "cut\n"
        injector.send_signal(signal.SIGKILL)
    for connection in sshd.connections():
        connection.kill()
    for directory in (state, sshd.home / "state"):
        kill_all(directory)
    assert seen(spaces) == {("n1", "n2")}
    until(lambda: reaches(spaces[0], spaces[1]))
    assert "chaosboard_" in "".join(tables(space) for space in spaces)  # what is left does nothing
    assert {healed.state for healed in undo.heal_all(state)} == {"clean"}
    assert [tables(space) for space in spaces] == ["", "", ""]
