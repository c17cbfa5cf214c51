"""Adds packages to the `.venv` of a checkout when a command or a signed-in user needs them. Needs only the standard library.

`make up` leaves out the extras of requirements.txt and the builder of the manual. `provide` runs `__main__` for them.
"""

import importlib
import os
import pwd
import subprocess
import sys
import sysconfig
import tempfile
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from engine import ROOT, state
from engine.runtime.venv.limit import time_limit, too_late
from engine.runtime.venv.pins import MANUAL, name_of, pinned_requirements, unfinished
from engine.runtime.venv.visitors import IN_PROGRESS, SIGN_IN, is_anonymous, is_in_progress, perform, serving

__all__ = [
    "FULL_IMAGE",
    "IN_PROGRESS",
    "MANUAL",
    "NOTICES",
    "SIGN_IN",
    "SWITCH",
    "is_anonymous",
    "is_in_progress",
    "is_off",
    "is_own",
    "is_small_image",
    "name_of",
    "obstacle",
    "perform",
    "provide",
    "say",
    "serving",
    "time_limit",
    "too_late",
    "unfinished",
    "waited_since",
]

SWITCH = "CHAOSBOARD_FETCH"
NOTICES = "logs/installs.log"  # in the state directory: the supervisor prints its lines
FULL_IMAGE = "Use the full image, whose tag ends in -full."
RETRY_AFTER = 60.0  # seconds; without a network, each attempt would wait for the installer

_attempts: dict[str, tuple[float, str]] = {}  # by package: when the installer ended, and why it failed


def is_off() -> bool:
    return os.environ.get(SWITCH, "").lower() in ("0", "no", "off", "false")


def is_own() -> bool:
    """Whether this process runs in the environment that `make` filled for this checkout."""
    venv = ROOT / ".venv"
    return (venv / ".board").exists() and venv.samefile(sys.prefix)


def is_small_image() -> bool:
    """Whether this process runs in the image that lacks what deploy/trim.py removes."""
    return (ROOT / ".small-image").exists()


def obstacle(package: str) -> str:
    """Returns a sentence on why the package can't be installed now, or "" if it can."""
    if is_small_image():
        return "The small image does not include it."
    if not is_own():
        return "chaosboard installs packages only into the .venv that `make` creates in a clone."
    if package != MANUAL and package not in pinned_requirements():
        return "requirements.txt has no version of it."
    if is_off():
        return f"{SWITCH} is off."
    if not os.access(sysconfig.get_path("purelib"), os.W_OK):
        return f"This user can't write to {sys.prefix}."
    ended, why = _attempts.get(package, (0.0, ""))
    return why if time.monotonic() - ended < RETRY_AFTER else ""


def provide(package: str, label: str, is_there: Callable[[], object]) -> str:
    """Installs the package, or builds the MANUAL, unless it is there. Returns why it is still missing, or ""."""
    if is_there() and not unfinished(package).exists():
        return ""
    if why := obstacle(package):
        return why
    return perform(package, label, lambda: _attempt(package, label, is_there))


def _attempt(package: str, label: str, is_there: Callable[[], object]) -> str:
    say(f"Installing {label} into {sys.prefix} (once)")
    why, error = "", _install(package)
    importlib.invalidate_caches()
    if error or not is_there():
        why = f"The installation failed: {(error or 'it is still missing').rstrip('.')}."
        say(why)
    _attempts[package] = time.monotonic(), why
    return why


def waited_since(moment: float) -> bool:
    """Returns whether this process has run the installer since the monotonic time `moment`."""
    return any(ended > moment for ended, _ in list(_attempts.values()))


def _install(package: str) -> str:
    """Runs the installer, and returns its last line if it fails, or else "". It has its own session and no mark, so
    Ctrl-C lets it finish.
    """
    hidden = (*state.SECRETS, state.OWNER, state.PART)
    environ = {"PIP_RETRIES": "1", "UV_HTTP_RETRIES": "1"}
    environ |= {name: value for name, value in os.environ.items() if name not in hidden}
    owner, identity = os.stat(sys.prefix), dict[str, Any]()
    if os.geteuid() == 0 != owner.st_uid:  # under sudo: the owner could not replace or delete files of root
        identity = {"user": owner.st_uid, "group": owner.st_gid, "extra_groups": []}
        with suppress(KeyError):
            environ["HOME"] = pwd.getpwuid(owner.st_uid).pw_dir
    with tempfile.TemporaryFile("w+", errors="replace") as log:
        status = subprocess.call(
            [sys.executable, "-m", "engine.runtime.venv", package],
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            cwd=ROOT,
            env=environ,
            umask=0o022,
            start_new_session=True,
            **identity,
        )
        log.seek(0)
        last = log.read().strip().rpartition("\n")[2].removeprefix("ERROR: ")[:200]
    return (last or f"exit status {status}") if status else ""


def say(line: str) -> None:
    print(line, file=sys.stderr, flush=True)
    if state.PART in os.environ:  # the output of a part goes to its log
        with suppress(OSError), Path(state.root(), NOTICES).open("a", encoding="utf-8") as notices:
            print(line, file=notices)
