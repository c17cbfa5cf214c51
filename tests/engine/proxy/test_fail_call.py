"""`fail-call` with real clients and servers: the names of their calls, and what each of the four faults does to one."""

import asyncio
import smtplib
import socket
import ssl
from concurrent import futures
from contextlib import contextmanager, suppress

import asyncmy
import grpc
import httpx
import psycopg
import pymongo
import pytest
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from engine.lab.systems import REGISTRY
from engine.parameters import build
from engine.proxy.call_tracing import grpc as tracing_grpc
from engine.target.disturbances import CALL_FAULTS, RESPONSE_CUT, RESPONSE_LOST, SERVER_ERROR
from tests.engine.lab.test_systems import need
from tests.engine.proxy.test_http2 import CALL, OTHER, Handler
from tests.engine.proxy.test_lose_response import POST, connect, linked, web
from tests.support.databases import mongodb, mysql, postgres
from tests.support.databases.logins import Authority
from tests.support.databases.systems import running
from tests.support.databases.valkey import Server
from tests.support.harness.deadline import DEADLINE, until
from tests.support.servers import mail_server

ARRIVES = {fault: fault in (RESPONSE_LOST, RESPONSE_CUT) for fault in CALL_FAULTS}


class Traced:
    def __init__(self, proxy, port):
        self._proxy, self._listen = proxy, proxy.link(port)
        self.port = int(self._listen.rpartition(":")[2])
        proxy.disturb(port, seconds=600, fail_call={"each": True})

    def _order(self, **trace):
        return self._proxy.order("read", self._listen, mark="mark", trace=trace)["exchanges"]

    def names(self):
        return [each["name"] for each in self._order(since=1)]

    def aim(self, name, how, skip=0):
        self._order(aim={"name": name, "how": how, "status": 429, "skip": skip, "times": 1, "marked": False})


@contextmanager
def traced(proxy, port):
    try:
        yield Traced(proxy, port)
    finally:
        if port in proxy.links:
            proxy.order("close", proxy.links.pop(port))


def test_http_fails_one_request_in_each_way(proxy):
    heard = []

    def talk(client):
        while data := client.recv(1000):
            heard.append(data)
            client.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\n0123456789")

    errors = dict.fromkeys(CALL_FAULTS, "reset|disconnected") | {
        RESPONSE_CUT: "received 5 bytes",
        SERVER_ERROR: "429",
    }
    with linked(proxy, talk) as port, httpx.Client(trust_env=False, timeout=DEADLINE) as client:
        link = Traced(proxy, port)
        for fault in CALL_FAULTS:
            heard.clear()
            link.aim("GET /items/?", fault, skip=1)
            assert client.get(f"http://127.0.0.1:{link.port}/items/1?token=secret").text == "0123456789"
            with pytest.raises(httpx.HTTPError, match=errors[fault]):
                client.get(f"http://127.0.0.1:{link.port}/items/2").raise_for_status()
            assert client.get(f"http://127.0.0.1:{link.port}/items/3").is_success
            assert len(heard) == 2 + ARRIVES[fault]
        assert set(link.names()) == {"GET /items/?"}


def test_redis_is_named_by_command_and_key_and_an_experiment_hits_only_its_call(proxy):
    server = Server()
    server.start()
    try:
        with traced(proxy, server.port) as link:
            client = redis.Redis(port=link.port, retry=Retry(NoBackoff(), 0), socket_timeout=DEADLINE)
            client.get("session:8f3a1c")
            client.pipeline().incr("hits:7").expire("hits:7", 9).execute()
            client.get('cache:{"a":1,"b":{"c":2,"d":3}}')
            assert link.names() == ["GET session:?", "INCRBY hits:?; EXPIRE hits:?", "GET cache:{?}"]
            for fault in CALL_FAULTS:
                before = int(client.get("n") or 0)
                link.aim("INCRBY n", fault)
                with pytest.raises(redis.ReadOnlyError if fault == SERVER_ERROR else Exception):
                    client.incr("n", 1000)
                assert int(client.get("n") or 0) == before + 1000 * ARRIVES[fault]
            proxy.disturb(server.port, fail_call={"call": "GET session:?", "how": SERVER_ERROR})
            assert client.set("session:1", "a")
            with pytest.raises(redis.BusyLoadingError):
                client.get("session:1")
            proxy.clear(server.port)
            assert client.get("session:1") == b"a"
    finally:
        server.kill()


def test_smtp_loses_or_delivers_a_mail_as_the_fault_says(proxy):
    with mail_server.sink() as sink, traced(proxy, sink.port) as link:

        def send():
            with smtplib.SMTP("127.0.0.1", link.port, "shop.test", timeout=DEADLINE) as client:
                client.sendmail(
                    "shop@shop.test", "mira@example.test", "Subject: Hello\r\n\r\nQUIT is a word."
                )

        send()
        assert link.names() == ["EHLO", "MAIL FROM", "RCPT TO", "DATA (start)", "DATA", "QUIT"]
        for fault, error in (
            (RESPONSE_LOST, smtplib.SMTPServerDisconnected),
            (SERVER_ERROR, smtplib.SMTPDataError),
        ):
            sink.letters.clear()
            link.aim("DATA", fault)
            with pytest.raises(error):
                send()
            assert [letter["Subject"] for letter in sink.letters if letter.keys()] == ["Hello"] * ARRIVES[
                fault
            ]


def test_postgres_names_prepared_statements_and_aborts_a_transaction_as_for_its_own_errors(proxy):
    with (
        postgres.empty_database() as url,
        traced(proxy, int(psycopg.conninfo.conninfo_to_dict(url)["port"])) as link,
    ):

        def connected(**options):
            return psycopg.connect(url, port=link.port, prepare_threshold=0, **options)

        with psycopg.connect(url, autocommit=True) as direct:
            direct.execute("CREATE TABLE orders (ref text)")

            def stored(ref):
                return direct.execute("SELECT count(*) FROM orders WHERE ref = %s", [ref]).fetchone()[0]

            with connected() as client:
                for _ in range(2):
                    client.execute("INSERT INTO orders VALUES (%s)", ["secret"])
                client.commit()
                assert link.names() == ["BEGIN", "INSERT INTO orders", "INSERT INTO orders", "COMMIT"]
                link.aim("INSERT INTO orders", SERVER_ERROR)
                with pytest.raises(psycopg.errors.QueryCanceled):
                    client.execute("INSERT INTO orders VALUES (%s)", ["refused"])
                with pytest.raises(psycopg.errors.InFailedSqlTransaction):
                    client.execute("SELECT 1")
                client.rollback()
                assert client.execute("SELECT count(*) FROM orders").fetchone() == (2,)
            for fault in CALL_FAULTS:
                link.aim("COMMIT", fault)
                with pytest.raises(psycopg.OperationalError), connected() as client:  # noqa: PT012 - it commits at its end
                    client.execute("INSERT INTO orders VALUES (%s)", [fault])
                    client.commit()
                assert stored(fault) == ARRIVES[fault]


def test_mysql_is_named_and_keeps_its_connection_after_an_error(proxy, tmp_path):
    system = build(REGISTRY.get("mariadb"), {"nodes": 1})
    need(system.missing())

    async def talk(link):
        login = {"host": "127.0.0.1", "port": link.port, **mysql.ROOT}
        async with await asyncmy.connect(**login, autocommit=True) as client, client.cursor() as cursor:
            await cursor.execute("CREATE TABLE orders (ref text)")
            await cursor.execute('INSERT INTO orders VALUES ("FROM secret")')
            assert link.names()[-2:] == ["CREATE", "INSERT INTO orders"]
            link.aim("INSERT INTO orders", SERVER_ERROR)
            with pytest.raises(asyncmy.errors.MySQLError, match="interrupted"):
                await cursor.execute("INSERT INTO orders VALUES ('b')")
            assert await cursor.execute("SELECT * FROM orders") == 1

    with contextmanager(running)(system, tmp_path) as cluster, traced(proxy, cluster.nodes[0].port) as link:
        asyncio.run(talk(link))


def test_mongodb_is_named_without_its_login_and_its_monitoring(proxy, tmp_path):
    with mongodb.secured(tmp_path) as (port, root), traced(proxy, port) as link:
        options = {"username": "root", "password": mongodb.PASSWORD, "retryWrites": False}
        with mongodb.direct(f"127.0.0.1:{link.port}", **options) as client:
            client.shop.orders.insert_one({"ref": "secret"})
            client.shop.orders.find_one()
            assert link.names() == ["insert orders", "find orders"]
            for fault in CALL_FAULTS:
                link.aim("insert orders", fault)
                with pytest.raises(
                    pymongo.errors.PyMongoError, match="interrupted" if fault == SERVER_ERROR else None
                ):
                    client.shop.orders.insert_one({"ref": fault})
                assert root.shop.orders.count_documents({"ref": fault}) == ARRIVES[fault]


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_tls_has_exchanges_without_names(proxy, tmp_path, version):
    authority, heard = Authority(tmp_path), []
    server, context = authority.server("localhost"), ssl.create_default_context(cafile=authority.ca)
    context.maximum_version = version

    def talk(plain):
        with server.wrap_socket(plain, server_side=True) as client:
            web(heard)(client)

    with linked(proxy, talk) as port:
        link = Traced(proxy, port)
        link.aim("", RESPONSE_LOST, skip=1)
        with context.wrap_socket(
            connect(proxy, port), server_hostname="localhost", suppress_ragged_eofs=False
        ) as client:
            client.sendall(POST)
            assert client.recv(1000).startswith(b"HTTP/1.1 200")
            client.sendall(POST)
            with pytest.raises(OSError, match=r"reset|EOF"):
                client.recv(1000)
        assert (heard, link.names()) == ([POST, POST], ["", ""])


def test_grpc_fails_one_stream(proxy):
    handler = Handler()
    server = grpc.server(futures.ThreadPoolExecutor(2), handlers=[handler])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    options = [("grpc.enable_retries", 0), ("grpc.enable_http_proxy", 0)]
    try:
        with traced(proxy, port) as link, grpc.insecure_channel(proxy.link(port), options=options) as channel:
            channel.unary_unary(CALL)(b"x", timeout=DEADLINE)
            (name,) = link.names()
            assert f"/{name}" == CALL
            codes = ("INTERNAL", "UNAVAILABLE", "INTERNAL", "RESOURCE_EXHAUSTED")
            for fault, code in zip(CALL_FAULTS, codes, strict=True):
                handler.heard.clear()
                link.aim(name, fault)
                assert channel.unary_unary(OTHER)(b"x", timeout=DEADLINE)
                with pytest.raises(grpc.RpcError, match=code):
                    channel.unary_unary(CALL)(b"x", timeout=DEADLINE)
                until(lambda arrives=ARRIVES[fault]: handler.heard.count(CALL) == arrives)
            proxy.disturb(port, fail_call={"call": f"POST {CALL}", "how": SERVER_ERROR})  # as 0.3.0 named it
            with pytest.raises(grpc.RpcError, match="UNAVAILABLE"):
                channel.unary_unary(CALL)(b"x", timeout=DEADLINE)
    finally:
        server.stop(0).wait()


@pytest.mark.parametrize("fault", CALL_FAULTS)
def test_a_mark_in_a_body_that_comes_after_its_head_aims_the_fault(proxy, fault):
    def talk(client):
        heard = b""
        while data := client.recv(1000):
            if (heard := heard + data).endswith(b"!"):
                client.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\n0123456789")

    def answer_to(body):
        with (
            socket.create_connection(("127.0.0.1", link.port), DEADLINE) as client,
            suppress(ConnectionError),
        ):
            seen = len(link.names())
            client.sendall(b"POST /orders HTTP/1.1\r\nContent-Length: 6\r\n\r\n")
            while len(link.names()) == seen:
                pass  # a pause would outlast the proxy's wait for the body
            client.sendall(body)
            return client.recv(1000)
        return b""

    def fails_only_own():
        aim = {"name": "POST /orders", "how": fault, "status": 503, "skip": 0, "times": 1, "marked": True}
        link._order(aim=aim, mark="mark7")
        assert answer_to(b"other!").endswith(b"0123456789")
        return not answer_to(b"mark7!").endswith(b"0123456789") and link._order(since=1)[-1]["hit"]

    with linked(proxy, talk) as port:
        link = Traced(proxy, port)
        until(fails_only_own)


@pytest.mark.parametrize(
    ("method", "writes"),
    [
        ("Create", True),
        ("GetCart", False),
        ("list_products", False),
        ("BatchGetItems", False),
        ("Checkout", True),
        ("CheckOut", True),
        ("GetOrCreateUser", True),
        ("Issue", True),
    ],
)
def test_a_grpc_method_keeps_its_whole_name_and_says_whether_it_writes(method, writes):
    path = f"/acme.shop.v1beta2.Cart2Service/{method}".encode()
    named = tracing_grpc.name_request([(b":path", path), (b"content-type", b"application/grpc+proto")])
    assert (named.name, named.protocol, named.writes) == (path.decode()[1:], "grpc", writes)
    assert tracing_grpc.name_request([(b":path", path), (b"content-type", b"application/grpc-web")]) is None
