"""`make lint` checks the types of every file of apps/ and chaosboard/ that `.ci/untyped` does not exempt."""

import shutil
import subprocess
from pathlib import Path

from engine import ROOT

EXEMPT = (ROOT / ".ci" / "untyped").read_text().splitlines()[1:]
NUMBER_EXEMPT = 310  # lower it with the list; never raise it


def test_the_list_of_untyped_files_only_shrinks() -> None:
    assert [file for file in EXEMPT if not (ROOT / file).is_file()] == [], "Remove these from .ci/untyped."
    assert len(EXEMPT) == NUMBER_EXEMPT


def test_mypy_gets_the_engine_and_each_new_file(tmp_path: Path) -> None:
    shutil.copytree(ROOT / ".ci", tmp_path / ".ci")
    new = ["apps/new/views.py", "chaosboard/new.py"]
    for file in (*new, EXEMPT[0], EXEMPT[-1], "apps/new/migrations/0001_initial.py"):
        (tmp_path / file).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / file).touch()
    (tmp_path / "mypy").write_text('#!/bin/sh\necho "$@"\n')
    (tmp_path / "mypy").chmod(0o755)
    command = ["env", f"BIN={tmp_path}", tmp_path / ".ci" / "types"]
    checked = subprocess.check_output(command, text=True).split()
    assert checked == ["engine", "examples/plugin/chaosboard_memcached", *new]
