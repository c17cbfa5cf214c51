"""Stores the data of `make dev`, or with `SERVICES RUNS` adds a year of use to it.

Each added run has the result of a recorded run. Each service has a year of checks, 30 incidents, 12 assessments and 6 findings.
The first one is the worst case: it has a tenth of all runs, and an application of 10 services whose tests all runs belong to.
"""

import json
import sys
from datetime import datetime, timedelta
from importlib.util import find_spec
from itertools import cycle, product
from typing import Any

from django.conf import settings
from django.contrib.auth.models import User
from django.core.management import call_command
from django.db import connection, transaction
from django.db.models import F, Model, Subquery
from django.utils import timezone

from apps.accounts import teams
from apps.accounts.models import Team
from apps.accounts.roles import Role
from apps.assessments.models import Assessment, Finding, FindingEvent
from apps.audit.models import Entry
from apps.audit.origin import acting
from apps.experiments.models import Experiment
from apps.experiments.services import save_experiment
from apps.monitors.models import Bucket, Incident, IncidentEvent, NodeBucket
from apps.monitors.rollup import floor
from apps.notifications.models import Delivery, Route
from apps.runs.models import Run
from apps.runs.visibility.involved import of_services
from apps.targets.models import Target
from tests.dev import seed, stand_ins
from tests.support.rows import factories, large_board
from tests.support.rows.large_board import store

YEAR = timedelta(days=365)
APPLICATION = 10  # services
QUESTIONS = ("down", "slow", "hanging", "unreachable", "errors", "node-killed")
KINDS = ("hard-dependency", "retry-storm", "lost-writes", "slow-recovery")  # of defects
VERSIONS = 50  # of the application
HOUR, MINUTE = Bucket.Span.HOUR, Bucket.Span.MINUTE

Involved = dict[int, list[Any]]  # by the key of a service


def main() -> None:
    call_command("migrate", verbosity=0, skip_checks=True)
    if connection.vendor == "sqlite":  # its log would get a gigabyte, and is back with the next connection
        for setting in ("journal_mode = MEMORY", "synchronous = OFF", "cache_size = -500000"):
            connection.cursor().execute(f"PRAGMA {setting}")
    if size := sys.argv[1:]:
        with transaction.atomic():
            add_year(*map(int, size))
        if connection.vendor == "postgresql":
            connection.cursor().execute("VACUUM ANALYZE")
    else:
        store_base()
    connection.close()


def store_base() -> None:
    User.objects.create_superuser("admin")
    (settings.CHAOSBOARD_STATE / "password").write_text("only for timing")
    (settings.CHAOSBOARD_STATE / stand_ins.FILE).write_text(json.dumps(stand_ins.start()))
    with transaction.atomic(), acting("admin", "bench"):
        (settings.CHAOSBOARD_STATE / "pages.json").write_text(json.dumps(seed.fill()))


def add_year(services: int, runs: int) -> None:
    if connection.vendor == "postgresql":
        connection.cursor().execute("SET LOCAL session_replication_role = replica")  # checks no foreign key
    recorded = list(Run.objects.listed().filter(ending="finished").values_list("pk", flat=True))
    assessment = Assessment.objects.filter(state="done").earliest("pk")
    large_board.RUN_INTERVAL = YEAR / (runs * 0.9)
    large_board.fill(services, runs * 9 // 10, minutes=0, hours=0)
    targets = list(Target.objects.filter(name__startswith="service ").order_by("pk"))
    experiment = Experiment.objects.select_related("target").get(target=targets[0])
    large_board.RUN_INTERVAL = YEAR / (runs * 0.1)
    large_board._runs([experiment], runs // 10)
    faults = [{"at": "0s", "for": "1s", "pause": {"nodes": ["n1"]}}]
    runnable = factories.document(targets[0].name, name=experiment.name, faults=faults)
    save_experiment(runnable, by="admin", instance=experiment)
    Incident.objects.filter(ended_at=None).update(ended_at=timezone.now())  # a service has one at a time
    large_board.add_trouble()
    involved = {target.pk: of_services([target.name]) for target in targets}
    add_results(targets, involved, recorded)
    add_defects(targets)
    add_assessments(targets, involved, assessment)
    add_monitoring(targets)
    add_records(runs)
    add_people(targets)
    if find_spec("apps.applications"):  # a peer may be older
        add_application(targets)


def times_in_year(count: int) -> list[datetime]:
    now = timezone.now()
    return [now - YEAR / count * (count - i) for i in range(count)]


def add_results(targets: list[Target], involved: Involved, recorded: list[int]) -> None:
    added = Run.objects.filter(target__gte=targets[0].pk)
    for target in targets:
        added.filter(target=target).update(involved=involved[target.pk], impact="errors")
    for i, pk in enumerate(recorded):
        result = Subquery(Run.objects.filter(pk=pk).order_by().values("result"))
        added.alias(turn=F("pk") % len(recorded)).filter(turn=i).update(result=result)


def add_defects(targets: list[Target]) -> None:
    """Adds copies, since `stored_defects` asks the database about the services of each one."""
    originals = Finding.objects.filter(target__gte=targets[0].pk, key__startswith="crash:", assessment=None)
    copies = Finding.objects.bulk_create(
        Finding(
            target_id=row.target_id,
            service_id=row.service_id,
            key=key,
            harm=row.harm,
            data=row.data | {"kind": kind, "key": key},
            involved=row.involved,
        )
        for row, kind in product(originals, KINDS)
        for key in [row.key.replace("crash", kind)]
    )
    store(FindingEvent(finding=row, kind="new") for row in copies)


def add_assessments(targets: list[Target], involved: Involved, recorded: Assessment) -> None:
    alike = {name: getattr(recorded, name) for name in ("state", "verdict", "steps", "steps_done", "states")}
    last = Assessment.objects.latest("pk").pk
    store(
        Assessment(
            target=target,
            involved=recorded.involved + involved[target.pk],
            **dict.fromkeys(("created_at", "since", "finished_at"), at),
            options={},
            plan={},
            report={},
            **alike,
        )
        for at, target in product(times_in_year(12), targets)
    )
    original = Assessment.objects.filter(pk=recorded.pk).order_by()
    copied = {name: Subquery(original.values(name)) for name in ("options", "plan", "report")}
    Assessment.objects.filter(pk__gt=last).update(**copied)


def add_monitoring(targets: list[Target]) -> None:
    first, minutes = targets[0], timedelta(minutes=4)
    checks = {"latencies": {"80": 5, "82": 4, "85": 2, "90": 1}}
    store(
        Bucket(target=first, span=span, start=start, up=span // 5, seconds=span, **checks)
        for span, start in [*starts(HOUR, days=365), *starts(MINUTE, days=2)]
    )
    nodes = {f"n{i}": {"0": [50_000_000, 120, 6]} for i in range(3)}
    store(
        NodeBucket(target=first, span=span, start=start, nodes=nodes)
        for span, start in [*starts(HOUR, days=31), *starts(MINUTE, days=1)]
    )
    for model in (Bucket, NodeBucket):
        copy_to_later_services(model, first)
    outage = {"status": "down", "answer": "connection refused", "nodes": ["n1"]}
    store(
        Incident(target=target, began_at=at, seen_at=at + minutes, ended_at=at + minutes, **outage)
        for at, target in zip(times_in_year(30 * len(targets)), cycle(targets))
    )
    began = Incident.objects.filter(target__gte=first.pk).values_list("pk", "began_at")
    store(
        IncidentEvent(incident_id=pk, at=at, kind=kind) for pk, at in began for kind in ("opened", "closed")
    )


def starts(span: int, days: int) -> list[tuple[int, datetime]]:
    last = floor(timezone.now(), span)
    return [(span, last - timedelta(seconds=ago)) for ago in reversed(range(0, days * 86400, span))]


def copy_to_later_services(model: type[Model], first: Target) -> None:
    """Copies millions of rows within the database, in the order in which the monitor stores them."""
    table = model._meta.db_table
    columns = [field.column for field in model._meta.concrete_fields if field.name not in ("id", "target")]
    connection.cursor().execute(
        f"INSERT INTO {table} (target_id, {', '.join(columns)}) "
        f"SELECT service.id, {', '.join(f'original.{column}' for column in columns)} "
        f"FROM (SELECT * FROM {table} WHERE target_id = %s ORDER BY id LIMIT 1000000) original "
        "CROSS JOIN (SELECT id FROM targets_target WHERE id > %s) service"
        + (" ORDER BY original.id" if connection.vendor == "postgresql" else ""),
        [first.pk, first.pk],
    )


def add_records(runs: int) -> None:
    """Adds the audit log and the sent notifications."""
    started = {"through": "page", "action": "started", "kind": "run", "changes": {"state": ["", "queued"]}}
    store(
        Entry(at=at, by=f"person {i % 20}", name=f"run {i}", **started)
        for i, at in enumerate(times_in_year(5 * runs))
    )
    store(
        Delivery(route=route, created_at=at, due_at=at, severity=2, title="It is down", text="", state="sent")
        for at, route in zip(times_in_year(runs), cycle(Route.objects.all()))
    )


def add_people(targets: list[Target]) -> None:
    large_board.member()
    application = [target.pk for target in targets[:APPLICATION]]
    Target.objects.filter(pk__in=application).update(team=Team.objects.get(name="most"))
    others = teams.save("others")
    for i in range(len(targets) * 2 // 3):
        teams.set_role(User.objects.create(username=f"person-{i}"), Role.OPERATOR, others)


def add_application(targets: list[Target]) -> None:
    from apps.assessments.lists import basis, editing, joining, proposals
    from apps.assessments.lists.models import ListedResult, ListedTest
    from engine.assessment.lists import selection
    from engine.assessment.plan_parts import Place

    entry, *others = Target.objects.filter(pk__gte=targets[0].pk).order_by("pk")[:APPLICATION]
    entry.depends_on.set(others)
    for other in others:
        other.depends_on.clear()
    Assessment.objects.filter(target__gt=others[-1].pk).update(
        is_in_list=True
    )  # reading them would take minutes
    while joining.catch_up():
        pass
    test_list = proposals.list_of(entry)
    for service, question in product([entry, *others], QUESTIONS):
        pattern = selection.title_pattern(Place(entry.name, service.name, question))
        place = {"service": entry, "dependency": service, "question": question}
        ListedTest.objects.get_or_create(test_list=test_list, **place, defaults={"pattern": pattern})
    for service in others:
        editing.test_of_experiment(test_list, service.experiments.earliest("pk"))
    tests = list(test_list.tests.existing())
    editing.add(test_list, tests, "admin")
    present, current = basis.Present([entry.pk]), basis.current_versions(tests)
    bases = {test: present.of_test(test, current.get(test.experiment_id)) for test in tests}
    added = Run.objects.filter(target__gte=entry.pk).exclude(
        pk__in=ListedResult.objects.exclude(run=None).values("run")
    )
    ended = list(added.order_by("created_at").values_list("pk", "created_at", "verdict"))
    store(
        ListedResult(
            test=test,
            run_id=run,
            at=at,
            verdict=verdict,
            recovery_time=run % 30,
            version=f"1.{i * VERSIONS // len(ended)}",
            basis=bases[test],
        )
        for i, (test, (run, at, verdict)) in enumerate(zip(cycle(tests), ended))
    )
