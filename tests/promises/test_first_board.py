"""Calls of the board's modules as programs of the first release wrote them."""

import json
from datetime import timedelta
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest
from asgiref.sync import async_to_sync
from django.test import RequestFactory
from django.utils import timezone

from apps.live import events
from apps.monitors import services as monitors
from apps.monitors.models import Bucket, Watcher
from apps.reports import trials
from apps.reports.templatetags import figures
from apps.runs import retention
from apps.targets import services as targets
from chaosboard import api
from chaosboard.celery import app
from chaosboard.supervisor import parts
from engine import ROOT, state
from tests.promises.releases import environment, python
from tests.support.records import results
from tests.support.rows import factories

pytestmark = [pytest.mark.django_db, pytest.mark.filterwarnings("ignore:.* is deprecated")]
RESULT = {
    "verdict": "held",
    "ending": "finished",
    "faults": [results.fault()],
    "recovery": {"time_to_recover_from_injected": 1.5},
    "phases_measured": [results.phase("fault", samples=7)],
}


def minutes(target: Any) -> list[tuple[int, int]]:
    return list(target.buckets.filter(span=Bucket.Span.MINUTE).values_list("up", "part"))


def checks(target: Any) -> list[int]:
    """How often each node was checked. The results are left out: a stalled check times out."""
    return [len(node.recent) for node in target.nodes.all()]


def test_a_tick_checks_the_services_that_are_due() -> None:
    target, now = factories.target(), timezone.now()
    monitors.set_paused(factories.target("paused"), True)
    later = now + timedelta(minutes=5)
    assert [monitors.tick(at) for at in (now, now, later)] == [1, 0, 1]
    assert (len(minutes(target)), checks(target)) == (2, [2, 2, 2])


def test_a_tick_leaves_the_services_to_a_monitor(settings: Any) -> None:
    factories.target()
    with state.lock(settings.CHAOSBOARD_STATE / "monitors.lock", "monitor"):
        assert monitors.tick() == 0
    Watcher.objects.create(holder="another host", until=timezone.now() + timedelta(hours=1))
    assert monitors.tick() == 0


def test_workers_know_the_task_of_the_tick() -> None:
    target = factories.target()
    app.loader.import_default_modules()
    app.tasks["monitors.tick"]()
    assert checks(target) == [1, 1, 1]
    assert import_module("apps.monitors.tasks").tick.name == "monitors.tick"


def test_checks_of_a_program_are_kept() -> None:
    keeping, target = import_module("apps.monitors.keeping"), factories.target()
    nodes = [
        {"name": f"orders-n{i}", "reachable": i != 2, "answer": "late", "leads": None} for i in (1, 2, 3)
    ]
    targets.keep({target: {"nodes": nodes}})
    assert [node.up for node in target.nodes.all()] == [True, False, True]
    keeping.keep({target: {"nodes": nodes}}, timezone.now())
    assert (keeping.status_of(nodes), minutes(target)) == ("part", [(0, 1)])
    assert keeping.hurt_by_us([target]) == set()
    factories.run(factories.experiment(target), state="running", phase="fault")
    assert keeping.hurt_by_us([target]) == {target.pk}

    bucket, node = Bucket(span=60), target.nodes.first()
    bucket.take("up", False, 90)
    node.saw(up=False, leads=None, answer="refused", at=timezone.now())
    assert (bucket.up, bucket.seconds, node.up, node.recent[-2:]) == (1, 60, False, [True, False])


@pytest.mark.parametrize("batch", [1, 100])
def test_the_handlers_of_lists_return_all_rows(batch: int, monkeypatch: pytest.MonkeyPatch) -> None:
    factories.experiment()
    factories.target("shop")
    monkeypatch.setattr("chaosboard.api.lists.BATCH", batch)
    request = RequestFactory().get("/")
    assert [row["name"] for row in api.services.index(request)["services"]] == ["orders", "shop"]
    assert [row["name"] for row in api.experiments.index(request)["experiments"]] == ["one node pauses"]
    assert api.schedules.index(request)["schedules"] == api.histories.index(request)["histories"] == []


def test_helpers_of_pages_tell_of_a_run() -> None:
    now = timezone.now()
    times = {"started_at": now - timedelta(seconds=9), "finished_at": now}
    run = factories.run(state="done", verdict="violated", result=RESULT, **times)
    assert api.runs.summary(run)["service"] == "orders"
    assert figures.took(run) == 9
    assert list(retention.of([run.pk])) == list(import_module("chaosboard.home").RUNS.all()) == [run]
    assert [trial.run for trial in trials.trials_of([run.target_id])[run.target_id]] == [run.pk]
    assert trials.evidence(RESULT).items() >= {"faults": ("pause",), "recovered_in": 1.5}.items()
    assert import_module("apps.runs.figures").read(RESULT).items() >= {"recover": 1.5, "readings": 7}.items()
    assert any(f"/runs/{run.pk}/" in need["url"] for need in import_module("chaosboard.needs").needs([]))
    assert import_module("apps.runs.halting").name_of(factories.user("eva")) == "eva"
    assert '"remove"' in json.dumps(import_module("chaosboard.api.review").TAGS)


def test_a_feed_is_streamed_without_a_question_of_rights(monkeypatch: pytest.MonkeyPatch) -> None:
    class Feed:
        next = 2

        async def messages(self) -> Any:
            yield "first"
            yield "second"

    async def read() -> list[bytes]:
        return [chunk async for chunk in events.response(Feed())]

    monkeypatch.setattr(events, "ASK_AGAIN", -1)
    assert async_to_sync(read)()[-1] == b"id: 1\ndata: second\n\n"


def test_settings_are_read_before_django_is_loaded(tmp_path: Path) -> None:
    program = "from chaosboard.where import env; print(env.int('PORT') + 1)"
    assert python(ROOT, environment(ROOT, tmp_path, PORT="8000"), "-c", program) == "8001\n"


def test_no_link_proxy_answers_in_an_empty_directory(tmp_path: Path) -> None:
    assert parts.links_answer(tmp_path) is False
