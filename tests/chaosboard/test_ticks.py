"""What the metronome's beats do."""

import json
import sys
from pathlib import Path

import pytest
import redis
from django.conf import settings

from apps.runs.models import Run
from chaosboard import processes, tasks
from chaosboard.celery import app
from chaosboard.supervisor import parts
from chaosboard.supervisor.part import Keeper
from engine import ROOT
from tests.support.harness.deadline import until
from tests.support.rows import factories

HASTY_SETTINGS = """
from chaosboard.settings import *

CELERY_BEAT_SCHEDULE["board"]["schedule"] = 0.1
"""


def test_a_tick_that_fails_keeps_no_other_from_its_turn(monkeypatch, db):
    came: list[str] = []

    def broken() -> None:
        came.append("broken")
        raise RuntimeError("the database is away")

    monkeypatch.setattr(tasks, "TICKS", (broken, lambda: came.append("the next")))
    tasks.tick()
    assert came == ["broken", "the next"]


def test_every_beat_has_a_task_that_a_worker_knows():
    app.loader.import_default_modules()
    assert {entry["task"] for entry in settings.CELERY_BEAT_SCHEDULE.values()} <= set(app.tasks)


def test_the_tick_repeats_itself_until_no_run_is_under_way(monkeypatch, db):
    factories.run()
    states = ["queued", "running", "done", "not reached"]
    monkeypatch.setattr(tasks, "BUSY_INTERVAL", 0)
    monkeypatch.setattr(tasks, "TICKS", (lambda: Run.objects.update(state=states.pop(0)),))
    tasks.tick()
    assert states == ["not reached"]


@pytest.mark.slow
def test_the_scheduler_sends_the_tick_and_signs_of_life_without_loading_an_app(tmp_path: Path) -> None:
    server, url = parts.bundled_redis(tmp_path)
    keeper = Keeper(server, tmp_path, ROOT, {}, print)
    (tmp_path / "hasty.py").write_text(HASTY_SETTINGS)
    (part,) = [part for part in parts.board(tmp_path, "", 0) if part.name == "beat"]
    extra = parts.environment(tmp_path) | {"DJANGO_SETTINGS_MODULE": "hasty", "PYTHONPATH": str(tmp_path)}
    argv, log = [sys.executable, "-v", *part.argv[1:]], tmp_path / "beat.log"
    try:
        until(lambda: keeper.check(0) or keeper.up)
        processes.launch(argv, state=tmp_path, log=log, cwd=ROOT, extra={**extra, "REDIS_URL": url})
        with redis.Redis.from_url(url) as broker:
            until(lambda: broker.llen("control") and broker.hlen("chaosboard:processes"))
            headers = json.loads(broker.lindex("control", 0))["headers"]
    finally:
        processes.stop(processes.find_processes(tmp_path), grace=0)
    assert headers["task"] == "board.tick"
    assert headers["expires"]
    output = log.read_text()
    assert part.ready(output)
    assert "import 'celery.beat'" in output
    assert [name for name in ("django.db", "engine.drivers") if f"import '{name}'" in output] == []
