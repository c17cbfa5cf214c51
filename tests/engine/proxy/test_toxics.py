"""Every toxic does what Toxiproxy's documentation says, on new connections and on open ones."""

import select
import socket
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any

import httpx
import pytest

from tests.support.harness.deadline import DEADLINE, shortest, until
from tests.support.network.proxies import Proxy, serve

KB = 1000


class Echo:
    """A proxy called `it`, in front of an echo server."""

    def __init__(self, api: httpx.Client, upstream: int) -> None:
        self.api = api
        body = {"name": "it", "listen": "127.0.0.1:0", "upstream": f"127.0.0.1:{upstream}"}
        host, _, port = api.post("/proxies", json=body).json()["listen"].rpartition(":")
        self.address = (host, int(port))

    def add(self, type: str, stream: str = "downstream", toxicity: float = 1.0, **attributes: Any) -> None:
        body = {"type": type, "stream": stream, "toxicity": toxicity, "attributes": attributes}
        answer = self.api.post("/proxies/it/toxics", json=body)
        assert answer.status_code == 200, answer.text

    def update(self, name: str, **attributes: Any) -> None:
        answer = self.api.post(f"/proxies/it/toxics/{name}", json={"attributes": attributes})
        assert answer.status_code == 200, answer.text

    def remove(self, name: str) -> None:
        assert self.api.delete(f"/proxies/it/toxics/{name}").status_code == 204

    def connect(self) -> socket.socket:
        return socket.create_connection(self.address, timeout=DEADLINE)


@pytest.fixture
def echo(proxy: Proxy) -> Iterator[Echo]:
    def talk(client: socket.socket) -> None:
        while data := client.recv(65536):
            client.sendall(data)

    with (
        serve(talk) as upstream,
        httpx.Client(base_url=f"http://{proxy.api}", trust_env=False, verify=False, timeout=DEADLINE) as api,
    ):
        yield Echo(api, upstream)
        api.delete("/proxies/it")


def exactly(client: socket.socket, size: int) -> bytes:
    received = bytearray()
    while len(received) < size:
        data = client.recv(size - len(received))
        assert data, f"ended after {len(received)} bytes"
        received += data
    return bytes(received)


def round_trip(client: socket.socket, data: bytes = b"hello") -> float:
    start = time.monotonic()
    client.sendall(data)
    assert exactly(client, len(data)) == data
    return time.monotonic() - start


def silent(client: socket.socket, seconds: float = 0.2) -> bool:
    client.settimeout(seconds)
    try:
        return client.recv(1) is None
    except TimeoutError:
        return True
    finally:
        client.settimeout(DEADLINE)


@pytest.mark.parametrize("stream", ["upstream", "downstream"])
def test_latency_delays_live_connections_until_it_is_removed(echo: Echo, stream: str) -> None:
    with echo.connect() as client:
        round_trip(client)
        echo.add("latency", stream, latency=100)
        assert shortest(lambda: round_trip(client), 0.5) >= 0.1
        echo.update(f"latency_{stream}", latency=20)
        assert shortest(lambda: round_trip(client), 0.1) >= 0.02
        echo.update(f"latency_{stream}", latency=60_000)
        client.sendall(b"waits")
        assert silent(client)
        echo.remove(f"latency_{stream}")
        assert exactly(client, 5) == b"waits"


def test_latencies_add_up(echo: Echo) -> None:
    echo.add("latency", "upstream", latency=50)
    echo.add("latency", "downstream", latency=50)
    with echo.connect() as client:
        assert round_trip(client) >= 0.1


@pytest.mark.parametrize("distribution", ["uniform", "normal", "pareto"])
def test_jitter_varies_the_delay_and_keeps_the_order(echo: Echo, distribution: str) -> None:
    echo.add("latency", latency=20, jitter=10, distribution=distribution)
    with echo.connect() as client:
        times = [round_trip(client) for _ in range(15)]
        assert max(times) - min(times) > 0.002
        for number in range(100):
            client.sendall(bytes([number]))
        assert exactly(client, 100) == bytes(range(100))


def test_bandwidth_limits_a_connection(echo: Echo) -> None:
    echo.add("bandwidth", rate=500)
    with echo.connect() as client, echo.connect() as other:

        def both() -> None:
            client.sendall(b"x" * 150 * KB)
            other.sendall(b"x" * 150 * KB)
            exactly(client, 150 * KB)
            exactly(other, 150 * KB)

        assert shortest(both, 0.6) >= 0.29  # each has the rate for itself


def test_a_bandwidth_that_is_removed_gives_on_what_waits(echo: Echo) -> None:
    echo.add("bandwidth", rate=1)
    data = bytes(range(256)) * 400
    with echo.connect() as client:
        client.sendall(data)
        assert exactly(client, 1) == data[:1]
        echo.remove("bandwidth_downstream")
        assert exactly(client, len(data) - 1) == data[1:]


def test_slow_close_delays_the_end_and_nothing_else(echo: Echo) -> None:
    echo.add("slow_close", delay=300)
    with echo.connect() as client:
        shortest(lambda: round_trip(client), 0.25)
        start = time.monotonic()
        client.shutdown(socket.SHUT_WR)
        assert client.recv(1) == b""
        assert time.monotonic() - start >= 0.3


def test_timeout_drops_everything_and_closes_after_its_time(echo: Echo) -> None:
    with echo.connect() as client:
        round_trip(client)
        start = time.monotonic()
        echo.add("timeout", "upstream", timeout=300)
        client.sendall(b"lost")
        assert client.recv(1) == b""
        assert time.monotonic() - start >= 0.3


def test_timeout_of_zero_drops_until_it_is_removed(echo: Echo) -> None:
    echo.add("timeout", timeout=0)
    with echo.connect() as client:
        client.sendall(b"lost")
        assert silent(client, 0.4)
        echo.remove("timeout_downstream")
        round_trip(client)


@pytest.mark.parametrize("stream", ["upstream", "downstream"])
@pytest.mark.parametrize("timeout", [0, 300])
def test_reset_peer_resets_live_and_new_connections(echo: Echo, stream: str, timeout: int) -> None:
    with echo.connect() as live:
        round_trip(live)
        start = time.monotonic()
        echo.add("reset_peer", stream, timeout=timeout)
        with pytest.raises(ConnectionResetError), echo.connect() as new:  # it may be reset while it connects
            round_trip(new)
        with pytest.raises(ConnectionResetError):
            round_trip(live)
        assert time.monotonic() - start >= timeout / 1000


def test_slicer_slices_what_comes(echo: Echo) -> None:
    echo.add("slicer", average_size=100, size_variation=20, delay=5000)
    data = bytes(range(250)) * 4

    def comes_in_pieces() -> bool:
        """A client that stalls reads several at once."""
        start, sizes = time.monotonic(), []
        client.sendall(data)
        received = b""
        while len(received) < len(data):
            piece = client.recv(65536)
            sizes.append(len(piece))
            received += piece
        assert received == data
        assert time.monotonic() - start >= 0.035
        assert all(size >= 80 for size in sizes[:-1])
        return len(sizes) > 3

    with echo.connect() as client:
        until(comes_in_pieces)


@pytest.mark.parametrize("size", [100, 150_000])
def test_limit_data_closes_the_connection_at_its_limit(echo: Echo, size: int) -> None:
    with echo.connect() as client:
        round_trip(client)  # earlier bytes do not count
        echo.add("limit_data", bytes=size)
        client.sendall(b"x" * (size - 1))
        exactly(client, size - 1)
        echo.update("limit_data_downstream", bytes=size)  # keeps its count
        client.sendall(b"yz")
        assert client.recv(10) == b"y"
        assert client.recv(10) == b""


@pytest.mark.parametrize(("toxicity", "least", "most"), [(0.0, 0, 0), (0.5, 8, 32), (1.0, 40, 40)])
def test_toxicity_is_the_share_of_connections(echo: Echo, toxicity: float, least: int, most: int) -> None:
    """Applies to open connections and to new ones. The toxic lets nothing pass, so that it can be seen."""
    connections = [echo.connect() for _ in range(20)]
    for client in connections:
        round_trip(client)
    echo.add("timeout", toxicity=toxicity)
    connections += [echo.connect() for _ in range(20)]
    for client in connections:
        client.sendall(b"x")
    until(lambda: len(select.select(connections, [], [], 0.2)[0]) >= 40 - most)
    hit = 40 - len(select.select(connections, [], [], 0)[0])
    for client in connections:
        client.close()
    assert least <= hit <= most


def test_a_cut_loses_nothing_and_keeps_the_connection(echo: Echo) -> None:
    data = bytes(range(256)) * 40_000
    with echo.connect() as client:
        round_trip(client)
        echo.add("cut", "downstream")
        client.sendall(data[:50_000])
        assert silent(client)
        echo.remove("cut_downstream")
        assert exactly(client, 50_000) == data[:50_000]
        round_trip(client)


def test_lost_connections_are_a_share_of_all(echo: Echo) -> None:
    live = [echo.connect() for _ in range(40)]
    for connection in live:
        round_trip(connection)
    echo.add("loss", share=0.5)

    def lost(connect: Callable[[], socket.socket]) -> bool:
        try:
            with connect() as client:  # which may be reset at once
                round_trip(client)
        except (OSError, AssertionError):
            return True
        return False

    assert 5 <= sum(lost(live.pop) for _ in range(40)) <= 35
    assert 5 <= sum(lost(echo.connect) for _ in range(40)) <= 35


def test_corruption_flips_one_bit_of_what_it_hits(echo: Echo) -> None:
    with echo.connect() as client:
        echo.add("corrupt", share=1.0)
        client.sendall(bytes(1000))
        received = exactly(client, 1000)
        assert sum(byte.bit_count() for byte in received) == 1
        echo.update("corrupt_downstream", share=0.0)
        round_trip(client)


def test_faults_leave_nothing_open(echo: Echo, proxy: Proxy) -> None:
    for type, attributes in (("latency", {"latency": 1}), ("timeout", {"timeout": 50}), ("loss", {})):
        echo.add(type, **attributes)
        for _ in range(10):
            with (
                suppress(ConnectionError),
                echo.connect() as client,
            ):  # where it is lost, it may be so at once
                client.sendall(b"x")
        echo.remove(f"{type}_downstream")
    until(lambda: proxy.open() == 1)  # that of this test to the API
