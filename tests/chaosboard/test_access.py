"""Every page, API call, websocket and task against every kind of caller, in one table."""

import re
from collections.abc import Iterator
from typing import Any

import pytest
from asgiref.sync import async_to_sync
from django.contrib.auth import get_user_model
from django.http import HttpResponse
from django.test import Client
from django.urls import URLPattern, get_resolver
from django.urls.resolvers import RegexPattern

from apps.accounts.models import Token
from apps.live import consumer
from apps.runs.models import Run
from chaosboard.api import api
from chaosboard.asgi import application
from chaosboard.celery import app
from tests.support.dashboard.websocket import DEADLINE, Browser
from tests.support.rows import factories
from tests.support.servers.addresses import state

__all__ = ["state"]
pytestmark = pytest.mark.usefixtures("state")

API = "/api/v1/"
OPEN = {
    "/docs/",
    "/docs/x/",
    "/docs/_images/x",
    "/login/",
    "/login/passkey/",
    "/login/second-factor/",
    "/login/sso/",
    "/login/sso/callback/",
    "/password/x/x/",
    "/exports/x",
    "/favicon.ico",
    "/healthz",
    "/readyz",
    "/heartbeat/x",
    "/shared/x/",
    "/shared/x/x",
    "/shared/assessment/x/",
    "/shared/assessment/x/x",
    "/shared/overview/x/",
    "/shared/overview/x/x",
    "/shared/recovery/x/",
    "/shared/recovery/x/x",
    "/status/x/",
    "/status/x/wall/",
    f"{API}openapi.json",
}
BY_REGEX = {"heartbeat": "/heartbeat/x"}
OPERATES = {  # changes that operators make
    "/schedules/700000/run/", f"{API}schedules/700000/run",
    "/experiments/700000/start/", "/runs/700000/abort/", "/runs/700000/note/", "/runs/700000/extend/", "/halt/", "/halt/resume/",
    "/faults/x/heal/", "/faults/x/acknowledge/", "/services/incidents/700000/answer/", "/runs/approvals/700000/",
    "/runs/approvals/700000/refuse/", "/experiments/700000/search/stop/", "/services/700000/assess/",
    "/services/700000/assess/watch/", "/assessments/700000/continue/",
    "/assessments/700000/stop/", "/assessments/700000/resume/", "/assessments/700000/restart/", "/findings/700000/again/",
    "/applications/700000/propose/", "/applications/700000/run/",
    *(API + call for call in (
        "experiments/700000/start", "runs/700000/abort", "halt", "resume", "alerts", "hurt/x/heal", "hurt/x/acknowledge",
        "incidents/700000/acknowledge", "incidents/700000/note",
        "approvals/700000/approve", "approvals/700000/refuse", "services/700000/assess", "assessments/700000/stop",
        "assessments/700000/resume", "assessments/700000/restart", "findings/700000/again", "findings/700000/verify",
        "assessments/700000/continue", "applications/700000/propose", "applications/700000/run",
    )),
}  # fmt: skip
READS_BY_POST = {
    f"{API}assessments/700000/report/x",
    "/assessments/700000/report/x",
    f"{API}experiments/plan",
    f"{API}retention/preview",
    "/experiments/preview/",
    "/runs/selected/",
}
ROLES = ("viewer", "operator", "editor", "administrator")  # each may do what those before it may
USERS = {**{role: role for role in ROLES}, "user without a role": "viewer"}
TOKENS = {  # what they may do, at most what their user may
    "reading token": "viewer",
    "running token": "operator",
    "token": "editor",
    "viewer's token": "viewer",
}
STRANGERS = (
    "stranger",
    "ended session",
    "user switched off",
    "wrong token",
    "expired token",
    "token of user switched off",
)
TASKS = {  # each names rows, faults or uploads; only agents take what names a program
    "board.telemetry", "board.tick", "histories.judge", "notifications.send", "runs.execute", "runs.far",
    "runs.logs", "runs.heal_remote",
    "dashboard.set_up", "dashboard.sweep", "dashboard.snapshot",
    "runs.annotate", "runs.judge_again", "runs.look_after", "runs.look_again", "runs.remove_files", "runs.sweep",
    "schedules.read_calendars", "weekly.tick", "sites.answer", "targets.footprints",
    "reports.latencies", "uploads.read", "uploads.remove",
    "uploads.size", "faults.acknowledge", "faults.active", "faults.heal", "faults.recent",
}  # fmt: skip
Call = tuple[str, str]  # method and path


def pages(patterns: list[Any], before: str = "/") -> Iterator[Call]:
    for pattern in patterns:
        path = (
            BY_REGEX[pattern.name]
            if isinstance(pattern.pattern, RegexPattern)
            else before + str(pattern.pattern)
        )
        if not isinstance(pattern, URLPattern):
            yield from pages(pattern.url_patterns, path)
        elif not path.startswith(API):
            path = re.sub("<int:[a-z]+>", "700000", path)
            yield from ((method, re.sub("<[a-z:0-9]+>", "x", path)) for method in ("GET", "POST"))


def api_calls() -> Iterator[Call]:
    for path, methods in api.get_openapi_schema()["paths"].items():
        named = re.sub("{[a-z]+}", lambda match: "700000" if match[0] == "{pk}" else "x", path)
        yield from ((method.upper(), named) for method in methods)
    yield "GET", f"{API}openapi.json"


def callers() -> dict[str, Client]:
    users = {role: factories.user(role, role) for role in ROLES}
    anna, off = users["editor"], factories.user("off")
    tokens = {
        "wrong token": "cb_wrong",
        "expired token": Token.make(anna, "expired", days=-1)[1],
        "token of user switched off": Token.make(off, "off")[1],
        "reading token": Token.make(anna, "reading", Token.Scope.READ)[1],
        "running token": Token.make(anna, "running", Token.Scope.RUN)[1],
        "token": Token.make(anna, "all")[1],
        "viewer's token": Token.make(users["viewer"], "all")[1],
    }
    options = {"raise_request_exception": False}
    clients = {
        name: Client(headers={"Authorization": f"Bearer {t}"}, **options) for name, t in tokens.items()
    }
    sessions = {
        **users,
        "user without a role": get_user_model().objects.create_user("new"),
        "ended session": anna,
        "user switched off": off,
    }
    for name, user in sessions.items():
        clients[name] = Client(**options)
        clients[name].force_login(user, backend="django.contrib.auth.backends.ModelBackend")
    clients["ended session"].session.flush()
    off.is_active = False
    off.save()
    return {**clients, "stranger": Client(**options)}


def let_in(response: HttpResponse) -> bool:
    """Whether the caller got past the door, to a page, a refusal of the input, or nothing with this number."""
    to_login = response.status_code == 302 and response["Location"].startswith("/login/?next=")
    return response.status_code not in (401, 403) and not to_login


def needed(method: str, path: str) -> str:
    """The least role for a call, in the words of docs/teams.md."""
    if path.startswith(("/audit/", "/people/", "/services/collisions/", "/services/environments/700000/")):
        return "administrator"
    if path in READS_BY_POST or path.startswith(("/account/", "/weekly/")):
        return "viewer"
    if path.endswith(
        ("/add/", "/edit/", "/delete/", "/import/", "/services/discovery/", "/experiments/start/")
    ):
        return "editor"
    if method == "GET":
        return "viewer"
    return "operator" if path in OPERATES else "editor"


def may(caller: str, method: str, path: str) -> bool:
    if path in OPEN:
        return True
    if path == "/metrics":
        return caller in {*USERS, *TOKENS}
    role = (TOKENS if path.startswith(API) else USERS).get(caller) or USERS.get(caller)
    return role is not None and ROLES.index(role) >= ROLES.index(needed(method, path))


@pytest.fixture
def bare_refusals(monkeypatch: pytest.MonkeyPatch) -> None:
    """Thousands of refusals would each be a whole page. test_teams.py reads these pages."""
    for module in ("chaosboard.serving.middleware", "chaosboard.views"):
        monkeypatch.setattr(f"{module}.render", lambda *_, status: HttpResponse(status=status))


@pytest.mark.slow
@pytest.mark.django_db
@pytest.mark.usefixtures("bare_refusals")
def test_who_may_call_what(monkeypatch) -> None:
    monkeypatch.setattr(
        "axes.middleware.AxesMiddleware.__call__", lambda self, request: self.get_response(request)
    )
    clients = callers()
    assert set(clients) == {*USERS, *TOKENS, *STRANGERS}
    calls = [*pages(get_resolver().url_patterns), *api_calls()]
    wrong, broken = [], []
    for method, path in calls:
        if path == "/logout/":
            continue  # would end the sessions of the other rows
        for name, client in clients.items():
            answer = client.generic(method, path, "", content_type="application/json")
            if let_in(answer) != may(name, method, path):
                wrong.append(f"{name}: {method} {path} -> {answer.status_code}")
            if answer.status_code >= 500 and path != "/readyz":  # no worker is ready in this test
                broken.append(f"{name}: {method} {path} -> {answer.status_code}")
    assert not wrong, "\n".join(wrong)
    assert not broken, "\n".join(broken)
    assert len(calls) > 150


@pytest.mark.slow
@pytest.mark.django_db
@pytest.mark.usefixtures("bare_refusals")
def test_a_session_changes_nothing_for_another_site() -> None:
    """Every call that is no GET needs the CSRF token of a page."""
    client = Client(enforce_csrf_checks=True)
    client.force_login(
        get_user_model().objects.create_superuser("root"), backend="django.contrib.auth.backends.ModelBackend"
    )
    calls = [call for call in (*pages(get_resolver().url_patterns), *api_calls()) if call[0] != "GET"]
    passed = [f"{method} {path}" for method, path in calls if client.generic(method, path).status_code != 403]
    assert passed == ["POST /heartbeat/x"]  # its URL is the secret, and it uses no session


@pytest.mark.django_db
def test_a_form_without_its_token_gets_a_page_with_the_remedy() -> None:
    assert "Reload and try again" in Client(enforce_csrf_checks=True).post("/login/").text


@pytest.mark.slow
@pytest.mark.django_db(transaction=True)
@pytest.mark.parametrize(
    ("caller", "origin", "admitted"),
    [
        ("viewer", "http://localhost", True), ("administrator", "http://localhost", True),
        ("editor", "http://evil.example", False), ("stranger", "http://localhost", False),
        ("ended session", "http://localhost", False), ("user switched off", "http://localhost", False),
        ("token", "http://localhost", False),
    ],
)  # fmt: skip
def test_who_may_follow_a_run(caller: str, origin: str, admitted: bool) -> None:
    assert follows(factories.run(), callers()[caller], origin) is admitted


@pytest.mark.django_db(transaction=True)
def test_who_lacks_a_required_second_factor_follows_no_run(settings: Any) -> None:
    settings.CHAOSBOARD_TWO_FACTOR = "administrators"
    run, clients = factories.run(), callers()
    followed = [follows(run, clients[role], "http://localhost") for role in ("editor", "administrator")]
    assert followed == [True, False]


@pytest.mark.django_db(transaction=True)
def test_a_live_page_closes_when_its_reader_leaves(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(consumer, "ASK_AGAIN", 0.1)
    run, reader = factories.run(), factories.user("eva", "viewer")
    client = Client()
    client.force_login(reader, backend="django.contrib.auth.backends.ModelBackend")

    async def follow() -> int:
        browser = Browser(application, f"/ws/runs/{run.pk}/", headers_of(client))
        assert await browser.connect()
        await reader.members.all().adelete()
        while (message := await browser.receive_output(DEADLINE))["type"] != "websocket.close":
            pass
        return int(message["code"])

    assert async_to_sync(follow)() == consumer.NOT_ALLOWED


def headers_of(client: Client) -> dict[str, str]:
    cookie = "; ".join(f"{name}={morsel.value}" for name, morsel in client.cookies.items())
    authorization = client.defaults.get("HTTP_AUTHORIZATION", "")
    return {
        "Host": "localhost",
        "Origin": "http://localhost",
        "Cookie": cookie,
        "Authorization": authorization,
    }


def follows(run: Run, client: Client, origin: str) -> bool:
    run.events.get_or_create(n=1, at=0.0, kind="note", data={"text": "it began"})
    headers = {**headers_of(client), "Origin": origin}

    async def follow() -> bool:
        browser = Browser(application, f"/ws/runs/{run.pk}/", headers)
        if not await browser.connect():
            return False
        first = await browser.receive_output(DEADLINE)
        await browser.disconnect()
        return first["type"] == "websocket.send"

    return async_to_sync(follow)()


def test_tasks_take_json_and_only_agents_act_for_other_hosts() -> None:
    app.loader.import_default_modules()
    assert {name for name in app.tasks if not name.startswith("celery.")} == TASKS
    assert list(app.conf.accept_content) == ["json"]
    answers: list[Any] = []
    with pytest.MonkeyPatch.context() as patched:
        patched.setattr("apps.live.answers.send", lambda to, answer: answers.append(answer))
        node = {
            "name": "a",
            "address": "127.0.0.1:1",
            "driver": {"process": {"command": ["touch", "/tmp/x"]}},
        }
        app.tasks["runs.far"]({"do": "ready", "node": node}, "to")
    assert "error" in answers[0]
