"""The addresses of a host name as another process finds them: by its own hosts file, name servers and network.

The resolver of libc would load programs from that process's root directory, and remote hosts have no dnspython. So
this reads the two files and speaks the little of DNS that it needs (RFC 1035).
"""

import contextlib
import os
import random
import socket
import struct

from engine.errors import EngineError
from engine.host import namespaces
from engine.host.dns import resolver
from engine.host.network.segments import pack_address
from engine.host.storage import mounts

TIMEOUT = 6.0  # seconds for a name server to answer
SECOND_TIMEOUT = 1.0  # for its second answer, once the first has addresses
HOSTS = "/etc/hosts"
_SURROUNDINGS = ("ns/net", "ns/mnt", "root")  # in /proc/PID
_TYPES = {1: 4, 28: 16}  # A and AAAA, with the size of their addresses
_HEAD = struct.Struct("!6H")  # id, flags, and the numbers of questions and of three kinds of records
_RECORD = struct.Struct("!HHIH")  # type, class, time to live, size
_RECURSION, _RESPONSE = 0x0100, 0x8000
_CODE, _SERVER_FAILURE = 0x000F, 2


def look_up(pid: int, name: str) -> set[bytes]:
    """Returns the packed addresses of `name` as the process would resolve it. The set is empty if the name is unknown or
    the process has ended.
    """
    with contextlib.suppress(OSError, EngineError):
        if listed := in_hosts_file(pid, name):
            return listed
        if all(
            os.path.samefile(f"/proc/{pid}/{part}", f"/proc/thread-self/{part}") for part in _SURROUNDINGS
        ):
            records = socket.getaddrinfo(name, None, type=socket.SOCK_STREAM)
            return {address for record in records if (address := pack_address(str(record[4][0])))}
        return namespaces.in_thread(lambda: _ask_servers(pid, name))
    return set()


def in_hosts_file(pid: int, name: str) -> set[bytes]:
    lines = (line.partition("#")[0].lower().split() for line in _read_process_file(pid, HOSTS).splitlines())
    return {address for words in lines if name in words[1:] and (address := pack_address(words[0]))}


def why_not_by_dns(pid: int, names: list[str]) -> str:
    """Returns why the process may resolve one of the names without a DNS query, or "" if it queries each."""
    if listed := [name for name in names if in_hosts_file(pid, name)]:
        return f"{listed[0]} is in {HOSTS}"
    lines = (
        line.partition("#")[0].split() for line in _read_process_file(pid, "/etc/nsswitch.conf").splitlines()
    )
    if any(words[:1] == ["hosts:"] and "resolve" in words for words in lines):
        return "systemd-resolved answers them over its own socket"
    return "nscd answers them" if os.path.exists(f"/proc/{pid}/root/run/nscd/socket") else ""


def name_in_hosts_file(pid: int, address: str) -> str:
    """Returns the first name of an address; "" without one."""
    lines = (line.partition("#")[0].lower().split() for line in _read_process_file(pid, HOSTS).splitlines())
    return next(
        (words[1] for words in lines if words[1:] and pack_address(words[0]) == pack_address(address)), ""
    )


def full_names(pid: int, name: str) -> list[str]:
    """Returns the names that the process would query for `name`, in the order of resolv.conf(5)."""
    if name.endswith("."):
        return [name[:-1]]
    domains, dots = list[str](), 1
    for key, *values in filter(
        None, map(str.split, _read_process_file(pid, resolver.PATH).lower().splitlines())
    ):
        if key in ("search", "domain"):
            domains = [domain.rstrip(".") for domain in values if domain != "."]
        for option in values if key == "options" else ():
            dots = int(option[6:]) if option.startswith("ndots:") and option[6:].isdecimal() else dots
    searched = [f"{name}.{domain}" for domain in domains]
    return [name, *searched] if name.count(".") >= dots else [*searched, name]


def parse_response(message: bytes) -> tuple[str, set[bytes]]:
    """The name that a DNS response is about, and all addresses in its answer; nothing for another message."""
    with contextlib.suppress(IndexError, struct.error):
        _, flags, questions, answers, _, _ = _HEAD.unpack_from(message)
        if flags & _RESPONSE and questions == 1:
            name, at = _parse_name(message, _HEAD.size)
            addresses, at = set(), at + 4
            for _ in range(answers):
                at = _parse_name(message, at)[1] + _RECORD.size
                kind, _, _, size = _RECORD.unpack_from(message, at - _RECORD.size)
                if _TYPES.get(kind) == len(address := message[at : at + size]):
                    addresses.add(address)
                at += size
            return name, addresses
    return "", set()


def as_failure(response: bytes) -> bytes:
    """Turns a DNS response that `parse_response` accepts into a SERVFAIL for the same question."""
    id, flags, *_ = _HEAD.unpack_from(response)
    question = response[_HEAD.size : _parse_name(response, _HEAD.size)[1] + 4]
    return _HEAD.pack(id, flags & ~_CODE | _SERVER_FAILURE, 1, 0, 0, 0) + question


def _parse_name(message: bytes, at: int) -> tuple[str, int]:
    """Returns the DNS name at the offset `at`, up to any compression pointer, and the offset after it."""
    labels = []
    while 0 < (size := message[at]) < 0xC0:
        labels.append(message[at + 1 : at + 1 + size].decode("latin-1"))
        at += 1 + size
    return ".".join(labels).lower(), at + (2 if size else 1)


def _read_process_file(pid: int, path: str) -> str:
    with contextlib.suppress(EngineError):
        return resolver.read(pid, mounts.resolve_in_root(resolver.root_of(pid), path)) or ""
    return ""


def _ask_servers(pid: int, name: str) -> set[bytes]:
    namespaces.enter_network(f"/proc/{pid}/ns/net")
    for server in resolver.servers(_read_process_file(pid, resolver.PATH)):
        with contextlib.suppress(OSError):  # the next server is asked
            return next(
                filter(None, (_query_addresses(server, full) for full in full_names(pid, name))), set()
            )
    return set()


def _query_addresses(server: str, name: str) -> set[bytes]:
    labels = b"".join(bytes([len(label)]) + label for label in name.encode().split(b".") if len(label) < 64)
    addresses: set[bytes] = set()
    with socket.socket(socket.AF_INET6 if ":" in server else socket.AF_INET, socket.SOCK_DGRAM) as asking:
        asking.settimeout(TIMEOUT)
        asking.connect((server, 53))
        for kind in _TYPES:
            head = _HEAD.pack(random.getrandbits(16), _RECURSION, 1, 0, 0, 0)
            asking.send(head + labels + struct.pack("!xHH", kind, 1))
        for _ in _TYPES:
            try:
                about, found = parse_response(asking.recv(4096))
            except TimeoutError:  # some servers ignore questions for IPv6
                if not addresses:
                    raise
                break
            addresses |= found if about == name else set()
            asking.settimeout(SECOND_TIMEOUT if addresses else TIMEOUT)
    return addresses
