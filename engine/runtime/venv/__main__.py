"""python -m engine.runtime.venv [PACKAGE | docs]: installs a pinned package into this environment, or builds the manual.

Without an argument, it installs what the start needs, and updates the extras that were installed earlier.
"""

import fcntl
import importlib
import os
import re
import shutil
import signal
import subprocess
import sys
from contextlib import suppress
from importlib.metadata import distributions
from pathlib import Path
from tempfile import TemporaryDirectory

from engine import ROOT
from engine.errors import Refused
from engine.runtime.venv import leftovers
from engine.runtime.venv.limit import time_limit, too_late
from engine.runtime.venv.pins import MANUAL, for_the_start, name_of, pinned_requirements, unfinished

BUILDERS = ("sphinx", "myst-parser")


def main(wanted: str = "") -> int:
    """Installs a package, builds the manual, or installs what the start needs. It keeps the time limit itself, since it
    outlives its caller.
    """
    signal.signal(signal.SIGALRM, lambda *_: sys.exit(f"ERROR: {too_late()}."))
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda received, _: sys.exit(128 + received))
    try:
        signal.setitimer(signal.ITIMER_REAL, time_limit())
    except Refused as error:
        sys.exit(f"ERROR: {error}")
    lock = os.open(sys.prefix, os.O_RDONLY)
    fcntl.flock(lock, fcntl.LOCK_EX)
    os.set_inheritable(lock, True)  # if this process is killed, the next one waits for its installer
    installed = _installed_names()
    if not wanted:
        return _install(
            {*for_the_start(), *(installed & pinned_requirements().keys())}, "the packages of chaosboard"
        )
    packages = set(BUILDERS if wanted == MANUAL else [wanted])
    mark = unfinished(wanted)
    was_killed = mark.exists()
    if was_killed or not packages <= installed:
        mark.touch()
        try:
            status = _install(packages, " and ".join(sorted(packages)))
        finally:  # a package that is there after a failure may lack its dependencies
            if not was_killed and not packages & (_installed_names() - installed):
                mark.unlink()
        if status:
            return status
        mark.unlink(missing_ok=True)
    return _build_manual() if wanted == MANUAL else 0


def _installed_names() -> set[str]:
    importlib.invalidate_caches()
    return {name_of(package.name or "") for package in distributions()}


def _install(packages: set[str], label: str) -> int:
    """Installs the packages at their pinned versions, with all other pins as constraints, and returns the exit status."""
    pins, wanted = pinned_requirements(), Path(sys.prefix, "wanted.txt")
    wanted.with_name("pins.txt").write_text(re.sub(r"\[.*?\]", "", "\n".join(pins.values())), "utf-8")
    wanted.write_text("\n".join(["-c pins.txt", *(pins[name] for name in sorted(packages))]), "utf-8")
    venv, before, status = os.path.relpath(sys.prefix), leftovers.entries(), 1
    try:
        status = _call(ROOT / ".ci" / "install", venv, f"{venv}/{wanted.name}", label)
    finally:
        if status:
            leftovers.remove_since(before)
    return status


def _call(*argv: str | Path) -> int:
    """Runs a command and returns its exit status. None of its processes and temporary files outlasts this call."""
    with TemporaryDirectory(prefix="chaosboard-install-", ignore_cleanup_errors=True) as scratch:
        environ = {**os.environ, "TMPDIR": scratch}
        process = subprocess.Popen(argv, env=environ, close_fds=False, start_new_session=True)
        try:
            return process.wait()
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()


def _build_manual() -> int:
    """Builds the manual in a scratch folder and then moves it, so that the dashboard never serves half of one."""
    docs = ROOT / "docs"
    with TemporaryDirectory(prefix="_build-", dir=docs) as scratch:
        pages = Path(scratch, "pages")
        status = _call(sys.executable, "-m", "sphinx", "-q", "-b", "json", docs, pages)
        if not status:
            shutil.rmtree(docs / "_build", ignore_errors=True)
            pages.rename(docs / "_build")
    return status


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
