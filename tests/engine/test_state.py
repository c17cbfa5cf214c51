"""The state directory: its files are whole for every reader, and closed to other users."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from engine import ROOT
from engine import state as files
from tests.support.harness.root import needs_root
from tests.support.harness.unprivileged_user import another_user

LOOK = """
import fcntl, os, sys
for folder, names, files in os.walk(sys.argv[1], onerror=lambda error: print(error.strerror)):
    for name in files:
        file = open(os.path.join(folder, name))
        fcntl.flock(file, fcntl.LOCK_EX)
        print("locked", name)
"""


def test_a_file_with_room_is_replaced_within_it(tmp_path: Path) -> None:
    file = tmp_path / "record"
    files.write(file, {"state": "active"}, room=100)
    size = file.stat().st_size
    for state in ("healing", "stuck", "a longer state", "clean"):
        files.write(file, {"state": state})
        assert files.read(file) == {"state": state}
        assert sorted(path.stat().st_size for path in tmp_path.iterdir()) == [size, size]
    files.write(file, {"state": "x" * 1000})
    assert files.read(file) == {"state": "x" * 1000}
    files.remove(file)
    assert list(tmp_path.iterdir()) == []


@needs_root
@pytest.mark.parametrize("umask", [0o000, 0o022])
def test_another_user_reads_and_locks_nothing(tmp_path: Path, umask: int) -> None:
    for folder in [tmp_path, *tmp_path.parents][:3]:
        folder.chmod(0o755)
    state = tmp_path / "state"
    (state / "undo").mkdir(parents=True, mode=0o777)  # as an earlier version left it
    command = [sys.executable, "-m", "engine", "halt", "--reason", "a test", "--state", str(state)]
    subprocess.run(command, cwd=ROOT, umask=umask, check=True, capture_output=True)
    written = [path for path in state.rglob("*") if path.is_file()]
    assert written
    assert state.stat().st_mode & 0o777 == 0o700
    assert {path.stat().st_mode & 0o777 for path in written} == {0o600}
    look = [*another_user(), sys.executable, "-c", LOOK, str(state)]
    assert subprocess.run(look, capture_output=True, text=True, cwd="/").stdout == "Permission denied\n"


def test_a_directory_with_other_things_in_it_stays_open(tmp_path: Path) -> None:
    tmp_path.chmod(0o755)
    (tmp_path / "letter").touch()
    before = os.umask(0o022)
    try:
        files.keep_private(tmp_path)
    finally:
        os.umask(before)
    assert tmp_path.stat().st_mode & 0o777 == 0o755
