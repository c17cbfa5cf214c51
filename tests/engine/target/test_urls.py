"""A URL is read as it stands in an application's settings, and no error or message shows its password."""

import io
import os
import socket
import threading
from collections.abc import Iterator
from pathlib import Path

import dns.message
import dns.rdatatype
import dns.resolver
import dns.rrset
import pytest

from engine import credentials, kinds, state
from engine.__main__ import main
from engine.clients.usage import usage_of
from engine.errors import BadInput, Refused
from engine.target import Target
from engine.target import urls as _urls
from engine.target.connection import Connection

SHOP = {"user": "app", "password": "pw", "database": "shop"}
WRITABLE = {"url_options": {"target_session_attrs": "read-write"}}
SENTINELS = ["a:26379", "b:26380"]
JOBS = {"password": "pw", "database": "6", "sentinel": "jobs"}
PASSWORDS = [
    "Zq7#kT9x",
    "Zq7/kT9x",
    "Zq7?kT9x",
    "Zq7@kT9x",
    "Zq7@kT/9x#",
    "7391/kT9x",
    "Zq7:k T,9x;",
    "Zq7%abkT9x",
]


def service(url: str, **connection: object) -> Target:
    return Target.from_dict({"name": "db", "nodes": [{"address": url}], "connection": connection})


@pytest.mark.parametrize(
    ("url", "addresses", "connection"),
    [
        ("jdbc:postgresql://a,b:2/shop?user=app&password=pw&targetServerType=primary", ["a:5432", "b:2"], SHOP | WRITABLE),
        ("jdbc:postgresql://a/?ssl&connectTimeout=3&loadBalanceHosts=true", ["a:5432"],
         {"options": {"sslmode": "verify-full"}, "url_options": {"connect_timeout": "3", "load_balance_hosts": "random"}}),
        ("jdbc:postgresql://a/?ssl=true&amp;sslmode=require", ["a:5432"], {"options": {"sslmode": "require"}}),
        ("postgresql+psycopg://app:pw@/shop?host=a:1&host=b:2&target_session_attrs=read-write", ["a:1", "b:2"], SHOP | WRITABLE),
        ("postgresql://app:pw@/shop?host=a,::1&port=1,2", ["a:1", "[::1]:2"], SHOP),
        ("postgres://a/shop?user=app@corp&password=p+w&d#", ["a:5432"], SHOP | {"user": "app@corp", "password": "p+w&d#"}),
        ("host=a,b port=1 user=app password=pw dbname=shop", ["a:1", "b:1"], SHOP),
        (r"connect_timeout=2 host = a password='p \'w\' x=y'", ["a:5432"],
         {"password": "p 'w' x=y", "url_options": {"connect_timeout": "2"}}),
        ("export DATABASE_URL='postgres://app:pw@a/shop'  # production", ["a:5432"], SHOP),
        ('DSN="host=a user=app password=pw dbname=shop"', ["a:5432"], SHOP),
        ('  "url": "postgres://app:pw@a/shop",', ["a:5432"], SHOP),
        ("spring.datasource.url=jdbc:mysql://a/shop?user=app&password=pw&useSSL=false", ["a:3306"], SHOP | {"tls": False}),
        ("jdbc:mariadb:sequential://a,b:2/?connectTimeout=500&socketTimeout=30000&sslMode=trust", ["a:3306", "b:2"],
         {"tls": True, "verify": False, "url_options": {"connect_timeout": "0.5", "read_timeout": "30"}}),
        ("jdbc:mysql:replication://address=(type=master)(host=a)(port=1),(host=b,port=2)/", ["a:1", "b:2"], {}),
        ("mysql+pymysql://app:pw@a/shop?ssl_ca=/ca.pem", ["a:3306"], SHOP | {"tls": True, "ca": "/ca.pem"}),
        ("redis+sentinel://:pw@a,b:26380/jobs/6", SENTINELS, JOBS),
        ("redis://:pw@a:26379,b:26380/jobs/6", SENTINELS, JOBS),
        ("sentinel://:pw@a/6;sentinel://:pw@b:26380/6?master_name=jobs;", SENTINELS, JOBS),
        ("redis-sentinel://pw@a,b:26380/6?timeout=1500#jobs", SENTINELS, JOBS | {"url_options": {"socket_timeout": "1.5"}}),
        ("rediss-sentinel://pw@a,b:26380?database=6&sentinelMasterId=jobs", SENTINELS, JOBS | {"tls": True}),
        ("rediss://a?ssl_cert_reqs=CERT_NONE&timeout=2s&retry_on_timeout=True", ["a:6379"],
         {"tls": True, "verify": False, "url_options": {"socket_timeout": "2", "retry_on_timeout": "true"}}),
        ("BROKER_URL = 'pyamqp://app:pw@a/shop;pyamqp://app:pw@b/shop'", ["a:5672", "b:5672"], SHOP),
        ("amqp://app:pw@a//shop", ["a:5672"], SHOP | {"database": "/shop"}),
        ("amqp://app:pw@a/%2Fshop", ["a:5672"], SHOP | {"database": "/shop"}),
        ("amqp://a//", ["a:5672"], {}),
        ("postgresql://a/?ssl=true", ["a:5432"], {"options": {"sslmode": "require"}}),
        ("redis-sentinel://pw@a,b:26380/6?sentinelMasterId=jobs;timeout=5s", SENTINELS,
         JOBS | {"url_options": {"socket_timeout": "5"}}),
        ("redis://a?password=p;w=1", ["a:6379"], {"password": "p;w=1"}),
        ("nats://a, nats://b:2,c", ["a:4222", "b:2", "c:4222"], {}),
        ("mongodb://a/?SERVERSELECTIONTIMEOUTMS=5000", ["a:27017"], {"url_options": {"serverSelectionTimeoutMS": "5000"}}),
        ("http://a/@me?next=b,http://c#top", ["a:80"], {"path": "/@me?next=b,http://c"}),
    ],
)  # fmt: skip
def test_a_url_gives_hosts_and_a_connection(url: str, addresses: list[str], connection: dict) -> None:
    read = _urls.read(url)
    assert (read.addresses, read.connection) == (addresses, connection)
    assert [node.address for node in service(url).nodes] == addresses


@pytest.mark.parametrize("password", PASSWORDS)
@pytest.mark.parametrize(
    "form", ["postgresql://app:{}@db:1/shop?sslmode=require", "redis+sentinel://:{}@db:1/jobs"]
)
def test_a_password_needs_no_encoding_and_is_never_shown(form: str, password: str) -> None:
    url = form.format(password)
    assert (_urls.read(url).addresses, _urls.read(url).connection["password"]) == (["db:1"], password)
    assert _urls.mask_secrets(url).partition("://")[2].startswith("…@db:1/")
    assert _urls.cluster_of(_urls.mask_secrets(url)) == _urls.cluster_of(url)  # for --resume
    assert "kT" not in _urls.seal_secrets(url).replace(credentials.seal(password), "")
    assert credentials.reveal(_urls.read(_urls.seal_secrets(url)).connection["password"]) == password


def test_sentinels_may_have_a_login_of_their_own_but_not_as_one_service() -> None:
    url = "redis+sentinel://:pw@a/jobs?sentinel_password=Zq7"
    assert (_urls.read(url).connection["password"], _urls.read(url).sentinel_login) == (
        "pw",
        {"password": "Zq7"},
    )
    assert "Zq7" not in _urls.mask_secrets(url)
    with pytest.raises(BadInput, match="second login"):
        service(url)


def test_options_without_an_effect_are_named() -> None:
    url = "jdbc:mysql:loadbalance://a/?useUnicode=true&sslMode=PREFERRED&connectTimeout=1000"
    assert sorted(_urls.read(url).ignored) == ["loadbalance", "sslMode", "useUnicode"]


@pytest.mark.parametrize("command", ["assess", "discover", "init"])
@pytest.mark.parametrize(
    ("url", "why"),
    [
        ("postgres://app:Zq7@kT9x/x@db", "The URL is ambiguous"),
        ("postgres://app:Zq7kT9x", "postgres:// needs a host and a port, as in postgres://127.0.0.1:5432"),
        ("sentinel://:Zq7kT9x@", "sentinel:// needs a host and a port, as in sentinel://127.0.0.1:26379"),
        ("redis-sentinel://Zq7kT9x@db/cache#jobs", "The URL names several primaries: cache and jobs."),
        ("amqp://app:Zq7@a;amqp://app:kT9x@b", "The URLs in the list differ in their password."),
        ("jdbc:mysql://db/shop;password=Zq7kT9x", "The URL has options without a ?"),
        ("jdbc:mysql+srv://db/shop?password=Zq7kT9x", "chaosboard does not look up the hosts of +srv"),
        ("host=db password=Zq7 kT9x", "Can't read this connection string."),
        ("Host=db;Username=app;Password=Zq7kT9x", "Can't read this connection string."),
        ("app:Zq7kT9x@tcp(db:3306)/shop?parseTime=true", "Can't read this connection string."),
        ("host=/run/postgresql password=Zq7kT9x", "The URL names a Unix socket."),
        (
            "redis://:Zq7kT9x@db?socket_timeout=soon",
            "socket_timeout can't be 'soon'. Use a number of seconds.",
        ),
        ("jdbc:postgresql://db/?password=Zq7kT9x&targetServerType=boss", "targetServerType can't be 'boss'."),
    ],
)
def test_a_wrong_url_is_explained(
    command: str, url: str, why: str, capsys, tmp_path: Path, monkeypatch
) -> None:
    monkeypatch.chdir(tmp_path)
    assert main([command, url]) == 3
    printed = "".join(capsys.readouterr())
    assert printed.startswith(f"error: {why}")
    assert "Zq7" not in printed
    assert "kT9x" not in printed


def test_a_connection_string_without_quotes_is_not_repeated(capsys) -> None:
    with pytest.raises(SystemExit):
        main(["assess", "host=db", "password=Zq7kT9x"])
    assert "Zq7" not in capsys.readouterr().err


def test_a_command_takes_its_url_from_a_variable_a_file_or_standard_input(
    tmp_path: Path, monkeypatch
) -> None:
    monkeypatch.setenv("APP_URL", "redis://a")
    monkeypatch.setattr("sys.stdin", io.StringIO("redis://b\n"))
    (file := tmp_path / "app.env").write_text("\ufeff# cache\r\nDEBUG=1\r\nCACHE=redis://c\r\n")
    urls = [_urls.resolve_argument(each) for each in ("env:APP_URL", "-", f"file:{file}")]
    assert [_urls.read(url).addresses for url in urls] == [["a:6379"], ["b:6379"], ["c:6379"]]
    file.write_text("CACHE=redis://c\nBROKER=amqp://d\n")
    with pytest.raises(Refused, match="several URLs: CACHE and BROKER"):
        _urls.resolve_argument(f"file:{file}")


def test_database_url_is_the_applications_unless_a_dashboard_may_use_it(monkeypatch) -> None:
    monkeypatch.setenv("DATABASE_URL", "postgres://a")
    with monkeypatch.context() as patch:
        patch.setattr(state, "board_runs", lambda root: True)
        with pytest.raises(Refused, match="chaosboard's own"):
            _urls.resolve_argument("env:DATABASE_URL")
    assert _urls.resolve_argument("env:DATABASE_URL") == "postgres://a"
    assert "DATABASE_URL" not in os.environ


@pytest.fixture
def name_server(monkeypatch) -> Iterator[None]:
    records = {
        "_mongodb._tcp.db.shop.test. SRV": ["0 0 27018 b.shop.test.", "0 0 27017 a.shop.test."],
        "db.shop.test. TXT": ['"replicaSet=rs0&authSource=admin"'],
        "_mongodb._tcp.odd.shop.test. SRV": ["0 0 27017 a.other.test."],
    }

    def serve() -> None:
        while (request := server.recvfrom(512))[0]:
            answer = dns.message.make_response(dns.message.from_wire(request[0]))
            name, kind = answer.question[0].name, dns.rdatatype.to_text(answer.question[0].rdtype)
            if values := records.get(f"{name} {kind}"):
                answer.answer.append(dns.rrset.from_text(name, 60, "IN", kind, *values))
            server.sendto(answer.to_wire(), request[1])

    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind(("127.0.0.1", 0))
        resolver = dns.resolver.Resolver(configure=False)
        resolver.port, resolver.nameservers = server.getsockname()[1], ["127.0.0.1"]
        monkeypatch.setattr(dns.resolver, "default_resolver", resolver)
        (thread := threading.Thread(target=serve, daemon=True)).start()
        yield
        server.sendto(b"", server.getsockname())
        thread.join()


@pytest.mark.usefixtures("name_server")
def test_a_seed_list_gives_the_members_and_their_options() -> None:
    read = _urls.read("mongodb+srv://app:pw@db.shop.test/shop?authSource=users", for_search=True)
    assert read.addresses == ["a.shop.test:27017", "b.shop.test:27018"]
    assert read.connection == SHOP | {"tls": True, "options": {"replicaSet": "rs0", "authSource": "users"}}
    assert "tls" not in _urls.read("mongodb+srv://db.shop.test/?ssl=false", for_search=True).connection
    for name in ("odd", "missing"):  # a member in another domain must not get the password
        with pytest.raises(ValueError, match=f"Can't find the members of {name}.shop.test"):
            _urls.read(f"mongodb+srv://app:pw@{name}.shop.test", for_search=True)


@pytest.mark.parametrize(
    "wrong",
    [
        {"url_hosts": "db1"},
        {"url_hosts": ["postgres://app:Zq7@db1:5432"]},
        {"url_options": {"passfile": "/x"}},
        {"url_options": {"connect_timeout": "soon"}},
        {"url_options": {"heartbeat": 5}},
    ],
)
def test_the_fields_of_the_applications_url_are_checked(wrong: dict) -> None:
    with pytest.raises(BadInput) as refusal:
        service("postgres://db", **wrong)
    assert [problem.where for problem in refusal.value.problems] == [f"target.connection.{next(iter(wrong))}"]
    assert "Zq7" not in str(refusal.value)


def test_the_fields_of_the_applications_url_survive_a_file() -> None:
    read = service("redis://db", url_hosts="a:1, [::1]:2", url_options={"socket_keepalive": True})
    assert read.connection == Connection(
        url_hosts=["a:1", "[::1]:2"], url_options={"socket_keepalive": "true"}
    )
    assert Target.from_dict(read.to_dict()) == read


ADVISED = {
    (next(iter(kind.schemes)), setting.name, setting.value, setting.option.removeprefix("client."))
    for _, kind in kinds.built_in()
    for safeguard in kind.safeguards
    if {"failover", "crash", "power-failure"} & set(safeguard.against)
    for setting in safeguard.settings
    if setting.option
}


@pytest.mark.parametrize(("scheme", "name", "value", "option"), sorted(ADVISED))
def test_each_option_that_is_advised_against_lost_writes_works_in_the_url(
    scheme, name, value, option
) -> None:
    for key in (name, option):
        usage = usage_of(service(f"{scheme}://198.51.100.1?{key}={value}"), live=False)
        assert str(usage.options[option]).lower() == value
        assert "as the URL says" in usage.words


def test_a_login_of_one_word_is_a_token_for_nats() -> None:
    assert _urls.read("nats://Zq7kT9x@a", for_search=True).connection == {"token": "Zq7kT9x"}
    assert "Zq7" not in _urls.mask_secrets("nats://Zq7kT9x@a") + _urls.seal_secrets("nats://Zq7kT9x@a")


def test_a_form_gets_other_text_back_as_it_was() -> None:
    for text in ("http://a/@me?token=b%20c", "db:5432", "services:\n  db: {image: 'postgres@sha256:1'}"):
        assert _urls.seal_secrets(text) == text
