"""Real servers for `tests.torture`: their registration, the faults for them, and what faults have left on them."""

import os
import signal
import subprocess
import sys
from abc import ABC, abstractmethod
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import httpx
import psutil

from chaosboard import ports
from engine import proxy
from engine.errors import EngineError
from engine.host.network import nft
from engine.host.processes import listeners
from engine.lab.cluster import Cluster as Lab
from engine.lab.programs import VALKEY
from engine.stores.etcd.lab import Etcd
from tests.support.faults.machine import Usual, eldest, wrong_with
from tests.support.harness.deadline import until
from tests.support.network.unprivileged_scenes import settled

Faults = dict[str, dict[str, Any]]
ON_PROCESSES: Faults = {
    "kill": {},
    "pause": {},
    "restart": {},
    "stop": {},
    "deploy": {"wait": "200ms", "backlog": "300ms"},
    "cold-start": {},
    "crash-loop": {"lives": "300ms", "down": "200ms"},
    "descriptors": {},
    "throttle": {"cpu": 0.2},
    "clock-skew": {},
    "clock-strobe": {"every": "500ms"},
    "dns-failure": {"mode": "timeout"},
    "dns-delay": {"delay": "200ms"},
}
ON_HOSTS: Faults = {
    "cpu": {"load": "30%", "workers": 1},
    "memory": {"size": "32MiB"},
    "io": {"file_size": "4MiB"},
    "disk-fill": {"size": "16MiB"},
}
ON_LINKS: Faults = {"latency": {"delay": "50ms"}, "partition": {}}


class Victim(ABC):
    """One service. `kind` is also the name of its probe."""

    name: str
    kind: str
    faults: Faults

    @abstractmethod
    def service(self) -> dict[str, Any]:
        """The document by which it is registered."""

    @abstractmethod
    def end(self) -> None:
        """Kills it (SIGKILL)."""

    @abstractmethod
    def look_after(self) -> None:
        """Starts what does not run, as its own supervisor would."""

    def close(self) -> None:
        """Ends all of it."""
        self.end()

    @abstractmethod
    def wrong(self, state: Path) -> list[str]:
        """What is left of faults, read from the machine; empty where nothing is."""


class Single(Victim):
    """One process behind a link, with its pid in a file."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder / self.name
        self.folder.mkdir()
        self.port, self.link = ports.choose(2)
        self.pid_file = folder / f"{self.name}.pid"
        self.look_after()
        self.usual = Usual.of(eldest(listeners(self.port))[0])

    @abstractmethod
    def command(self) -> list[str]: ...

    def look_after(self) -> None:
        if listeners(self.port):
            return
        with (self.folder.parent / f"{self.name}.log").open("ab") as log:
            child = subprocess.Popen(
                self.command(), cwd=self.folder, stdout=log, stderr=log, start_new_session=True
            )
        self.pid_file.write_text(str(child.pid))
        until(lambda: listeners(self.port))

    def end(self) -> None:
        _end(self.port)

    def service(self) -> dict[str, Any]:
        node = {
            "name": "one",
            "address": f"127.0.0.1:{self.link}",
            "upstream": f"127.0.0.1:{self.port}",
            "driver": {"process": {"pid_file": str(self.pid_file)}},
        }
        return {"name": self.name, "kind": self.kind, "nodes": [node]}

    def wrong(self, state: Path) -> list[str]:
        faults = wrong_with(self.port, self.usual, state)
        faults += [f"its link {fault}" for fault in disturbed(state, f"127.0.0.1:{self.link}")]
        return [f"{self.name}: {fault}" for fault in faults]


class Web(Single):
    name, kind = "web", "http"

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        directory = {"directory": str(self.folder)}
        on_disk = {
            name: {**params, **directory} for name, params in ON_HOSTS.items() if name in ("io", "disk-fill")
        }
        self.faults = {**ON_PROCESSES, **ON_LINKS, **ON_HOSTS, **on_disk}

    def command(self) -> list[str]:
        return [sys.executable, "-m", "http.server", str(self.port), "--bind", "127.0.0.1"]


class Queued(Web):
    """It has no link, so its packets wait in a queue."""

    name = "queued"

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.faults = {
            "latency": {"delay": "100ms", "jitter": "20ms"},
            "latency of responses": {"delay": "200ms", "direction": "from-node"},
            "duplicate": {},
            "reorder": {},
        }

    def service(self) -> dict[str, Any]:
        node = {
            "name": "one",
            "address": f"127.0.0.1:{self.port}",
            "driver": {"process": {"port": self.port}},
        }
        return {"name": self.name, "kind": self.kind, "nodes": [node]}

    def wrong(self, state: Path) -> list[str]:
        tables = [f"the table {nft.table_of(mark)} is left" for mark in nft.marks()]
        return [f"{self.name}: {fault}" for fault in wrong_with(self.port, self.usual, state) + tables]


class Zoned(Victim):
    """Web servers in the zones a and b. Only scenes have faults for them."""

    name, kind, faults = "zoned", "http", {}
    zones, depends_on = "aab", list[str]()

    def __init__(self, folder: Path) -> None:
        folders = [folder / f"{self.name}-{i}" for i, _ in enumerate(self.zones, 1)]
        for own in folders:
            own.mkdir()
        self.servers = [Queued(own) for own in folders]

    def service(self) -> dict[str, Any]:
        nodes = [
            server.service()["nodes"][0] | {"name": server.folder.parent.name, "zone": zone}
            for server, zone in zip(self.servers, self.zones, strict=True)
        ]
        return {"name": self.name, "kind": self.kind, "nodes": nodes, "depends_on": self.depends_on}

    def end(self) -> None:
        for server in self.servers:
            server.end()

    def look_after(self) -> None:
        for server in self.servers:
            server.look_after()

    def wrong(self, state: Path) -> list[str]:
        return [f"{each.folder.parent.name}, {fault}" for each in self.servers for fault in each.wrong(state)]


class ZonedCaller(Zoned):
    name, zones, depends_on = "zoned-caller", "ab", ["zoned"]


class Store(Single):
    """A Valkey that keeps its data on disk."""

    name, kind = "store", "redis"

    def __init__(self, folder: Path) -> None:
        self.server = VALKEY.get()  # another one that is installed meanwhile may not read its data
        super().__init__(folder)
        directory = {"directory": str(self.folder)}
        self.faults = {
            **ON_PROCESSES,
            **ON_LINKS,
            "truncate-files": {**directory, "files": "**/*.aof", "bytes": "16B"},
            "corrupt-files": {**directory, "files": "**/*.rdb"},
            "full-disk": directory,
        }

    def command(self) -> list[str]:
        return [
            self.server, "--port", str(self.port), "--bind", "127.0.0.1", "--dir", str(self.folder),
            "--appendonly", "yes", "--set-proc-title", "no",
        ]  # fmt: skip


class Cluster(Victim):
    """Three etcd nodes."""

    name, kind, linked = "cluster", "etcd", False
    faults: Faults = {
        "kill": {"nodes": ["leader"]},
        "pause": {"nodes": ["leader"]},
        "rolling-restart": {"pause": "200ms"},
        "transfer-leader": {"nodes": ["leader"]},
        "add-member": {},
        "partition peers": {"nodes": ["leader"], "between": "peers"},
        "crash-loop": {"nodes": ["one"]},
        "throttle": {"cpu": 0.2},
    }

    def __init__(self, folder: Path) -> None:
        """Its servers carry the mark of a state directory of their own, so that they survive when the board is killed."""
        self.etcd = Lab(
            Etcd(),
            folder / self.name,
            folder / f"{self.name}-state",
            linked=self.linked,
            proxy=folder / "state",
        )
        self.etcd.start()
        self.usual = {node.behind: Usual.of(node.pid) for node in self.etcd.nodes if node.pid}

    def service(self) -> dict[str, Any]:
        return {**self.etcd.document(), "name": self.name, "environment": "default"}

    def end(self) -> None:
        """Kills one node: losing all of them would be another test."""
        _end(_port(self.etcd.nodes[0].behind))

    def look_after(self) -> None:
        for server in self.etcd.servers:
            if not listeners(_port(server.behind)):
                server.start(self.etcd.state)
        until(self.etcd.ready)

    def close(self) -> None:
        for node in self.etcd.nodes:
            _end(_port(node.behind))

    def wrong(self, state: Path) -> list[str]:
        faults = []
        for node in self.etcd.nodes:
            wrong = wrong_with(_port(node.behind), self.usual[node.behind], state)
            faults += [f"{node.name} {fault}" for fault in wrong]
        return [f"{self.name}: {fault}" for fault in [*faults, *self._members()]]

    def _members(self) -> list[str]:
        """What is wrong with its list of members."""
        for node in self.etcd.nodes:
            with suppress(httpx.HTTPError):
                url = f"http://{node.address}/v3/cluster/member/list"
                answer = httpx.post(url, json={}, timeout=2, trust_env=False, verify=False).json()
                names = sorted(member.get("name", "?") for member in answer.get("members", []))
                return [] if names == ["n1", "n2", "n3"] else [f"its members are {names}"]
        return ["no member answers"]


class Linked(Cluster):
    """The same cluster behind link proxies, for network faults on loopback without root."""

    name, linked = "linked", True
    faults: Faults = {
        "partition halves": {"topology": "halves"},
        "partition one-way": {"topology": "one-way"},
        "partition leader": {"topology": "leader-alone"},
        "partition clients": {"between": "clients"},
        "latency": {"delay": "30ms", "between": "peers"},
        "loss": {"share": "30%", "between": "peers"},
        "bandwidth": {"rate": "20kB", "between": "peers"},
        "kill": {},
    }
    # without corrupt: the link proxy changes data after the TCP checksum, and etcd panics at some of it for good

    def wrong(self, state: Path) -> list[str]:
        faults = super().wrong(state)
        for node in self.etcd.nodes:
            for listen in (node.address, *(door.listen for door in node.doors)):
                faults += [f"{self.name}: {node.name}'s link {fault}" for fault in disturbed(state, listen)]
        try:
            silent = sorted(settled(self.etcd, set()))
        except httpx.HTTPError as error:
            return [*faults, f"{self.name}: what its members hear cannot be asked: {error!r}"]
        return faults + [f"{self.name}: {b} does not hear {a}" for a, b in silent]


def disturbed(state: Path, listen: str) -> list[str]:
    """The disturbances of a link that should have none."""
    try:
        marks = proxy.call(state, {"do": "read", "listen": listen})["marks"]
    except EngineError as error:
        return [f"{listen} cannot be read: {error}"]
    return [f"{listen} is disturbed by {mark}" for mark in marks]


def _end(port: int) -> None:
    """Kills the processes that listen on `port`, and waits until they are gone."""
    while pids := listeners(port):  # a master may have replaced a worker meanwhile
        for pid in pids:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
            until(lambda pid=pid: _gone(pid))


def _gone(pid: int) -> bool:
    try:
        return psutil.Process(pid).status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


def _port(address: str) -> int:
    return int(address.rpartition(":")[2])


def chosen(folder: Path, only: Sequence[str] = ()) -> list[Victim]:
    """The victims with these names, or all. Those with networks need this process to be apart from the host's."""
    from tests.support.harness import isolation
    from tests.support.targets import calling_victims, networked_victims, refusing_victims, stock_victims

    kinds: list[type[Victim]] = [
        Web,
        Store,
        Cluster,
        Linked,
        stock_victims.Nginx,
        stock_victims.Redis,
        stock_victims.Postgres,
        stock_victims.Gunicorn,
        calling_victims.ThroughLink,
        refusing_victims.Sessions,
        refusing_victims.Paused,
        refusing_victims.Logbook,
    ]
    if isolation.apart():
        kinds += [networked_victims.Switched, networked_victims.Ruled, calling_victims.Direct, Queued]
        kinds += [Zoned, ZonedCaller]
    return [kind(folder) for kind in kinds if not only or kind.name in only]
