"""The wheel in a virtual environment of its own, used without root from the directory of another Django project."""

import os
import subprocess
import sys
import sysconfig
from contextlib import suppress
from importlib.util import cache_from_source
from itertools import product
from pathlib import Path

from engine import ROOT
from engine.inspection.sources.processes import PORTS
from engine.lab import programs
from tests.support.harness.unprivileged_user import another_user

NOBODY = 65534
FOREIGN_MODULES = (
    "apps/__init__.py",
    "engine/__init__.py",
    "chaosboard/__init__.py",
    "celery.py",
    "numpy.py",
    "manage.py",
)


class Installed:
    """All lies in `folder`, which other users must be able to reach."""

    def __init__(self, folder: Path) -> None:
        self.venv, self.home, self.project = folder / "venv", folder / "home", folder / "project"
        self.state = self.home / ".local/share/chaosboard"
        _uv("build", "--out-dir", folder / "dist", ROOT)  # the sdist, and from that the wheel
        (self.wheel,) = folder.glob("dist/*.whl")
        _uv("venv", "--python", sys.executable, self.venv)
        _uv("pip", "install", "--python", self.venv, "--constraints", ROOT / "requirements.txt", self.wheel)
        _lend_bytecode(self.venv)
        self.home.mkdir()
        for name in FOREIGN_MODULES:
            (self.project / name).parent.mkdir(parents=True, exist_ok=True)
            (self.project / name).write_text(f"raise SystemExit('imported {name} of the project')\n")
        (self.project / ".env").write_text("DATABASE_URL=mysql://of-the-project\n")
        if os.geteuid() == 0:  # directories only: the files are hard links into uv's cache
            for directory, _, _ in os.walk(folder):
                os.chown(directory, NOBODY, NOBODY)
        self._at_first = self._files()

    def start(self, *arguments: str, output: Path) -> "subprocess.Popen[bytes]":
        environ = {
            "HOME": str(self.home),
            "USER": "nobody",
            "PATH": f"{self.venv / 'bin'}:{os.defpath}:/usr/sbin:{programs.CONDA}",
            "PYTHONPATH": ".",
            "PYTHONUNBUFFERED": "1",
            "OPENBLAS_NUM_THREADS": "1",
            "GOMAXPROCS": "1",
            "DJANGO_SETTINGS_MODULE": "project.settings",
            "CELERY_BROKER_URL": "of-the-project://",
            PORTS: os.environ.get(PORTS, ""),
        }
        with output.open("wb") as file:
            return subprocess.Popen(
                [*another_user(), self.venv / "bin" / "chaosboard", *arguments],
                cwd=self.project,
                env=environ,
                stdin=subprocess.DEVNULL,
                stdout=file,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )

    def run(self, *arguments: str, status: int = 0) -> str:
        """What `chaosboard` prints, after it has ended with `status`."""
        output = self.home / "output.txt"
        assert self.start(*arguments, output=output).wait(180) == status, output.read_text()
        return output.read_text()

    def written_beside_the_code(self) -> list[Path]:
        return sorted(path for path, _ in self._files() - self._at_first)

    def _files(self) -> set[tuple[Path, int]]:
        paths = (path for path in self.venv.rglob("*") if "__pycache__" not in path.parts)
        return {(path, 0 if path.is_dir() else path.lstat().st_mtime_ns) for path in paths}


def _lend_bytecode(venv: Path) -> None:
    """Copies the bytecode that the tests have of the same sources."""
    (packages,) = venv.glob("lib/*/site-packages")
    for source, home in product(list(packages.rglob("*.py")), (ROOT, Path(sysconfig.get_path("purelib")))):
        ours = home / source.relative_to(packages)
        with suppress(FileNotFoundError):
            code = Path(cache_from_source(ours)).read_bytes()
            if code[8:12] == _stamp(ours) and source.read_bytes() == ours.read_bytes():
                (lent := Path(cache_from_source(source))).parent.mkdir(exist_ok=True)
                lent.write_bytes(code[:8] + _stamp(source) + code[12:])


def _stamp(source: Path) -> bytes:
    """The time of its last change, as the header of its bytecode has it (PEP 552)."""
    return int(source.stat().st_mtime).to_bytes(4, "little")


def _uv(*arguments: str | Path) -> None:
    done = subprocess.run([sys.executable, "-m", "uv", *arguments], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
