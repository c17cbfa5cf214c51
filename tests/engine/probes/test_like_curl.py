"""What curl calls healthy is healthy, and what it calls broken is broken."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import h2.config
import h2.connection
import h2.events
import pytest

from engine.probes import Reading
from engine.probes.http import Http
from engine.target import Target
from engine.wire import http_body
from tests.support.databases.logins import Authority, ask, service
from tests.support.harness.deadline import DEADLINE, until_async
from tests.support.inputs.http_answers import (
    BROKEN,
    CHUNKED,
    HEALTHY,
    OK,
    PAGE,
    TEXT,
    chunk,
    packed,
    page,
    redirect,
)
from tests.support.servers.tcp_server import Handler, request, serving

Reader, Writer = asyncio.StreamReader, asyncio.StreamWriter
Site = Callable[[bytes], bytes]  # the answer to a request
MISSING = page(line=b"HTTP/1.1 404 Not Found\r\n")
EVENTS = OK + b"Content-Type: text/event-stream\r\n\r\n"


def once(site: Site) -> Handler:
    """Closes each connection after its answer, without saying so."""

    async def handle(reader: Reader, writer: Writer) -> None:
        writer.write(site(await request(reader)))

    return handle


def leads_to(location: bytes, wanted: bytes, *cookies: bytes) -> Site:
    """Redirects from /, and is healthy for a request that contains `wanted`."""

    def site(head: bytes) -> bytes:
        return page() if wanted in head else redirect(location, *cookies) if b" / " in head else MISSING

    return site


def countdown(start: int) -> Site:
    def site(head: bytes) -> bytes:
        left = int(head.split()[1][1:] or start)
        return redirect(b"/%d\r\nConnection: close" % (left - 1)) if left else page()

    return site


SITES: dict[str, tuple[Site, bool]] = {
    **{name: (lambda _, raw=raw: raw, True) for name, raw in HEALTHY.items()},
    **{name: (lambda _, raw=raw: raw, False) for name, raw in BROKEN.items()},
    "cookie": (leads_to(b"/", b"Cookie: a=1\r\n", b"a=1; HttpOnly"), True),
    "cookie of a path": (leads_to(b"/app/x", b"Cookie: b=2; a=1\r\n", b"a=1", b"b=2; Path=/app"), True),
    "cookie of another path": (leads_to(b"/apple", b"a=1", b"a=1; Path=/app"), False),
    "deleted cookie": (leads_to(b"/x", b"a=1", b"a=1", b"a=1; Max-Age=0"), False),
    "expired cookie": (leads_to(b"/x", b"a=1", b"a=1; expires=Thu, 01-Jan-1998 00:00:01 GMT"), False),
    "space in Location": (leads_to(b"/a b", b"GET /a%20b "), True),
    "UTF-8 in Location": (leads_to("/größe".encode(), b"GET /gr%"), True),
    "Latin-1 in Location": (leads_to(b"/\xe4", b"GET /%"), True),
    "dots and fragment": (leads_to(b"a/../b?c=%2F#d", b"GET /b?c=%2F "), True),
    "Location is no page": (leads_to(b"http://[", b"never"), False),
    "loop": (leads_to(b"/", b"never"), False),
    "50 redirects": (countdown(50), True),
    "51 redirects": (countdown(51), False),
}


async def look(port: int, seconds: float = DEADLINE, **connection: Any) -> Reading | None:
    """None without an answer in time."""
    session = Http().session(Target.from_dict(service("http", port, **connection)).nodes[0])
    try:
        with suppress(TimeoutError):
            return await asyncio.wait_for(session.look(), seconds)
        return None
    finally:
        await session.close()


async def is_healthy(port: int, **connection: Any) -> bool:
    reading = await look(port, **connection)
    assert reading is not None
    return reading.ok


@pytest.mark.parametrize("name", SITES)
async def test_each_answer_is_healthy_or_broken(name: str) -> None:
    site, healthy = SITES[name]
    async with serving(once(site)) as port:
        assert await is_healthy(port) is await is_healthy(port, contains=TEXT) is healthy


@pytest.mark.systems
async def test_curl_agrees_on_each_answer() -> None:
    differences = []
    for name, (site, _) in SITES.items():
        async with serving(once(site)) as port:
            flags = ["-q", "-sSfL", "-b", "", "--compressed", "--noproxy", "*", "-m", str(DEADLINE)]
            pipe = asyncio.subprocess.PIPE
            curl = await asyncio.create_subprocess_exec(
                "curl", *flags, f"127.0.0.1:{port}", stdout=pipe, stderr=pipe
            )
            body, error = await curl.communicate()
            if (curl.returncode == 0 and body == PAGE) != await is_healthy(port, contains=TEXT):
                differences.append((name, curl.returncode, error))
    assert differences == []


async def test_expectations_are_checked_in_the_charset_of_the_page() -> None:
    raw = page(
        b"Content-Type: application/json; charset=utf-16le\r\n", f'{{"a": "{TEXT}"}}'.encode("utf-16-le")
    )
    async with serving(once(lambda _: raw)) as port:
        assert await is_healthy(port, contains=TEXT, json=f"a == '{TEXT}'")
        assert not await is_healthy(port, contains="geschlossen")


async def test_cookies_do_not_go_to_another_host() -> None:
    heard = []

    def site(head: bytes) -> bytes:
        heard.append(head)
        away = b"http://localhost:%d/away" % port
        return page() if b"/away" in head else redirect(away, b"a=1", b"b=2; Domain=localhost")

    async with serving(once(site)) as port:
        assert await is_healthy(port)
    assert len(heard) == 2
    assert not any(b"Cookie" in head for head in heard)


async def test_a_redirect_does_not_lead_to_the_boards_own_redis(monkeypatch: pytest.MonkeyPatch) -> None:
    async with serving(once(lambda _: page())) as own:
        monkeypatch.setenv("REDIS_URL", f"redis://127.0.0.1:{own}")
        for host in ("127.0.0.1", "ⓛocalhost", "%6cocalhost"):
            away = redirect(f"http://{host}:{own}/".encode())
            async with serving(once(lambda _, away=away: away)) as port:
                assert "chaosboard's own" in await ask(port)


async def test_international_names_are_sent_in_ascii(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    name, heard, real = "xn--fa-hia.xn--mbel-5qa.test", [], asyncio.BaseEventLoop.getaddrinfo

    async def only_this_name(self: Any, host: str, port: int, **more: Any) -> Any:
        assert host == name
        return await real(self, "127.0.0.1", port, **more)

    def site(head: bytes) -> bytes:
        heard.append(head.decode())
        return page() if b"/next" in head else redirect(f"https://faß.MÖBEL.test:{port}/next".encode())

    monkeypatch.setattr(asyncio.BaseEventLoop, "getaddrinfo", only_this_name)
    authority = Authority(tmp_path)
    async with serving(once(site), authority.server(name)) as port:
        tls = {"tls": True, "ca": authority.ca}
        assert await is_healthy(port, at="faß.möbel.test", path="/größe?a=%20", **tls)
        assert await is_healthy(port, path="/next", host="möbel.test", server_name="faß.möbel.test", **tls)
    assert heard[0].startswith(f"GET /gr%C3%B6%C3%9Fe?a=%20 HTTP/1.1\r\nHost: {name}:{port}\r\n")
    assert heard[1].startswith(f"GET /next HTTP/1.1\r\nHost: {name}:{port}\r\n")
    assert "Host: xn--mbel-5qa.test\r\n" in heard[2]


async def test_a_header_of_the_connection_replaces_the_usual_one() -> None:
    def site(head: bytes) -> bytes:
        single = head.lower().count(b"host:") == head.lower().count(b"accept:") == 1
        return page() if single and b"Host: shop\r\n" in head and b"accept: text/html" in head else MISSING

    async with serving(once(site)) as port:
        assert await is_healthy(port, headers={"host": "shop", "accept": "text/html"})


def endless(head: bytes, piece: bytes) -> Handler:
    """Without a `piece`, the body stalls."""

    async def handle(reader: Reader, writer: Writer) -> None:
        await request(reader)
        writer.write(head)
        while piece:
            await asyncio.sleep(0.005)
            writer.write(piece)
            await writer.drain()
        await reader.read()

    return handle


@pytest.fixture
def impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(http_body, "ENDLESS_AFTER_NS", 20_000_000)
    monkeypatch.setattr(http_body, "MAX_SKIMMED", 1 << 16)
    monkeypatch.setattr(http_body, "MAX_SEARCHED", 1 << 20)


@pytest.mark.usefixtures("impatient")
@pytest.mark.parametrize(
    ("head", "piece"),
    [(EVENTS, PAGE), (CHUNKED, chunk(PAGE)), (OK + b"Content-Length: 9000000000\r\n\r\n", PAGE * 9000)],
    ids=["events", "chunks", "very large"],
)
async def test_a_body_that_never_ends_is_healthy(head: bytes, piece: bytes) -> None:
    async with serving(endless(head, piece)) as port:
        assert await is_healthy(port)
        assert await is_healthy(port, contains=TEXT)


async def test_an_event_stream_is_healthy_before_its_first_event_unless_one_is_expected() -> None:
    async with serving(endless(EVENTS, b"")) as port:
        assert await is_healthy(port)
        assert await look(port, 0.1, contains=TEXT) is None


@pytest.mark.usefixtures("impatient")
async def test_text_is_searched_far_into_a_large_body_but_not_for_ever() -> None:
    late = packed(b"identity", bytes(1 << 19) + PAGE)
    async with serving(once(lambda _: late)) as port:
        assert await is_healthy(port, contains=TEXT)
    async with serving(endless(CHUNKED, chunk(bytes(1 << 18)))) as port:
        assert "does not contain 'geöffnet' in its first" in await ask(port, contains=TEXT)


@pytest.mark.usefixtures("impatient")
async def test_a_body_that_stalls_or_has_become_slow_is_no_stream() -> None:
    async with serving(endless(CHUNKED + chunk(PAGE), b"")) as port:
        assert await look(port, 0.1) is None
    handlers = [once(lambda _: HEALTHY["no length"]), endless(CHUNKED, chunk(PAGE))]
    async with serving(lambda reader, writer: handlers.pop(0)(reader, writer)) as port:
        session = Http().session(Target.from_dict(service("http", port)).nodes[0])
        assert (await session.look()).ok
        slow = asyncio.create_task(session.look())
        await until_async(lambda: not handlers)
        assert not (await asyncio.wait([slow], timeout=0.2))[0]
        slow.cancel()
        await session.close()


async def test_a_service_with_http_2_does_not_change_what_others_offer(tmp_path: Path) -> None:
    authority, offered = Authority(tmp_path), []
    context = authority.server("127.0.0.1")
    context.set_alpn_protocols(["h2"])

    async def handle(reader: Reader, writer: Writer) -> None:
        offered.append(writer.get_extra_info("ssl_object").selected_alpn_protocol())
        await reader.read(1)

    async with serving(handle, context) as port:
        for http2 in (True, False):
            await look(port, tls=True, ca=authority.ca, http2=http2)
    assert offered == ["h2", None]


async def test_http_2_has_cookies_charsets_and_streams_too() -> None:
    async def handle(reader: Reader, writer: Writer) -> None:
        server = h2.connection.H2Connection(h2.config.H2Configuration(client_side=False))
        server.initiate_connection()
        while data := await reader.read(65536):
            for event in server.receive_data(data):
                if not isinstance(event, h2.events.RequestReceived):
                    continue
                if (b"cookie", b"a=1") in event.headers:
                    kind = ("content-type", "text/event-stream; charset=latin1")
                    server.send_headers(event.stream_id, [(":status", "200"), kind])
                    server.send_data(event.stream_id, TEXT.encode("latin-1"))
                else:
                    moved = [(":status", "302"), ("location", "/ä"), ("set-cookie", "a=1")]
                    server.send_headers(event.stream_id, moved, end_stream=True)
            writer.write(server.data_to_send())

    async with serving(handle) as port:
        session = Http(contains=TEXT).session(Target.from_dict(service("http", port, http2=True)).nodes[0])
        async with asyncio.timeout(DEADLINE):
            assert [(await session.look()).error for _ in range(3)] == [""] * 3
        await session.close()
