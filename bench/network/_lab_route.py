"""Measurements between two nodes of a lab, and between two namespaces joined by a plain veth pair."""

import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from engine.lab import labs, namespaces, switch
from engine.lab.records import Record
from engine.lab.spaces import space

# Prints the delay of each datagram in ns. The kernel records the arrival (SO_TIMESTAMPNS), so a receiver that
# wakes up late on a busy machine does not count.
STAMPS = """
import socket, struct, sys
link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
link.setsockopt(socket.SOL_SOCKET, 35, 1)
link.bind((sys.argv[1], 9))
print("ready", flush=True)
for _ in range(int(sys.argv[2])):
    data, said, _, _ = link.recvmsg(99, 99)
    seconds, ns = struct.unpack("qq", said[0][2][:16])
    print(seconds * 10**9 + ns - struct.unpack("q", data)[0])
"""
STAMP = """
import socket, struct, sys, time
link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
due = time.monotonic()
for _ in range(int(sys.argv[2])):
    due += float(sys.argv[3])
    time.sleep(max(due - time.monotonic(), 0))
    link.sendto(struct.pack("q", time.time_ns()), (sys.argv[1], 9))
"""
# Prints the number of datagrams received before the first "over".
COUNT = """
import socket, sys
link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 22)
link.bind((sys.argv[1], 9))
print("ready", flush=True)
come = 0
while link.recv(99) != b"over":
    come += 1
print(come)
"""
FLOOD = """
import socket, sys, time
link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
for i in range(int(sys.argv[2])):
    link.sendto(b"%d" % i, (sys.argv[1], 9))
    if i % 40 == 39:
        time.sleep(0.002)
for _ in range(40):
    time.sleep(0.01)
    link.sendto(b"over", (sys.argv[1], 9))
"""
# Prints the throughput in Gbit/s.
SINK = """
import socket, sys, time
server = socket.create_server((sys.argv[1], 5000))
print("ready", flush=True)
link, _ = server.accept()
began, size, buffer = time.monotonic(), 0, bytearray(1 << 20)
while come := link.recv_into(buffer):
    size += come
print(size * 8e-9 / (time.monotonic() - began))
"""
SOURCE = """
import socket, sys, time
link = socket.create_connection((sys.argv[1], 5000))
end, data = time.monotonic() + float(sys.argv[2]), bytes(1 << 20)
while time.monotonic() < end:
    link.sendall(data)
"""


class End(NamedTuple):
    address: str
    enter: Sequence[str]


class Route(NamedTuple):
    """From one end to the other. `record` is None outside of a lab."""

    source: End
    target: End
    record: Record | None = None

    def measure(
        self, receiver: str, sender: str, *, receive: Sequence[object] = (), send: Sequence[object] = ()
    ) -> list[str]:
        """The words that the program `receiver` prints at the target while `sender` runs at the source."""
        at = self.target.address
        argv = [*self.target.enter, sys.executable, "-c", receiver, at, *map(str, receive)]
        with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as process:
            assert process.stdout
            process.stdout.readline()
            subprocess.run(
                [*self.source.enter, sys.executable, "-c", sender, at, *map(str, send)], check=True
            )
            return process.stdout.read().split()

    def disturb(self, how: dict[str, object]) -> None:
        """Disturbs both directions, and ends the disturbance before."""
        assert self.record
        switch.call(self.record.switch, {"do": "clear", "mark": "bench"})
        if how:
            switch.call(
                self.record.switch,
                {"do": "disturb", "mark": "bench", "node": "n2", "others": ["n1"], "how": how, "until": 4e9},
            )


@contextmanager
def lab() -> Iterator[Route]:
    """Two nodes of a lab, as root of this machine or of a user namespace."""
    with tempfile.TemporaryDirectory() as folder:
        record, keeper = labs.up(Path(folder), "bench", None, ["n1", "n2"], with_root=True, leash=True)
        ends = [End(record.seats[n]["address"], space(record, n).entered()) for n in ("n1", "n2")]
        try:
            yield Route(*ends, record=record)
        finally:
            assert keeper.stdin
            keeper.stdin.close()
            keeper.wait()


@contextmanager
def cable() -> Iterator[Route]:
    """Two namespaces joined by a veth pair."""
    from pyroute2 import IPRoute

    spaces = [namespaces.new_network() for _ in range(2)]
    with namespaces.inside(spaces[0]), IPRoute() as route:
        route.link("add", ifname="e0", kind="veth", peer={"ifname": "e0", "net_ns_fd": spaces[1]})
    ends = []
    for i, namespace in enumerate(spaces, start=1):
        with namespaces.inside(namespace), IPRoute() as route:
            index = route.link_lookup(ifname="e0")[0]
            route.addr("add", index=index, address=f"10.250.250.{i}", prefixlen=24)
            route.link("set", index=index, state="up")
        ends.append(End(f"10.250.250.{i}", ["nsenter", f"--net=/proc/{os.getpid()}/fd/{namespace}", "--"]))
    try:
        yield Route(*ends)
    finally:
        for namespace in spaces:
            os.close(namespace)
