"""`make dev` in a copy of the checkout: every page has data, is accessible and fits a telephone, and changes are reloaded."""

import json
import shutil

import pytest
from django.urls import NoReverseMatch, get_resolver, reverse

from chaosboard import processes
from engine import ROOT
from engine.inspection.sources.processes import PORTS
from tests.chaosboard.test_urls import names
from tests.support.dashboard.board import Board, clear
from tests.support.harness.deadline import until
from tests.whole.appearance import DESKTOP, TELEPHONE, photograph, serious
from tests.whole.conftest import log_in

pytestmark = [pytest.mark.browser, pytest.mark.systems]
COPIED = ("apps", "chaosboard", "engine", "static", "templates", "tests/dev")
NO_PAGES = {
    # answered by another page
    "share_overview", "revoke_overview", "start_demo", "undo", "experiments:delete", "schedules:delete",
    "logout", "revoke_token", "histories:again", "histories:describe", "runs:act", "runs:judge_again", "runs:refuse_approval",
    "runs:abort", "runs:note", "runs:extend", "runs:start", "runs:heal", "runs:acknowledge", "runs:resume", "runs:share",
    "runs:report_note", "runs:take_back", "runs:attach", "runs:detach", "monitors:change", "targets:add_discovered",
    "runs:start_template", "experiments:save_template", "experiments:delete_template", "monitors:answer", "runs:selected",
    "targets:backend", "change_role", "rename_team", "remove_role",
    "password_link", "mfa_generate_recovery_codes",
    "single_sign_on", "openid_connect_callback",
    "account_login",  # the address of "login" once more
    # only with a second factor
    "mfa_authenticate", "mfa_reauthenticate", "mfa_deactivate_totp", "mfa_view_recovery_codes", "mfa_login_webauthn",
    "mfa_remove_webauthn", "mfa_reauthenticate_webauthn",
    "schedules:run", "schedules:add_freeze", "schedules:delete_freeze", "schedules:add_calendar", "schedules:delete_calendar",
    "notifications:test", "notifications:delete",
    "status:replace_link", "status:delete", "searches:begin", "searches:stop",
    "assessments:stop", "assessments:resume", "assessments:restart", "assessments:again", "assessments:accept",
    "assessments:reopen", "assessments:continue", "assessments:share", "assessments:revoke",
    "assessments:assign", "monitors:replace_heartbeat", "monitors:delete_heartbeat", "monitors:delete_maintenance",
    "experiments:add_to_list",
    "applications:propose", "applications:choose", "applications:run", "applications:remove",
    "applications:download", "applications:export_recovery", "applications:export_signed", "shared_recovery_file",
    "applications:sign", "applications:share_recovery", "applications:share_signed", "applications:revoke",
    "applications:place",
    # parts of pages
    "searches:progress", "monitors:latency", "changes", "targets:check", "experiments:draw", "experiments:preview",
    "schedules:preview", "runs:violation", "runs:logs", "experiments:ways", "assessments:progress",
    "monitors:incident_charts", "targets:access",
    "targets:calls", "targets:collisions", "assessments:watch", "assessments:mark_stateless",
    "experiments:start_summary", "runs:key_figures",
    # files, streams and words for machines
    "runs:export", "runs:export_many", "runs:report_json", "runs:attachment", "runs:stream", "shared:file",
    "overview_file", "shared_overview_file", "docs_picture", "audit:export", "assessments:export", "assessments:shared_file",
    "experiments:document", "experiments:chaos_toolkit", "histories:file", "histories:result", "healthz", "readyz", "favicon",
    "export_step",
    "metrics", "heartbeat", "runs:dashboard",
}  # fmt: skip

NOT_FOUND = {"nowhere": "/nowhere/", "choose_password": "/password/x/x/"}
SETTINGS_OF_MAKE_UP = "DATABASE_URL=sqlite:///{folder}/var/db.sqlite3\nTIME_ZONE=Nowhere\n"


@pytest.fixture(scope="module")
def checkout(tmp_path_factory):
    folder = tmp_path_factory.mktemp("checkout")
    for name in COPIED:
        shutil.copytree(ROOT / name, folder / name)
    for name in (".venv", "docs", "examples", "tests/__init__.py", "tests/engine", "tests/support"):
        (folder / name).symlink_to(ROOT / name)
    (folder / ".env").write_text(SETTINGS_OF_MAKE_UP.format(folder=folder))
    return folder


@pytest.fixture(scope="module")
def dev(checkout):
    state = checkout / ".dev"
    try:
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("DEBUG", "0")  # for the product's own page 404
            patch.delenv(PORTS)
            board = Board(state, root=checkout, module="tests.dev")
        yield board
        assert board.command.end().endswith("Stopped. 0 faults rolled back.\n")
        assert processes.find_processes(state) == []
        assert not (checkout / "var").exists()
    finally:
        clear(state)


@pytest.fixture
def pages(dev):
    """The addresses by name. A page that takes no argument needs no entry in the seed."""
    found = json.loads((dev.state / "pages.json").read_text()) | NOT_FOUND
    offered = {name for name, _ in names(get_resolver().url_patterns) if not name.startswith("api:")}
    assert offered >= NO_PAGES
    for name in offered - NO_PAGES - {*found, "login"}:
        try:
            found[name] = reverse(name)
        except NoReverseMatch:
            pytest.fail(f"The page {name} has no data. Add it to tests/dev/seed.py.")
    return found


def test_every_page_has_data_and_keeps_nobody_out(dev, pages, looked_at):
    until(lambda: all(each["state"] == "judged" for each in dev.api("GET", "histories")["histories"]))
    page, problems = looked_at, {}
    page.goto(f"{dev.url}/login/")
    problems["/login/"] = serious(page)
    log_in(page, dev)
    for name, address in pages.items():
        status = page.goto(f"{dev.url}{address}").status
        assert status == (404 if name == "nowhere" else 200), address
        problems[address] = serious(page)
        if name not in NOT_FOUND and page.locator(".empty").count():
            problems[address].append("empty: add its data to tests/dev/seed.py")
        photograph(page, f"{name} wide")
        page.set_viewport_size(TELEPHONE)
        try:
            until(lambda: page.evaluate("document.documentElement.scrollWidth <= innerWidth"), 20)
        except AssertionError:  # charts follow a moment later, what is too wide never does
            problems[address].append("wider than a telephone")
        photograph(page, f"{name} narrow")
        page.set_viewport_size(DESKTOP)
    assert {address: found for address, found in problems.items() if found} == {}


def test_monitoring_finds_only_the_node_down_that_the_seed_took_down(dev):
    def down():
        services = dev.api("GET", "services")["services"]
        return [node["name"] for service in services for node in service["nodes"] if not node["up"]]

    until(lambda: down() == ["payments-3"])


def edit(file, old, new):
    assert old in file.read_text()
    file.write_text(file.read_text().replace(old, new))


def test_a_changed_template_or_static_file_shows_at_once(dev, checkout):
    for file, address, old in (
        ("templates/runs/list.html", "/runs/", "<h1>"),
        ("static/css/app.css", "/static/css/app.css", "dialog::backdrop"),
    ):
        assert "changed-here" not in dev.client.get(address).text
        edit(checkout / file, old, f"{old} changed-here")
        assert f"{old} changed-here" in dev.client.get(address).text


def test_changed_code_analyzes_the_runs_again_and_a_mistake_ends_nothing(dev, checkout):
    file, analysis = checkout / "engine/judge/__init__.py", "headline=summary"
    edit(file, analysis, f"headline=:{analysis}")
    dev.command.wait_for("Waiting for the next change.")
    assert "SyntaxError" in dev.command.printed()
    edit(file, f"headline=:{analysis}", 'headline="Reloaded: " + summary')
    dev.command.wait_for("Reloaded in")
    assert "Reloaded: 2 votes were stored twice" in dev.client.get("/runs/").text
