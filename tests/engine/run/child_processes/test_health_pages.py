"""`init` finds the health page by trying, and takes no other page for one."""

import json
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from engine.assessment.reports.reporting import build_report
from engine.inspection.dependencies import served_url
from engine.inspection.sources.processes import PORTS
from engine.journeys.recording import front_page, survey
from engine.target.connection import Connection
from tests.engine.journeys.application import Answer, Application, Asked, serving
from tests.support.records.assessed import BOTH, Taken, assessed, shop_plan

FORM = Answer(200, b'<html><form><input name="user"><input type="password" name="password"></form>')
START = Answer(200, b'<html><div id="app"></div>')
UP = Answer(200, {"status": "UP", "checks": []})
TWO_PORTS = """
import functools, http.server, threading
for folder in ("main", "management"):
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=folder)
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler)
    print(server.server_port, flush=True)
    thread = threading.Thread(target=server.serve_forever)
    thread.start()
thread.join()
"""


def to(location: str) -> Answer:
    return Answer(302, b"", (("Location", location),))


@pytest.fixture
def app(monkeypatch: pytest.MonkeyPatch) -> Iterator[Application]:
    monkeypatch.setattr(
        served_url, "_local_endpoints", lambda host, port: []
    )  # to read all processes takes long
    with serving() as application:
        yield application


def serve(app: Application, pages: dict[str, Answer], others: Answer) -> None:
    def answer(asked: Asked) -> Answer:
        assert asked.method == "GET"
        return pages.get(asked.path.partition("?")[0], others)

    app.answer = answer  # type: ignore[method-assign]  # these pages answer instead


def checked(app: Application, given: str = "/") -> Connection:
    return front_page.find(app.service(connection={"path": given}), may_look_around=True).service.connection


@pytest.mark.slow
@pytest.mark.parametrize(
    ("given", "pages", "others", "path"),
    [
        ("/", {"/": to("/signin"), "/signin": FORM, "/healthz": Answer(200, b"ok")}, Answer(404), "/healthz"),
        ("/", {"/login": FORM, "/status.php": Answer(200, {"installed": True})}, to("/login"), "/status.php"),
        ("/", {"/api/healthz": Answer(200, {"status": "pass"})}, START, "/api/healthz"),
        ("/", {"/": START, "/up": Answer(200, b'<html><body style="color: green">')}, Answer(404), "/up"),
        ("/", {"/health": to("/health/"), "/health/": UP}, Answer(404), "/health/"),
        ("/", {"/server/health": Answer(403), "/server/ping": Answer(200, b"pong")}, START, "/server/ping"),
        (
            "/shop/orders",
            {"/shop/orders": START, "/shop/q/health/ready": UP},
            Answer(404),
            "/shop/q/health/ready",
        ),
        ("/my/status", {"/my/status": UP, "/health": UP}, Answer(404), "/my/status"),
        ("/", {}, START, "/"),
        ("/", {}, Answer(200, b"ok"), "/"),
        ("/", {"/": to("/enter"), "/enter": FORM, "/health": FORM}, Answer(404), "/"),
        ("/admin", {"/admin": to("/login?next=/admin"), "/login": FORM}, Answer(404), "/login"),
    ],
)
def test_the_page_for_checks(
    app: Application, given: str, pages: dict[str, Answer], others: Answer, path: str
) -> None:
    serve(app, pages, others)
    assert checked(app, given).path == path


@pytest.mark.slow
def test_a_management_port_of_the_same_process_is_asked_if_discovery_may(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    (tmp_path / "management" / "health").mkdir(parents=True)
    (tmp_path / "management" / "health" / "ready").write_text(json.dumps(UP.body))
    (tmp_path / "main").mkdir()
    with subprocess.Popen([sys.executable, "-c", TWO_PORTS], cwd=tmp_path, stdout=subprocess.PIPE) as server:
        try:
            assert server.stdout
            main, management = (int(server.stdout.readline()) for _ in range(2))
            service, found = survey.find(f"127.0.0.1:{main}").service, []
            for allowed in (main, management):
                monkeypatch.setenv(PORTS, str(allowed))
                connection = front_page.find(service, may_look_around=True).service.connection
                found.append((connection.path, connection.port))
        finally:
            server.kill()
    assert found == [("/", None), ("/health/ready", management)]


@pytest.mark.parametrize(("path", "is_judged"), [("/users/sign_in", False), ("/health", True)])
def test_a_login_page_is_no_blind_health_check(path: str, is_judged: bool) -> None:
    plan = shop_plan()
    plan = replace(plan, services=tuple(replace(each, health_page=path) for each in plan.services))
    found = build_report(*assessed({"api -> db#down": Taken(failing=BOTH, blind=True)}, plan))
    assert ("blind-health-check" in [finding.kind for finding in found.findings]) == is_judged
