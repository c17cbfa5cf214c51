"""Whether this code is an installed package or a checkout, and what follows: its files, its data, its commands."""

import os
import shlex
import shutil
import sys
from pathlib import Path

from engine import ROOT

_PACKAGED = ROOT / "chaosboard" / "files"  # only a wheel has it, see pyproject.toml
INSTALLED = _PACKAGED.is_dir()  # False in a checkout, also after `pip install -e .`
FILES = _PACKAGED if INSTALLED else ROOT  # holds templates/, static/, docs/ and examples/

# The commands as this user types them, for messages
_COMMAND = "chaosboard" if INSTALLED else os.environ.get("CHAOSBOARD_COMMAND", "")  # see .ci/chaosboard
ENGINE = shlex.quote(_COMMAND) if _COMMAND else "python -m engine"
MANAGE = f"{ENGINE} manage" if _COMMAND else "python manage.py"
UP = "chaosboard up" if INSTALLED else "make up"


def exec_prefix() -> str:
    """Returns the `chaosboard exec --` prefix for an application's command, valid in any directory and with any PATH."""
    return shlex.join([*_program("engine"), "exec", "--"])


def up_as_root(state: Path) -> str:
    """The command that starts chaosboard as root, with this user's data and settings."""
    settings = [f"XDG_CONFIG_HOME={settings_file().parents[1]}"] * INSTALLED
    up = [*_program("chaosboard.supervisor"), *["up"] * INSTALLED]
    return shlex.join(["sudo", "-E", f"CHAOSBOARD_STATE={state}", *settings, *up])


def _program(module: str) -> list[str]:
    """Returns the words that run the installed `chaosboard` command, or else this module of the checkout."""
    if not INSTALLED:
        return ["env", f"PYTHONPATH={ROOT}", sys.executable, "-m", module]
    places = os.pathsep.join([str(Path(sys.executable).parent), *os.get_exec_path()])
    return [shutil.which("chaosboard", path=places) or "chaosboard"]


def default_state() -> Path:
    """The board's state directory without CHAOSBOARD_STATE."""
    return _xdg_folder("XDG_DATA_HOME", ".local/share") if INSTALLED else ROOT / "var"


def settings_file() -> Path:
    """Returns the path of chaosboard's own `.env`. The one in the current directory belongs to another project."""
    return (_xdg_folder("XDG_CONFIG_HOME", ".config") if INSTALLED else ROOT) / ".env"


def _xdg_folder(variable: str, in_home: str) -> Path:
    base = Path(os.environ.get(variable, ""))
    return (
        base if base.is_absolute() else Path.home() / in_home
    ) / "chaosboard"  # XDG ignores relative paths
