"""The worker for runs, with its arguments of the board, on a task of the test's own."""

import os
import sys
from pathlib import Path

import psutil
import pytest
from celery import Celery

from chaosboard import processes
from chaosboard.celery import app
from chaosboard.supervisor import parts
from chaosboard.supervisor.part import Keeper
from engine import ROOT
from tests.support.harness.deadline import until

AT_ONCE = 4
APP = """
import os, pathlib, time
from celery import Celery
from chaosboard import pool

pool.KEEP = 0.05
app = Celery(broker=os.environ["BROKER"])
app.conf.update(worker_autoscaler=os.environ["AUTOSCALER"], worker_prefetch_multiplier=1)

@app.task(name="wait")
def wait(folder):
    pathlib.Path(folder, f"{os.getpid()}.began").touch()
    while not pathlib.Path(folder, "end").exists():
        time.sleep(0.01)
"""


@pytest.mark.slow
def test_it_has_a_process_for_each_of_four_runs_at_once_and_none_when_it_is_idle(tmp_path: Path) -> None:
    redis, url = parts.bundled_redis(tmp_path)
    keeper = Keeper(redis, tmp_path, ROOT, {}, print)
    (tmp_path / "waiting.py").write_text(APP)
    (part,) = [part for part in parts.board(tmp_path, "", 0) if part.name == "worker-runs"]
    argv = [sys.executable, "-m", "celery", "-A", "waiting", *part.argv[part.argv.index("worker") :]]
    extra = {"BROKER": url, "AUTOSCALER": app.conf.worker_autoscaler, "PYTHONPATH": str(tmp_path)}
    try:
        until(lambda: keeper.check(0) or keeper.up)
        child = processes.launch(
            argv, state=tmp_path, log=None, cwd=ROOT, extra={**extra, "DJANGO_SETTINGS_MODULE": ""}
        )
        worker = psutil.Process(child.pid)
        with Celery(broker=url, set_as_current=False, fixups=[]) as sender:
            for folder in (tmp_path / "first", tmp_path / "second"):
                folder.mkdir()
                for _ in range(AT_ONCE):
                    sender.send_task("wait", [str(folder)], queue="runs")
                until(lambda folder=folder: len(os.listdir(folder)) == AT_ONCE)
                (folder / "end").touch()
                until(lambda: not worker.children())
    finally:
        processes.stop(processes.find_processes(tmp_path), grace=0)
