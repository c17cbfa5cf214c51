"""The Celery application. Schedules and queues are in `chaosboard.settings` (CELERY_…).

Tasks must tolerate that a tick arrives late, twice or from two schedulers.
"""

import gc
import os
import sys
from pathlib import Path
from typing import Any

from celery import Celery
from celery.signals import beat_init, celeryd_after_setup, worker_ready
from django.conf import settings

from chaosboard.paths import STATE
from engine import VERSION
from engine.state import keep_private

os.environ.setdefault("DJANGO_SETTINGS_MODULE", "chaosboard.settings")
keep_private(STATE)

_path = sys.path.copy()
app = Celery("chaosboard")
sys.path[:] = _path  # Celery has put the current directory first, and that may be another project
app.config_from_object("django.conf:settings", namespace="CELERY")
app.conf.worker_autoscaler = "chaosboard.pool:OnDemand"
app.autodiscover_tasks(
    ["chaosboard"]
    + [f"apps.{name}" for name in ("runs", "histories", "weekly", "notifications", "schedules", "dashboard")]
)


@celeryd_after_setup.connect
def _hears_its_site(instance: Any, **_more: Any) -> None:
    """A worker also does what needs the files of its host."""
    from apps import sites  # needs the settings, which Celery loads at its first use

    queues = instance.app.amqp.queues
    for kind in {"runs", "control"} & {*queues.consume_from}:
        queues.select_add(sites.queue(kind, settings.CHAOSBOARD_SITE))


@celeryd_after_setup.connect
def _share_modules(**_more: Any) -> None:
    """A search for garbage writes to each object, which would copy it into each process of the pool."""
    gc.freeze()


@worker_ready.connect
def _worker_lives(sender: Any, **_more: Any) -> None:
    from apps.live.presence import announce  # as above
    from engine.undo import warden  # not above: the scheduler would load the drivers

    queues = tuple(queue for queue in sender.app.amqp.queues.consume_from if not queue.startswith("site."))
    announce("worker", VERSION, queues, lambda: warden.watching(Path(os.environ["CHAOSBOARD_STATE"])))
    if "control" in queues:
        app.send_task("board.tick", expires=settings.CHAOSBOARD_TICK)
        app.send_task("dashboard.snapshot", **settings.CELERY_BEAT_SCHEDULE["snapshot"]["options"])


@beat_init.connect
def _scheduler_lives(**_more: Any) -> None:
    from apps.live.presence import announce  # as above

    announce("scheduler", VERSION)
