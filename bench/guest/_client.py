"""A plain client of the targets. It imports nothing of chaosboard."""

import contextlib
import socket
import statistics
import time
from collections.abc import Callable
from dataclasses import dataclass

Address = tuple[str, int]
DATAGRAMS = 400


@dataclass(frozen=True)
class Answer:
    status: int  # 0 without an answer
    body: bytes
    connect: float = 0.0  # seconds, as are the others
    total: float = 0.0
    work: float = 0.0  # by the server's own clock


def get(address: Address, path: str = "", timeout: float = 5.0) -> Answer:
    """One request on a new connection."""
    began = time.monotonic()
    try:
        with socket.create_connection(address, timeout) as connection, connection.makefile("rb") as stream:
            connect = time.monotonic() - began
            connection.sendall(f"GET /{path} HTTP/1.1\r\nHost: target\r\n\r\n".encode())
            status, *lines = iter(lambda: stream.readline().strip(), b"")
            headers = dict(line.lower().split(b": ", 1) for line in lines)
            body = stream.read(int(headers[b"content-length"]))
        total = time.monotonic() - began
        return Answer(int(status.split()[1]), body, connect, total, float(headers.get(b"took", 0)))
    except (OSError, ValueError, LookupError) as error:
        return Answer(0, type(error).__name__.encode())


def typical(address: Address, path: str = "") -> Answer:
    """Of five answers, the one with the median time."""
    return sorted((get(address, path) for _ in range(5)), key=lambda answer: answer.total)[2]


def round_trips(address: Address) -> list[float]:
    """Sends DATAGRAMS datagrams, 2 ms apart. Returns the seconds of each that came back."""
    times = []
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as datagrams:
        for number in range(DATAGRAMS + 150):
            if number < DATAGRAMS:
                datagrams.sendto(b"%.6f" % time.monotonic(), address)
            end = time.monotonic() + 0.002
            with contextlib.suppress(TimeoutError):
                while (left := end - time.monotonic()) > 0:
                    datagrams.settimeout(left)
                    sent = float(datagrams.recv(64))
                    times.append(time.monotonic() - sent)
    return times


def median_above(times: list[float], least: float) -> float:
    return statistics.median([each for each in times if each > least] or [0.0])


def comes_true(condition: Callable[[], object], timeout: float = 30.0) -> bool:
    end = time.monotonic() + timeout
    while not condition():
        if time.monotonic() > end:
            return False
        time.sleep(0.1)  # the system announces nothing
    return True
