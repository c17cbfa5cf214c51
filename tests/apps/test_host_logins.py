"""The logins of chaosboard's own account, such as PGPASSWORD, go only where a user with the right to use the host sends them."""

import contextlib
import json
import socketserver
import struct
import subprocess
import sys
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from importlib import import_module
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest
from apprise import Apprise
from django.apps import apps
from django.contrib.auth.models import User
from django.db import connections
from django.test import Client

from apps.experiments.services import save_experiment
from apps.notifications.attempts.watching import track_delivery
from apps.targets.models import Target
from apps.targets.services import check_target
from engine import ROOT
from engine.errors import BadInput, EngineError
from engine.experiment import Experiment
from engine.run import runner
from engine.stores.mysql.client_options import mariadb_options
from engine.target import Target as EngineTarget
from engine.target.connection import Connection
from tests.support.rows import factories

pytestmark = pytest.mark.django_db(transaction=True)
PASSWORD = "password-of-the-host"
STEADY = [{"name": "up", "probe": {"postgres": {}}}]
ASKS_FOR_ENCRYPTION = (80877103, 80877104)


class AsksForPassword(socketserver.StreamRequestHandler):
    """Answers as a PostgreSQL server does with `password` in pg_hba.conf."""

    server: "Server"

    def read_message(self) -> bytes:
        return self.rfile.read(max(0, int.from_bytes(self.rfile.read(4)) - 4))

    def handle(self) -> None:
        with contextlib.suppress(OSError):
            while int.from_bytes((start := self.read_message())[:4]) in ASKS_FOR_ENCRYPTION:
                self.wfile.write(b"N")
            if start:
                self.server.logins += 1
                self.wfile.write(b"R" + struct.pack("!II", 8, 3))
                if self.rfile.read(1) == b"p":
                    self.server.passwords.add(self.read_message().rstrip(b"\0").decode())


class Server(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), AsksForPassword)
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.logins = 0
        self.passwords: set[str] = set()

    def document(self, **more: Any) -> dict[str, Any]:
        return {"name": "db", "kind": "postgres", "nodes": [{"name": "one", "address": self.address}], **more}


@pytest.fixture
def server() -> Iterator[Server]:
    with Server() as started:
        threading.Thread(target=started.serve_forever, args=(0.01,), daemon=True).start()
        yield started
        started.shutdown()


@pytest.fixture(autouse=True)
def host_password(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("PGPASSWORD", PASSWORD)


@pytest.fixture
def owner() -> User:
    return factories.user()


@pytest.fixture
def administrator() -> User:
    return factories.user("grace", "administrator")


def send(user: User, method: str, path: str, body: dict[str, Any]) -> Any:
    client = Client()
    client.force_login(user)
    return getattr(client, method)(f"/api/v1{path}", body, content_type="application/json")


@pytest.mark.parametrize("source", ["variable", "password file", "service file"])
def test_an_owners_service_gets_no_password_of_the_host(
    source: str, server: Server, owner: User, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    if source != "variable":
        monkeypatch.delenv("PGPASSWORD")
    if source == "password file":
        (tmp_path / ".pgpass").write_text(f"*:*:*:*:{PASSWORD}\n")
        (tmp_path / ".pgpass").chmod(0o600)
    if source == "service file":
        (tmp_path / ".pg_service.conf").write_text(f"[own]\npassword={PASSWORD}\n")
        monkeypatch.setenv("PGSERVICE", "own")
    send(owner, "post", "/services", server.document())
    assert send(owner, "post", "/services", server.document(force=True)).status_code == 201
    check_target(Target.objects.get())
    assert server.logins
    assert not server.passwords


def test_discovery_sends_it_only_for_a_user_who_may_use_the_host(
    server: Server, owner: User, administrator: User
) -> None:
    text = {"text": f"postgresql://app@{server.address}/shop"}
    assert send(owner, "post", "/discovery", text).status_code == 200
    assert server.logins
    assert not server.passwords
    send(administrator, "post", "/discovery", text)
    assert server.passwords == {PASSWORD}


def test_an_administrators_service_keeps_using_it(server: Server, owner: User, administrator: User) -> None:
    send(administrator, "post", "/services", server.document(force=True))
    service = Target.objects.get()
    described = server.document(force=True, description="Orders")
    assert send(owner, "put", f"/services/{service.pk}", described).status_code == 200
    server.passwords.clear()
    check_target(Target.objects.get())
    assert server.passwords == {PASSWORD}


def test_an_owner_cannot_turn_it_on(server: Server, owner: User) -> None:
    answer = send(owner, "post", "/services", server.document(connection={"host_login": True}))
    assert "needs the right to use chaosboard's host" in answer.content.decode()
    assert not server.logins


def test_an_administrators_edit_does_not_turn_it_on(server: Server, owner: User, administrator: User) -> None:
    send(owner, "post", "/services", server.document(force=True))
    send(administrator, "put", f"/services/{Target.objects.get().pk}", server.document(force=True))
    check_target(Target.objects.get())
    assert not server.passwords


@pytest.mark.parametrize("connection", [{}, {"password": "env:PGPASSWORD"}])
@pytest.mark.parametrize("changed", ["nodes", "entry"])
def test_an_owner_cannot_point_a_login_of_the_host_at_another_address(
    changed: str, connection: dict[str, str], server: Server, owner: User, administrator: User
) -> None:
    nodes = [{"name": "one", "address": "127.0.0.1:1"}]
    send(administrator, "post", "/services", server.document(nodes=nodes, connection=connection, force=True))
    moved = server.document(**({"nodes": nodes, "entry": server.address} if changed == "entry" else {}))
    path = f"/services/{Target.objects.get().pk}"
    assert "needs the right to use chaosboard's host" in send(owner, "put", path, moved).content.decode()
    own_login = {"connection": {"password": "own"}, "force": True}
    assert send(owner, "put", path, moved | own_login).status_code == 200
    check_target(Target.objects.get())
    assert server.passwords == {"own"}


@pytest.mark.parametrize("connection", [{"host_login": True}, {"url_hosts": ["127.0.0.1:1"]}])
def test_an_owners_experiment_cannot_send_it_elsewhere(
    connection: dict[str, Any], server: Server, owner: User, administrator: User
) -> None:
    send(administrator, "post", "/services", server.document(force=True))
    experiment = {
        "name": "Watch",
        "target": "db",
        "baseline": "1s",
        "connection": connection,
        "steady_state": STEADY,
    }
    with pytest.raises(BadInput, match="needs the right to use chaosboard's host"):
        save_experiment(experiment, by=owner)


def test_mysql_gets_the_hosts_password_only_if_it_is_turned_on(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MYSQL_PWD", PASSWORD)
    assert mariadb_options(Connection(), "db", 3306)["password"] == ""
    assert mariadb_options(Connection(host_login=True), "db", 3306)["password"] == PASSWORD


@pytest.mark.slow
def test_the_terminal_uses_it(server: Server, tmp_path: Path) -> None:
    command = [sys.executable, "-m", "engine", "discover", f"postgresql://app@{server.address}/shop"]
    subprocess.run(command, cwd=ROOT, capture_output=True, check=False)
    assert server.passwords == {PASSWORD}


@pytest.mark.systems
def test_a_run_does_not_send_it_and_records_that_for_other_processes(server: Server, tmp_path: Path) -> None:
    experiment = Experiment.from_dict(
        {"name": "Watch", "target": "db", "baseline": "1s", "steady_state": STEADY}
    )
    with contextlib.suppress(EngineError):
        runner.run(
            experiment,
            EngineTarget.from_dict(server.document()),
            directory=tmp_path / "run",
            state=tmp_path / "state",
            emit=lambda event: None,
            stop=lambda: "",
            run_id="1",
        )
    assert json.loads((tmp_path / "run" / "target.json").read_text())["connection"] == {"host_login": False}
    assert server.logins
    assert not server.passwords


def test_the_upgrade_turns_it_on_only_where_no_other_user_chose_an_address(
    owner: User, administrator: User, monkeypatch: pytest.MonkeyPatch
) -> None:
    def save(user: User, name: str, port: int, old_name: str = "", **more: Any) -> None:
        nodes = [{"name": "one", "address": f"127.0.0.1:{port}"}]
        document = {"name": name, "kind": "postgres", "nodes": nodes, "force": True, **more}
        known = Target.objects.filter(name=old_name or name).first()
        path = f"/services/{known.pk}" if known else "/services"
        assert send(user, "put" if known else "post", path, document).status_code < 300

    monkeypatch.delenv("PGPASSWORD")  # so the services are stored without the key, as by earlier releases
    save(administrator, "kept", 1)
    save(owner, "kept", 1, description="Orders")
    save(administrator, "with-password", 2, connection={"password": "own"})
    save(owner, "of-owner", 3)
    save(administrator, "moved", 4)
    save(owner, "moved", 5)
    save(administrator, "renamed", 5, old_name="moved")
    monkeypatch.setenv("PGPASSWORD", PASSWORD)
    migration = import_module("apps.targets.migrations.0024_host_login")
    migration.turn_on_host_logins(apps, SimpleNamespace(connection=connections["default"]))
    assert [row.name for row in Target.objects.all() if row.connection.get("host_login")] == ["kept"]


def test_a_notification_carries_no_login_from_netrc(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    class Webhook(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            logins.append(self.headers.get("Authorization"))
            self.send_response(200)
            self.end_headers()

    logins: list[str | None] = []
    (tmp_path / ".netrc").write_text(f"default login host password {PASSWORD}\n")
    monkeypatch.delenv("NETRC", raising=False)
    with HTTPServer(("127.0.0.1", 0), Webhook) as webhook:
        threading.Thread(target=webhook.handle_request, daemon=True).start()
        service = Apprise.instantiate(f"json://127.0.0.1:{webhook.server_port}/")
        with track_delivery(service, "webhook", Mock()):
            assert service.send("Orders is down")
    assert logins == [None]
