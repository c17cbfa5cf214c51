"""A pipeline runs an experiment with the script of the examples, which needs only curl."""

import json
import os
import subprocess
from pathlib import Path
from xml.etree import ElementTree

import pytest

from engine import ROOT
from tests.support.dashboard.board import Board
from tests.whole.test_mcp import token

pytestmark = pytest.mark.systems


def pipeline(
    board: Board, folder: Path, experiment: int, secret: str, *baseline: str
) -> "subprocess.CompletedProcess[str]":
    environ = {**os.environ, "CHAOSBOARD_URL": board.url, "CHAOSBOARD_TOKEN": secret}
    script = str(ROOT / "examples" / "ci" / "chaosboard.sh")
    return subprocess.run(
        [script, str(experiment), *baseline], cwd=folder, env=environ, capture_output=True, text=True
    )


def saved(board: Board, name: str, availability: str) -> int:
    steady = {"probe": "memory", "tolerance": {"availability": availability}}
    document = {
        "name": name,
        "target": "deployed",
        "steady_state": [steady],
        "baseline": "500ms",
        "faults": [{"at": "0s", "for": "2s", "pause": {"nodes": "one"}}],
        "expect": {"availability": availability},
        "recovery": {"timeout": "20s", "stable": "500ms"},
    }
    return int(board.api("POST", "experiments", document)["id"])


def test_a_pipeline_gets_the_verdict_and_the_report(board: Board, tmp_path: Path) -> None:
    nodes = [{"name": "one", "address": "127.0.0.1:1", "driver": {"memory": {}}}]
    board.api("POST", "services", {"name": "deployed", "kind": "memory", "nodes": nodes, "force": True})
    secret = token(board, "run")
    passed = pipeline(board, tmp_path, saved(board, "it may fail", ">= 0%"), secret)
    assert (passed.returncode, passed.stdout.splitlines()[-1]) == (0, "Passed"), passed
    assert json.loads((tmp_path / "chaosboard.json").read_text())["verdict"] == "held"
    assert ElementTree.parse(tmp_path / "chaosboard.xml").findall(".//testcase")
    failed = pipeline(board, tmp_path, saved(board, "it may not fail", ">= 100%"), secret)
    assert (failed.returncode, failed.stdout.splitlines()[-1][:7]) == (1, "Failed:"), failed

    steady = {"name": "no fault", "target": "deployed", "baseline": "1s", "recovery": {"stable": "500ms"}}
    steady["steady_state"] = [{"probe": "memory", "tolerance": {"availability": ">= 0%"}}]
    earlier = passed.stdout.split()[1].rstrip(":")
    better = pipeline(board, tmp_path, board.api("POST", "experiments", steady)["id"], secret, earlier)
    assert better.returncode == 0, better
    worse = pipeline(
        board, tmp_path, saved(board, "again", ">= 0%"), secret, better.stdout.split()[1].rstrip(":")
    )
    assert worse.returncode == 1
    assert ": availability " in worse.stdout.splitlines()[-1]


def test_what_cannot_start_says_why(board: Board, tmp_path: Path) -> None:
    unknown = pipeline(board, tmp_path, 999_999, token(board, "run"))
    assert unknown.returncode == 3
    assert "error" in unknown.stderr
