"""What the metronome's beats do."""

from django.conf import settings

from apps.runs.models import Run
from chaosboard import tasks
from chaosboard.celery import app
from tests.support.rows import factories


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
