"""The meter counts calls, and sees how each wait ends."""

import select
import socket
import struct
import subprocess
import sys
from array import array
from base64 import b64decode
from collections.abc import Iterator, Mapping
from concurrent import futures
from typing import Any

import grpc
import pytest

from engine.assessment.advice import libraries
from engine.host import processes
from engine.proxy.metering.meter import Meter, Outcome
from engine.target import split_address
from tests.engine.proxy.test_http2 import CALL, OTHER, Handler
from tests.engine.proxy.test_lose_response import OK, POST, connect, hits, linked, lose, web
from tests.support.harness.deadline import DEADLINE, until
from tests.support.network.proxies import Proxy

MS = 1_000_000
ANSWERED, FAILED, GAVE_UP, WAITING, SHARED, UNTIMED, CONNECTING, GAVE_UP_CONNECTING, DIED = Outcome
GET = b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n"
HELLO, FINISHED = (
    b"\x16\x03\x01\x02\x00" + bytes(512),
    b"\x14\x03\x03\0\x01\x01\x17\x03\x03\0\x35" + bytes(53),
)
RECORD, ALERT = b"\x17\x03\x03\x01\x00" + bytes(256), b"\x17\x03\x03\0\x13" + bytes(19)


def unpack(text: str) -> list[tuple[int, int, int]]:
    values = array("q", b64decode(text))
    return list(zip(values[::3], values[1::3], values[2::3], strict=True))


def played(script: list[tuple[int, str, bytes]]) -> list[tuple[int, int, int]]:
    """The calls in milliseconds. In the script, > is from the caller and < to it; no data is a close."""
    meter = Meter()
    conversation = meter.opened(0)
    conversation.connected(0)
    for at, way, data in script:
        if data:
            (conversation.sent if way == ">" else conversation.answered)(at * MS, data)
        else:
            conversation.closed(at * MS, way == ">", reset=True)
    reading = meter.reading(9000 * MS)
    calls = unpack(reading["ended"]) + unpack(reading["waiting"])
    return [(began // MS, ended // MS, outcome) for began, ended, outcome in calls]


SCRIPTS = {
    "an idle connection": ([(5000, ">", b"")], []),
    "HTTP": (
        [
            (500, ">", POST),
            (510, "<", OK),
            (600, ">", POST),
            (610, "<", b"HTTP/1.1 503 No"),
            (700, ">", POST),
        ],
        [(500, 510, ANSWERED), (600, 610, FAILED), (700, 9000, WAITING)],
    ),
    "a timeout": ([(1, ">", POST), (2000, ">", b"")], [(0, 2000, GAVE_UP)]),
    "a reset before the request": ([(10, "<", b"")], [(0, 10, FAILED)]),
    "a handshake that hangs": ([(1, ">", HELLO), (1000, ">", b"")], [(0, 1000, GAVE_UP_CONNECTING)]),
    "a slow handshake counts to the wait": (
        [
            (1, ">", HELLO),
            (600, "<", RECORD),
            (601, ">", FINISHED + RECORD),
            (1000, ">", ALERT),
            (1000, ">", b""),
        ],
        [(0, 1000, GAVE_UP)],
    ),
    "TLS without a call": ([(1, ">", HELLO), (2, "<", RECORD), (3, ">", FINISHED)], []),
    "a farewell is no call": (
        [(500, ">", b"ask"), (510, "<", b"answer"), (900, ">", b"bye"), (901, ">", b"")],
        [(500, 510, ANSWERED)],
    ),
    "a login of PostgreSQL": (
        [(1, ">", b"\0\0\0\x09\0\x03\0\0\0"), (2, "<", b"R"), (3, ">", b"p\0\0\0\x05x"), (4, "<", b"Z")],
        [],
    ),
    "a login of PostgreSQL inside TLS": (
        [
            *((1, ">", b"\0\0\0\x08\x04\xd2\x16\x2f"), (2, "<", b"S"), (3, ">", HELLO), (4, "<", RECORD)),
            *((5, ">", FINISHED + RECORD), (6, "<", bytes(35)), (7, ">", RECORD), (8, "<", bytes(400))),
            (500, ">", RECORD),
        ],
        [(500, 9000, WAITING)],
    ),
    "a login of MySQL inside TLS that hangs": (
        [(1, ">", b"\x20\0\0\x01" + bytes(32) + HELLO), (2, "<", RECORD), (3, ">", FINISHED + RECORD)],
        [(0, 9000, CONNECTING)],
    ),
    "a blocking command": ([(500, ">", GET.replace(b"$3\r\nGET", b"$5\r\nBRPOP"))], [(500, 500, UNTIMED)]),
    "a shared connection": (
        [(500, ">", GET), (1500, ">", GET), (3000, "<", b"$-1\r\n"), (4000, ">", GET)],
        [(500, 3000, SHARED), (1500, 3000, SHARED), (4000, 9000, WAITING)],
    ),
}


@pytest.mark.parametrize("name", SCRIPTS)
def test_calls_and_their_waits(name: str) -> None:
    script, calls = SCRIPTS[name]
    assert played(script) == calls


@pytest.mark.parametrize(("sent", "calls"), [(5001, [(0, WAITING)]), (7000, [(0, UNTIMED), (7000, WAITING)])])
def test_a_connection_that_comes_too_late_for_its_call_counts(
    sent: int, calls: list[tuple[int, int]]
) -> None:
    meter = Meter()
    conversation = meter.opened(0)
    conversation.connected(5000 * MS)
    conversation.sent(sent * MS, POST)
    reading = meter.reading(9000 * MS)
    assert [
        (began // MS, how) for began, _, how in unpack(reading["ended"]) + unpack(reading["waiting"])
    ] == calls


@pytest.mark.slow
@pytest.mark.parametrize(("for_one_call", "outcome"), [(False, DIED), (True, GAVE_UP)])
def test_a_process_that_closes_its_call_and_exits_died_unless_it_ran_for_that_call(
    for_one_call: bool, outcome: Outcome
) -> None:
    meter, began = Meter(), processes.ticks()
    until(lambda: processes.ticks() > began)
    with subprocess.Popen([sys.executable, "-c", "open(0).read()"], stdin=subprocess.PIPE) as process:
        meter = meter if for_one_call else Meter()
        conversation = meter.opened(0, pid=process.pid)
        conversation.sent(MS, POST)
        conversation.closed(600_000 * MS, by_caller=True)
        assert not meter.reading(600_100 * MS)["ended"]
    assert unpack(meter.reading(601_000 * MS)["ended"]) == [(0, 600_000 * MS, outcome)]


def test_a_hang_lets_a_greeting_and_a_login_pass(proxy: Proxy) -> None:
    login, query = b"\x01\0\0\x01x", b"\x02\0\0\0\x031"
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        proxy.disturb(port, seconds=600, hang="read")
        with connect(proxy, port) as client, listener.accept()[0] as server:
            for answer, then in ((b"hello", login), (b"ok", query)):
                server.sendall(answer)
                assert client.recv(100) == answer
                client.sendall(then)
                assert server.recv(100) == then
            server.sendall(b"row")
            until(lambda: hits(proxy, port))
            assert not select.select([client], [], [], 0)[0]
            proxy.clear(port)
            assert client.recv(100) == b"row"
    proxy.order("close", proxy.links.pop(port))


def test_a_hang_at_connect_ends_by_itself(proxy: Proxy, port: int) -> None:
    proxy.disturb(port, seconds=600, hang="connect")
    with pytest.raises(TimeoutError):
        socket.create_connection(split_address(proxy.link(port)), 0.1)
    proxy.disturb(port, seconds=0.1, hang="connect")
    for _ in range(2):
        with connect(proxy, port) as client:
            client.sendall(POST)
            assert client.recv(1000) == OK


def test_a_hang_holds_the_first_call_of_http2_but_not_its_settings(proxy: Proxy) -> None:
    server = grpc.server(futures.ThreadPoolExecutor(2), handlers=[Handler()])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    proxy.disturb(port, seconds=600, hang="read")
    with grpc.insecure_channel(proxy.link(port), options=[("grpc.enable_http_proxy", 0)]) as channel:
        grpc.channel_ready_future(channel).result(DEADLINE)
        call = channel.unary_unary(CALL).future(b"", timeout=DEADLINE)
        until(lambda: hits(proxy, port))
        assert not call.done()
        proxy.clear(port)
        call.result()
    server.stop(0).wait()
    proxy.order("close", proxy.links.pop(port))


class Reader:
    """All calls of a link, in the order of their ends."""

    def __init__(self, proxy: Proxy, port: int) -> None:
        self._proxy, self._port = proxy, port
        self._ended: dict[int, int] = {}
        self.latest: Mapping[str, Any] = {}
        self.outcomes()

    def outcomes(self) -> list[int]:
        self.latest = self._proxy.order("read", self._proxy.link(self._port), calls=True, mark="m")["calls"]
        self._ended |= {
            n: call[2] for n, call in enumerate(unpack(self.latest["ended"]), self.latest["first"])
        }
        return [*self._ended.values(), *(call[2] for call in unpack(self.latest["waiting"]))]


@pytest.fixture
def port(proxy: Proxy) -> Iterator[int]:
    with linked(proxy, web([])) as port:
        yield port


@pytest.mark.parametrize(
    "how",
    [
        {"cut": True},
        {"hang": "read"},
        {"delay": 60},
        {"lose_response": {}},
        {"http_delay": {"delay": 600_000}},
    ],
)
def test_callers_are_seen_to_give_up_on_open_and_new_connections(
    proxy: Proxy, port: int, how: dict[str, Any]
) -> None:
    with connect(proxy, port) as old:
        old.sendall(POST)
        assert old.recv(1000) == OK
        reader = Reader(proxy, port)
        proxy.disturb(port, seconds=600, **how)
        with connect(proxy, port) as new:
            old.sendall(POST)
            new.sendall(POST)
            until(lambda: reader.outcomes() == [WAITING] * 2)
            new.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    until(lambda: reader.outcomes() == [GAVE_UP] * 2)
    proxy.clear(port)
    with connect(proxy, port) as later:
        later.sendall(POST)
        assert later.recv(1000) == OK
        assert (reader.outcomes(), reader.latest["connections"]) == ([GAVE_UP, GAVE_UP, ANSWERED], 2)
        proxy.clear(port, "m")
        later.sendall(POST)
        assert later.recv(1000) == OK


def test_a_request_that_waited_for_the_end_of_a_partition_counts_once(proxy: Proxy, port: int) -> None:
    reader = Reader(proxy, port)
    proxy.disturb(port, seconds=600, cut=True)
    with connect(proxy, port) as client:
        client.sendall(POST)
        until(lambda: reader.outcomes() == [WAITING])
        proxy.clear(port)
        assert client.recv(1000) == OK
    assert reader.outcomes() == [ANSWERED]


def test_the_first_grpc_call_names_its_library(proxy: Proxy) -> None:
    server = grpc.server(futures.ThreadPoolExecutor(2), handlers=[Handler()])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    options = [("grpc.enable_http_proxy", 0), ("grpc.primary_user_agent", "shop/1.0")]
    with grpc.insecure_channel(proxy.link(port), options=options) as channel:
        reader = Reader(proxy, port)
        channel.unary_unary(OTHER)(b"", timeout=DEADLINE)
        reader.outcomes()
    server.stop(0).wait()
    proxy.order("close", proxy.links.pop(port))
    (client,) = reader.latest["clients"]
    for kind in ("grpc", "tcp"):
        assert libraries.advise_on_library("no-timeout", kind, [f"User-Agent: {client}"]).library == "grpcio"


def test_grpc_calls_on_an_open_connection_are_measured_singly(proxy: Proxy) -> None:
    server = grpc.server(futures.ThreadPoolExecutor(2), handlers=[Handler()])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    with grpc.insecure_channel(proxy.link(port), options=[("grpc.enable_http_proxy", 0)]) as channel:
        channel.unary_unary(OTHER)(b"", timeout=DEADLINE)
        reader = Reader(proxy, port)
        lose(proxy, port, path=CALL)
        lost = channel.unary_unary(CALL).future(b"", timeout=DEADLINE)
        until(lambda: hits(proxy, port))
        channel.unary_unary(OTHER)(bytes(100_000), timeout=DEADLINE)
        assert reader.outcomes() == [ANSWERED, WAITING]
        lost.cancel()
        until(lambda: reader.outcomes() == [ANSWERED, GAVE_UP])
    server.stop(0).wait()
    proxy.order("close", proxy.links.pop(port))


@pytest.mark.parametrize(
    ("sent", "clients"),
    [
        (b"GET / HTTP/1.1\r\nhost: a\r\nuser-agent: node\r\n\r\n", ["node"]),
        (b"GET / HTTP/1.1\r\nUser-Agent: python-requests/2.32 (key=secret)\r\n\r\n", ["python-requests"]),
        (b"POST / HTTP/1.1\r\nContent-Length: 18\r\n\r\nUser-Agent: body\r\n", []),
        (b"*2\r\n$3\r\nGET\r\n$15\r\nUser-Agent: key\r\n", []),
    ],
)
def test_only_the_product_in_the_user_agent_header_is_kept(sent: bytes, clients: list[str]) -> None:
    meter = Meter()
    meter.opened(0).sent(0, sent)
    assert meter.reading(MS)["clients"] == clients
