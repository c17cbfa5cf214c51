"""The processor time of the Overview with 500 services and 50,000 runs: `python -m bench.overview [SERVICES RUNS]`.

Each service has two defects, an incident and 30 days of monitoring, and runs nightly. One in 20 is down, and one in 10 got worse.
Each experiment is a test of its application, and one service in 50 has an RTO.
The member is in a team with four fifths of the services.
The periodic task has taken its snapshots, and five runs have ended since. No rendered part is reused.
The figure is the median of 25 requests, on the large stack that the web process uses.
"""

import gc
import os
import shutil
import sys
import tempfile
from datetime import timedelta
from functools import partial
from pathlib import Path
from statistics import median_low

import django

from bench.dashboard._many_rows import MAX_SECONDS, measure
from engine.runtime.garbage import on_large_stack
from tests.support.dashboard.board import tables


def main(services: int = 500, runs: int = 50_000) -> int:
    with tempfile.TemporaryDirectory(prefix="chaosboard-overview-") as state:
        shutil.copy(tables(), Path(state, "db.sqlite3"))
        os.environ.pop("DATABASE_URL", None)
        os.environ.update(CHAOSBOARD_STATE=state, DJANGO_SETTINGS_MODULE="chaosboard.settings")
        django.setup()
        fill(services, runs)
        return int(slowest() > MAX_SECONDS)


def fill(services: int, runs: int) -> None:
    from django.contrib.auth.models import User
    from django.db import transaction
    from django.utils import timezone

    from apps.dashboard import tasks
    from apps.runs.models import Run
    from apps.targets.models import Target
    from tests.support.rows import large_board, stored_lists

    large_board.RUN_INTERVAL = timedelta(days=1) / services
    with transaction.atomic():
        large_board.fill(services, runs, live=3, hours=720)
        large_board.add_trouble()
        stored_lists.fill_lists()
        Target.objects.filter(name__regex="[05]0$").update(rto=30)
        User.objects.create_superuser("administrator")
        large_board.member()
    tasks.snapshot()
    Run.objects.filter(pk__gt=runs - 5, pk__lte=runs).update(finished_at=timezone.now())


def slowest() -> float:
    from django.contrib.auth.models import User
    from django.test import Client
    from django.utils import timezone

    from apps.dashboard import latest
    from apps.monitors.models import Watch

    latest.KEPT = 0
    gc.freeze()  # as the web process does
    times = []
    for user in User.objects.all():
        Watch.objects.update(looked_at=timezone.now())  # as the monitor does
        client = Client(headers={"Host": "localhost"})
        client.force_login(user, "django.contrib.auth.backends.ModelBackend")
        for period in (7, 30):
            request = partial(measure, client, f"/?period={period}")
            first, *later = (on_large_stack(request) for _ in range(26))
            cost = median_low(later)
            print(
                f"overview of {period} days, {user}: ours {cost.seconds * 1e3:.0f} ms of processor "
                f"(first {first.seconds * 1e3:.0f} ms, fastest {min(later).seconds * 1e3:.0f} ms, "
                f"budget {MAX_SECONDS * 1e3:.0f} ms), "
                f"{cost.queries} queries, {cost.size / 1000:.0f} kB"
            )
            times.append(cost.seconds)
    return max(times)


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
