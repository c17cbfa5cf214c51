"""Every answer that a team gets about its own rows is searched for the names, logs and responses of another team.

Routes, API operations, MCP tools, formats and parts of pages are taken from their registries, so that a new one is
searched by existing.
"""

import json
import re
import subprocess
from collections.abc import Iterator
from contextlib import nullcontext
from datetime import timedelta
from itertools import product
from typing import Any

import httpx
import pytest
from asgiref.sync import async_to_sync
from django.core import mail
from django.db import transaction
from django.test import Client
from django.urls import get_resolver
from django.utils import timezone

from apps.accounts import teams
from apps.accounts.models import Team, Token
from apps.accounts.roles import Role
from apps.dashboard.parts import PARTS
from apps.experiments import offers
from apps.notifications.models import Notice, Route, Severity
from apps.reports import services as reports
from apps.reports.files.exports import FORMATS
from apps.runs.models import Judgement, Run
from apps.runs.routing import websocket_urlpatterns
from apps.searches.models import Search
from apps.targets.models import Target
from apps.weekly import services as weekly
from apps.weekly.models import Subscription
from chaosboard.asgi import application
from engine.judge.headline import reasons
from engine.judge.result import Result
from engine.run import runner
from tests.chaosboard.test_access import OPEN, api_calls, headers_of, pages
from tests.chaosboard.test_teams import BACKEND, PK, fill
from tests.support.dashboard import two_teams
from tests.support.dashboard.two_teams import HOST, NAME, SHOP
from tests.support.dashboard.websocket import Browser
from tests.support.rows import factories, planted
from tests.support.servers.addresses import state
from tests.whole.test_mcp import apart

__all__ = ["state"]
pytestmark = [pytest.mark.systems, pytest.mark.django_db(transaction=True), pytest.mark.usefixtures("state")]

OWN = PK + 1  # the number of blue's row of each kind
SECRET = re.compile(f"{NAME}|{re.escape(HOST)}", re.IGNORECASE)
Answers = Iterator[tuple[str, str]]  # what was asked, and the whole answer


def leak_in(text: str) -> str:
    """The first secret, with the text around it."""
    found = SECRET.search(text)
    return text[max(found.start() - 60, 0) : found.end() + 60] if found else ""


def text_of(client: Client, method: str, path: str) -> str:
    """Headers and body of the answer to a call, which changes nothing; also the page that it leads to."""
    with nullcontext() if method == "GET" else transaction.atomic():  # a stream closes its connection
        answer: Any = client.generic(method, path, "", content_type="application/json")
        assert answer.status_code < 500 or path == "/readyz", f"{method} {path}"
        if answer.streaming and answer.is_async:
            body = async_to_sync(_first_events)(answer.streaming_content)
        else:
            body = answer.getvalue()
        if method == "POST" and answer.status_code == 302:
            body += client.get(answer["Location"]).getvalue()  # with the message of the call
        if method != "GET":
            transaction.set_rollback(True)
    if body.startswith(b"%PDF"):
        body = subprocess.run(
            ["pdftotext", "-raw", "-", "-"], input=body, capture_output=True, check=True
        ).stdout
    return f"{answer.headers} {body.decode(errors='replace')}"


async def _first_events(stream: Any) -> bytes:
    async for chunk in stream:
        if b"data:" in chunk:
            await stream.aclose()
            return bytes(chunk)
    raise AssertionError("The stream ended without events.")


def of_routes(client: Client, runs: list[Run], shared: str) -> Answers:
    """Each route with the row of each kind, and those of runs, experiments and services with the real ones too."""
    real = {"runs": runs, "experiments": [runs[0].version.experiment], "services": [runs[0].target]}
    numbers = ",".join(str(run.pk) for run in runs)
    calls = [
        ("GET", f"/runs/compare/?runs={numbers}"),
        ("GET", f"/changes/?{'&'.join(f'{name}=' for name in PARTS)}"),
        ("GET", "/search/?q=orders"),
        ("GET", "/weekly/preview/?as=text"),
    ]
    for method, path in (*pages(get_resolver().url_patterns), *api_calls()):
        if path == "/logout/" or (path in OPEN and not path.startswith(("/shared/", "/status/"))):
            continue
        section = path.removeprefix("/api/v1").split("/")[1]
        path = path.replace("/shared/x/", shared).replace("/status/x/", f"/status/page{OWN}/")
        rows = real.get(section, ()) if path.split(f"/{PK}")[0].endswith(section) else ()
        for key, form in product([OWN, *(row.pk for row in rows)], [*FORMATS, "markdown"]):
            if "pdf" not in form or key == (runs[0].pk if section == "runs" else OWN):  # each takes a second
                named = path.replace(str(PK), str(key), 1).replace(str(PK), "1")
                calls.append((method, re.sub("/x$", f"/{form}", named)))
    for method, path in dict.fromkeys(calls):
        if not path.endswith(f"/{OWN}/stream/"):  # has no events, and would wait for some
            yield f"{method} {path}", text_of(client, method, path)


def of_sockets(client: Client, run: Run) -> Answers:
    async def follow(address: str) -> str:
        browser = Browser(application, address, headers_of(client))
        assert await browser.connect()
        said = await browser.receive()
        await browser.disconnect()
        return said

    for pattern in websocket_urlpatterns:
        address = re.sub("<[a-z:]+>", str(run.pk), f"/{pattern.pattern}")
        yield address, async_to_sync(follow)(address)


def of_tools(user: Any, run: Run) -> Answers:
    """The last ones start a run and halt it."""
    version = run.version
    given = {"run": run.pk, "experiment": version.experiment_id, "page": "faults", "reason": "test"}
    given |= {"service": run.target_id, "application": run.target_id, "assessment": OWN, "finding": OWN}
    given["document"] = json.dumps(factories.document(name="by an assistant", faults=[]))
    headers = {"Authorization": f"Bearer {Token.make(user, 'assistant')[1]}", "Accept": "application/json"}

    async def ask(method: str, **params: object) -> Any:
        transport = httpx.ASGITransport(application)
        async with httpx.AsyncClient(
            transport=transport, base_url="http://localhost", headers=headers
        ) as client:
            call = {"jsonrpc": "2.0", "id": 1, "method": method, "params": params}
            return (await client.post("/mcp", json=call)).raise_for_status().json()["result"]

    for tool in apart(ask("tools/list"))["tools"]:
        arguments = {name: given[name] for name in tool["inputSchema"].get("required", ())}
        yield tool["name"], json.dumps(apart(ask("tools/call", name=tool["name"], arguments=arguments)))


def of_messages(user: Any, team: Team) -> Answers:
    for notice in Notice.objects.filter(route__team=team):
        yield f"notification {notice.title}", f"{notice.title} {notice.text}"
    now = timezone.now() + timedelta(hours=1)
    Subscription.objects.create(
        user=user, wanted=True, address="a@example.org", day=now.weekday(), hour=now.hour
    )
    assert weekly.tick(now) == 1
    yield "weekly summary", f"{mail.outbox[0].body} {mail.outbox[0].alternatives}"


def real_runs(blue: Team, red: Team, monkeypatch: pytest.MonkeyPatch) -> list[Run]:
    """One that red's shop failed, and one that it refused, stored as by a version without `involved`."""
    with two_teams.shop() as address:
        experiment = two_teams.experiment(address, blue, red)
        failed = two_teams.performed(experiment)
    reason = reasons(Result.from_dict(failed.result))[0]
    assert (failed.verdict, reason[: len(NAME)]) == ("violated", NAME), reason
    failed.result["headline"] = reason  # as where no user was affected
    Run.objects.filter(pk=failed.pk).update(headline=reason)
    Run.objects.filter(pk=failed.pk).update(result=failed.result | planted.in_result(SHOP, f"{NAME}_output"))
    planted.record(failed, SHOP, planted.line(f"{NAME}_output"))
    monkeypatch.setattr(runner, "REACH_TIMEOUT", 0)
    experiment.target.depends_on.add(PK)
    refused = two_teams.performed(experiment)
    assert HOST in refused.result["ending_reason"]
    Run.objects.filter(pk=refused.pk).update(involved=None)
    Judgement.objects.create(
        run=failed, by="ada", verdict="unknown", headline=refused.headline, result=refused.result
    )
    Search.objects.create(
        experiment=experiment, seed="1", max_runs=1, state="stopped", reason=f"Run 1: {refused.headline}"
    )
    offers.save_template(experiment, "root")
    return [failed, refused]


def test_no_answer_has_a_name_of_another_team(monkeypatch: pytest.MonkeyPatch, settings: Any) -> None:
    settings.EMAIL_BACKEND = "django.core.mail.backends.locmem.EmailBackend"
    blue, red = Team.objects.create(name="blue"), Team.objects.create(name=f"{NAME} team")
    fill(red)
    fill(blue, OWN, "azure")
    Route.objects.update(severity=Severity.INFO)
    runs = real_runs(blue, red, monkeypatch)
    shared = reports.share(runs[0], 1, "root").get_absolute_url()
    user, client, administrator = factories.user("eva", None), Client(), Client()
    teams.set_role(user, Role.OWNER, blue)  # who reaches all that operators and viewers do
    client.force_login(user, BACKEND)
    administrator.force_login(factories.user("root", None, is_superuser=True), BACKEND)

    answers = dict(of_routes(client, runs, shared))
    answers["a shared link, opened by an administrator"] = text_of(administrator, "GET", f"{shared}json")
    answers |= [*of_sockets(client, runs[0]), *of_messages(user, blue), *of_tools(user, runs[0])]

    leaks = [f"{asked}: {found}" for asked, text in answers.items() if (found := leak_in(text))]
    assert not leaks, "\n".join(leaks)
    neutral, first = f"hidden-service-{Target.objects.get(name=SHOP).pk}", runs[0].pk
    telling = {asked for asked, text in answers.items() if neutral in text}
    assert telling >= {
        *(f"GET /runs/{first}/{page}" for page in ("", "report/", "stream/", "logs/", "judgements/")),
        *(f"GET /api/v1/runs/{first}/report/{form}" for form in FORMATS),
        *(f"GET {path}" for path in ("/runs/", "/runs/export/", "/search/?q=orders", shared)),
        f"GET /api/v1/experiments/{runs[0].version.experiment_id}/plan",
        f"/ws/runs/{first}/",
        "notification Failed: one node pauses",
        "read_report",
        "get_experiment",
    }
    assert {asked for asked, text in answers.items() if f"hidden-service-{PK}" in text} >= {
        *(f"GET /api/v1/assessments/{OWN}/report/{form}" for form in ("json", "junit", "markdown", "pdf")),
        *(f"GET {path}" for path in (f"/assessments/{OWN}/", "/findings/", f"/api/v1/findings/{OWN}")),
        f"GET /api/v1/services/{runs[0].target_id}/assess",
        "plan_assessment",
        "get_assessment",
        "list_findings",
    }
    report = administrator.get(f"/api/v1/runs/{first}/result").json()
    assert f"{NAME}_output" in (logs := administrator.get(f"/runs/{first}/logs/").text)
    assert leak_in(logs), "the search finds what an administrator may see"
    assert report["recovery"]["service"] == SHOP
    assert f"{NAME} ledger is gone" in report["causes"][-1]["error"] + report["causes"][0]["error"]
    assert client.get(f"/api/v1/runs/{first}/result").json()["verdict"] == report["verdict"] == "violated"
