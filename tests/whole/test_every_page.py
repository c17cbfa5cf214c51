"""Every page that the board's addresses offer, measured by axe-core on a whole board that has run an experiment."""

import os
import re
import subprocess
import sys

import pytest
from django.urls import get_resolver
from playwright.sync_api import Page, ViewportSize

from engine import ROOT
from tests.chaosboard.test_urls import names
from tests.support import HISTORIES
from tests.support.dashboard.board import Board
from tests.support.dashboard.pages import addresses
from tests.support.harness.deadline import until
from tests.whole.conftest import Server, log_in
from tests.whole.test_histories import axe, looked_at, serious, upload

__all__ = ["axe", "looked_at"]

DESKTOP: ViewportSize = {"width": 1440, "height": 900}
TELEPHONE: ViewportSize = {"width": 390, "height": 844}
STORE_CALLS = """
from tests.support.rows import factories, stored_calls
print(stored_calls.stored(factories.target("traced")).pk)
"""
NO_PAGES = {
    # answered by another page
    "share_overview", "revoke_overview", "start_demo", "undo", "experiments:delete", "schedules:delete",
    "logout", "revoke_token", "histories:again", "histories:describe", "runs:act", "runs:judge_again", "runs:refuse_approval",
    "runs:abort", "runs:note", "runs:extend", "runs:start", "runs:heal", "runs:acknowledge", "runs:resume", "runs:share",
    "runs:report_note", "runs:take_back", "runs:attach", "runs:detach", "monitors:change", "targets:add_discovered",
    "runs:start_template", "experiments:save_template", "experiments:delete_template", "monitors:answer", "runs:selected",
    "change_role", "rename_team", "delete_team", "remove_role",
    "password_link", "deactivate", "reset_second_factor", "mfa_generate_recovery_codes",
    "single_sign_on", "openid_connect_callback",
    "account_login",  # the address of "login" once more
    # only with a second factor
    "mfa_authenticate", "mfa_reauthenticate", "mfa_deactivate_totp", "mfa_view_recovery_codes", "mfa_login_webauthn",
    "mfa_remove_webauthn", "mfa_reauthenticate_webauthn",
    "schedules:add_freeze", "schedules:delete_freeze", "schedules:add_calendar", "schedules:delete_calendar",
    "notifications:test", "notifications:delete",
    "status:replace_link", "status:delete", "searches:begin", "searches:stop",
    "assessments:stop", "assessments:resume", "assessments:restart", "assessments:again", "assessments:accept",
    "assessments:reopen", "assessments:continue",
    "assessments:assign",
    "assessments:finding",  # needs a finding: test_finding_page.py measures it
    "setup",  # needs a recording: test_from_an_address.py opens it
    # parts of pages
    "searches:progress", "monitors:latency", "changes", "targets:check", "experiments:draw", "experiments:preview",
    "schedules:preview", "runs:violation", "runs:logs", "targets:links", "experiments:ways", "assessments:progress",
    "targets:calls", "targets:collisions", "assessments:watch", "experiments:start_summary", "runs:key_figures",
    # files, streams and words for machines
    "runs:export", "runs:export_many", "runs:report_json", "runs:attachment", "runs:stream", "shared:file",
    "overview_file", "shared_overview_file", "docs_picture", "audit:export", "assessments:export",
    "experiments:document", "experiments:chaos_toolkit", "histories:file", "histories:result", "healthz", "readyz", "favicon",
    "moved", "metrics", "runs:dashboard",
}  # fmt: skip


@pytest.fixture
def tested(board: Board, server: Server) -> dict[str, str]:
    """The address of every page, by its name: of services, an incident, two judged runs and so on."""
    incident_link = re.compile(r'href="/services/incidents/(\d+)/"')
    node = {"name": "one", "address": server.address, "driver": {"process": {"pid": server.pid}}}
    service = board.api("POST", "services", {"name": "web", "kind": "http", "nodes": [node]})["id"]
    experiment = board.api(
        "POST",
        "experiments",
        {
            "name": "it pauses",
            "target": "web",
            "baseline": "1s",
            "steady_state": [{"probe": "http", "every": "100ms", "tolerance": {"availability": ">= 0%"}}],
            "faults": [{"at": "0s", "for": "1s", "pause": {"nodes": "one"}}],
            "recovery": {"timeout": "10s", "stable": "500ms"},
        },
    )["id"]
    schedule = board.api(
        "POST", "schedules", {"experiment": "it pauses", "cron": "daily at 3", "timezone": "Asia/Tokyo"}
    )["id"]
    down = {"name": "gone", "nodes": [{"address": "127.0.0.1:1"}], "kind": "tcp", "force": True}
    board.api("POST", "services", down)
    runs = [board.api("POST", f"experiments/{experiment}/start")["id"] for _ in range(2)]
    unbegun = board.api("POST", f"experiments/{experiment}/start")["id"]  # its service has a run already
    board.api("POST", f"runs/{unbegun}/abort")
    history = upload(board, HISTORIES / "set/lost.violated.jsonl")
    until(lambda: all(board.api("GET", f"runs/{run}")["state"] == "done" for run in runs))
    until(lambda: board.api("GET", f"histories/{history}")["state"] == "judged")
    until(lambda: incident_link.search(board.client.get("/services/incidents/").text))
    incident = incident_link.search(board.client.get("/services/incidents/").text)
    assert incident
    board.post(
        "/notifications/add/",
        {"name": "team", "url": "json://127.0.0.1:1/", "severity": "2", "timezone": "UTC"},
    )
    status_page = {"title": "Shop", "public": "on", f"show-{service}": "on"}
    board.post("/services/status-pages/add/", status_page)
    board.post(f"/runs/{runs[1]}/share/", {"days": "7"})
    shared = re.search(
        r'value="http://[^/]+(/shared/[^"]+)"', board.client.get(f"/runs/{runs[1]}/report/").text
    )
    assert shared
    board.post("/people/teams/", {"name": "payments"})
    board.post("/people/1/roles/", {"team": "payments", "role": "viewer"})
    board.post("/services/environments/1/", {"confirmation": "approval", "max_down": "100%"})
    board.post(f"/experiments/{experiment}/start/", {})
    assessment = board.post(f"/services/{service}/assess/", {}).url.path  # which waits for an approval
    board.post(f"{assessment}stop/", {})
    board.post("/services/environments/1/", {"confirmation": "", "max_down": "100%"})  # as it was
    visit = {"name": "visit", "steps": [{"get": "/"}]}
    journey = board.api("POST", f"services/{service}/journeys", visit)["id"]
    environ = {key: value for key, value in os.environ.items() if not key.startswith("DJANGO_")}
    environ["CHAOSBOARD_STATE"] = str(board.state)
    command = [sys.executable, "manage.py", "shell", "--verbosity=0", "--command", STORE_CALLS]
    traced = int(subprocess.check_output(command, cwd=ROOT, env=environ))
    return {
        **addresses(
            service,
            experiment,
            schedule,
            runs,
            history,
            shared[1],
            int(incident[1]),
            1,
            1,
            "/status/shop/",
            journey,
        ),
        "assessments:detail": assessment,
        "experiments:start": "/experiments/start/",
        "calls": f"/assessments/{traced}/#calls",
        "unbegun": f"/runs/{unbegun}/report/",
        "change_password": "/account/password/",
        "choose_password": "/password/x/x/",
        "account_reauthenticate": "/account/confirm/",
        "shared_overview": board.api("POST", "overview/shares", {"days": 1})["url"].removeprefix(board.url),
        "teams": "/people/teams/",
        "roles": "/people/1/roles/",
        "mfa_index": "/account/two-factor/",
        "mfa_activate_totp": "/account/two-factor/app/add/",
        "mfa_add_webauthn": "/account/two-factor/passkeys/add/",
        "targets:environment": "/services/environments/1/",
        "runs:approval": "/runs/approvals/1/",
    }


def test_no_page_keeps_anybody_out(board: Board, tested: dict[str, str], looked_at: Page) -> None:
    offered = {name for name, _ in names(get_resolver().url_patterns) if not name.startswith("api:")}
    assert offered - NO_PAGES == {*tested, "login"} - {"nowhere", "unbegun", "calls"}
    page, violations = looked_at, {}
    page.goto(f"{board.url}/login/")
    violations["/login/"] = serious(page)
    log_in(page, board)
    for name, address in tested.items():
        assert page.goto(f"{board.url}{address}").status != 404 or name in ("nowhere", "choose_password"), (
            address
        )
        page.wait_for_load_state("load")
        violations[address] = serious(page)
        photograph(page, f"{name} wide")
        page.set_viewport_size(TELEPHONE)
        try:
            until(lambda: page.evaluate("document.documentElement.scrollWidth <= innerWidth"), 20)
        except AssertionError:  # charts follow a moment later, what is too wide never does
            violations[address].append("wider than a telephone")
        photograph(page, f"{name} narrow")
        page.set_viewport_size(DESKTOP)
    assert {address: problems for address, problems in violations.items() if problems} == {}


def photograph(page: Page, name: str) -> None:
    """Dark and light, into the folder that SCREENSHOTS names: for people to look at after a change."""
    if folder := os.environ.get("SCREENSHOTS"):
        for scheme in ("dark", "light"):
            page.emulate_media(color_scheme=scheme)
            page.screenshot(path=f"{folder}/{name} {scheme}.png", full_page=True, animations="disabled")
