"""Shared links and other teams get only listed fields, and no alerts of others."""

import json

import pytest
from asgiref.sync import async_to_sync
from django.template.loader import render_to_string
from django.test import Client

from apps.dashboard.overview import Overview, sharing
from apps.dashboard.overview.listed import public_view
from apps.live.feed import Feed
from apps.reports.files.exports import FORMATS
from apps.reports.services import share
from apps.runs import consumers
from apps.runs.scoring import outcomes
from apps.targets.models import Target
from engine.alerts import NO_ALERT
from tests.apps.runs.test_veil import Scene, as_blue, scene
from tests.support.records import ordinary_runs
from tests.support.rows import factories

__all__ = ["as_blue", "scene"]
pytestmark = pytest.mark.django_db
NEW = {"added_later": "crimson"}


def read(client: Client, *addresses: str) -> str:
    answers = [client.get(address, follow=True) for address in addresses]
    assert {answer.status_code for answer in answers} == {200}
    return "".join(answer.getvalue().decode() for answer in answers)


def by_link(run) -> str:
    link = share(run, 7, "eva")
    files = (f"{link.get_absolute_url()}{form}" for form in FORMATS.keys() - {"pdf", "pdf-full"})
    return read(Client(), link.get_absolute_url(), *files)


def by_api(client: Client, run) -> str:
    return read(client, *(f"/api/v1/runs/{run.pk}{part}" for part in ("", "/result", "/events")))


@pytest.mark.slow
def test_unlisted_fields_are_withheld_at_any_depth(scene: Scene, as_blue: Client, admin_client: Client):
    check = {"name": "set", "verdict": "held", "headline": "", "findings": [{"kind": "lost", **NEW}]}
    run = scene.run(result={"recovery": NEW, "checks": [check], **NEW})
    events = [
        ("note", {"level": "info", "text": "kept", **NEW}),
        ("fact", {"name": "added later", "value": "crimson", "text": "crimson"}),
        ("fact", {"name": "versions", "value": NEW, "text": ""}),
        ("added later", NEW),
    ]
    for n, (kind, data) in enumerate(events, 2):
        run.events.create(n=n, at=1, kind=kind, data=data)
    assert "crimson" in by_api(admin_client, run)
    assert "kept" in by_api(as_blue, run)
    assert "crimson" not in by_api(as_blue, run) + by_link(run) + str(scene.read(run, "result"))


def alerted(scene: Scene, labels: dict[str, str]):
    """As release 0.4.0 stored it: the first alert made the run fail, which did not watch the other team's service."""
    own = {"alertname": "OrdersDown", "service": "orders", "runbook": "wiki.internal"}
    alerts = [{"name": one["alertname"], "labels": one, "expected": True} for one in (labels, own)]
    line = f"Alert {labels['alertname']} fired after 2.00 s, and none may"
    result = {
        "verdict": "violated",
        "ending": "finished",
        "headline": line,
        "faults": [ordinary_runs.record("kill").result.faults[0].to_dict()],
        "expectations": [{"name": NO_ALERT, "verdict": "violated", "headline": line}],
        "alerting": {"alerts": [{**one, "fired_at": 9.0, "receivers": ["night-shift"]} for one in alerts]},
    }
    run = factories.run(
        scene.experiment,
        state="done",
        verdict="violated",
        ending="finished",
        headline=line,
        result=result,
        involved=[],
    )
    for n, one in enumerate(alerts, 1):
        note = {"level": "warn", "text": f"Alert {one['name']} fired", "alerting": {**one, "state": "firing"}}
        run.events.create(n=n, at=9, kind="note", data=note)
    run.events.create(n=3, at=20, kind="verdict", data={"verdict": "violated", "headline": line})
    outcomes.announce_verdict(run.pk)
    return run


@pytest.mark.slow
@pytest.mark.parametrize("about", [{"service": "shop"}, {"deployment": "shop"}, {"instance": "10.0.0.1:80"}])
def test_a_stored_alert_of_another_team_is_hidden(scene: Scene, as_blue: Client, admin_client: Client, about):
    run = alerted(scene, {"alertname": "Crimson", "table": "crimson", **about})
    pages = ("/", "/runs/", run.get_absolute_url(), run.findings.get().get_absolute_url(), "/api/v1/findings")
    shown = read(as_blue, *pages) + by_api(as_blue, run)
    assert "crimson" not in (shown + by_link(run)).lower()
    assert all(word in shown for word in ("OrdersDown", "wiki.internal", "night-shift"))
    assert f'href="{run.get_absolute_url()}' not in read(as_blue, "/runs/?q=Crimson")
    assert "Crimson" in by_api(admin_client, run)
    run.delete()
    assert "Crimson" not in read(as_blue, "/api/v1/findings")


@pytest.mark.slow
def test_a_link_names_only_alerts_about_the_run_and_no_labels_or_receivers(scene: Scene):
    shown = by_link(alerted(scene, {"alertname": "Crimson", "instance": "payroll"}))
    shown += read(Client(), sharing.share(scene.user, Overview(), 7).get_absolute_url())
    assert "OrdersDown" in shown
    assert [word for word in ("Crimson", "payroll", "wiki.internal", "night-shift") if word in shown] == []


@pytest.mark.django_db(transaction=True)
def test_the_socket_replays_no_alert_of_another_team(scene: Scene, as_blue: Client, monkeypatch):
    run = alerted(scene, {"alertname": "Crimson", "service": "shop"})
    stored = json.dumps({"events": run.shown_events()})

    async def messages(_):
        yield stored

    async def received(session):
        return [text async for text in consumers.feed(run.pk, 0, session).messages()]

    monkeypatch.setattr(Feed, "messages", messages)
    (text,) = async_to_sync(received)(as_blue.session)
    assert ("OrdersDown" in text, "Crimson" in text) == (True, False)


def test_the_shared_overview_lacks_nothing_that_its_templates_show(scene: Scene):
    Target.objects.update(rto=5)
    alerted(scene, {"alertname": "Other"})
    whole = Overview(is_public=True)
    full, shared = (
        render_to_string("dashboard/overview/paper.html", {"overview": one, "paper": True})
        for one in (whole, public_view(whole))
    )
    assert shared == full
    assert not hasattr(public_view(whole), "needs")


def test_a_stopped_service_of_another_team_shows_no_nodes(scene: Scene):
    stopped = {"service": "shop", "nodes": ["web"], "crashed": True, "text": "shop crashed"}
    (shown,) = scene.read(scene.run(result={"stopped": [stopped]}), "result")["stopped"]
    assert (shown["service"], shown["nodes"]) == (scene.neutral, [])
