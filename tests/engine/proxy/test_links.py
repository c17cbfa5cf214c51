"""The link proxy delays and cuts links, and ends disturbances by itself."""

import asyncio
import socket
import time
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import psutil
import pytest

from chaosboard import ports
from engine import proxy
from engine.drivers.link import Link
from engine.host import processes
from engine.target import Node, split_address
from tests.support.harness.deadline import until
from tests.support.network.proxies import end_proxies

pytestmark = pytest.mark.systems


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    yield tmp_path
    end_proxies(tmp_path)


@pytest.fixture
async def node() -> AsyncIterator[Node]:
    async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while data := await reader.read(1000):
            writer.write(data)
        writer.close()

    server = await asyncio.start_server(echo, "127.0.0.1", 0)
    upstream = server.sockets[0].getsockname()[1]
    node = Node("one", f"127.0.0.1:{ports.choose(1)[0]}", upstream=f"127.0.0.1:{upstream}")
    await asyncio.to_thread(Link().prepare, node)
    yield node
    Link().release(node)
    server.close()


async def round_trip(node: Node, within: float = 5.0) -> float:
    start = time.monotonic()
    reader, writer = await asyncio.open_connection(node.host, node.port)
    try:
        writer.write(b"hello")
        assert await asyncio.wait_for(reader.readexactly(5), within) == b"hello"
    finally:
        writer.close()
    return time.monotonic() - start


async def disturb(node: Node, seconds: float = 60.0, **how: object) -> None:
    await asyncio.to_thread(Link().disturb, node, "mark", how, time.time() + seconds)


async def test_a_link_passes_everything_on(node: Node) -> None:
    await round_trip(node)
    assert Link().cleared(node, "mark").gone


async def test_a_delay_is_added_each_way(node: Node) -> None:
    await disturb(node, delay=0.1)
    assert await round_trip(node) >= 0.2
    Link().clear(node, "mark")
    assert Link().cleared(node, "mark").gone
    await round_trip(node)


async def test_a_cut_link_passes_nothing_until_it_is_cleared(node: Node) -> None:
    reader, writer = await asyncio.open_connection(node.host, node.port)
    await disturb(node, cut=True)
    assert not Link().cleared(node, "mark").gone
    writer.write(b"hello")
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(reader.readexactly(5), 0.3)
    with pytest.raises(TimeoutError):
        await round_trip(node, within=0.3)
    Link().clear(node, "mark")
    assert await asyncio.wait_for(reader.readexactly(5), 5) == b"hello"
    writer.close()


async def test_a_disturbance_ends_by_itself(node: Node) -> None:
    await disturb(node, seconds=0.3, cut=True)
    await round_trip(node, within=5)
    assert Link().cleared(node, "mark").gone


async def test_links_are_opened_again_after_the_proxy_was_killed(node: Node, state: Path) -> None:
    pid = processes.holder(node.port)
    psutil.Process(pid).kill()
    while processes.status({"pid": pid, "started": 0}) != "gone":
        await asyncio.sleep(0.01)
    assert Link().cleared(node, "mark").gone
    await asyncio.to_thread(proxy.ensure, state)
    await round_trip(node)


async def test_a_port_that_is_taken_is_named(node: Node) -> None:
    taken = Node("two", node.upstream, upstream=node.address)
    assert f"Port {taken.port} is used by pid" in Link().why_not_inject(taken)


@pytest.fixture
def unserved(state: Path) -> Iterator[Node]:
    """A link to a port on which nothing listens."""
    node = Node("one", f"127.0.0.1:{ports.choose(1)[0]}", upstream=f"127.0.0.1:{ports.choose(1)[0]}")
    Link().prepare(node)
    yield node
    Link().release(node)


def retry(state: Path, node: Node, seconds: float) -> None:
    proxy.call(state, {"do": "open", "listen": node.address, "upstream": node.upstream, "retry_for": seconds})


@pytest.mark.parametrize("restarted", [False, True])
def test_a_link_that_retries_waits_until_its_node_listens(
    state: Path, unserved: Node, restarted: bool
) -> None:
    retry(state, unserved, 600)
    if restarted:
        end_proxies(state)
        proxy.ensure(state)
    with socket.create_connection((unserved.host, unserved.port)) as client:
        client.sendall(b"hello")
        until(lambda: proxy.call(state, {"do": "links"})["links"][0]["connections"])
        with socket.create_server(split_address(unserved.upstream)) as server, server.accept()[0] as served:
            assert served.recv(5) == b"hello"


@pytest.mark.parametrize("seconds", [0, 0.1])
def test_a_client_is_reset_if_the_node_does_not_listen_in_time(
    state: Path, unserved: Node, seconds: float
) -> None:
    retry(state, unserved, seconds)
    with (
        pytest.raises(ConnectionResetError),
        socket.create_connection((unserved.host, unserved.port), 60) as client,
    ):
        client.recv(1)
