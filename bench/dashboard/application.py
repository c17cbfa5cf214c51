"""The processor time of an application's page with 300 services and 10,000 runs: `python -m bench.application [SERVICES RUNS]`.

The application has 10 of the services, 60 proposed tests and 10 saved experiments. In the worst case for its page,
all runs are results of its tests, on 50 versions. The member is in a team with four fifths of the services.
The figure is the median of 25 requests. The page of a service is timed in the same run, for comparison.
"""

import gc
import os
import shutil
import sys
import tempfile
from functools import partial
from itertools import cycle, islice, product
from pathlib import Path
from statistics import median_low

import django

from bench.dashboard._many_rows import measure
from engine.runtime.garbage import on_large_stack
from tests.support.dashboard.board import tables

MAX_SECONDS = 0.15
SIZE = 10  # services of the application
QUESTIONS = ("down", "slow", "hanging", "unreachable", "errors", "node-killed")
VERSIONS = 50


def main(services: int = 300, runs: int = 10_000) -> int:
    with tempfile.TemporaryDirectory(prefix="chaosboard-application-") as state:
        shutil.copy(tables(), Path(state, "db.sqlite3"))
        os.environ.pop("DATABASE_URL", None)
        os.environ.update(CHAOSBOARD_STATE=state, DJANGO_SETTINGS_MODULE="chaosboard.settings")
        django.setup()
        return int(slowest(fill(services, runs)) > MAX_SECONDS)


def fill(services: int, runs: int) -> int:
    """Returns the key of the application's entry service."""
    from django.contrib.auth.models import User
    from django.db import transaction

    from apps.assessments.lists import basis, editing, joining, proposals
    from apps.assessments.lists.models import ListedResult, ListedTest
    from apps.runs.models import Run
    from apps.targets.models import Target
    from engine.assessment.lists import selection
    from engine.assessment.plan_parts import Place
    from tests.support.rows import large_board

    with transaction.atomic():
        large_board.fill(services, runs)
        User.objects.create_superuser("administrator")
        large_board.member()
        entry, *others = Target.objects.order_by("pk")[:SIZE]
        entry.depends_on.set(others)
        for other in others:
            other.depends_on.clear()
        while joining.catch_up():
            pass
        test_list = proposals.list_of(entry)
        for service, question in product([entry, *others], QUESTIONS):
            pattern = selection.title_pattern(Place(entry.name, service.name, question))
            place = {"service": entry, "dependency": service, "question": question}
            ListedTest.objects.get_or_create(test_list=test_list, **place, defaults={"pattern": pattern})
        for experiment in (service.experiments.get() for service in others):
            editing.test_of_experiment(test_list, experiment)
        tests = list(test_list.tests.existing())
        editing.add(test_list, tests, "administrator")
        present, current = basis.Present([entry.pk]), basis.current_versions(tests)
        bases = {test: present.of_test(test, current.get(test.experiment_id)) for test in tests}
        ended = Run.objects.order_by("pk").values_list("pk", "created_at", "verdict")
        large_board.store(
            ListedResult(
                test=test,
                run_id=run,
                at=at,
                verdict=verdict,
                recovery_time=run % 30,
                version=f"1.{i * VERSIONS // runs}",
                basis=bases[test],
            )
            for i, (test, (run, at, verdict)) in enumerate(
                zip(islice(cycle(tests), runs), ended, strict=True)
            )
        )
    return int(entry.pk)


def slowest(entry: int) -> float:
    from django.contrib.auth.models import User
    from django.test import Client

    gc.freeze()  # as the web process does
    times = []
    for user in User.objects.all():
        client = Client(headers={"Host": "localhost"})
        client.force_login(user, "django.contrib.auth.backends.ModelBackend")
        addresses = (f"/services/{entry}/", f"/applications/{entry}/", "/applications/")
        costs = [
            median_low(on_large_stack(partial(measure, client, url)) for _ in range(25)) for url in addresses
        ]
        for url, cost in zip(addresses[1:], costs[1:], strict=True):
            print(
                f"{url}, {user}: ours {cost.seconds * 1e3:.0f} ms of processor (budget {MAX_SECONDS * 1e3:.0f} ms), "
                f"{cost.seconds / costs[0].seconds:.1f} times the page of a service, "
                f"{cost.queries} queries, {cost.size / 1000:.0f} kB"
            )
            times.append(cost.seconds)
    return max(times)


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
