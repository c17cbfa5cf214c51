"""PDFs are made by a process of their own, whose failures and queue are bounded."""

import os
import subprocess
import sys
import time
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from pathlib import Path
from xml.etree import ElementTree

import psutil
import pytest
from django.http import HttpResponse
from django.test import Client

from apps.reports import contents, services, views
from apps.reports.files import pdf
from apps.reports.files.rendering import process, progress, styles
from tests.apps.reports.test_contents import _state
from tests.apps.reports.test_first_screen import FAILED, stored

__all__ = ["_state"]
pytestmark = pytest.mark.django_db


def running_renderer():
    with process.use_renderer() as renderer:
        return psutil.Process(renderer.child.pid)


def text_of(content):
    return subprocess.check_output(["pdftotext", "-raw", "-", "-"], input=content).decode()


def render_words(words):
    with process.use_renderer() as renderer:
        renderer.lay_out(f"<body>{words}</body>", "", "")
        return text_of(renderer.write_pdf()).strip()


@pytest.mark.systems
def test_one_call_returns_the_file_and_its_key_shows_the_steps(admin_client, monkeypatch):
    seen, report_step = [], progress.report_step

    def ask(key):
        return Client().get(f"/exports/{key}").json()["step"]

    def report_and_look(step):
        report_step(step)
        seen.append((progress._steps["mine"], progress._steps.get("other")))

    monkeypatch.setattr(progress, "report_step", report_and_look)
    answer = admin_client.get(f"/runs/{stored(FAILED).pk}/report/pdf", headers={progress.HEADER: "mine"})
    assert "Recovery time" in text_of(answer.content)
    assert ("Laying out page 1", None) in seen
    assert seen[-1] == ("Writing the file", None)
    assert ask("mine") == ""
    monkeypatch.setitem(progress._steps, "mine", "Writing the file")
    assert (ask("mine"), ask("other")) == ("Writing the file", "")
    assert {"weasyprint", "fontTools"} & sys.modules.keys() == set()


@pytest.mark.systems
def test_the_renderer_yields_to_runs_has_no_secrets_and_leaves_nothing(monkeypatch):
    monkeypatch.setenv("SECRET_KEY", "of the board")
    monkeypatch.setattr(process, "LIFETIME", 0.1)
    process.stop_renderer()
    with process.use_renderer() as renderer:
        renderer.lay_out("<body>words</body>", "", "")
        child = psutil.Process(renderer.child.pid)
        environ = child.environ()
        assert child.nice() == min(os.nice(0) + 5, 19)
        assert "SECRET_KEY" not in environ
        assert text_of(renderer.write_pdf()).strip() == "words"  # although its time is over
    deadline = time.monotonic() + 30
    while Path(environ["TMPDIR"]).exists() and time.monotonic() < deadline:
        time.sleep(0.02)
    assert (child.is_running(), Path(environ["TMPDIR"]).exists()) == (False, False)


@pytest.mark.slow
def test_a_crash_is_explained_and_the_next_pdf_works(admin_client, monkeypatch):
    address, child = f"/api/v1/runs/{stored(FAILED).pk}/report/pdf", running_renderer()
    with monkeypatch.context() as patch:
        patch.setattr(progress, "report_step", lambda step: step == "Writing the file" and child.kill())
        answer = admin_client.get(address)
    assert answer.status_code == 409
    assert answer.json()["error"].startswith("Can't create PDF: the renderer crashed.")
    assert admin_client.get(address).content.startswith(b"%PDF")


def test_a_renderer_that_hangs_is_ended(admin_client, monkeypatch):
    address, child = f"/runs/{stored(FAILED).pk}/report/pdf", running_renderer()
    child.suspend()
    monkeypatch.setattr(process, "TIME_LIMIT", 0.2)
    answer = admin_client.get(address)
    assert (answer.status_code, child.is_running()) == (409, False)
    assert "it took more than 0.2 s" in answer.text


@pytest.mark.systems
def test_each_waiting_request_gets_its_own_pdf_and_one_more_is_refused_at_once():
    with ThreadPoolExecutor(process.MAX_REQUESTS) as threads:
        with process.use_renderer():
            asked = {threads.submit(render_words, f"team {i}"): i for i in range(process.MAX_REQUESTS)}
            (refused,), waiting = wait(asked, timeout=30, return_when=FIRST_COMPLETED)
        assert isinstance(refused.exception(), process.Busy)
        assert [one.result() for one in waiting] == [f"team {asked[one]}" for one in waiting]


@pytest.mark.slow
def test_a_client_is_told_to_come_back_and_a_link_does_not_remember_that(admin_client, monkeypatch, caplog):
    run = stored(FAILED)
    page, link = f"/runs/{run.pk}/report/pdf", f"{services.share(run, 1, 'ada').get_absolute_url()}pdf"
    monkeypatch.setattr(process, "MAX_WAIT", 0.01)
    with process._turn, monkeypatch.context() as patch:
        patch.delattr(contents, "context")  # a request collects no data before its turn
        answers = [admin_client.get(page), admin_client.get(f"/api/v1{page}"), Client().get(link)]
    for answer in answers:
        assert (answer.status_code, answer["Retry-After"]) == (503, "5")
        assert "too many are waiting" in answer.text
    assert "Service Unavailable: /shared/[hidden]/pdf" in caplog.messages
    assert Client().get(link).content.startswith(b"%PDF")


def test_only_a_few_visitors_wait_for_a_shared_report(rf, monkeypatch):
    monkeypatch.setattr(views, "SHARED_WAIT", 30)
    monkeypatch.setattr(views, "render", lambda *_, status: HttpResponse(status=status))
    with ThreadPoolExecutor(7) as threads:
        with views._render_lock:
            asked = [threads.submit(views.throttled, rf.get("/"), "crowd", HttpResponse) for _ in range(7)]
            wait(asked, timeout=10, return_when=FIRST_COMPLETED)
        assert sorted(one.result().status_code for one in asked) == [200] * 6 + [503]


@pytest.mark.systems
def test_a_long_word_in_a_table_stays_on_the_page(monkeypatch):
    table = f"<table><tr><td><code>{'word' * 100}</code></td><td>last column</td></tr></table>"
    monkeypatch.setattr(pdf, "render_to_string", lambda *_: f'<body><div class="card">{table}</div></body>')
    assert "".join(text_of(pdf.as_pdf({})).split()).startswith(f"{'word' * 100}lastcolumn")


@pytest.mark.parametrize(
    ("rule", "is_kept"),
    [
        (".card #first {a: b}", True),
        (".card .gone {a: b}", False),
        ("#gone {a: b}", False),
        (".gone, p {a: b}", True),
        ("p:not(.gone, :is(.other)) {a: b}", True),
        (".gone:is(p, b) {a: b}", False),
        ('a[href$=".pdf"] {a: b}', True),
        ("@page { margin: 1.5mm; @bottom-right {a: b} }", True),
        ("/* see x.css */ p {a: b}", True),
        ("@media print { .gone {c: d} p {a: b} }", True),
    ],
)
def test_only_rules_that_match_nothing_are_left_out(rule, is_kept):
    root = ElementTree.fromstring('<div class="wide card"><p id="first"/></div>')
    assert ("{a: b}" in styles.select_rules(rule, root)) is is_kept
