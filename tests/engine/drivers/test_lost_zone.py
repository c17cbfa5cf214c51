"""A zone is lost with each driver. The nodes themselves tell who is down, and who still reaches whom."""

import json
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import permutations
from pathlib import Path
from typing import TypeVar

import psutil
import pytest

from engine import ROOT, undo
from engine.formats.json_object import Json
from engine.host.network import networks
from tests.support.harness.deadline import until
from tests.support.hosts import docker_engine
from tests.support.hosts.sshd import Sshd
from tests.support.kubernetes import real
from tests.support.network.networks import Network, entering, need_networks, network, tables
from tests.support.runs.wardens import end_warden
from tests.support.targets.zones import losing

pytestmark = pytest.mark.systems
T = TypeVar("T")
ENGINE = (sys.executable, "-m", "engine")
MESH_NODE = str(ROOT / "tests" / "support" / "programs" / "mesh_node.py")
WINDOW = 2.0  # seconds in which each node calls each other one several times


def lose(
    command: Sequence[str],
    folder: Path,
    services: list[Json],
    loss: Json,
    look: Callable[[], T],
    lasts: str = "6s",
) -> T:
    """Returns what `look` finds once all nodes have their fault, in a run that must pass."""
    state, file, out = folder / "state", folder / "run.yaml", folder / "result.json"
    patient = {"probe": "tcp", "every": "200ms", "timeout": "3s"}
    recovery = {"stable": "500ms", "timeout": "90s"}
    fault = {"for": lasts, "lose": loss}
    file.write_text(json.dumps(losing(services, fault, steady_state=[patient], recovery=recovery)))

    def is_active() -> bool:
        return {record.state for record in undo.records(state)} == {"active"}

    arguments = ["run", str(file), "--json", str(out), "--state", str(state)]
    with subprocess.Popen([*command, *arguments], cwd=ROOT) as run:
        until(lambda: is_active() or run.poll() is not None)
        assert run.poll() is None
        seen = look()
    result = json.loads(out.read_text())
    assert result["verdict"] == "held", result["headline"]
    return seen


@dataclass
class Mesh:
    """Two processes and a worker on chaosboard's host, two nodes on an SSH host, one with an agent, and one more."""

    folder: Path
    net: Network
    services: list[Json]

    @property
    def command(self) -> list[str]:
        agent = ("tests.support.hosts.with_agent", self.net.spaces[1].path, str(self.folder / "agent"))
        return entering(self.net.hub.path, sys.executable, "-m", *agent)

    def processes(self) -> dict[str, psutil.Process]:
        found = ((each, each.info["cmdline"] or ()) for each in psutil.process_iter(["cmdline"]))
        return {words[-1]: each for each, words in found if {MESH_NODE, str(self.folder)} <= set(words)}

    def links(self) -> dict[str, set[tuple[str, str]]]:
        """Returns who calls whom with success now, on new connections and on those that stay open."""
        time.sleep(0.5)  # for answers that are on their way
        since = time.time()
        time.sleep(WINDOW)
        heard = [
            file.name.split("-") for file in (self.folder / "heard").iterdir() if file.stat().st_mtime > since
        ]
        return {how: {(a, b) for a, b, own in heard if own == how} for how in ("new", "kept")}


INSIDE = ("api1", "job1", "db1", "cache1", "db2")
OUTSIDE = ("api2", "db3")


def links_within(*groups: Sequence[str]) -> set[tuple[str, str]]:
    return {(a, b) for group in groups for a, b in permutations(group, 2) if b != "job1"}


@pytest.fixture
def mesh(tmp_path: Path) -> Iterator[Mesh]:
    need_networks()
    with network(3) as net:
        (tmp_path / "sshd").mkdir()
        (tmp_path / "heard").mkdir()
        far, agent, other = net.spaces
        sshd = networks.inside(net.hub.path, lambda: Sshd(tmp_path / "sshd", space=far))
        spaces = {"api1": net.hub, "api2": net.hub, "db1": far, "cache1": far, "db2": agent, "db3": other}
        addresses = {name: (space.address, 7001 + i) for i, (name, space) in enumerate(spaces.items())}
        (tmp_path / "nodes.json").write_text(json.dumps(addresses))
        nodes: dict[str, Json] = {}
        for name, space in (spaces | {"job1": net.hub}).items():
            pid = net.start(space, sys.executable, "-S", MESH_NODE, str(tmp_path), name).pid
            nodes[name] = {"name": name, "zone": "a" if name in INSIDE else "b"}
            nodes[name]["driver"] = {
                "process": {"port": addresses[name][1]} if name in addresses else {"pid": pid}
            }
            nodes[name]["address"] = "{}:{}".format(*addresses[name]) if name in addresses else ""
        for name in ("db1", "cache1"):
            nodes[name]["driver"] = {"ssh": sshd.driver(local=nodes[name]["driver"], python=sys.executable)}
        nodes["db2"]["driver"] = {"agent": {"host": "db-2", "local": nodes["db2"]["driver"]}}
        del nodes["db3"]["driver"]
        services = [
            {"name": service, "nodes": [node for name, node in nodes.items() if name[:-1] == service]}
            for service in ("api", "db", "cache", "job")
        ]
        running = Mesh(tmp_path, net, services)
        try:
            until(
                lambda: len(list((tmp_path / "heard").iterdir())) == 2 * len(links_within(INSIDE + OUTSIDE))
            )
            yield running
        finally:
            for state in (tmp_path / "state", tmp_path / "agent", sshd.home / "state"):
                end_warden(state)
            sshd.stop()
            for process in running.processes().values():
                with suppress(psutil.NoSuchProcess):
                    process.kill()


@pytest.mark.sweep
def test_processes_ssh_hosts_and_agents_crash_together(mesh: Mesh) -> None:
    running = lose(mesh.command, mesh.folder, mesh.services, {"zone": "a"}, lambda: set(mesh.processes()))
    assert running == set(OUTSIDE)
    until(lambda: mesh.links()["new"] == links_within(INSIDE + OUTSIDE))


def test_processes_ssh_hosts_and_agents_are_cut_off_and_keep_their_own_links(mesh: Mesh) -> None:
    """A remote host can't tell the nodes on chaosboard's host from its probes, so it cuts those links too."""
    seen = lose(mesh.command, mesh.folder, mesh.services, {"zone": "a", "by": "cut"}, mesh.links)
    expected = links_within(OUTSIDE, ("api1", "job1"), ("db1", "cache1", "db2"))
    assert seen == {"new": expected, "kept": expected}
    assert not any("chaosboard" in tables(space) for space in (mesh.net.hub, *mesh.net.spaces))
    until(lambda: mesh.links()["new"] == links_within(INSIDE + OUTSIDE))


@pytest.mark.sweep
def test_a_host_is_the_one_that_ssh_reaches(mesh: Mesh) -> None:
    ssh = mesh.services[1]["nodes"][0]["driver"]["ssh"]
    host = {"host": f"{ssh['host']}:{ssh['port']}"}
    running = lose(mesh.command, mesh.folder, mesh.services, host, lambda: set(mesh.processes()))
    assert running == {*INSIDE, *OUTSIDE} - {"db1", "cache1"}


@pytest.mark.parametrize("by", ["cut", pytest.param("crash", marks=pytest.mark.sweep)])
def test_containers_are_lost_by_the_zone_in_their_labels(tmp_path: Path, by: str) -> None:
    need_networks()
    with docker_engine.running() as engine:
        engine.client.networks.create("shop", driver="bridge", internal=True)
        containers = {
            name: engine.run(
                name,
                "httpd -f -p 80 -h /www",
                network="shop",
                labels={"app": name[:-1], "zone": zone},
                restart_policy={"Name": "always"},
            )
            for name, zone in {"api1": "a", "api2": "b", "db1": "a", "db2": "b"}.items()
        }
        services = [
            {
                "name": app,
                "selector": {"docker": {"labels": {"app": app}, "port": 80, "base_url": engine.url}},
            }
            for app in ("api", "db")
        ]

        def running() -> set[str]:
            return {container.name for container in engine.client.containers.list()}

        def reached() -> set[str]:
            calls = "for n in api1 api2 db1 db2; do busybox timeout 1 wget -qO /dev/null $n && echo $n & done; wait"
            return set(engine.output(containers["api1"], "sh", "-c", f"({calls}) 2>/dev/null").split())

        inside = ["nsenter", "--all", "--target", str(engine.pid), f"--wd={ROOT}", "--", *ENGINE]
        seen = lose(inside, tmp_path, services, {"zone": "a", "by": by}, reached if by == "cut" else running)
        assert seen == ({"api1", "db1"} if by == "cut" else {"api2", "db2"})
        assert running() == reached() == set(containers)


@pytest.fixture(scope="module")
def cluster() -> Iterator[real.RealCluster]:
    """Each of the services api and db has one pod on each Kubernetes node. The first node is zone a."""
    if why := real.missing():
        pytest.skip(why)
    with real.running() as started, started.joined():
        started.add_engine_image()
        for node, zone in zip(real.NODES, "ab", strict=True):
            started.kubectl("label", "node", node, f"topology.kubernetes.io/zone={zone}")
        for app in ("api", "db"):
            apart = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": app}}}
            affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [apart]}}
            pod = real.web_server(real.IMAGE) | {"affinity": affinity}
            started.kubectl("apply", "-f", "-", stdin=json.dumps(real.workload("Deployment", app, 2, pod)))
        started.kubectl("wait", "--for=condition=Available", "--timeout=120s", "deployment", "--all")
        yield started


@pytest.mark.sweep
@pytest.mark.parametrize("loss", [{"zone": "a", "by": "cut"}, {"host": "node-1"}], ids=["cut", "crash"])
def test_pods_are_lost_with_the_zone_of_their_kubernetes_node(
    cluster: real.RealCluster, tmp_path: Path, loss: Json
) -> None:
    (config := tmp_path / "config").write_text(cluster.run("cat", cluster.config))
    access = {
        "kubeconfig": str(config),
        "namespace": "default",
        "image": real.ENGINE_IMAGE,
        "port": real.PORT,
    }
    services = [
        {"name": app, "kind": "http", "selector": {"kubernetes": {"workload": f"deployment/{app}", **access}}}
        for app in ("api", "db")
    ]
    pods = json.loads(cluster.kubectl("get", "pods", "-o=json"))["items"]
    by_place = {(pod["metadata"]["labels"]["app"], pod["spec"]["nodeName"]): pod for pod in pods}

    def reached_from(node: str) -> set[tuple[str, str]]:
        fetch = "busybox timeout 1 wget -qO /dev/null {}:{} && echo {} {} &"
        calls = " ".join(fetch.format(pod["status"]["podIP"], real.PORT, *at) for at, pod in by_place.items())
        caller = by_place["api", node]["metadata"]["name"]
        printed = cluster.kubectl("exec", caller, "-c=web", "--", "sh", "-c", f"{calls} wait")
        return {(app, at) for app, at in map(str.split, printed.splitlines())}

    sides = list(real.NODES) if loss.get("by") else ["node-2"]
    try:
        seen = lose(ENGINE, tmp_path, services, loss, lambda: [reached_from(node) for node in sides], "20s")
    finally:
        end_warden(tmp_path / "state")
    assert seen == [{("api", node), ("db", node)} for node in sides]
    assert reached_from("node-2") == set(by_place)
