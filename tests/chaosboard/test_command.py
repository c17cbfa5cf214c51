"""The command `chaosboard` in the layout of a wheel, without building one: tests/test_wheel.py does that."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from engine import ROOT

PROGRAM = """
import atexit, sys
atexit.register(lambda: print("Django:", "django" in sys.modules))
from chaosboard.command import main
sys.exit(main())
"""


@pytest.fixture(scope="module")
def packages(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("packages")
    for name in ("engine", "chaosboard"):
        shutil.copytree(ROOT / name, folder / name)
    (folder / "chaosboard" / "files").mkdir()
    return folder


def halt(packages: Path, home: Path, **environ: str) -> str:
    given = {"PATH": os.defpath, "USER": "ada", "HOME": str(home), "PYTHONPATH": str(packages), **environ}
    command = [sys.executable, "-c", PROGRAM, "halt", "--reason", "a test"]
    return subprocess.check_output(command, cwd=home, env=given, text=True)


def halted_in(home: Path) -> list[str]:
    return [str(file.parent.relative_to(home)) for file in home.rglob("halt*") if file.suffix != ".spare"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("data", "state"), [("", ".local/share"), ("relative", ".local/share"), ("{home}/data", "data")]
)
def test_the_state_is_in_the_users_data_directory(
    packages: Path, tmp_path: Path, data: str, state: str
) -> None:
    (tmp_path / ".env").write_text(f"CHAOSBOARD_STATE={tmp_path}/of-another-project\n")
    assert "Resume with: chaosboard resume" in halt(
        packages, tmp_path, XDG_DATA_HOME=data.format(home=tmp_path)
    )
    assert halted_in(tmp_path) == [f"{state}/chaosboard"]


@pytest.mark.slow
def test_the_engine_reads_the_settings_of_the_board_without_django(packages: Path, tmp_path: Path) -> None:
    settings = tmp_path / ".config/chaosboard/.env"
    settings.parent.mkdir(parents=True)
    settings.write_text(f"CHAOSBOARD_STATE={tmp_path}/chosen\n")
    assert "Django: False" in halt(packages, tmp_path)
    assert halted_in(tmp_path) == ["chosen"]
