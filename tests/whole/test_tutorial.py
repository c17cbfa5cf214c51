"""The commands of docs/tutorial.md, run in a shell as they are written, print what the page shows."""

import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from chaosboard import ports
from engine import ROOT
from tests.support.network.proxies import end_proxies
from tests.support.runs.wardens import end_warden

pytestmark = pytest.mark.systems

PAGE = (ROOT / "docs" / "tutorial.md").read_text().partition("## Find a bug from the terminal")[2]
BLOCK = re.compile(r"^```(sh|text|diff)\n(.*?)^```", re.DOTALL | re.MULTILINE)
PORTS = ("8091", "8092", "8093")
# A stall can't change what this shop answers, so it need not spoil a fault.
COMMAND = """chaosboard() { python3 -c '
from chaosboard.command import main
from engine.assessment.progress import question_answers
from tests.support.harness.patience import bear_stalls
bear_stalls()
question_answers.MIN_STALL = 60.0
raise SystemExit(main())' "$@"; }
"""
# A run has a random name. On a busy machine, a journey is slower, and its calls may not be counted.
# A reset may hit the request or the response, which gives another error.
VARIES = re.compile(r"cli-\w+|“.*”|(?<=Hard dependency).*|(Unaffected|Slower).*")


@pytest.fixture
def folder(tmp_path: Path) -> Iterator[Path]:
    """A copy of the example, on free ports."""
    free = dict(zip(PORTS, ports.choose(len(PORTS)), strict=True))
    for file in (ROOT / "examples" / "tutorial").glob("*.*"):
        text = re.sub("|".join(PORTS), lambda port: str(free[port[0]]), file.read_text())
        (tmp_path / file.name).write_text(text)
    yield tmp_path
    end_warden(tmp_path / "state")
    end_proxies(tmp_path / "state")


def run(command: str, folder: Path) -> subprocess.CompletedProcess[str]:
    environment = {
        **os.environ,
        "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}",
        "PYTHONPATH": str(ROOT),
        "CHAOSBOARD_STATE": str(folder / "state"),
    }
    return subprocess.run(
        ["sh", "-c", COMMAND + command], cwd=folder, env=environment, capture_output=True, text=True
    )


def without_figures(output: str) -> list[str]:
    return [" ".join(re.sub(r"[\d.]*\d", "N", VARIES.sub("", line)).split()) for line in output.splitlines()]


def edit(file: Path, diff: str) -> None:
    old, new = ("".join(re.findall(rf"^\{sign}(.*\n)", diff, re.MULTILINE)) for sign in "-+")
    assert old in file.read_text()
    file.write_text(file.read_text().replace(old, new))


def test_the_weakness_is_found_and_passes_after_the_fix(folder: Path) -> None:
    statuses = []
    for kind, block in BLOCK.findall(PAGE):
        if kind == "sh":
            done = run(block, folder)
            statuses.append(str(done.returncode))
        elif kind == "diff":
            edit(folder / "shop.py", block)
        else:
            printed = iter(without_figures(done.stdout))  # a run that was made again adds lines
            assert all(line in printed for line in without_figures(block)), done.stdout + done.stderr
    assert statuses == re.findall(r"The exit status is (\d)", PAGE) == ["1", "0"]
