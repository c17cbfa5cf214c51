"""Each real server, with a login and over TLS: probed, used by a workload, and what is said where either is missing."""

import asyncio
import contextlib
import os
import shutil
import socket
import ssl
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import grpc
import httpx
import psycopg
import pytest
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    load_pem_private_key,
)

from engine.checkers.at_least_once import AtLeastOnce
from engine.clients.usage import Volatile
from engine.errors import Refused
from engine.host.network import ports
from engine.inspection import certificates
from engine.inspection.discovery import described, discover
from engine.inspection.endpoint import Endpoint
from engine.inspection.sources.processes import PORTS
from engine.lab.programs import JAVA, NGINX, run
from engine.lab.rights import give_to_nobody, without_root
from engine.records.verdict import Verdict
from engine.stores.etcd.lab import ETCD
from engine.stores.mysql.mariadb.lab import MARIADB, MARIADB_INSTALL
from engine.stores.nats.lab import NATS
from engine.stores.postgres.lab import connect
from engine.stores.rabbitmq.lab import ERLANG_FLAGS, RABBITMQ
from engine.stores.rabbitmq.probe import Rabbitmq
from engine.stores.zookeeper.lab import EXTRA_JARS, FLAGS, MAIN, ZOOKEEPER
from engine.target import Target
from engine.wire import NO_TLS, WANTS_CERTIFICATE, WANTS_PASSWORD, WANTS_TLS, WRONG_PASSWORD
from tests.engine.workloads.test_workloads import assert_whole, recorded
from tests.support.databases.logins import Authority, ask, service, started
from tests.support.harness.deadline import DEADLINE, until
from tests.support.runs.broker_libraries import assert_writes
from tests.support.runs.leftovers import usage

pytestmark = pytest.mark.systems
LOGIN = {"user": "app", "password": "app-pw"}


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))


@pytest.fixture(scope="module")
def folder() -> Iterator[Path]:
    """Open to the user as whom PostgreSQL runs where we are root."""
    path = Path(tempfile.mkdtemp(prefix="chaosboard-logins-", dir="/tmp"))
    path.chmod(0o755)
    yield path
    shutil.rmtree(path)


@pytest.fixture(scope="module")
def authority(folder: Path) -> Authority:
    return Authority(folder)


async def used(
    directory: Path, kind: str, *ports: int, workload: str = "register", **connection: Any
) -> None:
    """A workload finds the service whole."""
    directory.mkdir(exist_ok=True)
    assert_whole(workload, await recorded(directory, workload, service(kind, *ports, **connection)))


async def shows_certificate(kind: str, port: int, **connection: Any) -> bool:
    """Whether it is seen when the server's certificate ends, without a login."""
    (node,) = Target.from_dict(service(kind, port, tls=True, **connection)).nodes
    end = await certificates.first_end(node)
    return end is not None and end.at > datetime.now(UTC)


# PostgreSQL

HBA = """\
hostssl all app 127.0.0.1/32 scram-sha-256
hostssl all certified 127.0.0.1/32 cert
host all plain 127.0.0.1/32 scram-sha-256
host all postgres 127.0.0.1/32 trust
"""


@pytest.fixture(scope="module")
def postgres(folder: Path, authority: Authority) -> Iterator[int]:
    """Its role `app` may come by TLS only, `certified` by its certificate, `plain` as it likes."""
    programs = next(Path("/usr/lib/postgresql").glob("*/bin"), None)
    if programs is None:
        pytest.skip("needs Debian's PostgreSQL: that of the wheel has no TLS")
    (port,) = ports.choose(1)
    data = folder / "postgres"
    data.mkdir(mode=0o700)
    give_to_nobody(data)
    run(*without_root([f"{programs}/initdb", "-D", str(data), "-U", "postgres", "-A", "trust", "--no-sync"]))
    key, certificate = authority.files()
    for name, source in {"server.key": key, "server.crt": certificate, "ca.crt": authority.ca}.items():
        shutil.copy(source, data / name)
        (data / name).chmod(0o600)
        os.chown(data / name, data.stat().st_uid, data.stat().st_gid)
    (data / "pg_hba.conf").write_text(HBA)
    flags = {
        "ssl": "on",
        "ssl_ca_file": "ca.crt",
        "listen_addresses": "127.0.0.1",
        "fsync": "off",
        "unix_socket_directories": "",
    }
    argv = [
        f"{programs}/postgres",
        "-D",
        str(data),
        "-p",
        str(port),
        *(f"--{name}={flags[name]}" for name in flags),
    ]
    with started(without_root(argv), port):
        until(lambda: _accepts(port))
        with connect("127.0.0.1", port) as connection:
            for role in ("app", "plain", "certified"):
                connection.execute(f"CREATE ROLE {role} SUPERUSER LOGIN PASSWORD '{role}-pw'")
            connection.execute("CREATE DATABASE shop")
        yield port


def _accepts(port: int) -> bool:
    with contextlib.suppress(psycopg.OperationalError), connect("127.0.0.1", port):
        return True
    return False


async def test_postgres(postgres: int, authority: Authority, tmp_path: Path) -> None:
    tls = {"tls": True, "ca": authority.ca, "database": "shop"}
    assert await ask(postgres, "postgres", **tls, **LOGIN) == ""
    assert await ask(postgres, "postgres", **LOGIN) == ""  # libpq turns to TLS by itself
    assert await ask(postgres, "postgres", tls=True, verify=False, **LOGIN) == ""
    assert (
        await ask(postgres, "postgres", **tls, user="certified", certificate=authority.client("certified"))
        == ""
    )
    assert await ask(postgres, "postgres", **tls, user="certified") == WANTS_CERTIFICATE
    assert await ask(postgres, "postgres", **tls, user="app") == WANTS_PASSWORD
    assert await ask(postgres, "postgres", **tls, user="app", password="wrong") == WRONG_PASSWORD
    assert "its certificate is not trusted" in await ask(postgres, "postgres", tls=True, **LOGIN)
    assert "its certificate is not trusted" in await ask(
        postgres, "postgres", server_name="other", **tls, **LOGIN
    )
    assert await ask(postgres, "postgres", server_name="localhost", **tls, **LOGIN) == ""
    await used(tmp_path, "postgres", postgres, workload="bank", **tls, **LOGIN)
    assert await shows_certificate("postgres", postgres)


async def test_postgres_verifies_the_chain_if_require_has_a_ca_file(
    postgres: int, authority: Authority, tmp_path: Path
) -> None:
    required = {"options": {"sslmode": "require"}, **LOGIN}
    assert "is not trusted" in await ask(postgres, "postgres", ca=Authority(tmp_path).ca, **required)
    assert await ask(postgres, "postgres", ca=str(tmp_path / "missing.pem"), **required) != ""
    assert await ask(postgres, "postgres", ca=authority.ca, **required) == ""
    assert await ask(postgres, "postgres", **required) == ""
    other_name = {"tls": True, "server_name": "other", "ca": authority.ca}  # only verify-full compares names
    assert await ask(postgres, "postgres", **other_name, **required) == ""


async def test_postgres_gets_the_accounts_certificate_only_with_host_login(
    postgres: int, authority: Authority, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / ".postgresql").mkdir()
    issued = authority.client("certified")
    for name in ("postgresql.crt", "postgresql.key"):
        shutil.copy(issued, tmp_path / ".postgresql" / name)
    login = {"tls": True, "ca": authority.ca, "user": "certified"}
    assert await ask(postgres, "postgres", **login, host_login=True) == ""
    assert await ask(postgres, "postgres", **login, host_login=False) == WANTS_CERTIFICATE


@pytest.mark.skipif(
    not shutil.which("pgbouncer") and os.environ.get("CI") != "true", reason="needs pgbouncer"
)
async def test_postgres_behind_a_pooler(
    postgres: int, folder: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (port,) = ports.choose(1)
    (folder / "users").write_text('"plain" "plain-pw"\n')
    (folder / "databases.ini").write_text(f"* = host=127.0.0.1 port={postgres} user=postgres\n")
    (folder / "pgbouncer.ini").write_text(f"""
[databases]
%include {folder}/databases.ini
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {port}
unix_socket_dir =
auth_type = scram-sha-256
auth_file = {folder}/users
pool_mode = transaction
default_pool_size = 3
""")
    user = ("-u", "nobody") if os.geteuid() == 0 else ()
    with started(["pgbouncer", "-q", *user, str(folder / "pgbouncer.ini")], port):
        login = {"user": "plain", "password": "plain-pw"}
        assert await ask(port, "postgres", **login) == ""
        assert await ask(port, "postgres", user="plain", password="wrong") == WRONG_PASSWORD
        assert await ask(port, "postgres", tls=True, **login) == NO_TLS
        for workload in ("register", "bank"):
            await used(tmp_path / workload, "postgres", port, workload=workload, **login)

        monkeypatch.setenv(PORTS, f"{postgres},{port}")
        monkeypatch.setenv("HOME", str(tmp_path))
        monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/docker.sock")
        monkeypatch.delenv("KUBECONFIG", raising=False)

        def entries() -> dict[str, str]:
            return {found.service.nodes[0].address: found.service.entry for found in discover().services}

        await asyncio.to_thread(until, lambda: entries().get(f"127.0.0.1:{postgres}") == f"127.0.0.1:{port}")


# MariaDB


@pytest.fixture(scope="module")
def mariadb(folder: Path, authority: Authority) -> Iterator[int]:
    (port,) = ports.choose(1)
    data, (key, certificate) = folder / "mariadb", authority.files()
    user = ("--user=root",) if os.geteuid() == 0 else ()
    where = ("--no-defaults", f"--datadir={data}", *user)
    run(MARIADB_INSTALL.get(), *where, "--auth-root-authentication-method=normal", "--skip-test-db")
    (folder / "mariadb.sql").write_text(
        "CREATE DATABASE shop;\nCREATE USER app@'%' IDENTIFIED BY 'app-pw' REQUIRE SSL;\n"
        "GRANT ALL ON *.* TO app@'%';\nCREATE USER plain@'%' IDENTIFIED BY 'plain-pw';\n"
    )
    argv = [MARIADB.get(), *where, "--bind-address=127.0.0.1", f"--port={port}", f"--socket={data}/sock",
            f"--init-file={folder}/mariadb.sql", f"--ssl-ca={authority.ca}", f"--ssl-key={key}",
            f"--ssl-cert={certificate}"]  # fmt: skip
    with started(argv, port):
        yield port


async def test_mariadb(mariadb: int, authority: Authority, tmp_path: Path) -> None:
    tls = {"tls": True, "ca": authority.ca, "database": "shop"}
    assert await ask(mariadb, "mariadb", **tls, **LOGIN) == ""
    assert await ask(mariadb, "mariadb", **tls, server_name="localhost", **LOGIN) == ""
    assert await ask(mariadb, "mariadb", user="plain", password="plain-pw") == ""
    assert "its certificate is not trusted" in await ask(mariadb, "mariadb", tls=True, **LOGIN)
    assert await ask(mariadb, "mariadb", **tls, user="app") == WANTS_PASSWORD
    assert await ask(mariadb, "mariadb", user="plain", password="wrong") == WRONG_PASSWORD
    await used(tmp_path, "mariadb", mariadb, workload="bank", **tls, **LOGIN)
    assert await shows_certificate("mariadb", mariadb)


# etcd


@pytest.fixture(scope="module")
def etcd(folder: Path, authority: Authority) -> Iterator[tuple[int, int]]:
    """The ports in the clear, and for TLS with client certificates; it wants a login at both."""
    plain, tls, peer = ports.choose(3)
    key, certificate = authority.files()
    listen = f"http://127.0.0.1:{plain},https://127.0.0.1:{tls}"
    argv = [ETCD.get(), "--data-dir", str(folder / "etcd"), "--listen-client-urls", listen, "--client-cert-auth",
            "--advertise-client-urls", listen, "--listen-peer-urls", f"http://127.0.0.1:{peer}",
            "--initial-advertise-peer-urls", f"http://127.0.0.1:{peer}",
            "--initial-cluster", f"default=http://127.0.0.1:{peer}", "--log-level", "error",
            "--cert-file", certificate, "--key-file", key, "--trusted-ca-file", authority.ca]  # fmt: skip

    def told(path: str, **body: Any) -> bool:
        return httpx.post(
            f"http://127.0.0.1:{plain}/v3/{path}", json=body, trust_env=False, verify=False
        ).is_success

    with started(argv, plain, tls):
        until(lambda: told("kv/range", key="AA=="))
        assert told("auth/role/add", name="root")
        assert told("auth/user/add", name="root", password="app-pw")
        assert told("auth/user/grant", user="root", role="root")
        assert told("auth/enable")
        yield plain, tls


async def test_etcd(etcd: tuple[int, int], authority: Authority, tmp_path: Path) -> None:
    plain, port = etcd
    login = {"user": "root", "password": "app-pw"}
    tls = {"tls": True, "ca": authority.ca, "certificate": authority.client()}
    assert await ask(port, "etcd", **tls, **login) == ""
    assert await ask(plain, "etcd", **login) == ""
    assert await ask(plain, "etcd", user="root", password="wrong") == WRONG_PASSWORD
    assert await ask(port, "etcd", **login) == WANTS_TLS
    assert WANTS_CERTIFICATE in await ask(port, "etcd", tls=True, ca=authority.ca, **login)
    assert await ask(plain, "etcd", tls=True, **login) == NO_TLS
    await used(tmp_path, "etcd", port, **tls, **login)
    assert await shows_certificate("etcd", port, certificate=authority.client())


# NATS

NATS_CONF = """
listen: "127.0.0.1:{port}"
http: "127.0.0.1:{monitor}"
jetstream {{ store_dir: "{folder}" }}
{more}
"""


@pytest.mark.parametrize(
    ("authorization", "login"),
    [
        ('{ user: "app", password: "app-pw" }', LOGIN),
        ('{ token: "app-pw" }', {"token": "app-pw"}),
    ],
    ids=["password", "token"],
)
async def test_nats(authorization: str, login: Any, authority: Authority, tmp_path: Path) -> None:
    port, plain, monitor, other = ports.choose(4)
    key, certificate = authority.files()
    encrypted = f'tls {{ cert_file: "{certificate}", key_file: "{key}" }}'
    for name, place, http, more in (("tls", port, monitor, encrypted), ("plain", plain, other, "")):
        text = NATS_CONF.format(
            port=place, monitor=http, folder=tmp_path / name, more=f"{more}\nauthorization {authorization}"
        )
        (tmp_path / f"{name}.conf").write_text(text)
    with (
        started([NATS.get(), "-c", str(tmp_path / "tls.conf")], port),
        started([NATS.get(), "-c", str(tmp_path / "plain.conf")], plain),
    ):
        tls = {"tls": True, "ca": authority.ca}
        assert await ask(port, "nats", **tls, **login) == ""
        assert await ask(plain, "nats", **login) == ""
        assert await ask(plain, "nats") == WANTS_PASSWORD
        assert await ask(plain, "nats", **dict.fromkeys(login, "wrong")) == WRONG_PASSWORD
        assert await ask(port, "nats", **login) == WANTS_TLS
        assert await ask(plain, "nats", **tls, **login) == NO_TLS
        assert await shows_certificate("nats", port)
        what = service("nats", port, **tls, **login)
        assert_whole("register", await recorded(tmp_path, "register", what, client={"replicas_of": 1}))
        await assert_writes(what, replicas_of=1)


# RabbitMQ


@pytest.fixture(scope="module")
def rabbitmq(folder: Path, authority: Authority) -> Iterator[tuple[int, int, int]]:
    """The ports in the clear, for TLS, and of its management API, which speaks TLS."""
    plain, tls, management, distribution, mapper = ports.choose(5)
    key, certificate = authority.files()
    home = folder / "rabbitmq"
    home.mkdir()
    files = {"certfile": certificate, "keyfile": key, "cacertfile": authority.ca}
    lines = [
        f"{place}.{name} = {file}"
        for place in ("ssl_options", "management.ssl")
        for name, file in files.items()
    ]
    lines += [
        f"listeners.ssl.default = 127.0.0.1:{tls}",
        f"management.ssl.port = {management}",
        "ssl_options.verify = verify_none",
        "default_user = app",
        "default_pass = app-pw",
    ]
    (home / "rabbitmq.conf").write_text("\n".join(lines) + "\n")
    (home / "plugins").write_text("[rabbitmq_management].\n")
    (home / "env.conf").touch()
    environ = {
        "PATH": os.environ["PATH"],
        "HOME": str(home),
        "RABBITMQ_NODENAME": f"logins{plain}@localhost",
        "RABBITMQ_NODE_PORT": str(plain),
        "RABBITMQ_NODE_IP_ADDRESS": "127.0.0.1",
        "RABBITMQ_DIST_PORT": str(distribution),
        "RABBITMQ_MNESIA_BASE": str(home),
        "RABBITMQ_LOG_BASE": str(home),
        "RABBITMQ_CONFIG_FILE": str(home / "rabbitmq.conf"),
        "RABBITMQ_CONF_ENV_FILE": str(home / "env.conf"),
        "RABBITMQ_ENABLED_PLUGINS_FILE": str(home / "plugins"),
        "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": ERLANG_FLAGS,
        "RUNNING_UNDER_SYSTEMD": "true",
        "ERL_EPMD_PORT": str(mapper),  # or it would start a port mapper that outlives it
    }
    with (
        started(["epmd", "-port", str(mapper)], mapper),
        started([RABBITMQ.get()], plain, tls, management, environ=environ),
    ):
        yield plain, tls, management


async def test_rabbitmq(rabbitmq: tuple[int, int, int], authority: Authority, tmp_path: Path) -> None:
    plain, port, management = rabbitmq
    tls = {"tls": True, "ca": authority.ca}
    assert await ask(port, "rabbitmq", **tls, **LOGIN) == ""
    assert await ask(plain, "rabbitmq", **LOGIN) == ""
    assert await ask(plain, "rabbitmq", user="app", password="wrong") == WRONG_PASSWORD
    assert await ask(port, "rabbitmq", **LOGIN) == WANTS_TLS
    assert await ask(plain, "rabbitmq", **tls, **LOGIN) == NO_TLS
    assert await ask(plain, "rabbitmq") == ""  # it has no guest, and the connection asks for no login
    assert "refuses the virtual host" in await ask(plain, "rabbitmq", **LOGIN, database="absent")
    node = Target.from_dict(service("rabbitmq", port, **tls, **LOGIN)).nodes[0]
    session: Any = Rabbitmq(management=management).session(node)
    auth = (LOGIN["user"], LOGIN["password"])
    async with httpx.AsyncClient(
        verify=node.connection.context() or True, auth=auth, trust_env=False
    ) as client:
        queue = f"https://127.0.0.1:{management}/api/queues/%2F/chaosboard"
        assert (
            await client.put(queue, json={"durable": True, "arguments": {"x-queue-type": "quorum"}})
        ).is_success
        api = f"https://127.0.0.1:{management}/api"
        (await client.put(f"{api}/vhosts/a%2Fb%20c", timeout=DEADLINE)).raise_for_status()
    try:
        view = await session.view()
        assert view.me == view.leader
    finally:
        await session.close()
    url = f"amqps://app:app-pw@127.0.0.1:{port}/a%2Fb%20c?cacertfile={authority.ca}"
    what = {"name": "it", "nodes": [{"name": "n1", "address": url}]}
    history = await recorded(tmp_path, "queue", what, 20)
    assert AtLeastOnce().check(history).verdict is Verdict.HELD


def test_discovery_asks_for_a_login_where_rabbitmq_has_no_guest(rabbitmq: tuple[int, int, int]) -> None:
    endpoint = Endpoint("broker", f"127.0.0.1:{rabbitmq[0]}", "brokers", kind="rabbitmq")
    until(lambda: described([endpoint], "test")[0].missing == ("password",))


# gRPC


async def test_grpc(authority: Authority) -> None:
    def health(request: bytes, context: grpc.ServicerContext) -> bytes:
        if ("authorization", "Bearer app-pw") not in context.invocation_metadata():
            context.abort(grpc.StatusCode.UNAUTHENTICATED, "who are you?")
        return b"\x08\x01"

    key, certificate = (Path(file).read_bytes() for file in authority.files())
    server = grpc.server(ThreadPoolExecutor(2))
    method = {"Check": grpc.unary_unary_rpc_method_handler(health)}
    server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler("grpc.health.v1.Health", method),))
    port = server.add_secure_port("127.0.0.1:0", grpc.ssl_server_credentials([(key, certificate)]))
    plain = server.add_insecure_port("127.0.0.1:0")
    server.start()
    try:
        tls = {"tls": True, "ca": authority.ca}
        assert await ask(port, "grpc", **tls, token="app-pw") == ""
        assert await ask(port, "grpc", tls=True, verify=False, token="app-pw") == ""
        assert await ask(plain, "grpc", headers={"Authorization": "Bearer app-pw"}) == ""
        assert "it wants a login" in await ask(port, "grpc", **tls)
        assert "its certificate is not trusted" in await ask(port, "grpc", tls=True, token="app-pw")
        assert await ask(port, "grpc", token="app-pw") == WANTS_TLS
        assert await ask(plain, "grpc", **tls, token="app-pw") == NO_TLS
    finally:
        await asyncio.to_thread(server.stop(0).wait)


# ZooKeeper

NETTY_CODEC = "/usr/share/java/netty-codec.jar"  # ZooKeeper needs it for TLS, and does not name it
ZOOKEEPER_CONF = """
tickTime=500
dataDir={folder}
clientPort={plain}
clientPortAddress=127.0.0.1
secureClientPort={tls}
secureClientPortAddress=127.0.0.1
serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory
ssl.keyStore.location={folder}/server.pem
ssl.keyStore.type=PEM
ssl.trustStore.location={ca}
ssl.trustStore.type=PEM
ssl.clientAuth=none
enforce.auth.enabled=true
enforce.auth.schemes=digest
admin.enableServer=false
4lw.commands.whitelist=srvr
"""


@pytest.fixture(scope="module")
def zookeeper(folder: Path, authority: Authority) -> Iterator[tuple[int, int]]:
    """The ports in the clear and for TLS; a session without a login may do nothing at either."""
    plain, tls = ports.choose(2)
    home = folder / "zookeeper"
    home.mkdir()
    key, certificate = (Path(file).read_bytes() for file in authority.files())
    private = load_pem_private_key(key, None)
    modern = private.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    (home / "server.pem").write_bytes(modern + certificate)
    (home / "zoo.cfg").write_text(ZOOKEEPER_CONF.format(folder=home, plain=plain, tls=tls, ca=authority.ca))
    argv = [
        JAVA.get(),
        *FLAGS,
        "-cp",
        ":".join((ZOOKEEPER.get(), NETTY_CODEC, *EXTRA_JARS)),
        MAIN,
        str(home / "zoo.cfg"),
    ]
    with started(argv, plain, tls):
        until(lambda: zookeeper_serves(tls, authority))
        yield plain, tls


def zookeeper_serves(port: int, authority: Authority) -> bool:
    """It listens before it serves, and Java takes seconds for its first handshake."""
    context = ssl.create_default_context(cafile=authority.ca)
    with (
        contextlib.suppress(OSError),
        socket.create_connection(("127.0.0.1", port), timeout=60) as plain,
        context.wrap_socket(plain, server_hostname="127.0.0.1") as connection,
    ):
        connection.sendall(b"srvr")
        return b"Mode: " in connection.makefile("rb").read()
    return False


async def test_zookeeper(zookeeper: tuple[int, int], authority: Authority, tmp_path: Path) -> None:
    plain, port = zookeeper
    tls = {"tls": True, "ca": authority.ca}
    assert await ask(port, "zookeeper", **tls, **LOGIN) == ""
    assert await ask(plain, "zookeeper", **LOGIN) == ""
    assert await ask(port, "zookeeper", **LOGIN) == WANTS_TLS
    assert await ask(plain, "zookeeper", **tls, **LOGIN) == NO_TLS
    await used(tmp_path / "tls", "zookeeper", port, **tls, **LOGIN)
    await used(tmp_path / "plain", "zookeeper", plain, **LOGIN)
    await assert_writes(service("zookeeper", port, at="localhost", **tls, **LOGIN))


# A store over HTTP

STORE_CONF = """
daemon off;
pid {folder}/pid;
error_log {folder}/log;
events {{}}
http {{
  access_log off;
  server {{
    listen 127.0.0.1:{port} ssl;
    ssl_certificate {certificate};
    ssl_certificate_key {key};
    location / {{
      auth_basic store;
      auth_basic_user_file {folder}/users;
      proxy_pass http://127.0.0.1:{store};
    }}
  }}
}}
"""


async def test_a_store_over_https(authority: Authority, tmp_path: Path) -> None:
    port, store = ports.choose(2)
    tmp_path.chmod(0o755)
    key, certificate = authority.files()
    (tmp_path / "users").write_text("app:{PLAIN}app-pw\n")
    (tmp_path / "nginx.conf").write_text(
        STORE_CONF.format(folder=tmp_path, port=port, store=store, key=key, certificate=certificate)
    )
    paths = {"read": "GET /kv/{key}", "write": "PUT /kv/{key}", "remove": "DELETE /kv/{key}"}
    address = f"127.0.0.1:{store}"
    with (
        started([sys.executable, "-m", "engine.lab.serving.http", "127.0.0.1", str(store), address], store),
        started([NGINX.get(), "-c", str(tmp_path / "nginx.conf"), "-g", "user root;"], port),
    ):
        what = service("http", port, tls=True, ca=authority.ca, path="/health", **LOGIN)
        assert_whole("kv", await recorded(tmp_path, "kv", what, client=paths))
        assert "wants a login" in await ask(port, tls=True, ca=authority.ca, path="/health")


# Logins with which no workload can run


def refusal(kind: str, port: int, **connection: Any) -> str:
    with pytest.raises(Refused) as refused:
        usage(service(kind, port, **connection))
    return refused.value.message


def test_postgres_refuses_a_workload(postgres: int) -> None:
    with connect("127.0.0.1", postgres) as connection:
        connection.execute("ALTER ROLE plain NOSUPERUSER; REVOKE CREATE ON SCHEMA public FROM PUBLIC")
        try:
            assert "can't create a table" in refusal("postgres", postgres, user="plain", password="plain-pw")
        finally:
            connection.execute("ALTER ROLE plain SUPERUSER")
    assert WANTS_PASSWORD in refusal("postgres", postgres, user="app")
    assert '"absent" does not exist' in refusal("postgres", postgres, **LOGIN, database="absent")


def test_mariadb_refuses_a_workload(mariadb: int) -> None:
    assert WRONG_PASSWORD in refusal("mariadb", mariadb, user="plain", password="wrong")
    assert "has 0 databases" in refusal("mariadb", mariadb, user="plain", password="plain-pw")
    assert "no database absent" in refusal(
        "mariadb", mariadb, **LOGIN, tls=True, verify=False, database="absent"
    )


def test_etcd_refuses_a_workload(etcd: tuple[int, int]) -> None:
    assert WANTS_PASSWORD in refusal("etcd", etcd[0])
    assert WRONG_PASSWORD in refusal("etcd", etcd[0], user="root", password="wrong")
    assert usage(service("etcd", etcd[0], user="root", password="app-pw")).read_from == "leader"


def test_rabbitmq_refuses_a_workload(rabbitmq: tuple[int, int, int]) -> None:
    assert "wants a login" in refusal("rabbitmq", rabbitmq[0])
    assert "virtual host" in refusal("rabbitmq", rabbitmq[0], **LOGIN, database="absent")
    assert (
        usage(service("rabbitmq", rabbitmq[0], **LOGIN, options={"management_port": "1"})).volatile
        is Volatile.ANY_NODE
    )


def test_nats_refuses_a_workload_without_jetstream() -> None:
    (port,) = ports.choose(1)
    with started([NATS.get(), "-a", "127.0.0.1", "-p", str(port), "--user", "app", "--pass", "app-pw"], port):
        assert "wants a login" in refusal("nats", port)
        assert "JetStream is off" in refusal("nats", port, **LOGIN)
