"""Which of a run's records a finding quotes, and how each format shows them."""

import json
import subprocess
from dataclasses import replace
from pathlib import Path
from xml.etree import ElementTree as xml

import pytest
from markdown_it import MarkdownIt

from engine.assessment.advice import libraries
from engine.assessment.commands.sarif import Checkout
from engine.assessment.reports import formats
from engine.assessment.reports.reporting import build_report
from engine.assessment.result import CodeLine, Excerpt, Report
from tests.support.records.assessed import BOTH, WEAK, Taken, example_report, shop_plan, tried

HANG, DOWN = "api -> recommendations#hanging", "api -> db#down"


def traceback(line, error="requests.exceptions.ConnectionError: reset"):
    return (
        "Traceback (most recent call last):\n"
        f'  File "/srv/shop/prices.py", line {line}, in price\n'
        '  File "/srv/.venv/lib/python3.11/site-packages/requests/api.py", line 73, in get\n'
        f"{error}"
    )


def in_psycopg(line, error="psycopg.OperationalError: connection refused"):
    return traceback(line, error).replace("requests/api.py", "psycopg/connection.py")


def row(text, **more):
    usual = {"service": "api", "node": "n1", "fault": "f0", "at": 4.0, "last_at": 5.0, "count": 1}
    return {**usual, "total": 9, "new": True, "level": "error", "root": "/srv", "text": text, **more}


def report_of(key, changes=WEAK, **measurements):
    plan = shop_plan()
    run = tried(plan, key, changes, "1")
    return build_report(
        plan, [replace(run, result=replace(run.result, measurements={"logs": [], **measurements}))]
    )


def finding_of(key, **measurements):
    return report_of(key, **measurements).findings[0]


def test_a_hang_is_located_where_threads_wait_on_the_socket_and_gets_the_setting_of_the_library():
    stacks = [row(traceback(7), count=20), row(traceback(41), count=8, peer="127.0.0.1:9")]
    found = finding_of(HANG, stacks=stacks, logs=[row(traceback(3), count=50)])
    assert found.location == "shop/prices.py:41"
    assert found.cause == "8 of 9 threads waited at shop/prices.py:41, in requests.get."
    assert (found.library, found.missing) == ("requests", "")
    assert "timeout=" in found.fix
    assert [excerpt.type for excerpt in found.evidence] == ["stack", "stack"]


@pytest.mark.parametrize("other", [{"new": False}, {"fault": "f1"}, {"service": "worker"}])
def test_no_location_is_taken_from_the_baseline_another_fault_or_another_service(other):
    rows = [row(traceback(41), **other)]
    found = finding_of(HANG, stacks=rows, logs=rows)
    assert (found.location, found.library, found.evidence) == (None, "", ())
    assert found.missing.startswith("api logged no traceback")


def test_a_finding_without_a_location_gives_the_reason_of_the_collector():
    found = finding_of(HANG, stacks=[{"service": "api", "node": "n1", "missing": "Install py-spy."}])
    assert found.missing == "Install py-spy."


def test_the_reason_is_that_of_the_node_whose_thread_waited_on_a_socket():
    idle = {"service": "api", "node": "n0", "missing": "No thread waited."}
    held = [row(traceback(41), new=False, peer="127.0.0.1:9"), idle | {"node": "n1", "missing": "Try again."}]
    assert finding_of(HANG, stacks=[idle, *held]).missing == "Try again."


def test_a_proxy_gets_its_own_setting_and_is_not_asked_for_a_stack():
    stacks = [{"service": "api", "node": "n1", "missing": "No stack.", "programs": ["nginx"]}]
    found = finding_of(HANG, stacks=stacks)
    assert (found.library, found.missing) == ("nginx", "")
    assert found.title == "Timeout too long"
    assert "proxy_read_timeout" in found.fix


def test_an_unknown_native_program_is_not_asked_for_a_stack():
    stacks = [{"service": "api", "node": "n1", "missing": "No stack.", "programs": ["envoy"], "native": True}]
    assert finding_of(HANG, stacks=stacks).missing == ""


def test_a_service_that_stays_broken_is_located_by_the_error_that_outlasts_the_fault():
    logs = [row(in_psycopg(3), count=500), row(in_psycopg(9, "OSError: closed"), count=40, last_at=60.0)]
    assert finding_of(DOWN, logs=logs).cause.startswith(
        "api logged “OSError: closed” or a similar error 40 times at shop/prices.py:9"
    )


def test_an_exit_is_located_by_its_last_traceback_and_not_by_errors_that_the_process_survived():
    exits = [{"service": "api", "node": "n1", "at": 5.1, "back_at": None, "how": "exited with status 1"}]
    survived = row(in_psycopg(3), count=30)
    found = finding_of(DOWN, exits=exits, logs=[survived, row(in_psycopg(9), at=5.2, last_at=5.2)])
    assert (found.location, found.evidence[0].text) == ("shop/prices.py:9", "n1 exited with status 1")
    foreign = in_psycopg(9).replace("/srv/shop", "/usr/lib/python3.11")
    found = finding_of(DOWN, exits=exits, logs=[survived, row(foreign, at=5.2, last_at=5.2)])
    assert (found.location, found.missing) == (None, "")


def test_a_leak_gets_the_fix_for_the_pool_that_is_empty_and_not_for_the_call_that_failed():
    key = "api -> payments#errors"
    pool = "Error: timeout exceeded when trying to connect\n    at /srv/node_modules/pg-pool/index.js:45:11"
    logs = [
        row(pool, last_at=999.0),
        row("TypeError: fetch failed\n    at node:internal/deps/undici/undici:1:1"),
    ]
    found = finding_of(key, changes={key: Taken(failing=BOTH, stuck=BOTH)}, logs=logs)
    assert (found.kind, found.dependency, found.library) == ("leak", "payments", "node-postgres")


def test_a_risk_has_no_location():
    (risk,) = report_of("db", {"db": Taken(9.0, BOTH)}, logs=[row(traceback(3), service="db")]).findings
    assert (risk.location, risk.missing) == (None, "")


def test_each_format_has_the_location_and_json_reads_back():
    found = report_of(HANG, stacks=[row(traceback(41))])
    for written in (formats.text, formats.junit, formats.sarif):
        assert "shop/prices.py:41" in written(found)
    assert "`shop/prices.py:41`" in formats.issue(found.findings[0])
    assert traceback(41) in formats.markdown(found)
    assert Report.from_dict(json.loads(formats.as_json(found))) == found


def test_each_format_shows_the_lines_around_the_location():
    code = [{"line": 40, "text": "def price():"}, {"line": 41, "text": "    get(url)"}]
    found = report_of(HANG, stacks=[row(traceback(41), code=code, awaited=True, count=3)])
    assert found.findings[0].cause.startswith("3 calls waited at shop/prices.py:41")
    for written in (formats.text, formats.junit, formats.markdown):
        assert " 41 |     get(url)" in written(found)
    assert json.loads(formats.as_json(found))["findings"][0]["code"] == code
    assert Report.from_dict(json.loads(formats.as_json(found))) == found


def test_of_calls_in_an_event_loop_the_one_in_a_client_of_the_dependency_is_the_location():
    middleware = traceback(7, "").replace("requests/api.py", "starlette/middleware/base.py")
    stacks = [row(middleware, count=9, awaited=True), row(traceback(41, ""), count=8, awaited=True)]
    assert finding_of(HANG, stacks=stacks).location == "shop/prices.py:41"


def test_the_frames_of_a_task_name_an_async_client():
    text = traceback(41, "").replace("requests/api.py", "sqlalchemy/ext/asyncio/session.py")
    assert libraries.recognize("postgres", [text]).name == "SQLAlchemy"


@pytest.mark.parametrize(
    ("programs", "log", "name"),
    [(["caddy"], "", "Caddy"), (["traefik"], "", "Traefik"), ([], " reverseproxy.statusError", "Caddy")],
)
def test_a_stock_server_in_go_gets_no_advice_for_its_code(programs, log, name):
    stacks = [{"service": "api", "node": "n1", "missing": "Serve pprof.", "programs": programs}]
    error = 'Get "http://rates": dial tcp 127.0.0.1:9: connect: connection refused'
    found = finding_of(HANG, stacks=stacks, logs=[row(error + log, pattern="")])
    assert (found.library, found.missing) == (name, "")


def test_a_terminal_shows_the_ends_of_a_long_traceback_and_its_own_frame():
    outer = '\n  File "/usr/lib/python3.11/threading.py", line 5, in run' * 30
    long = traceback(41).replace("last):", f"last):{outer}").replace("in get", f"in get{outer}")
    shown = [line for line in formats.text(report_of(HANG, logs=[row(long)])).splitlines() if " | " in line]
    assert len(shown) < 10
    assert "ConnectionError" in shown[-1]
    assert any("line 41" in line for line in shown)


def test_log_lines_stay_text_in_each_format():
    odd = "```\n</details><script>a</script>\n````\n[b](c) \x1b[2J\x00"
    finding = replace(example_report().findings[0], cause=odd, evidence=(Excerpt("log", odd, 1.0, odd),))
    found = Report("shop", (finding,))
    for markdown in (formats.issue(finding), formats.markdown(found)):
        page = MarkdownIt().render(markdown)
        assert "<script>" not in page
        assert "<a " not in page
        assert page.count("<pre>") == 1
    assert "\x1b" not in formats.text(found)
    assert "<script>a</script>" in xml.fromstring(formats.junit(found)).findtext(".//failure")
    assert r"\[b\](c)" in json.loads(formats.sarif(found))["runs"][0]["results"][0]["message"]["text"]


@pytest.mark.systems  # it needs git
@pytest.mark.parametrize(
    ("location", "uri", "line"),
    [
        ("app.py:3", "services/api/app.py", 3),
        ("com/shop/Prices.java:41", "src/main/java/com/shop/Prices.java", 41),
        ("/opt/image/services/web/app.py:5", "services/web/app.py", 5),
        ("not here.js:2", "not%20here.js", 2),
        (None, "chaos/shop.yaml", 3),
    ],
)
def test_sarif_names_files_from_the_root_of_the_repository(tmp_path, monkeypatch, location, uri, line):
    files = [
        "services/api/app.py",
        "services/web/app.py",
        "src/main/java/com/shop/Prices.java",
        "chaos/shop.yaml",
    ]
    for file in files:
        (tmp_path / file).parent.mkdir(parents=True)
        (tmp_path / file).write_text("targets:\n  - name: api-db\n  - {name: api, kind: http}\n")
    subprocess.run(["git", "init", "-q", tmp_path], check=True)
    monkeypatch.chdir(tmp_path / "chaos")
    found = Report("shop", (replace(finding_of(HANG), location=location),))
    (run,) = json.loads(formats.sarif(found, Checkout.around(Path("shop.yaml"))))["runs"]
    (result,) = run["results"]
    place = {"artifactLocation": {"uri": uri}, "region": {"startLine": line}}
    assert (result["level"], result["locations"]) == ("error", [{"physicalLocation": place}])
    assert [rule["id"] for rule in run["tool"]["driver"]["rules"]] == [result["ruleId"]] == ["no-timeout"]


@pytest.mark.systems  # it needs git
@pytest.mark.parametrize(
    ("location", "ran", "other", "has_code", "uri"),
    [
        ("main.py:2", "backend/main.py", "api/main.py", True, "backend/main.py"),
        ("/app/main.py:2", "backend/main.py", "main.py", True, "backend/main.py"),
        ("main.py:2", "renamed.py", "tools/main.py", True, "shop.yaml"),
        ("main.py:2", "backend/main.py", "api/tools/main.py", False, "shop.yaml"),
        ("main.py:2", "backend/main.py", "main.py", False, "shop.yaml"),
    ],
)
def test_sarif_never_names_a_file_that_only_has_the_same_name(
    tmp_path, monkeypatch, location, ran, other, has_code, uri
):
    files = {
        ran: "def price():\r\n\treturn get(URL)\r\n",
        other: "import os\nprint(1)\n",
        "shop.yaml": "name: api",
    }
    for name, content in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(content)
    subprocess.run(["git", "init", "-q", tmp_path], check=True)
    monkeypatch.chdir(tmp_path)
    code = (CodeLine(1, "def price():"), CodeLine(2, "    return get(URL)")) if has_code else ()
    finding = replace(finding_of(HANG), location=location, code=code)
    assert Checkout.around(Path("shop.yaml")).place(finding)[0] == uri


@pytest.mark.parametrize(
    ("taken", "start"),
    [
        (Taken(failing=["browse"], timeout=1.0), "When the call raises"),
        (Taken(failing=["browse"], timeout=1.0, waiting=1.0), "Set a short timeout"),
        (Taken(failing=["browse"], timeout=20.0, waiting=5.0), "Pass `timeout=3`"),
    ],
    ids=["errors", "users wait despite a short timeout", "a long timeout"],
)
def test_the_fix_of_a_hard_dependency_has_the_fallback_and_never_a_longer_timeout(taken, start):
    plan = shop_plan()
    run = tried(plan, HANG, {HANG: taken}, "1")
    calls = tuple(replace(each, client="Python-urllib/3.11") for each in run.result.calls)
    runs = [replace(run, run=id, result=replace(run.result, calls=calls)) for id in "12"]
    (fix,) = (each.fix for each in build_report(plan, runs).findings if each.kind == "hard-dependency")
    assert fix.startswith(start)
    assert "answer without the result" in fix
