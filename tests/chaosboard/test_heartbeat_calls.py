"""Calls of heartbeats through real servers: any body is taken, and no log gets the key."""

import http.client
import logging
import shutil
import socket
import sqlite3
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path

import httpx
import psutil
import pytest
from django.db import OperationalError, connection
from django.test import Client

from apps.monitors.heartbeats import calls
from engine import ROOT
from engine.host.network import ports
from engine.host.processes import listeners
from tests.promises.releases import environment
from tests.support.dashboard.board import tables
from tests.support.harness.deadline import DEADLINE, until

KEY = "5f1d0c7a9b3e4d62a8c1f0e7b6d59a34"
PATH = f"/heartbeat/{KEY}"
MEGABYTE = b"copying a file\0\xff" * 2**16
HEARTBEAT = """INSERT INTO monitors_heartbeat (target_id, name, key, schedule, timezone, grace, failure, burst)
    VALUES (1, 'backup', ?, '1d', 'UTC', 60, '', 0)"""


@dataclass(frozen=True)
class Web:
    port: int
    folder: Path
    process: psutil.Popen

    def sql(self, statement: str, *values: str) -> list[tuple[str]]:
        with closing(sqlite3.connect(self.folder / "db.sqlite3", DEADLINE, isolation_level=None)) as database:
            return database.execute(statement, values).fetchall()

    def failure(self) -> str:
        return self.sql("SELECT failure FROM monitors_heartbeat")[0][0]

    def peak_memory(self) -> int:
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        return int(status.partition("VmHWM:")[2].split()[0]) * 1024


@contextmanager
def running(command: list[str], port: int, log: Path, **options) -> Iterator[psutil.Popen]:
    with log.open("w") as output, psutil.Popen(command, stdout=output, stderr=output, **options) as process:
        try:
            until(lambda: process.poll() is not None or listeners(port, anew=True))
            assert process.poll() is None, log.read_text()
            yield process
        finally:
            process.terminate()


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Web]:
    """Uvicorn with its access log, which the supervisor turns off."""
    folder, (port,) = tmp_path_factory.mktemp("web"), ports.choose(1)
    shutil.copy(tables(), folder / "db.sqlite3")
    command = [sys.executable, "-m", "uvicorn", "chaosboard.asgi:application", "--port", str(port)]
    environ = environment(ROOT, folder, LOG_LEVEL="DEBUG")
    with running(command, port, folder / "web.log", cwd=ROOT, env=environ) as process:
        yield Web(port, folder, process)


@pytest.fixture
def web(server: Web) -> Web:
    server.sql("DELETE FROM monitors_heartbeat")
    server.sql(HEARTBEAT, KEY)
    return server


def post(port: int, path: str, megabytes: int, headers: dict[str, str]) -> tuple[int, bytes]:
    """Sends the whole body before it reads the answer, as urllib does."""
    if "Transfer-Encoding" not in headers:
        headers = {"Content-Length": str(megabytes * len(MEGABYTE)), **headers}
    with closing(http.client.HTTPConnection("127.0.0.1", port, DEADLINE)) as client:
        is_chunked = "Content-Length" not in headers
        client.request("POST", path, [MEGABYTE] * megabytes, headers, encode_chunked=is_chunked)
        answer = client.getresponse()
        return answer.status, answer.read()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("megabytes", "headers"),
    [
        (0, {"Content-Type": "multipart/form-data"}),
        (2, {"Content-Type": "application/x-www-form-urlencoded"}),
        (2, {"Content-Type": "application/x-www-form-urlencoded; charset=latin1"}),
        (2, {"Content-Type": "application/json", "Content-Encoding": "gzip", "Expect": "100-continue"}),
        (2, {"Transfer-Encoding": "chunked"}),
        (200, {"Content-Type": "text/plain", "Connection": "close"}),
    ],
)
def test_a_failure_is_recorded_with_any_body_which_is_kept_nowhere(web: Web, megabytes, headers) -> None:
    assert post(web.port, f"{PATH}/0", 0, {}) == (200, b"OK\n")
    memory, written = web.peak_memory(), web.process.io_counters().write_chars
    assert post(web.port, f"{PATH}/3", megabytes, headers) == (200, b"OK\n")
    assert web.failure() == "exit status 3"
    assert web.peak_memory() - memory < 50 * 2**20
    assert web.process.io_counters().write_chars - written < 2**20


@pytest.mark.slow
def test_a_failure_is_recorded_before_its_log_has_arrived(web: Web) -> None:
    with socket.create_connection(("127.0.0.1", web.port)) as job:
        job.sendall(
            f"POST {PATH}/fail HTTP/1.1\r\nHost: localhost\r\nContent-Length: 900\r\n\r\nlog".encode()
        )
        until(web.failure)


@pytest.mark.slow
def test_the_logs_of_the_web_process_have_no_key(web: Web) -> None:
    upgrade = {
        "Connection": "Upgrade",
        "Upgrade": "websocket",
        "Sec-WebSocket-Key": "A" * 22 + "==",
        "Sec-WebSocket-Version": "13",
    }
    with httpx.Client(base_url=f"http://127.0.0.1:{web.port}", trust_env=False, timeout=DEADLINE) as job:
        answers = [
            job.get(PATH),
            job.put(PATH),
            job.get(f"{PATH}/finish"),
            job.get(PATH[:-1]),
            job.get(f"/heartbeats/{KEY}"),
            job.get(PATH, headers={"Host": "unknown.test"}),
            job.get(PATH, headers=upgrade),
        ]
        web.sql("ALTER TABLE monitors_heartbeat RENAME TO away")
        try:
            answers.append(job.get(f"{PATH}/0"))
        finally:
            web.sql("ALTER TABLE away RENAME TO monitors_heartbeat")
    assert [answer.status_code for answer in answers] == [200, 405, 400, 404, 404, 400, 403, 503]
    log = (web.folder / "web.log").read_text()
    assert KEY[:-1] not in log
    assert '"GET /heartbeat/[hidden]/0 HTTP/1.1" 503' in log


@pytest.mark.systems
def test_the_nginx_of_a_deployment_passes_any_body_on_and_logs_no_key(web: Web, tmp_path: Path) -> None:
    plain, front, closed = ports.choose(3)
    site = (ROOT / "deploy" / "nginx.conf").read_text()
    changes = {
        "listen 80": f"listen 127.0.0.1:{plain}",
        "listen 443 ssl": f"listen 127.0.0.1:{front}",
        ":8001": f":{closed}",  # so that nginx has errors to log
        ":8002": f":{web.port}",
        "ssl_certificate": "# ssl_certificate",
        "client_max_body_size 2g": "client_max_body_size 1m",
    }
    for old, new in changes.items():
        site = site.replace(old, new)
    folders = "".join(
        f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    )
    main = "daemon off; master_process off; pid pid; error_log stderr; events {}"
    (tmp_path / "nginx.conf").write_text(f"{main} http {{ access_log access.log; {folders}\n{site} }}")
    command = [shutil.which("nginx") or "/usr/sbin/nginx", "-p", str(tmp_path), "-c", "nginx.conf"]
    with running(command, front, tmp_path / "error.log"):
        assert [post(front, f"{PATH}/3", 20, {}) for _ in range(2)] == [(200, b"OK\n")] * 2
        assert (post(plain, PATH, 0, {})[0], post(front, "/healthz", 0, {})[0]) == (301, 403)
    logs = (tmp_path / "access.log").read_text() + (tmp_path / "error.log").read_text()
    assert (web.failure(), KEY in logs, "/healthz" in logs) == ("exit status 3", False, True)


@pytest.mark.django_db
def test_while_the_database_is_down_a_job_gets_a_short_answer(caplog) -> None:
    def refuse(*_: object) -> None:
        raise OperationalError("connection refused")

    with connection.execute_wrapper(refuse):
        answer = Client(raise_request_exception=False).get(PATH)
    assert (answer.status_code, answer["Content-Type"]) == (503, "text/plain")
    assert "Service Unavailable: /heartbeat/[hidden]" in caplog.text


@pytest.mark.django_db
def test_a_traceback_and_an_error_mail_have_no_key(caplog, mailoutbox, settings, monkeypatch) -> None:
    def fail(key: str, *_: object) -> None:
        raise ValueError(f"no row for {key}")

    settings.ADMINS = [("Ada", "ada@example.com")]
    monkeypatch.setattr(calls, "receive_call", fail)
    with caplog.at_level(logging.DEBUG):
        assert Client(raise_request_exception=False).get(PATH).status_code == 500
    assert "ValueError: no row for [hidden]" in caplog.text
    (mail,) = mailoutbox
    assert KEY not in caplog.text + mail.subject + mail.body
