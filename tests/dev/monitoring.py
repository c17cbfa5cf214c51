"""A month of checks, and incidents that the monitor's own code opens and closes."""

import random
from collections import Counter, defaultdict
from dataclasses import replace
from datetime import timedelta
from itertools import pairwise

from apps.monitors import incidents, rollup
from apps.monitors.incidents import ServiceCheck
from apps.monitors.models import Bucket
from apps.notifications.services import send_due
from apps.rows import upsert
from apps.targets.models import LOOK_EVERY, Target
from engine.drivers.memory import Memory
from engine.inspection import Health
from tests.dev import clock

HISTORY = {Bucket.Span.HOUR: timedelta(days=30), Bucket.Span.MINUTE: timedelta(hours=24)}
MARGIN = timedelta(minutes=1)  # of good checks around an outage
BAD_STATUS = "status 503"


def store_good_checks(now):
    """As rows: half a million single checks for each service would take minutes."""
    dice, targets = random.Random(1), list(Target.objects.values_list("pk", flat=True))
    for span, age in HISTORY.items():
        checks, step, last = int(span / LOOK_EVERY), timedelta(seconds=span), rollup.floor(now, span)
        usual = [_latencies(dice, checks) for _ in range(20)]
        rows = [
            (target, span, last - step * back, checks, 0, 0, 0, 0, span, dice.choice(usual))
            for back in range(age // step, 0, -1)
            for target in targets
        ]
        upsert(Bucket, ("target", "span", "start"), rollup.COUNTS, rows)


def _latencies(dice, checks):
    return Counter(str(Bucket.bin_of(0.001 + dice.expovariate(1500))) for _ in range(checks))


def store_outage(failing, began, seconds):
    """`failing` has the names of the nodes that fail, by service. Returns the incident of the first service."""
    ended, well = began + timedelta(seconds=seconds), dict.fromkeys(failing, ())
    _store_checks((began - MARGIN, well), (began, failing), (ended, well), until=ended + MARGIN)
    return next(iter(failing)).incidents.first()


def store_last_minutes(now, service, node):
    """Of all services. The stand-in of this node stays down, so its incident stays open."""
    Memory(service.name).stop({"node": node}, grace=0)
    well = dict.fromkeys(Target.objects.all(), ())
    began = now - timedelta(minutes=4)
    _store_checks((began - MARGIN, well), (began, well | {service: [node]}), until=now)


def _store_checks(*periods, until):
    """A period is its start and the nodes that fail from then on. The destination is notified after each."""
    step, changes = timedelta(seconds=LOOK_EVERY), defaultdict(list)
    for (start, failing), (end, _) in pairwise([*periods, (until, None)]):
        checks = []
        for service, names in failing.items():
            answers = [_answer(node.name, node.name in names) for node in service.nodes.all()]
            first = ServiceCheck(service.pk, start, LOOK_EVERY, answers)
            changes[service].append((start.timestamp(), first.states))
            times = (start + step * i for i in range((end - start) // step))
            checks += [replace(first, at=time, changes=tuple(changes[service])) for time in times]
        with clock.at(min(start + MARGIN / 2, end)):
            rollup.store(sorted(checks, key=lambda check: check.at))
        with clock.at(min(start + MARGIN, end)):
            send_due()


def _answer(node, is_failing):
    health, answer, took = (Health.FAILING, BAD_STATUS, None) if is_failing else (Health.UP, "", 0.0015)
    return {"name": node, "health": health, "answer": answer, "leads": None, "took": took}


def answer(incident, by, note):
    with clock.at(incident.began_at + timedelta(minutes=1)):
        incidents.acknowledge(incident, by)
        incidents.add_note(incident, by, note)
