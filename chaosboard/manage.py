"""Django's commands, behind `manage.py`, `chaosboard manage` and `python -m chaosboard.manage`."""

import gc
import os
import sys
from typing import Any

from chaosboard.management import fast_halt
from chaosboard.paths import STATE
from engine.runtime import terminal, utf8_mode
from engine.runtime.installation import MANAGE
from engine.state import keep_private


def main(argv: list[str]) -> None:
    """Runs a Django command. `argv` begins with the program's name, as usage lines show it."""
    terminal.protect()
    os.environ.setdefault("DJANGO_SETTINGS_MODULE", "chaosboard.settings")
    keep_private(STATE)
    if argv[1:2] == ["halt"]:
        fast_halt.halt(argv[2:])
    from django.apps import apps
    from django.core.management import execute_from_command_line
    from django.db import OperationalError

    _keep_colors()
    if not apps.ready:  # a fork has them already
        gc.disable()  # until `BoardConfig.ready`: the search for garbage takes a tenth of the imports' time
    try:
        execute_from_command_line(argv)
    except OperationalError as error:
        why = str(error).partition("\n")[0]
        sys.exit(f"Can't use the database: {why}. Check DATABASE_URL, and run `{MANAGE} migrate`.")


def _keep_colors() -> None:
    """Lets Django's colors pass the protected streams, but no control character of the colored text."""
    from django.utils import termcolors

    colorize = termcolors.colorize

    def colorize_escaped(text: object = "", opts: Any = (), **colors: Any) -> str:
        return terminal.mark_as_trusted(colorize(terminal.escape(str(text or "")), opts, **colors))

    termcolors.colorize = colorize_escaped


if __name__ == "__main__":
    utf8_mode.ensure()
    main(["python -m chaosboard.manage", *sys.argv[1:]])
