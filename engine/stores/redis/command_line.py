"""Asks a Redis server for its arguments, which it has overwritten with a title for `ps`."""

import re
import socket
from collections.abc import Callable, Sequence
from functools import partial
from io import BufferedRWPair
from ipaddress import ip_address
from itertools import pairwise
from typing import Any

from engine.errors import EngineError
from engine.host.network import listening, networks
from engine.host.sockets import address_owners

TIMEOUT = 1.0  # seconds for a Redis on this host to name its configuration file
_TITLE = re.compile(r"(\S*(?:redis|valkey)-(?:server|sentinel))\b.*:(\d+)(?: \[(\w+)\])?\Z")
_SECRETS = ("requirepass", "masterauth", "primaryauth", "tls-key-file-pass", "tls-client-key-file-pass")
_SEVERAL_WORDS = ("save", "bind", "replicaof", "client-output-buffer-limit", "oom-score-adj-values")


def recover_arguments(pid: int, title: str, login: tuple[str, str], told: Sequence[str]) -> list[str]:
    """Returns the command that restarts the process, or [] if it is no Redis or does not answer."""
    match = _TITLE.match(title)
    if not (match and (line := told or _ask_arguments(partial(_connect, pid, int(match[2])), login))):
        return []
    return [match[1], *line, *(["--sentinel"] if match[3] == "sentinel" else [])]


def ask_remote_server(endpoint: tuple[str, int], login: tuple[str, str]) -> list[str]:
    """Asks a Redis on another host for its start arguments. Returns [] if they contain a password."""
    words = _ask_arguments(partial(socket.create_connection, endpoint, TIMEOUT), login)
    has_secret = any(value and name.removeprefix("--") in _SECRETS for name, value in pairwise(words))
    return [] if has_secret else words


def _ask_arguments(connect: Callable[[], socket.socket], login: tuple[str, str]) -> list[str]:
    """Asks a Redis for its configuration file and current options, and returns them as arguments.

    Returns [] if it does not answer, or has users or modules that are in no file.
    """
    try:
        with (
            connect() as server,
            server.makefile("rwb") as stream,
        ):
            if login[1]:
                _send_command(stream, "AUTH", *filter(None, login))
            info = str(_send_command(stream, "INFO", "server"))
            file = re.findall(r"^config_file:(\S.*?)\r?$", info, re.MULTILINE)
            pairs = _send_command(stream, "CONFIG", "GET", "*")
            # takes fewer words for an option
            is_old = re.search(r"^redis_version:[0-6]\.", info, re.MULTILINE)
            if is_old or not isinstance(pairs, list):  # as of a Sentinel
                return file
            if not file and (
                _has_loaded_modules(stream) or len(_send_command(stream, "ACL", "LIST") or "") > 1
            ):
                return []
    except (EngineError, OSError, ValueError):
        return []
    options = dict(zip(pairs[::2], pairs[1::2], strict=True))
    options.pop("slaveof", None)  # the old name of replicaof, which only a replica may have
    # A node of a Redis Cluster has its primary in its cluster file, and refuses to start with this option.
    if not options.get("replicaof") or options.get("cluster-enabled") == "yes":
        options.pop("replicaof", None)
    if file:  # which holds them, too
        options = {name: value for name, value in options.items() if name not in _SECRETS}
    words = [
        [f"--{name}", *(value.split() if name in _SEVERAL_WORDS and value else [value])]
        for name, value in options.items()
    ]
    return [*file, *(word for option in words for word in option)]


def _connect(pid: int, port: int) -> socket.socket:
    """Connects to the process's own address, since another server may have the same port. Raises OSError."""
    network = pid if networks.is_in_other_network(pid) else "self"
    hosts = listening.addresses_at(port, [pid], [])
    for host in sorted(hosts, key=lambda host: not ip_address(host).is_loopback):  # as protected mode wants
        if address_owners.pids_holding([pid], address_owners.sockets_at([host], port, network)):
            connect = partial(socket.create_connection, (host, port), TIMEOUT)
            return connect() if network == "self" else networks.inside(f"/proc/{pid}/ns/net", connect)
    raise ConnectionRefusedError


def _has_loaded_modules(stream: "BufferedRWPair[Any, Any]") -> bool:
    """Returns whether the server loaded a module from a file. Built-in ones, as in Redis 8, have none."""
    modules = (
        dict(zip(row[::2], row[1::2], strict=True)) for row in _send_command(stream, "MODULE", "LIST") or []
    )
    return any(module.get("path") != "" for module in modules)


def _send_command(stream: "BufferedRWPair[Any, Any]", *words: str) -> Any:
    """Sends a command, and returns the reply: a text, a list, or None for an error."""
    stream.write(f"*{len(words)}\r\n".encode())
    for word in words:
        stream.write(b"$%d\r\n%s\r\n" % (len(word.encode()), word.encode()))
    stream.flush()
    return _read_reply(stream)


def _read_reply(stream: "BufferedRWPair[Any, Any]") -> Any:
    kind, rest = (line := stream.readline())[:1], line[1:].strip()
    if kind == b"*":
        return [_read_reply(stream) for _ in range(int(rest))]
    if kind == b"$":
        return stream.read(int(rest) + 2)[:-2].decode(errors="surrogateescape")
    return None if kind == b"-" else rest.decode()
