"""Services that speak TLS, want a login or redirect, asked through the connection that is stored with them."""

import asyncio
import socket
import ssl
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import h2.config
import h2.connection
import h2.events
import h2.exceptions
import pytest

from engine.host.network import ports
from tests.support.databases.logins import Authority, ask, started
from tests.support.servers.tcp_server import Handler, answer, request, serving

Reader, Writer = asyncio.StreamReader, asyncio.StreamWriter


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))


@pytest.fixture
def authority(tmp_path: Path) -> Authority:
    return Authority(tmp_path)


def page(status: str = "200 OK", **wanted: str) -> Handler:
    """A page for those who send the headers that are wanted; 401 for all others."""

    async def handle(reader: Reader, writer: Writer) -> None:
        while True:
            head = (await request(reader)).decode()
            ok = all(f"{name.replace('_', '-')}: {value}" in head for name, value in wanted.items())
            writer.write(answer(b"ok", status if ok else "401 Unauthorized"))

    return handle


async def test_https_is_checked_against_the_authority_that_is_named(authority: Authority) -> None:
    async with serving(page(), authority.server("127.0.0.1")) as port:
        assert await ask(port, tls=True, ca=authority.ca) == ""
        assert await ask(port, tls=True, verify=False) == ""
        assert "its certificate is not trusted" in await ask(port, tls=True)
        assert "it speaks TLS; turn on TLS" in await ask(port)


async def test_the_name_in_the_certificate_may_be_another_than_the_address(authority: Authority) -> None:
    async with serving(page(), authority.server("api.example.org")) as port:
        assert await ask(port, tls=True, ca=authority.ca, server_name="api.example.org") == ""
        assert "not trusted" in await ask(port, tls=True, ca=authority.ca)


async def test_a_client_certificate_is_shown_where_it_is_wanted(authority: Authority) -> None:
    async with serving(page(), authority.server("127.0.0.1", wants_client=True)) as port:
        assert await ask(port, tls=True, ca=authority.ca, certificate=authority.client()) == ""
        assert "wants a client certificate" in await ask(port, tls=True, ca=authority.ca)


async def test_a_slow_handshake_is_not_taken_for_a_server_without_tls(
    authority: Authority, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("engine.probes.checks.node_checks.HANDSHAKE_TIMEOUT", 0.0)
    async with serving(page(), authority.server("127.0.0.1", wants_client=True)) as port:
        assert "wants a client certificate" in await ask(port, tls=True, ca=authority.ca)


@pytest.mark.parametrize("kind", ["http", "grpc", "redis"])
@pytest.mark.parametrize("cause", ["cipher", "rejects the client certificate"])
async def test_a_failed_handshake_names_its_cause(authority: Authority, kind: str, cause: str) -> None:
    context = authority.server("127.0.0.1")
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    if cause == "cipher":
        context.set_ciphers("ECDHE-ECDSA-NULL-SHA:@SECLEVEL=0")
    else:
        context.verify_mode = ssl.CERT_REQUIRED  # and it trusts no authority

    def refuse() -> None:  # a server of asyncio would close the connection without the alert
        with suppress(OSError):
            while True:
                client = context.wrap_socket(listener.accept()[0], True, do_handshake_on_connect=False)
                clients.append(client)
                with suppress(OSError):
                    client.do_handshake()

    clients: list[ssl.SSLSocket] = []
    with socket.create_server(("127.0.0.1", 0)) as listener:
        server, port = asyncio.create_task(asyncio.to_thread(refuse)), listener.getsockname()[1]
        try:
            assert cause in await ask(port, kind, tls=True, verify=False, certificate=authority.client())
        finally:
            listener.shutdown(socket.SHUT_RDWR)
            await server
            for client in clients:
                client.close()


async def test_tls_where_there_is_none_is_said_so() -> None:
    async def handle(reader: Reader, writer: Writer) -> None:
        await reader.read(64)
        writer.write(answer(b"", "400 Bad Request"))

    async with serving(handle) as port:
        assert await ask(port, tls=True) == "it does not speak TLS"


async def test_logins_and_headers_are_sent() -> None:
    async with serving(page(Authorization="Basic b3BzOnB3")) as port:
        assert await ask(port, user="ops", password="pw") == ""
        assert "it wants a login" in await ask(port)
    async with serving(page(Authorization="Bearer t0ken", X_Tenant="a", Host="shop.example.org")) as port:
        assert await ask(port, token="t0ken", headers={"X-Tenant": "a"}, host="shop.example.org") == ""


async def test_a_page_is_judged_where_its_redirects_lead_and_nobody_else_is_told_the_login() -> None:
    heard = []

    async def elsewhere(reader: Reader, writer: Writer) -> None:
        heard.append(await request(reader))
        writer.write(answer(b"ok"))

    async with serving(elsewhere) as other:

        async def handle(reader: Reader, writer: Writer) -> None:
            while True:
                path = (await request(reader)).split()[1].decode()
                status = {
                    "/": "302 Found\r\nLocation: /broken",
                    "/broken": "503 Unavailable",
                    "/away": f"302 Found\r\nLocation: http://127.0.0.1:{other}/x",
                    "/round": "302 Found\r\nLocation: /round",
                }[path]
                writer.write(answer(b"", status))

        async with serving(handle) as port:
            assert await ask(port) == "status 503"
            assert await ask(port, redirects=False) == ""
            assert await ask(port, path="/away", user="ops", password="pw") == ""
            assert await ask(port, path="/round") == "more than 5 redirects"
    assert b"GET /x" in heard[0]
    assert b"Authorization" not in heard[0]


async def test_a_service_that_speaks_http_2_alone_is_named_and_asked() -> None:
    async def handle(reader: Reader, writer: Writer) -> None:
        server = h2.connection.H2Connection(h2.config.H2Configuration(client_side=False))
        server.initiate_connection()
        writer.write(server.data_to_send())
        while data := await reader.read(65536):
            try:
                events = server.receive_data(data)
            except h2.exceptions.ProtocolError:  # HTTP/1.1: it says GOAWAY, and waits for the client to go
                events = []
            for event in events:
                if isinstance(event, h2.events.RequestReceived):
                    server.send_headers(event.stream_id, [(":status", "200")], end_stream=True)
            writer.write(server.data_to_send())

    async with serving(handle) as port:
        assert await ask(port, http2=True) == ""
        assert "it speaks HTTP/2 only" in await ask(port)


async def test_a_host_with_a_silent_address_is_reached_by_the_other(monkeypatch: pytest.MonkeyPatch) -> None:
    """As curl does: the next address is tried after a quarter of a second, beside the one that is silent."""
    async with serving(page()) as port:
        real = asyncio.BaseEventLoop.getaddrinfo

        async def several(self: Any, host: Any, port: Any, **more: Any) -> Any:
            if host != "two.example.org":
                return await real(self, host, port, **more)
            silent = await real(self, "127.0.0.2", port, **more)
            return [*silent, *await real(self, "127.0.0.1", port, **more)]

        monkeypatch.setattr(asyncio.BaseEventLoop, "getaddrinfo", several)
        # The kernel drops attempts to connect while the queue of a listener is full.
        with (
            socket.create_server(("127.0.0.2", port), backlog=0),
            socket.create_connection(("127.0.0.2", port)),
        ):
            assert await ask(port, at="two.example.org") == ""


@pytest.fixture
def redis(authority: Authority, tmp_path: Path) -> Iterator[tuple[int, int]]:
    """The ports of a Redis with a password and an ACL user: one in the clear, one for TLS."""
    plain, tls = ports.choose(2)
    key, certificate = authority.files()
    argv = ["redis-server", "--port", str(plain), "--requirepass", "pw", "--save", "", "--dir", str(tmp_path),
            "--user", "app", "on", ">app-pw", "~*", "+@all", "--tls-port", str(tls), "--tls-key-file", key,
            "--tls-cert-file", certificate, "--tls-ca-cert-file", authority.ca, "--tls-auth-clients", "no"]  # fmt: skip
    with started(argv, plain, tls):
        yield plain, tls


async def test_redis_is_logged_in_to_with_and_without_tls(
    redis: tuple[int, int], authority: Authority
) -> None:
    plain, tls = redis
    assert "it wants a password" in await ask(plain, "redis")
    assert await ask(plain, "redis", password="pw") == ""
    assert await ask(plain, "redis", user="app", password="app-pw", database="3") == ""
    assert "refuses the user or the password" in await ask(plain, "redis", password="wrong")
    assert await ask(tls, "redis", tls=True, ca=authority.ca, password="pw") == ""
    assert "it speaks TLS" in await ask(tls, "redis", password="pw")
