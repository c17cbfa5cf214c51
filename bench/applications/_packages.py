"""Debian's packages, and those that the bench installs into its cache."""

import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

from bench.recall._build import SetupError

CACHE = Path("/var/cache/chaosboard-applications")  # the applications' user can't read root's home


def debian(package: str) -> str:
    """Returns its upstream version."""
    query = ["dpkg-query", "--show", "--showformat=${db:Status-Status} ${source:Upstream-Version}", package]
    status, _, version = subprocess.run(query, capture_output=True, text=True).stdout.partition(" ")
    if status != "installed":
        raise SetupError(f"The package {package} is missing. Run `make bench ONLY=applications`.")
    return version.partition("+")[0]


def cached(name: str, fill: Callable[[Path], None]) -> Path:
    folder = CACHE / name
    if not (folder / "complete").exists():
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        fill(folder)
        (folder / "complete").touch()
    return folder
