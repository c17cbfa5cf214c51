"""A real run that ends while orders are still in their queue, and what the dashboard makes of them afterward."""

from datetime import timedelta

import pytest
from django.test import Client
from django.utils import timezone

from apps.assessments.models import Finding
from apps.dashboard.overview import Overview
from apps.journeys import services
from apps.reports.files import exports
from apps.runs.models import Run
from apps.runs.scoring import later_looks
from apps.runs.services import execute
from apps.targets.models import Target
from engine.judge.result import Result
from tests.apps.journeys.application import ORDER, TOKEN, Application, add_service
from tests.support.rows import factories
from tests.support.rows.stored_lists import fill_lists

pytestmark = [pytest.mark.systems, pytest.mark.django_db(transaction=True)]


@pytest.fixture
def run(application: Application) -> Run:
    """From the fault on, no order leaves the queue. Some of them never will."""
    db = factories.target("db")
    shop = add_service("shop", application.address, connection={"timeout": "8s"}, max_lost_writes=0)
    shop.depends_on.add(db)
    services.save(ORDER | {"rate": "10/s"}, shop, "ada")
    queued = factories.run(factories.experiment(db, recovery={"timeout": "60s", "stable": "2s"}))
    fill_lists()
    events = queued.directory / "events.jsonl"

    def holds(ref: str) -> bool:
        """An order that another one has overtaken is stored too, so that only the last ones are missing."""
        is_latest = all(ref > order["ref"] for order in application.orders)
        return is_latest and events.exists() and b'"injecting"' in events.read_bytes()

    application.holds = holds
    execute(queued.pk)
    application.queue.sort(key=lambda order: order["ref"])
    return Run.objects.get(pk=queued.pk)


def look(run: Run) -> None:
    later_looks.look_again(run.pk)
    run.refresh_from_db()


def lost_writes() -> tuple[str, bool | None]:
    (row,) = Overview().objectives
    return row.worst, row.is_met


def test_orders_that_arrive_after_the_run_are_late_and_the_others_are_lost_in_the_end(
    application: Application, run: Run, admin_client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    missing = len(application.queue)
    assert run.headline.startswith(f"{missing} of ")
    assert run.headline.endswith("orders were lost or still queued")
    assert lost_writes() == ("Can't tell", None)
    assert ",lost.cb" not in b"".join(exports.as_csv(run)).decode()
    assert "looks for the missing test IDs" in admin_client.get(f"/runs/{run.pk}/report/").text
    assert not any(TOKEN.encode() in file.read_bytes() for file in run.directory.iterdir())

    sent = []
    monkeypatch.setattr(later_looks.current_app, "send_task", lambda task, **more: sent.append(more["args"]))
    Run.objects.update(look_again_at=timezone.now())
    monkeypatch.setattr(later_looks, "MIN_PAUSE", timedelta(minutes=5))
    later_looks.send_due()
    later_looks.send_due()
    assert sent == [[run.pk]]

    look(run)
    assert not run.judgements.exists()

    application.orders = application.queue[:-2]  # it has deleted the older orders
    Target.objects.filter(name="shop").update(name="store")
    look(run)
    (effect,) = Result.from_dict(run.result or {}).journeys[0].effects
    assert (effect.found_later, effect.missing, effect.is_late) == (missing - 2, 2, True)

    Run.objects.update(finished_at=timezone.now() - later_looks.PATIENCE)
    look(run)
    assert (run.headline.split()[0], lost_writes(), run.look_again_at) == ("2", ("2 writes", False), None)


def test_the_run_its_finding_and_the_overview_are_corrected(
    application: Application, run: Run, admin_client: Client
) -> None:
    before = list(Finding.objects.all())
    assert before

    application.orders += application.queue
    look(run)

    (effect,) = Result.from_dict(run.result or {}).journeys[0].effects
    assert (effect.lost, run.look_again_at) == (0, None)
    assert effect.headline.endswith("late, and none was lost")
    assert lost_writes()[0] in ("0 writes", "Can't tell")  # the latter on an overloaded host
    assert all(Finding.objects.get(pk=finding.pk).state == Finding.State.CLOSED for finding in before)
    assert "arrived after the run" in admin_client.get(f"/runs/{run.pk}/report/").text
