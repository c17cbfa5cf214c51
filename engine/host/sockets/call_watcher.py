"""A process that records who connects to what, until its standard input closes. It first reads a line of pids to expect.

It only reads. As root, a copy of each SYN wakes it at real-time priority, and it finds the caller while the connection
is still open. Nothing announces a Unix connection, or any connection without root, so it also polls the socket tables.
"""

import json
import os
import select
import socket
import struct
import sys
import time
from collections.abc import Iterator
from contextlib import closing, suppress
from functools import partial

import psutil

from engine.errors import EngineError
from engine.host import processes
from engine.host.dns import host_names
from engine.host.network import netlink, networks, ports, segments
from engine.host.network.segments import Ends, text_of
from engine.host.network.tcp_listeners import NETLINK_SOCK_DIAG
from engine.host.network.tcp_sockets import Sockets
from engine.host.sockets import address_owners, first_packets, unix_sockets
from engine.host.sockets.call_record import Connect, Listener, Record
from engine.host.sockets.socket_owners import Owners, holders

POLL = 0.0002  # seconds between two readings of the tables, at least
IDLE = 3  # times as long as a reading took, between two of them
REST = 20  # times as long as a search took in vain, before the next one for a call to the same address
BURST, SHARE = 1.0, 0.5  # seconds of CPU, and the share of a core beyond them, that it may take in real time
LIFETIME = 600.0  # seconds
MAX_CONNECTS = 50_000
EVERY_PORT = range(1 << 16)
_GET_NETWORK_ID, _ID, _FILE = 90, 1, 3  # RTM_GETNSID and its attributes


class Network:
    """The kernel sockets for watching one network. They stay in the namespace of the thread that creates this."""

    def __init__(self, number: int, *, is_polled: bool) -> None:
        self.number, self.is_polled = number, is_polled
        self.tcp, self.unix = Sockets(), netlink.connect(NETLINK_SOCK_DIAG)
        texts = (each.address.partition("%")[0] for group in psutil.net_if_addrs().values() for each in group)
        self.hosts = {address for text in texts if (address := segments.pack_address(text))}
        self.served = ports.endpoints("thread-self", ports.TCP)
        self.copies: socket.socket | None = None
        with suppress(OSError):
            self.copies = first_packets.listen()
        self.unix_answers = set(unix_sockets.dump(self.unix))
        self.tcp_inodes = {inode for _, inode in self.list_outgoing()}

    def list_outgoing(self) -> list[tuple[Ends, int]]:
        """Returns the outgoing TCP connections with their inodes."""
        served = {int(endpoint[-4:], 16) for endpoint in self.served.values()}
        found = self.tcp.open_to(EVERY_PORT)
        return [(ends, inode) for ends, (_, inode) in found if inode and ends.source_port not in served]


class Watch:
    def __init__(self, pids: list[int]) -> None:
        self.networks = list(_networks(pids))
        self.owners = Owners([os.getppid(), *reversed(pids)], {network.number for network in self.networks})
        self.connects: dict[tuple[int, Ends | int], Connect] = {}  # by network, and ends or inode
        self.names: dict[bytes, str] = {}  # of addresses, by the latest DNS response
        self.search_at: dict[tuple[int, bytes, int], float] = {}  # by network, and called address
        self.holders = holders(self.owners.watched_pids())
        self.listeners = list(self._listeners())
        self.is_sampled = not (all(network.copies for network in self.networks) and _set_real_time(True))

    def run(self) -> None:
        """Records connections until standard input closes, or LIFETIME or MAX_CONNECTS is reached."""
        sources = {network.copies.fileno(): network for network in self.networks if network.copies}
        began, spent, poll_at = time.monotonic(), time.process_time(), 0.0
        while (now := time.monotonic()) < began + LIFETIME and len(self.connects) < MAX_CONNECTS:
            ready = select.select([0, *sources], [], [], max(0.0, poll_at - now))[0]
            read_all = [self._receive(network) for network in filter(None, map(sources.get, ready))]
            if 0 in ready:
                self.is_sampled |= not all(read_all)
                return
            if time.monotonic() >= poll_at:
                poll_at = max(POLL, IDLE * self._poll()) + time.monotonic()
            if not self.is_sampled and time.process_time() - spent > BURST + SHARE * (now - began):
                self.is_sampled = True
                _set_real_time(False)
        self.is_sampled = True

    def _receive(self, network: Network) -> bool:
        """Handles the network's copies of SYNs, TLS hellos and DNS responses. Returns whether it has read all that
        waited.
        """
        assert network.copies
        with suppress(OSError):
            for _ in range(256):
                packet, (_, _, direction, *_) = network.copies.recvfrom(4096)
                if datagram := segments.read_datagram(packet):
                    name, addresses = host_names.parse_response(datagram[1])
                    self.names |= dict.fromkeys(addresses, name)
                elif direction == socket.PACKET_OUTGOING and (segment := segments.read(packet)):
                    key = network.number, segment.ends
                    if segment.flags & segments.SYN:
                        self._record_syn(network, segment.ends)
                    elif key in self.connects and (name := first_packets.server_name(segment.payload)):
                        self.connects[key] = self.connects[key]._replace(name=name)
            return False
        return True

    def _record_syn(self, network: Network, ends: Ends) -> None:
        """Records a new TCP connection, with the process that opened it if that can be found."""
        if ends.source not in network.hosts and ends.source[0] != 127:
            return  # it is only forwarded
        address, began = (network.number, ends.destination, ends.destination_port), time.monotonic()
        # A search for a connection that has closed takes long, and the next ones close meanwhile.
        may_search = began >= self.search_at.get(address, 0.0)
        called, inode = ends, 0
        if found := network.tcp.find(ends):
            inode = found.inode
        elif may_search:  # NAT has moved it, or it has closed
            called, inode = next(
                (pair for pair in network.list_outgoing() if pair[0][:2] == ends[:2]), (ends, 0)
            )
        lineage = self.owners.lineage(inode, everywhere=may_search) if inode else []
        if may_search and not lineage:
            self.search_at[address] = began + REST * (time.monotonic() - began)
        self._add_connect(network, called, lineage, key=ends)

    def _add_connect(self, network: Network, ends: Ends, lineage: list[int], key: Ends | None = None) -> None:
        name = self.names.get(ends.destination, "")
        connect = Connect(lineage, network.number, text_of(ends.destination), ends.destination_port, name)
        if lineage or (network.number, key or ends) not in self.connects:
            self.connects[network.number, key or ends] = connect
        self._expect_next_caller(connect)

    def _expect_next_caller(self, connect: Connect) -> None:
        """Marks the called server as the likely owner of the next connection."""
        for each in self.listeners:
            if each.port == connect.port and (each.port or each.host == connect.host):
                self.owners.expect(each.pids)

    def _poll(self) -> float:
        """Records the new connections in the kernel's socket tables, and returns the CPU seconds that reading them took."""
        took = 0.0
        for network in (network for network in self.networks if network.is_polled):
            began = time.process_time()
            answers = unix_sockets.dump(network.unix)
            new, opened = [a for a in answers if a not in network.unix_answers], []
            if not network.copies:
                opened = network.list_outgoing()
            took += time.process_time() - began
            for each in unix_sockets.parse_named_sockets(new, network.number):
                if each.peer and (lineage := self.owners.lineage(each.peer)):
                    connect = self.connects[network.number, each.peer] = Connect(
                        lineage, network.number, each.key
                    )
                    self._expect_next_caller(connect)
            for ends, inode in opened:
                if inode not in network.tcp_inodes:
                    self._add_connect(network, ends, self.owners.lineage(inode))
            network.unix_answers, network.tcp_inodes = set(answers), {inode for _, inode in opened}
        return took

    def record(self) -> Record:
        """Returns all recorded connections and listeners, with the connections that are open now, such as those of a
        pool.
        """
        _set_real_time(False)
        self.holders = holders(self.owners.watched_pids())
        connects = [
            *self.connects.values(),
            *(each for n in self.networks for each in self._open_connections(n)),
        ]
        hosts = [(network.number, text_of(host)) for network in self.networks for host in network.hosts]
        distinct = {repr(connect): connect for connect in connects}
        return Record(tuple(distinct.values()), tuple(self._listeners()), tuple(hosts), self.is_sampled)

    def _open_connections(self, network: Network) -> Iterator[Connect]:
        def lineage(inode: int) -> list[int]:
            return [each for pid in self.holders[inode][:1] for each in (pid, *processes.ancestors(pid))]

        for ends, inode in network.list_outgoing():
            known = self.connects.get((network.number, ends))
            if inode in self.holders and not (known and known.lineage):
                host, name = (
                    text_of(ends.destination),
                    known.name if known else self.names.get(ends.destination, ""),
                )
                yield Connect(lineage(inode), network.number, host, ends.destination_port, name)
        for each in unix_sockets.parse_named_sockets(unix_sockets.dump(network.unix), network.number):
            if each.peer in self.holders:
                yield Connect(lineage(each.peer), network.number, each.key)

    def _listeners(self) -> Iterator[Listener]:
        def eldest_first(inode: int) -> list[int]:
            return sorted(self.holders.get(inode, ()), key=lambda pid: (len(processes.ancestors(pid)), pid))

        for network in self.networks:
            for link, endpoint in network.served.items():
                port, host = address_owners.decode_endpoint(endpoint)
                yield Listener(
                    eldest_first(int(link[8:-1])), network.number, host.removeprefix("::ffff:"), port
                )
            for each in unix_sockets.parse_named_sockets(unix_sockets.dump(network.unix), network.number):
                if each.listens:
                    yield Listener(eldest_first(each.inode), network.number, each.key, path=each.path)


def _networks(pids: list[int]) -> Iterator[Network]:
    """Yields this process's network, those of `pids`, and those that a veth connects to this one, as a container's."""
    own, of_nodes = networks.namespace_inode(), set(map(networks.inode_or_zero, pids))
    yield Network(own, is_polled=True)
    for number, place in networks.all_namespaces().items():
        with suppress(OSError, EngineError):  # it has ended, or may not be entered
            if number != own and (number in of_nodes or _is_wired(place)):
                yield networks.inside(place, partial(Network, number, is_polled=number in of_nodes))


def _is_wired(place: str) -> bool:
    """Returns whether a device leads from this network to the one at `place`. Only then does the kernel give it an id
    here.
    """
    with closing(netlink.connect(socket.NETLINK_ROUTE)) as kernel, open(place, "rb") as file:
        body = bytes(4) + netlink.attribute(_FILE, struct.pack("=I", file.fileno()))
        (answer,) = netlink.ask(kernel, netlink.message(_GET_NETWORK_ID, netlink.ACK, body))
    return bool(struct.unpack("=i", netlink.attributes(answer[4:])[_ID])[0] >= 0)


def _set_real_time(wanted: bool) -> bool:
    with suppress(OSError):
        os.sched_setscheduler(0, os.SCHED_FIFO if wanted else os.SCHED_OTHER, os.sched_param(int(wanted)))
        return True
    return False


if __name__ == "__main__":
    watch = Watch(list(map(int, input().split())))
    print(flush=True)
    watch.run()
    json.dump(watch.record(), sys.stdout)
