"""Finds the admin socket of a Ceph monitor on this host, and sends commands to it."""

import asyncio
import contextlib
import json
import os
import struct

from engine.formats.json_object import Json
from engine.target import Node, split_address
from engine.wire import Lost, NotConnected, WireError
from engine.wire.errors import admin_sockets


async def find_socket(node: Node) -> str:
    """The path of the node's admin socket on this host.

    It belongs to the process that listens on the node's port. If there is none, because a link proxy listens there,
    it belongs to the monitor that reports the node's address as its own. Raises NotConnected.
    """
    if path := await asyncio.to_thread(_socket_of_listener, *split_address(node.own_address)):
        return path
    for path in await asyncio.to_thread(_all_sockets):
        with contextlib.suppress(WireError, KeyError, TypeError):
            status = await run_command(path, "mon_status")
            for monitor in status["monmap"]["mons"]:
                addresses = [address["addr"] for address in monitor["public_addrs"]["addrvec"]]
                if monitor["name"] == status["name"] and node.address in addresses:
                    return path
    raise NotConnected(f"no admin socket of {node.name} is found on this host")


def _socket_of_listener(host: str, port: int) -> str:
    from engine.host import processes

    for pid in processes.listeners(port) or _listeners_in_namespaces(host, port):
        if path := _socket_of_process(pid):
            return path
    return ""


def _all_sockets() -> list[str]:
    """Returns the paths of the admin sockets of all Ceph monitors on this host."""
    return [path for pid in _monitor_pids() if (path := _socket_of_process(pid))]


def _monitor_pids() -> list[int]:
    from engine.host import processes

    return [process.pid for process, name in processes.each_with("name") if name == "ceph-mon"]


def _socket_of_process(pid: int) -> str:
    with contextlib.suppress(OSError):
        return next((path for path in _unix_sockets(pid) if path.endswith(".asok")), "")
    return ""


def _listeners_in_namespaces(host: str, port: int) -> list[int]:
    """The pids of monitors that listen there in a network namespace of their own."""
    from engine.errors import EngineError
    from engine.host.network import networks

    pids = []
    for pid in _monitor_pids():
        with contextlib.suppress(OSError, EngineError):
            if networks.is_in_other_network(pid):
                addresses = networks.addresses(f"/proc/{pid}/ns/net")
                if host in addresses and port in networks.listening_ports([pid], pid):
                    pids.append(pid)
    return pids


def _unix_sockets(pid: int) -> list[str]:
    """The paths of the process's unix sockets, in whatever network namespace it runs."""
    with os.scandir(f"/proc/{pid}/fd") as files:
        own = {os.readlink(file.path) for file in files}
    with open(f"/proc/{pid}/net/unix") as lines:
        rows = [line.split() for line in lines]
    return [row[7] for row in rows if len(row) > 7 and f"socket:[{row[6]}]" in own]


async def run_command(path: str, command: str) -> Json:
    """Sends a command to a Ceph admin socket, and returns its JSON answer. Raises WireError."""
    reader, writer = await admin_sockets.connect(path)
    try:
        writer.write(json.dumps({"prefix": command}).encode() + b"\0")
        (length,) = struct.unpack("!I", await reader.readexactly(4))
        return dict(json.loads(await reader.readexactly(length)))
    except (OSError, EOFError, ValueError) as error:
        raise Lost(str(error)) from None
    finally:
        writer.close()
