"""Calls between processes of one host: one JSON line each way, over a unix socket."""

import json
import socket
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

MAX_LINE = 1 << 20  # bytes


def call(path: Path, message: Mapping[str, object], timeout: float) -> Any:
    """Sends a message to the unix socket, and returns the answer, or None if the process ended first. Raises OSError or
    ValueError, also after `timeout` seconds.
    """
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as connection:
        connection.settimeout(timeout)
        connection.connect(str(path))
        connection.sendall(json.dumps(message).encode() + b"\n")
        return json.loads(connection.makefile().readline() or "null")


def answer(received: bytearray, respond: Callable[[bytes], Mapping[str, object]]) -> bytes | None:
    """Takes the first line out of `received` and answers it; None if it is not complete yet."""
    line, newline, _ = bytes(received).partition(b"\n")
    if not newline and len(received) < MAX_LINE:
        return None
    del received[: len(line) + 1]
    return json.dumps(respond(line)).encode() + b"\n"
