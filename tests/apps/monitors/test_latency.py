"""Response times in buckets, and the chart of a service."""

from datetime import UTC, datetime, timedelta
from unittest.mock import patch

import numpy as np
import pytest
from django.test import Client
from django.utils import timezone

from apps.monitors import rollup
from apps.monitors.charts import series
from apps.monitors.incidents import ServiceCheck
from apps.monitors.models import Bucket
from engine.inspection import Health, NodeCheck
from tests.support.rows import factories

pytestmark = pytest.mark.django_db
NOW = datetime(2026, 12, 24, 12, tzinfo=UTC)


def test_quantiles_are_those_of_all_checks_to_a_tenth(admin_client: Client) -> None:
    target = factories.target()
    times = np.random.default_rng(7).lognormal(-5, 1.2, 600)
    checks = [
        ServiceCheck(
            target.pk,
            NOW - timedelta(seconds=5 * i),
            5.0,
            [{"name": "orders-n1", "health": Health.UP, "answer": "", "leads": None, "took": float(took)}],
        )
        for i, took in enumerate(times)
    ]
    rollup.store(reversed(checks))
    with patch.object(timezone, "now", return_value=NOW):
        day = series.series_for_period(target, "day")
    assert day["median"] == pytest.approx(np.quantile(times, 0.5), rel=0.1)
    assert day["p99"] == pytest.approx(np.quantile(times, 0.99), rel=0.1)
    page = admin_client.get(f"/services/{target.pk}/latency/?period=year").content.decode()
    assert page.count('aria-pressed="true"') == 1


def test_an_experiment_does_not_count() -> None:
    node: NodeCheck = {"name": "orders-n1", "health": Health.UP, "answer": "", "leads": None, "took": 1.0}
    rollup.store([ServiceCheck(factories.target().pk, NOW, 5.0, [node], run=1)])
    assert [(bucket.hurt, bucket.latencies) for bucket in Bucket.objects.all()] == [(1, {})] * 2
