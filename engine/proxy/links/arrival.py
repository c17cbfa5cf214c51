"""When the kernel received data, so that delays do not grow by the time the proxy needs to wake up.

Linux stamps received data with the wall clock if a socket asks for it (SO_TIMESTAMPNS), also for TCP.
"""

import contextlib
import socket
import struct
import time
from collections.abc import Sequence
from typing import Any

from engine.runtime.clock import NS

ANCILLARY_SIZE = 64  # bytes, for the time stamp beside the data
MAX_AGE = 3_000_000  # ns; older data has waited on purpose, or the wall clock was set
_TIMESTAMPNS = 35  # SO_TIMESTAMPNS, which Python does not name
_STAMP = struct.Struct("qq")  # seconds and ns


def enable(source: socket.socket) -> None:
    """Asks the kernel to stamp the socket's incoming data with its time, where it can."""
    with contextlib.suppress(OSError):
        source.setsockopt(socket.SOL_SOCKET, _TIMESTAMPNS, 1)


def arrival_time(ancillary: Sequence[tuple[int, int, Any]], default: int) -> int:
    """The time of the stamp among the `ancillary` data, in monotonic nanoseconds; `default` if it has no credible stamp."""
    for level, kind, data in ancillary:
        if (level, kind) == (socket.SOL_SOCKET, _TIMESTAMPNS) and len(data) >= _STAMP.size:
            seconds, ns = map(int, _STAMP.unpack_from(data))
            age = time.time_ns() - (seconds * NS + ns)
            if 0 <= age <= MAX_AGE:
                return time.monotonic_ns() - age
    return default
