"""`manage.py monitor` as a process."""

import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import psutil
import pytest

from apps.monitors.management.commands.monitor import MIN_LIFE
from tests.support.harness.deadline import until

pytestmark = pytest.mark.systems

ROOT = Path(__file__).parents[3]


def test_a_killed_process_is_replaced_and_none_outlives_its_parent(tmp_path: Path) -> None:
    environment = os.environ | {"CHAOSBOARD_STATE": str(tmp_path), "REDIS_URL": ""}
    environment.pop("DATABASE_URL", None)
    argv = [sys.executable, "manage.py", "monitor"]
    with subprocess.Popen(argv, cwd=ROOT, env=environment, stderr=subprocess.DEVNULL) as command:
        parent = psutil.Process(command.pid)
        try:
            until(parent.children)
            (first,) = parent.children()
            seen = time.monotonic()
            until(lambda: time.monotonic() - seen > MIN_LIFE)
            first.kill()
            until(lambda: [child for child in parent.children() if child.pid != first.pid])
            (second,) = parent.children()
        finally:
            parent.send_signal(signal.SIGKILL)
    until(lambda: not second.is_running())
