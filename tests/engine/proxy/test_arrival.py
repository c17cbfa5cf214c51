"""What the kernel says of when bytes came, and when that is not believed."""

import socket
import struct
import time

import pytest

from engine.proxy.links import arrival
from engine.proxy.links.arrival import ANCILLARY_SIZE, MAX_AGE, arrival_time

SLACK = MAX_AGE // 30  # the two clocks are not read at one instant


def pair() -> tuple[socket.socket, socket.socket]:
    with socket.create_server(("127.0.0.1", 0)) as server:
        client = socket.create_connection(server.getsockname())
        return client, server.accept()[0]


def test_bytes_came_when_they_were_sent_and_not_when_they_were_read() -> None:
    client, server = pair()
    with client, server:
        arrival.enable(server)
        for _ in range(100):  # a busy machine may be too late once
            began = time.monotonic_ns()
            client.send(b"x")
            sent = time.monotonic_ns()
            while time.monotonic_ns() < sent + MAX_AGE // 3:
                pass
            _, ancillary, _, _ = server.recvmsg(10, ANCILLARY_SIZE)
            if began - SLACK <= arrival_time(ancillary, -1) <= sent + SLACK:
                return
    pytest.fail("it never told when they were sent")


def test_what_is_not_said_or_cannot_be_is_not_believed() -> None:
    def said(ago: int) -> list[tuple[int, int, bytes]]:
        at = time.time_ns() - ago
        return [(socket.SOL_SOCKET, 35, struct.pack("qq", at // 10**9, at % 10**9))]

    assert arrival_time([], 5) == 5
    assert arrival_time(said(10 * MAX_AGE), 5) == 5  # it has waited, or the clock was set
    assert arrival_time(said(-10 * MAX_AGE), 5) == 5  # it comes from the future
    assert arrival_time([(socket.SOL_SOCKET, 35, b"")], 5) == 5
    assert arrival_time([(socket.SOL_SOCKET, 1, bytes(16))], 5) == 5
    assert arrival_time(said(1_000_000), 5) == pytest.approx(time.monotonic_ns() - 1_000_000, abs=MAX_AGE)
