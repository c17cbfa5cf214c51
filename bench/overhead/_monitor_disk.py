"""What monitoring writes to disk in its steady state: `python -m bench.overhead._monitor_disk SERVICES`.

An hour of checks goes through the real recorder into SQLite, by a clock that is moved on. The database has a history
already, and an hour of it expires meanwhile. A new database would hide the cost of indexes and of deleting.
"""

import os
import random
import sys
import tempfile
from datetime import UTC, datetime, timedelta
from unittest import mock

import psutil

HISTORY = 200  # minutes; enough for each service to fill pages of its own in an index
LATENCIES = '{"80":3,"81":2,"82":2,"83":2,"84":2,"85":1}'


def bytes_a_day(services: int) -> float:
    from django.db import connection
    from django.utils import timezone

    from apps.monitors import recorder, rollup
    from bench.overhead.monitors import INTERVAL, fill
    from engine.inspection import Health

    fill(services)
    now = datetime(2026, 1, 5, 0, 58, tzinfo=UTC)
    with connection.cursor() as cursor:
        for age in range(HISTORY, 0, -1):
            cursor.execute(
                "INSERT INTO monitors_bucket (target_id, span, start, up, part, failing, down, hurt, seconds, latencies)"
                " SELECT id, 60, %s, 12, 0, 0, 0, 0, 60, %s FROM targets_target",
                [f"{now - timedelta(minutes=age):%F %T}", LATENCIES],
            )
    dice, store = random.Random(0), recorder.Recorder()

    def clock() -> datetime:
        return now

    def written_after(minutes: int) -> int:
        nonlocal now
        for _ in range(round(minutes * 60 / INTERVAL)):
            now += timedelta(seconds=INTERVAL)
            for i in range(services):
                node = {"name": f"web{i}", "health": Health.UP, "leads": None, "answer": ""}
                store.take(i + 1, {"nodes": [{**node, "took": dice.lognormvariate(-6.5, 0.3)}]}, True)
            store.exchange()
        connection.cursor().execute("PRAGMA wal_checkpoint(TRUNCATE)")
        return psutil.Process().io_counters().write_chars

    with (
        mock.patch.object(timezone, "now", clock),
        mock.patch.object(recorder, "WRITE_PAUSE", 0),
        mock.patch.dict(rollup.RETENTION, {60: timedelta(minutes=HISTORY)}),
    ):
        store.exchange()
        before = written_after(6)
        return (written_after(60) - before) * 24


if __name__ == "__main__":
    import django

    with tempfile.TemporaryDirectory(prefix="chaosboard-monitors-") as folder:
        os.environ |= {"CHAOSBOARD_STATE": folder, "DJANGO_SETTINGS_MODULE": "chaosboard.settings"}
        django.setup()
        print(f"monitors: {bytes_a_day(int(sys.argv[1])) / 1e9:.2f} GB a day written with a history")
