"""Replaces the program of a running proxy by another version, without closing its links.

The same process executes the new program with all sockets open, so that clients only notice a pause. A file in memory
tells the new program what each socket is.
"""

import json
import os
import socket
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NotRequired, TypedDict

from engine.errors import Refused
from engine.host.process_tracking import descriptors


class FlowState(TypedDict):
    """One direction of a connection."""

    unsent: str  # base64
    ended: bool
    closing: bool
    done: bool


class ConnectionState(TypedDict):
    """`node` and what follows are there only with flows: without, the next program connects to the node."""

    client: int
    began: int
    flows: list[FlowState]
    node: NotRequired[int]
    begun: NotRequired[bool]
    unparsed: NotRequired[bool]


class LinkState(TypedDict):
    """A link without toxics."""

    listen: str
    listener: int
    began: int
    connections: list[ConnectionState]
    upstream: NotRequired[str]


class State(TypedDict):
    """All of a proxy, as JSON; sockets are the numbers of their files."""

    lock: int
    orders: int
    links: list[LinkState]


def execute(command: Sequence[str], folder: str, state: State) -> None:
    """Runs `command` with `--succeed FILE` in the place of this program. If it cannot, it raises Refused."""
    memory = descriptors.of_memory("succession", inheritable=True)
    os.write(memory, json.dumps(state).encode())
    os.lseek(memory, 0, os.SEEK_SET)
    try:
        if not Path(command[0]).is_file():
            raise FileNotFoundError(0, "there is no such program")
        for file in _files(state):
            os.set_inheritable(file, True)
        os.chdir(folder)
        os.execv(command[0], [*command, "--succeed", str(memory)])
    except OSError as error:
        os.close(memory)
        raise Refused(f"{command[0]} cannot be run: {error.strerror}.") from None


def read(memory: int) -> State:
    """Reads the state that the proxy's previous program has left in the file descriptor `memory`."""
    with open(memory, "rb") as file:
        state: State = json.load(file)
    for inherited in _files(state):
        os.set_inheritable(inherited, False)
    return state


def socket_from_descriptor(file: int) -> socket.socket:
    taken = socket.socket(fileno=file)
    taken.setblocking(False)
    return taken


def _files(state: State) -> Iterator[int]:
    yield from (state["lock"], state["orders"])
    for link in state["links"]:
        yield link["listener"]
        for connection in link["connections"]:
            yield connection["client"]
            if connection["flows"]:
                yield connection["node"]
