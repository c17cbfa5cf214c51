"""Monitoring writes little: it waits with checks that change nothing, and its rows share pages."""

from datetime import UTC, datetime, timedelta
from itertools import product

import pytest
from django.db import connection
from django.db.models import Q
from django.test.utils import CaptureQueriesContext
from django.utils import timezone

from apps.accounts import visibility
from apps.monitors import recorder, rollup, uptime
from apps.monitors.models import Bucket, NodeBucket
from apps.targets.models import Node
from apps.targets.services import delete_target
from engine.inspection import Health
from tests.support.rows import factories

pytestmark = pytest.mark.django_db


def check(target, health):
    return {"nodes": [{"name": f"{target.name}-n1", "health": health, "answer": "", "leads": None}]}


def test_a_change_is_stored_at_once_and_the_other_services_wait(monkeypatch):
    steady, falling = factories.target("steady"), factories.target("falling")
    now = timezone.now()
    monkeypatch.setattr(timezone, "now", lambda: now)
    store = recorder.Recorder()
    store.exchange()
    for second in (Health.UP, Health.DOWN):
        store.take(steady.pk, check(steady, Health.UP), True)
        store.take(falling.pk, check(falling, second), True)
        store.exchange()

    def recent():
        return [Node.objects.get(name=name).recent for name in ("steady-n1", "falling-n1")]

    assert recent() == [[True], [True, False]]
    monkeypatch.setattr(timezone, "now", lambda: now + recorder.WRITE_INTERVAL)
    store.exchange()
    assert recent() == [[True, True], [True, False]]


@pytest.mark.parametrize(("services", "seconds"), [(1, 30), (333, 30), (1000, 90), (2000, 180), (9000, 180)])
def test_many_services_wait_longer(services, seconds):
    assert recorder.write_interval(services) == timedelta(seconds=seconds)


def test_no_index_of_the_buckets_begins_with_the_service():
    with connection.cursor() as cursor:
        constraints = connection.introspection.get_constraints(cursor, Bucket._meta.db_table).values()
    indexes = [found["columns"] for found in constraints if found["index"] or found["unique"]]
    assert [columns for columns in indexes if columns != ["id"]] == [["span", "start", "target_id"]]


def test_uptime_finds_the_buckets_of_a_service_by_the_whole_index():
    targets = [factories.target(name) for name in "ab"]
    with CaptureQueriesContext(connection) as queries:
        uptime.summaries(targets), uptime.daily(targets, 90)
    with connection.cursor() as cursor:
        reads = [query["sql"] for query in queries if query["sql"].startswith("SELECT")]
        plans = [cursor.execute(f"EXPLAIN QUERY PLAN {sql}").fetchall() for sql in reads]
    steps = [step[-1] for plan in plans for step in plan if "monitors_bucket" in step[-1]]
    assert steps
    assert [step for step in steps if not step.endswith("(span=? AND start=? AND target_id=?)")] == []


def test_a_teams_condition_does_not_multiply_the_lookups_of_one_services_buckets():
    target, now = factories.target(), timezone.now()
    own = rollup.buckets_between(3600, now - timedelta(days=1), now) & Q(target=target)
    Bucket.objects.create(target=target, span=3600, start=rollup.floor(now, 3600))
    for team, count in ((None, 1), (12345, 0)):
        places = frozenset([visibility.Place(team)])
        with visibility.seeing(visibility.Sight(places, places)):
            assert Bucket.objects.filter(own).count() == count
            assert '"target_id" IN' not in str(Bucket.objects.filter(own).query)


def test_a_deleted_service_takes_its_buckets_along_and_reads_no_others():
    deleted, other = (factories.target(name) for name in "ab")
    for target, span, ago in product((deleted, other), (60, 3600), (0, 1, 500)):
        place = {
            "target": target,
            "span": span,
            "start": rollup.floor(timezone.now(), span) - timedelta(seconds=span * ago),
        }
        Bucket.objects.create(**place)
        NodeBucket.objects.create(**place, nodes={})
    with CaptureQueriesContext(connection) as queries:
        delete_target(deleted)
    for model in (Bucket, NodeBucket):
        assert list(model.objects.values_list("target", flat=True)) == [other.pk] * 6
    with connection.cursor() as cursor:
        plans = [cursor.execute(f"EXPLAIN QUERY PLAN {query['sql']}").fetchall() for query in queries]
    assert [step[-1] for plan in plans for step in plan if "SCAN" in step[-1] and "bucket" in step[-1]] == []


def test_the_buckets_of_a_period_leave_out_its_first_moment():
    noon, target = datetime(2026, 1, 5, 12, tzinfo=UTC), factories.target()
    for minute in range(5):
        Bucket.objects.create(target=target, span=60, start=noon + timedelta(minutes=minute), up=minute)
    for late in (timedelta(), timedelta(seconds=59)):
        period = rollup.buckets_between(60, noon + late, noon + timedelta(minutes=3) + late)
        assert [bucket.up for bucket in Bucket.objects.filter(period)] == [1, 2, 3]
