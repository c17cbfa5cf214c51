"""The HTTP client tells exactly how far a request got, and reuses its connections."""

import asyncio

import pytest

from engine.host.network.ports import choose
from engine.wire import Lost, NotConnected, Overload
from engine.wire.http import STALE_NS, Http
from tests.support.harness.deadline import DEADLINE, until_async
from tests.support.servers.tcp_server import answer, request, serving

Reader, Writer = asyncio.StreamReader, asyncio.StreamWriter


async def echo(reader: Reader, writer: Writer) -> None:
    """Answers each request with its path."""
    while True:
        head = await request(reader)
        writer.write(answer(head.split()[1]))


async def test_a_connection_is_kept_and_used_again() -> None:
    met = []

    async def handler(reader: Reader, writer: Writer) -> None:
        met.append(writer)
        await echo(reader, writer)

    async with serving(handler) as port:
        pool = Http("127.0.0.1", port)
        bodies = [(await pool.request("GET", f"/{i}")).body for i in range(5)]
        await pool.close()
    assert bodies == [b"/0", b"/1", b"/2", b"/3", b"/4"]
    assert len(met) == 1


async def test_concurrent_requests_get_their_own_answers_over_at_most_the_cap() -> None:
    met = []

    async def handler(reader: Reader, writer: Writer) -> None:
        met.append(writer)
        await echo(reader, writer)

    async with serving(handler) as port:
        pool = Http("127.0.0.1", port, connections=3)
        answers = await asyncio.gather(*(pool.request("GET", f"/{i}") for i in range(30)))
        await pool.close()
    assert [a.body for a in answers] == [b"/%d" % i for i in range(30)]
    assert len(met) <= 3


@pytest.mark.parametrize(
    ("raw", "body"),
    [
        (b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n2\r\nde\r\n0\r\n\r\n", b"abcde"),
        (b"HTTP/1.1 204 No Content\r\n\r\n", b""),
        (b"HTTP/1.1 100 Continue\r\n\r\n" + answer(b"then"), b"then"),
        (b"HTTP/1.0 200 OK\r\n\r\nuntil the end", b"until the end"),
    ],
    ids=["chunked", "no body", "continue first", "until it closes"],
)
async def test_every_way_to_end_an_answer_is_understood(raw: bytes, body: bytes) -> None:
    async def handler(reader: Reader, writer: Writer) -> None:
        await request(reader)
        writer.write(raw)

    async with serving(handler) as port:
        pool = Http("127.0.0.1", port)
        assert (await pool.request("GET", "/")).body == body
        await pool.close()


async def test_a_head_request_does_not_wait_for_a_body() -> None:
    async def handler(reader: Reader, writer: Writer) -> None:
        await request(reader)
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n")
        await request(reader)

    async with serving(handler) as port:
        pool = Http("127.0.0.1", port)
        async with asyncio.timeout(2):
            assert (await pool.request("HEAD", "/")).status == 200
        await pool.close()


async def test_a_refused_connection_was_certainly_not_sent() -> None:
    pool = Http("127.0.0.1", choose(1)[0])
    with pytest.raises(NotConnected, match="connection refused"):
        await pool.request("GET", "/")
    await pool.close()


async def test_a_connection_that_breaks_before_the_answer_is_lost() -> None:
    async def handler(reader: Reader, writer: Writer) -> None:
        await request(reader)

    async with serving(handler) as port:
        pool = Http("127.0.0.1", port)
        with pytest.raises(Lost):
            await pool.request("GET", "/")
        await pool.close()


async def test_what_is_no_http_is_lost() -> None:
    async def handler(reader: Reader, writer: Writer) -> None:
        await request(reader)
        writer.write(b"SSH-2.0-OpenSSH\r\n")
        await reader.read()

    async with serving(handler) as port:
        pool = Http("127.0.0.1", port)
        with pytest.raises(Lost, match="not an HTTP response"):
            await pool.request("GET", "/")
        await pool.close()


async def test_a_request_that_waited_in_vain_for_a_connection_says_overload() -> None:
    arrived = asyncio.Event()

    async def handler(reader: Reader, writer: Writer) -> None:
        await request(reader)
        arrived.set()
        await reader.read()  # never answers

    async with serving(handler) as port:
        pool = Http("127.0.0.1", port, connections=1)
        first = asyncio.create_task(pool.request("GET", "/first"))
        await arrived.wait()
        with pytest.raises(Overload):
            async with asyncio.timeout(0.1):
                await pool.request("GET", "/second")
        first.cancel()
        with pytest.raises(asyncio.CancelledError):
            await first  # it was sent, so its outcome is unknown
        await pool.close()


async def test_the_end_of_a_silence_is_seen_although_all_connections_were_busy(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("engine.wire.http.FULL_STALE_NS", 0)
    met: list[Writer] = []

    async def handler(reader: Reader, writer: Writer) -> None:
        path = (await request(reader)).split()[1]
        met.append(
            writer
        )  # only now: a request that is canceled before it was sent leaves its connection free
        if len(met) > 2:
            writer.write(answer(path))
        await reader.read()

    async with serving(handler) as port:
        pool = Http("127.0.0.1", port, connections=2)
        for silent in range(1, 3):
            lost = asyncio.create_task(pool.request("GET", "/lost"))
            await until_async(lambda silent=silent: len(met) == silent)
            lost.cancel()
            await asyncio.wait([lost])
        async with asyncio.timeout(DEADLINE):
            assert (await pool.request("GET", "/seen")).body == b"/seen"
        await pool.close()


async def test_the_connection_of_an_abandoned_request_drains_and_then_serves_the_oldest_waiting(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("engine.wire.http.FULL_STALE_NS", STALE_NS)
    met, may_answer = [], asyncio.Event()

    async def handler(reader: Reader, writer: Writer) -> None:
        met.append(writer)
        head = await request(reader)
        abandoned.cancel()
        await may_answer.wait()
        writer.write(answer(head.split()[1]))
        await echo(reader, writer)

    async with serving(handler) as port:
        pool = Http("127.0.0.1", port, connections=1)
        abandoned = asyncio.create_task(pool.request("GET", "/abandoned"))
        with pytest.raises(asyncio.CancelledError):
            await abandoned
        waiting = [asyncio.create_task(pool.request("GET", f"/{i}")) for i in range(3)]
        done = []
        for task in waiting:
            task.add_done_callback(lambda t: done.append(t.result().body))
        may_answer.set()
        await asyncio.gather(*waiting)
        await asyncio.sleep(0)
        await pool.close()
    assert done == [b"/0", b"/1", b"/2"]
    assert len(met) == 1
