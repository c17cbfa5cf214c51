"""The calls of docs/api.md, run in a shell as they are written, get the answers that the page shows."""

import json
import os
import re
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from engine import ROOT
from tests.support.dashboard.board import Board
from tests.whole.conftest import Server
from tests.whole.test_mcp import token

pytestmark = pytest.mark.systems

GUIDE = (ROOT / "docs" / "api.md").read_text()
# Whether a real run finds something depends on the machine: tests/apps/assessments/test_guide.py builds the results.
OF_ASSESSMENTS = GUIDE[GUIDE.index("## Assess a service") : GUIDE.index("## Analyze an operation history")]
CALL = re.compile(r"```sh\n(.*?)```.*?```json\n(.*?)```(?:\s*Keep the ID: `(\w+)=)?", re.DOTALL)
IDS = {"id", "run"}  # other tests use the same board


def shows(shown: Any, answer: Any, key: str = "") -> bool:
    """Whether the answer has all that is shown of it. In a text, `…` stands for anything."""
    if isinstance(shown, dict):
        return isinstance(answer, dict) and all(
            k in answer and shows(v, answer[k], k) for k, v in shown.items()
        )
    if isinstance(shown, list) and shown:
        return isinstance(answer, list) and all(any(shows(item, each) for each in answer) for item in shown)
    if isinstance(shown, str) and isinstance(answer, str):
        return re.fullmatch(re.escape(shown).replace("…", ".+"), answer) is not None
    return isinstance(answer, int) if key in IDS else shown == answer


def follow(
    guide: str, variables: dict[str, str], folder: Path, before: Callable[[str], object] = lambda call: None
) -> None:
    calls = CALL.findall(guide)
    assert len(calls) == guide.count("```sh")
    for call, shown, keep in calls:
        before(call)
        environment = {"PATH": os.environ["PATH"], **variables}
        done = subprocess.run(
            ["sh", "-c", call], cwd=folder, env=environment, capture_output=True, text=True, timeout=120
        )
        assert done.returncode == 0, call + done.stderr
        answer = json.loads(done.stdout)
        assert shows(json.loads(shown), answer), call + done.stdout
        if keep:
            variables[keep] = str((answer if "id" in answer else answer["findings"][0])["id"])


def test_each_call_gets_the_answer_that_is_shown(board: Board, server: Server, tmp_path: Path) -> None:
    variables = {"API": f"{board.url}/api/v1", "AUTH": f"Authorization: Bearer {token(board, 'all')}"}
    follow(
        GUIDE.replace(OF_ASSESSMENTS, "").replace("8080", server.address.rpartition(":")[2]),
        variables,
        tmp_path,
    )
