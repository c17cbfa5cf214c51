"""The live page of a run has the same users, fault times and strips as its report."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest

from apps.reports.page import statuses
from engine import ROOT
from tests.engine.run.test_runner import Heard, folder, perform, wait_for_checks

__all__ = ["folder"]  # the fixture
pytestmark = pytest.mark.systems
PAGE = """
import { readFileSync } from 'node:fs'
import { Ledger } from './js/runs/run-state.js'
const ledger = new Ledger()
JSON.parse(readFileSync(0)).forEach((event) => ledger.take(event))
const faults = [...ledger.faults.values()].map(({ from, rollback, to }) => [from, rollback, to])
console.log(JSON.stringify({ faults, users: ledger.statuses.users, strip: ledger.statuses.rows[0].spans }))
"""


def test_the_page_and_the_report_of_a_run_show_the_same_figures(folder: Path) -> None:
    heard = Heard(lambda event: wait_for_checks(folder, event))
    result = perform(folder, heard, workload={"set": {"clients": 2, "rate": "100/s"}})
    shutil.copytree(ROOT / "static" / "js", folder / "js")
    (folder / "page.mjs").write_text(PAGE)
    (folder / "package.json").write_text('{"type": "module"}')
    events = [{"n": e.n, "at": e.at, "kind": e.kind, "data": e.data} for e in heard]
    shown = subprocess.run(
        ["node", "page.mjs"], input=json.dumps(events), cwd=folder, capture_output=True, text=True, check=True
    )
    assert 0 < (result.recovery.availability or 0) < 1
    assert result.users
    intervals = [event.data for event in heard if event.kind == "interval"]
    strip = statuses.spans_of_probes(intervals, result.users.probes, result.faults[0].injected_at)
    assert len({span.status for span in strip}) > 1
    assert json.loads(shown.stdout) == {
        "faults": [[fault.injected_at, fault.healing_at, fault.healed_at] for fault in result.faults],
        "users": list(result.users.probes),
        "strip": [list(span) for span in strip],
    }
