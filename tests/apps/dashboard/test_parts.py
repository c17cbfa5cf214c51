"""Live parts: what an open page asks for."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from threading import Event, Lock

import pytest
from django.test import Client
from django.utils import timezone

from apps.dashboard import parts
from apps.dashboard.overview import signs
from apps.runs.services import halt
from tests.support.rows import factories, stored_defects
from tests.support.servers.addresses import state

__all__ = ["state"]
pytestmark = pytest.mark.django_db


@pytest.fixture(autouse=True)
def nothing_kept(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setattr(parts, "MIN_AGE", 0.0)
    monkeypatch.setattr(parts, "MAX_SHARE", 1e9)
    parts._kept.clear()
    yield
    parts._kept.clear()


def test_a_page_is_sent_only_what_has_changed(admin_client: Client) -> None:
    tag = admin_client.get("/changes/", {"services": ""}).json()["services"]["tag"]
    assert admin_client.get("/changes/", {"services": tag}).json() == {}
    factories.target("shop")
    changed = admin_client.get("/changes/", {"services": tag, "services?q=nothing": ""}).json()
    assert "shop" in changed["services"]["html"]
    assert "shop" not in changed["services?q=nothing"]["html"]


def test_the_overview_is_rendered_again_only_after_a_change_or_a_minute(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def is_rendered() -> bool:
        before = parts._keep("services").part
        return parts.shared("services") is not before

    monkeypatch.setattr(signs, "MAX_AGE", 1e12)
    experiment = factories.experiment()
    nodes, now = experiment.target.nodes, timezone.now()
    for change in (
        lambda: nodes.update(up=True),
        lambda: nodes.update(up=False),
        lambda: experiment.target.incidents.create(status="down", began_at=now, seen_at=now),
        lambda: experiment.target.incidents.update(ended_at=now),
        lambda: factories.run(experiment, state="done"),
        lambda: stored_defects.defect(experiment.target),
        lambda: parts.render("services"),
        lambda: monkeypatch.setattr(signs, "MAX_AGE", 1e9),
    ):
        change()
        assert [is_rendered(), is_rendered()] == [True, False]
    run = factories.run(experiment, state="queued")
    assert [is_rendered(), is_rendered()] == [True, True]
    experiment.target.runs.filter(pk=run.pk).update(state="done")
    assert [is_rendered(), is_rendered()] == [True, False]


def test_what_all_see_is_rendered_once(monkeypatch: pytest.MonkeyPatch, admin_client: Client) -> None:
    monkeypatch.setattr(parts, "MIN_AGE", 3600)
    first = parts.shared("services")
    factories.target("shop")
    assert parts.shared("services") is first
    assert "shop" in admin_client.get("/").content.decode()  # who opens a page sees it as it is now
    assert "shop" in parts.shared("services").text


def test_pages_opened_at_the_same_moment_share_one_rendering(monkeypatch: pytest.MonkeyPatch) -> None:
    kept, waiting, lock = parts._keep("services"), Event(), Lock()

    @contextmanager
    def announced() -> Iterator[None]:
        waiting.set()
        with lock:
            yield

    monkeypatch.setattr(kept, "lock", announced())
    with ThreadPoolExecutor() as pool, lock:
        second = pool.submit(parts.for_new_page, "services")
        assert waiting.wait(30)
        first = parts.render("services")
    assert second.result() is first


def test_who_joins_a_crowd_sees_what_it_sees(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(parts, "MIN_AGE", 3600)
    monkeypatch.setattr(parts, "CROWD_WINDOW", 3600)
    seen = [parts.shared("services") for _ in range(parts.CROWD)]
    factories.target("shop")
    assert parts.for_new_page("services") is seen[0]
    monkeypatch.setattr(parts, "CROWD_WINDOW", 0)
    assert "shop" in parts.for_new_page("services").text


def test_a_form_in_a_part_has_the_token_of_whoever_looks(admin_client: Client) -> None:
    halt("checkout is failing", "anna")
    text = admin_client.get("/changes/", {"banners": ""}).json()["banners"]["html"]
    assert "checkout is failing" in text
    assert parts.TOKEN not in text
    assert 'name="csrfmiddlewaretoken"' in text


def test_a_part_that_is_none_is_not_found(admin_client: Client) -> None:
    assert admin_client.get("/changes/", {"secrets": ""}).status_code == 404
    assert admin_client.get("/changes/", {"health?service=99": ""}).status_code == 404
