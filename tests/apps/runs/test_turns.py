"""Runs that affect the same application take turns."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from django.db import connection

from apps.accounts.models import Team
from apps.accounts.visibility import everything
from apps.runs import services, transitions
from apps.targets.hidden import as_team_of
from apps.targets.models import Target
from tests.support.rows import factories


def queue_runs(*names):
    """Queues a run on each of these services. shop needs cache and db, and blog needs only db."""
    rows = {name: factories.target(name) for name in ("shop", "blog", "cache", "db")}
    rows["shop"].depends_on.set([rows["cache"], rows["db"]])
    rows["blog"].depends_on.set([rows["db"]])
    return [factories.run(factories.experiment(rows[name], name=name)) for name in names]


@pytest.mark.parametrize(
    ("first", "second", "waits"),
    [
        ("shop", "cache", True),
        ("cache", "db", True),
        ("db", "blog", True),
        ("shop", "blog", False),
        ("blog", "cache", False),
    ],
)
def test_a_run_waits_only_for_its_own_applications(db, first, second, waits):
    active, queued = queue_runs(first, second)
    assert transitions.claim(active.pk)
    assert services.waits_for(queued) == (active if waits else None)
    assert (transitions.claim(queued.pk) is None) == waits


def test_the_end_of_a_run_on_a_shared_store_frees_both_applications(db, sent):
    active, shop, _, blog = queue_runs("db", "shop", "cache", "blog")
    transitions.finish(transitions.claim(active.pk), {})
    assert sent == [shop.pk, blog.pk]


def test_a_queued_run_says_what_it_waits_for(admin_client):
    active, queued = queue_runs("cache", "shop")
    transitions.claim(active.pk)
    assert (
        f"run {active.pk}</a> is active on the same application"
        in admin_client.get(f"/runs/{queued.pk}/").text
    )
    with everything():
        Target.objects.filter(name="cache").update(team=Team.objects.create(name="red"))
    with as_team_of(queued.target):
        assert services.waits_for(queued) is None
        assert services.why_waiting(queued) == "Another run is active on the same application."


@pytest.mark.django_db(transaction=True)
def test_of_several_workers_only_one_begins_a_run_on_an_application():
    def claim(run):
        try:
            return transitions.claim(run.pk) is not None
        finally:
            connection.close()

    with ThreadPoolExecutor(3) as pool:
        assert sum(pool.map(claim, queue_runs("shop", "cache", "db"))) == 1
