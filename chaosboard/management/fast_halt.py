"""Halting before Django is loaded, which would take a second."""

import argparse
import getpass
from collections.abc import Sequence
from contextlib import suppress

from chaosboard.paths import STATE
from engine import state


def halt(arguments: Sequence[str]) -> None:
    """Writes the halt file: the warden then rolls back all faults, and all runs end.

    `arguments` are those of `manage.py halt`, which runs next and reports invalid ones.
    """
    parser = argparse.ArgumentParser(add_help=False, exit_on_error=False)
    parser.add_argument("--reason", default="")
    parser.add_argument("--by", default=getpass.getuser())
    try:
        given, _ = parser.parse_known_args(arguments)
    except argparse.ArgumentError:
        return
    if given.reason.strip() and not {"-h", "--help"} & set(arguments):
        with suppress(OSError):  # `manage.py halt` says what the disk refuses
            state.halt(STATE, given.by, given.reason.strip())
