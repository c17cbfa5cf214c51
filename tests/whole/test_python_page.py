"""The program of docs/plugins.md prints what the page shows."""

import os
import pkgutil
import re
import subprocess
import sys
from pathlib import Path

import pytest

from chaosboard import ports
from engine import ROOT
from tests.support.runs.wardens import end_warden

pytestmark = pytest.mark.systems

PAGE = (ROOT / "docs" / "plugins.md").read_text().partition("\n## Write a plug-in")[0]
PATIENCE = "from tests.support.harness.patience import bear_stalls; bear_stalls()\n"


def test_the_example_prints_what_the_page_shows(tmp_path: Path) -> None:
    program, printed = re.findall(r"```(?:python|text)\n(.*?)```", PAGE, re.DOTALL)
    command = [sys.executable, "-c", PATIENCE + program.replace("8081", str(ports.choose(1)[0]))]
    environ = {**os.environ, "PYTHONPATH": str(ROOT)}
    try:
        done = subprocess.run(command, cwd=tmp_path, env=environ, capture_output=True, text=True)
    finally:
        end_warden(tmp_path / "state")
    assert done.stdout == printed, done.stderr


def test_each_name_of_the_page_exists() -> None:
    names = re.findall(r"(?m)^\| `(engine[\w.]+)", PAGE)
    assert names
    assert all(map(pkgutil.resolve_name, names))
