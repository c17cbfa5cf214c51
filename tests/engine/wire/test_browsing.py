"""A request on a closed connection is repeated only where that hides no failure and makes no duplicate."""

import asyncio
import socket

import pytest

from engine.wire import Lost
from engine.wire.cookies import Cookies
from engine.wire.http import ClosedMeanwhile, Http, encode
from tests.support.harness.deadline import DEADLINE
from tests.support.servers.tcp_server import answer, request, serving

GET, POST = encode("GET", "shop", "/list"), encode("POST", "shop", "/add")


@pytest.mark.parametrize("data", [GET, POST])
async def test_a_server_that_ends_each_connection_unannounced_gets_each_request_once(data: bytes) -> None:
    served = []

    async def handler(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        served.append(await request(reader))
        writer.write(answer(b"done"))
        await reader.read(1)  # it closes at the worst moment

    async with serving(handler) as port:
        pool = Http("127.0.0.1", port)
        bodies = [(await pool.browse(data, is_calm=is_calm)).body for is_calm in (True, True, False, False)]
        await pool.close()
    assert (bodies, served.count(data)) == ([b"done"] * 4, 4)


@pytest.mark.parametrize(("data", "is_calm"), [(POST, True), (POST, False), (GET, False)])
async def test_a_request_that_the_server_has_read_and_dropped_fails(data: bytes, is_calm: bool) -> None:
    dropped = []

    async def handler(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while (head := await request(reader)) != data:
            writer.write(answer(b""))
        dropped.append(head)

    async with serving(handler) as port:
        pool = Http("127.0.0.1", port)
        await pool.request("GET", "/")
        with pytest.raises(ClosedMeanwhile):
            await pool.browse(data, is_calm=is_calm)
        await pool.close()
    assert dropped == [data]


async def test_a_dropped_change_is_not_repeated_because_another_page_ends_its_connection() -> None:
    dropped = []

    async def handler(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while (head := await request(reader)) == GET:
            writer.write(answer(b""))
        if head == POST:
            dropped.append(head)
        else:
            writer.write(answer(b""))

    async with serving(handler) as port:
        pool = Http("127.0.0.1", port)
        for _ in range(2):
            await pool.browse(GET, is_calm=True)
        with pytest.raises(Lost):
            await pool.browse(POST, is_calm=True)
        await pool.close()
    assert dropped == [POST]


async def test_a_change_that_arrives_after_the_close_is_repeated_under_a_fault_too() -> None:
    loop = asyncio.get_running_loop()

    async def accept() -> socket.socket:
        connection, _ = await loop.sock_accept(server)
        await loop.sock_recv(connection, 1000)
        await loop.sock_sendall(connection, answer(b"done"))
        return connection

    with socket.create_server(("127.0.0.1", 0)) as server:
        server.setblocking(False)
        pool = Http(*server.getsockname())
        first, _ = await asyncio.gather(accept(), pool.request("GET", "/"))
        second = loop.create_task(accept())
        first.close()  # the loop does not run before the next request is sent
        assert (await pool.browse(POST, is_calm=False)).body == b"done"
        (await asyncio.wait_for(second, DEADLINE)).close()
        await pool.close()


@pytest.mark.parametrize(
    ("host", "attribute", "is_sent"),
    [
        ("shop.localhost", "Secure", True),
        ("127.0.0.2", "Secure", True),
        ("localhost.test", "Secure", False),
        ("shop.test", "Expires=Thu, 01-Jan-70 00:00:10 GMT", False),
        ("shop.test", "Expires=Friday, 31-Dec-99 23:59:59 GMT", False),
        ("shop.test", "Expires=Thu Jan  1 00:00:00 1970", False),
        ("shop.test", "Expires=Tue, 01-Jan-69 00:00:00 GMT", True),
        ("shop.test", "Expires=Thu, 01 Jan 1970 00:00:00 GMT; Max-Age=600", True),
        ("shop.test", "Expires=31 Feb 1999 00:00:00", True),
    ],
)
def test_a_cookie_is_sent_as_by_a_browser(host: str, attribute: str, is_sent: bool) -> None:
    cookies = Cookies()
    cookies.keep(host, "/", [b"visit=old", f"visit=k7; {attribute}".encode()])
    assert Cookies.load(cookies.dump()).header(host, "/", tls=False) == "visit=k7" * is_sent
