"""Runs on several hosts: each has the files of its own runs, and the others ask it."""

from collections.abc import Callable
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from django.test import Client
from django.utils import timezone

from apps import sites, uploads
from apps.notifications.models import Notice, Route
from apps.reports.models import Attachment
from apps.runs import injections, services
from apps.runs.controls import halt
from apps.runs.models import Halt, Injection, Run
from apps.runs.pages import bulk_actions
from apps.runs.scoring import rejudge
from apps.runs.workers import lost_hosts, queue
from engine import state as files
from engine.errors import Refused
from tests.support.rows import factories

pytestmark = pytest.mark.django_db(transaction=True)


@pytest.fixture(autouse=True)
def asked(monkeypatch: pytest.MonkeyPatch, settings: Any) -> list[tuple[str, str]]:
    """The tasks that were sent, each with its queue."""
    tasks: list[tuple[str, str]] = []
    settings.REDIS_URL = "redis://127.0.0.1:1/0"
    for module in (sites, rejudge, queue):
        monkeypatch.setattr(module, "reachable", lambda: True)
    monkeypatch.setattr(sites.current_app, "send_task", lambda name, queue, **_: tasks.append((name, queue)))
    return tasks


@pytest.fixture
def elsewhere() -> Run:
    """A run that another host performs, with an active fault."""
    run = services.claim(factories.run().pk)
    assert run
    Run.objects.filter(pk=run.pk).update(site="b", worker="worker@host-b:7:1")
    row = {"step": "f0", "node": "orders-n1", "record_id": "r1", "line": "kill orders-n1", "state": "active"}
    Injection.objects.create(run=run, **row)
    return run


def silent_for(run: Run, seconds: float) -> None:
    Run.objects.filter(pk=run.pk).update(heartbeat_at=timezone.now() - timedelta(seconds=seconds))


def test_a_host_is_asked_to_end_its_own_run(
    elsewhere: Run, asked: list[tuple[str, str]], monkeypatch: pytest.MonkeyPatch
) -> None:
    silent_for(elsewhere, 10)
    services.tick()
    assert asked == [], "a host that is off gets no heap of messages"
    monkeypatch.setattr(sites, "others", lambda: ["b"])
    services.tick()
    assert asked == [("runs.look_after", "site.b.control")]
    silent_for(elsewhere, 70)
    assert services.reap() == lost_hosts.end_runs() == 0, "its files are on the other host"


def test_the_run_of_a_host_that_is_off_ends_after_a_minute(elsewhere: Run, client: Client) -> None:
    Route.objects.create(name="on call", events=["rollback_failed"])
    silent_for(elsewhere, 70)
    assert lost_hosts.end_runs() == 1
    assert Notice.objects.get().title == "Rollback not verified: kill orders-n1"
    elsewhere.refresh_from_db()
    assert (elsewhere.state, elsewhere.ending, elsewhere.verdict) == ("done", "aborted", "unknown")
    assert elsewhere.headline == "Aborted: host host-b stopped responding"
    assert injections.refresh() == 0, "its rollback data is on that host, and not missing"
    (fault,) = elsewhere.injections.all()
    assert fault.state == "unverified"

    client.force_login(factories.user(), backend="django.contrib.auth.backends.ModelBackend")
    page = client.get("/faults/").content.decode()
    assert "Injected by another host" in page
    assert "Roll back now" not in page
    closed = client.post("/faults/r1/acknowledge/", follow=True).content.decode()
    assert "ada checked it" in closed
    assert "No active faults" in closed


def test_the_banner_tells_a_coming_rollback_from_one_that_has_begun(
    elsewhere: Run, admin_client: Client
) -> None:
    elsewhere.injections.update(expires_at=timezone.now())
    assert "rolls back automatically" in admin_client.get("/runs/").text
    elsewhere.injections.update(state="healing")
    page = admin_client.get("/runs/").text
    assert (">Rolling back<" in page, "rolls back automatically" in page) == (True, False)


def test_a_run_does_not_begin_while_another_host_is_halted() -> None:
    run = factories.run()
    Halt.objects.create(by="ada", reason="too hot")
    services.execute(run.pk)
    run.refresh_from_db()
    assert run.ending == "halted"


def test_what_needs_the_files_of_a_run_is_done_where_they_are(
    elsewhere: Run, asked: list[tuple[str, str]]
) -> None:
    elsewhere.injections.all().delete()
    Run.objects.filter(pk=elsewhere.pk).update(state="done")
    rejudge.enqueue(elsewhere.pk, "ada")
    assert bulk_actions.delete(Run.objects.all()) == (1, [])
    assert asked == [("runs.judge_again", "site.b.runs"), ("runs.remove_files", "site.b.control")]


@pytest.fixture
def tick_at(settings: Any, tmp_path: Path) -> Callable[[str], Path]:
    """Goes on at the named site, after a tick there; returns its state directory."""

    def tick(site: str) -> Path:
        settings.CHAOSBOARD_SITE, settings.CHAOSBOARD_STATE = site, tmp_path / site
        halt.reconcile()
        return tmp_path / site

    return tick


def test_a_halt_of_one_host_holds_on_all_until_any_of_them_resumes(tick_at: Callable[[str], Path]) -> None:
    tick_at("a")
    services.halt("too hot", "ada")
    assert [files.current_halt(tick_at(site)).reason for site in "bca"] == ["too hot"] * 3
    tick_at("b")
    assert services.resume("bob")
    assert [files.current_halt(tick_at(site)) for site in "acb"] == [None] * 3
    assert Halt.objects.get().lifted_by == "bob"


def test_a_halt_holds_that_comes_before_its_host_knows_of_a_resume(tick_at: Callable[[str], Path]) -> None:
    tick_at("a")
    services.halt("first", "ada")
    Halt.objects.update(lifted_at=timezone.now())
    services.halt("second", "ada")
    assert [files.current_halt(tick_at(site)).reason for site in "ab"] == ["second"] * 2


def test_the_engine_alone_resumes_where_it_has_halted(tick_at: Callable[[str], Path]) -> None:
    files.halt(tick_at("a"), "ada", "too hot")
    first = tick_at("a")
    files.resume(tick_at("b"))
    assert files.current_halt(tick_at("b"))
    files.resume(first)
    assert [files.current_halt(tick_at(site)) for site in "ab"] == [None] * 2


def test_processes_of_one_host_are_never_looked_for_on_another(
    asked: list[tuple[str, str]], monkeypatch: pytest.MonkeyPatch
) -> None:
    experiment = factories.experiment()
    experiment.target.site = "b"
    with pytest.raises(Refused, match="the host that controls orders is not responding"):
        services.request_run(experiment)
    monkeypatch.setattr(sites, "others", lambda: ["b"])
    run = services.request_run(experiment)
    assert asked == [("runs.execute", "site.b.runs")]
    assert services.claim(run.pk) is None


def test_a_download_from_a_host_that_is_off_says_so(elsewhere: Run, admin_client: Client) -> None:
    file = Attachment.objects.create(run=elsewhere, filename="a.log", size=1, site="b")
    answer = admin_client.get(f"/attachments/{file.pk}/")
    assert answer.status_code == 503
    assert "is not responding" in answer.content.decode()


def test_the_attachments_of_a_run_are_deleted_with_it() -> None:
    file = Attachment.objects.create(run=factories.run(state="done"), filename="a.log", size=1).file
    files.write(file, "a")
    bulk_actions.delete(Run.objects.all())
    assert not file.exists()


@pytest.mark.parametrize(
    "path", ["secret_key", "histories/../secret_key", "/histories/1", "undo/1.json", "histories"]
)
def test_a_host_gives_out_nothing_but_uploads(path: str) -> None:
    for task in (uploads.size, uploads.remove, lambda path: uploads.read(path, 0)):
        with pytest.raises(Refused):
            task(path)
