"""Victims with networks of their own: a lab with faults by its switch, and nodes with faults by kernel rules."""

import fcntl
import os
import signal
import socket
import struct
import subprocess
import sys
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

import psutil

from engine.errors import EngineError
from engine.host.network import networks, nft
from engine.lab import labs, records, switch
from engine.lab.records import Record
from engine.lab.segment import CLIENTS
from engine.lab.spaces import space
from engine.state import OWNER, PART
from tests.support.harness.deadline import until
from tests.support.network.networks import Network, network, run, seen
from tests.support.network.reachability import Seats
from tests.support.targets.victims import Faults, Victim

BOARD_ADDRESS = "10.77.0.253"  # of chaosboard, in the network of `Ruled`
GET_SEGMENTATION = 0x1E  # ETHTOOL_GTSO
_SIOCETHTOOL = 0x8946


class Switched(Victim):
    """An etcd of three nodes in a lab, for faults by its switch."""

    name, kind = "switch", "etcd"
    faults: Faults = {
        "partition halves": {"topology": "halves"},
        "partition one-way": {"topology": "one-way"},
        "partition leader": {"topology": "leader-alone"},
        "partition clients": {"between": "clients"},
        "latency": {"delay": "30ms", "between": "all"},
        "loss": {"share": "30%", "between": "peers"},
        "duplicate": {"share": "30%", "between": "peers"},
        "reorder": {"share": "30%", "between": "all"},
        "corrupt": {"share": "20%", "between": "peers"},
        "bandwidth": {"rate": "20kB", "between": "peers"},
        "kill": {},
    }

    def __init__(self, folder: Path) -> None:
        """The lab has a state directory of its own, so that it survives when all of chaosboard is killed."""
        self.state = folder / "lab-state"
        names = ["n1", "n2", "n3"]
        self.record, self.keeper = labs.up(
            self.state, "etcd", {"etcd": {"nodes": 3}}, names, with_root=True, leash=True
        )
        (folder / "state").mkdir(exist_ok=True)
        records.folder(folder / "state").symlink_to(records.folder(self.state))
        self.seats = Seats(self.record)

    def service(self) -> dict[str, Any]:
        return {**self.record.documents[0], "name": self.name, "environment": "default"}

    def end(self) -> None:
        """Kills its switch: for the nodes there is the fault `kill`."""
        for process in _parts(Path(self.record.folder), "switch"):
            process.kill()
            with suppress(psutil.TimeoutExpired):
                process.wait(10)

    def look_after(self) -> None:
        until(lambda: _marks(self.record) is not None)

    def close(self) -> None:
        self.seats.end()
        assert self.keeper.stdin
        self.keeper.stdin.close()
        self.keeper.wait(timeout=20)
        labs.clear(self.state)

    def wrong(self, state: Path) -> list[str]:
        marks = _marks(self.record)
        faults = ["its switch does not answer"] if marks is None else [f"disturbed by {m}" for m in marks]
        faults += [f"{a} does not reach {b}" for a, b in sorted(self.seats.silent())]
        faults += [
            f"{name} leaves no segments to the wire" for name in self.record.seats if not self._whole(name)
        ]
        return [f"{self.name}: {fault}" for fault in [*faults, *self._nodes()]]

    def _nodes(self) -> list[str]:
        faults = []
        for name in ("n1", "n2", "n3"):
            pid = int(Path(self.record.folder, "system", f"{name}.pid").read_text())
            processes = [psutil.Process(p) for p in networks_of(self.record.networks[name])]
            servers = [process for process in processes if process.name() == "etcd"]
            stopped = [process for process in servers if process.status() == psutil.STATUS_STOPPED]
            others = sorted(process.name() for process in processes if process not in servers)
            if len(servers) != 1:
                faults.append(
                    f"{name} runs {len(servers)} times, pid file {pid}, beside it {others}, {self._last(name)}"
                )
            faults += [f"{name} is stopped"] if stopped else []
        return faults

    def _last(self, name: str) -> str:
        """The last lines of a node's log: a node that ended by itself is not left behind by a fault."""
        logs = sorted(Path(self.record.folder).rglob(f"*{name}*.log"))
        said = logs[0].read_text(errors="replace").splitlines() if logs else []
        return f"it said last: {said[-3:]}"

    def _whole(self, name: str) -> bool:
        """Whether segmentation offload, which the switch turns off during some faults, is on again."""
        from engine.lab.segment import device_of

        far = device_of(Path(self.record.folder)) if name == CLIENTS else "e0"
        return networks.inside(space(self.record, name).network, lambda: bool(_offload(far)))


def _marks(record: Record) -> list[str] | None:
    try:
        return list(switch.call(record.switch, {"do": "read"})["marks"])
    except EngineError:
        return None


def _parts(owner: Path, part: str) -> list[psutil.Process]:
    parts = []
    for process in psutil.process_iter():
        with suppress(psutil.Error):
            environ = process.environ()
            if environ.get(OWNER) == str(owner) and environ.get(PART) == part:
                parts.append(process)
    return parts


def networks_of(number: int) -> list[int]:
    pids = []
    for pid in psutil.pids():
        with suppress(EngineError):
            if networks.namespace_inode(pid) == number:
                pids.append(pid)
    return pids


def _offload(device: str) -> int:
    import ctypes

    order = ctypes.create_string_buffer(struct.pack("II", GET_SEGMENTATION, 0))
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as control:
        fcntl.ioctl(control, _SIOCETHTOOL, struct.pack("16sP16x", device.encode(), ctypes.addressof(order)))
    return int(struct.unpack("II", order.raw[:8])[1])


class Ruled(Victim):
    """Three web servers in namespaces of their own, for faults by kernel rules and queues."""

    name, kind = "rules", "http"
    faults: Faults = {
        "partition halves": {"topology": "halves"},
        "partition one-way": {"topology": "one-way"},
        "partition clients": {"topology": "clients-from-nodes n1"},
        "partition ring": {"topology": "majorities-ring"},
        "loss": {"share": "30%", "between": "peers"},
        "bandwidth": {"rate": "20kB", "between": "peers"},
    }

    def __init__(self, folder: Path) -> None:
        self.folder = folder / self.name
        self.stack = ExitStack()
        self.folder.mkdir()
        self.net: Network = self.stack.enter_context(network(3))
        self._join()
        self.servers: dict[str, subprocess.Popen[bytes]] = {}
        self.look_after()

    def _join(self) -> None:
        """Connects the network of chaosboard to that of the nodes."""
        hub = self.net.hub
        hub.ip("link", "add", "to-board", "type", "veth", "peer", "name", "board0", "netns", str(os.getpid()))
        hub.ip("link", "set", "to-board", "master", "br0", "up")
        for order in (
            ["addr", "add", f"{BOARD_ADDRESS}/24", "dev", "board0"],
            ["link", "set", "board0", "up"],
        ):
            subprocess.run(["ip", *order], check=True)

    def service(self) -> dict[str, Any]:
        nodes = [
            {
                "name": node.name,
                "address": f"{node.address}:80",
                "driver": {"process": {"pid_file": str(self.folder / f"{node.name}.pid")}},
            }
            for node in self.net.spaces
        ]
        return {"name": self.name, "kind": self.kind, "nodes": nodes}

    def end(self) -> None:
        server = self.servers["n1"]
        os.kill(server.pid, signal.SIGKILL)
        server.wait()

    def look_after(self) -> None:
        for node in self.net.spaces:
            if node.name in self.servers and self.servers[node.name].poll() is None:
                continue
            server = self.net.start(
                node,
                sys.executable,
                "-m",
                "http.server",
                "80",
                cwd=self.folder,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
            )
            self.servers[node.name] = server
            (self.folder / f"{node.name}.pid").write_text(str(server.pid))
            until(lambda server=server: networks.listening_ports([server.pid], server.pid) == [80])

    def close(self) -> None:
        self.stack.close()

    def wrong(self, state: Path) -> list[str]:
        faults = [f"{a} does not reach {b}" for a, b in sorted(seen([self.net.hub, *self.net.spaces]))]
        for node in [self.net.hub, *self.net.spaces]:
            faults += [f"{node.name} has {text}" for text in _left(node.path)]
        faults += [f"the board's network has {text}" for text in _left("/proc/self/ns/net")]
        faults += [
            f"{name} does not run" for name, server in self.servers.items() if server.poll() is not None
        ]
        return [f"{self.name}: {fault}" for fault in faults]


def _left(place: str) -> list[str]:
    """The rules, queues and devices of chaosboard that are left in a network."""
    rules = networks.inside(place, lambda: nft.order("list ruleset"))
    tables = [
        line.strip(" {") for line in rules.splitlines() if line.startswith("table") and "chaosboard" in line
    ]
    tables += [
        line
        for line in run(place, "tc", "qdisc").splitlines()
        if any(w in line for w in (" htb ", "tbf", "netem"))
    ]
    links = run(place, "ip", "-d", "link").splitlines()
    return tables + [
        line.strip() for line in links if "alias chaosboard" in line and "chaosboard lab" not in line
    ]
