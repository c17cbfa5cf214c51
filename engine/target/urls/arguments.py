"""The URL of a command. `env:NAME`, `file:PATH` and `-` keep its password out of the process list."""

import getpass
import os
import re
import sys

from engine import credentials, state
from engine.errors import Refused
from engine.formats.text import join
from engine.runtime import installation
from engine.target.urls.syntax import is_url, split_assignment
from engine.wire import reach

STDIN = "-"
MAX_LENGTH = 100_000  # characters of standard input
_REFERENCES = (credentials.FROM_ENVIRONMENT, credentials.FROM_FILE)


def is_reference(argument: str) -> bool:
    """Returns whether a command's argument says where the URL is, as `env:NAME` does."""
    return argument == STDIN or argument.startswith(_REFERENCES)


def is_argument(argument: str) -> bool:
    """Returns whether a command's argument is a URL or says where one is, and so is no file or name."""
    return (is_reference(argument) or is_url(argument) or "://" in argument) and not os.path.exists(argument)


def resolve_argument(argument: str) -> str:
    """Returns the URL that the argument names, or else the argument itself. Raises Refused."""
    if argument == STDIN:
        text = getpass.getpass("URL (not shown): ") if sys.stdin.isatty() else sys.stdin.read(MAX_LENGTH)
        return _only_url(text, "Standard input")
    if not argument.startswith(_REFERENCES):
        return argument
    name = argument.removeprefix(credentials.FROM_ENVIRONMENT)
    if name in reach.OWN and name in os.environ and not _may_be_own_setting(name):
        # While the variable is set, its server counts as chaosboard's own, and is refused.
        return _only_url(os.environ.pop(name), argument)
    return _only_url(credentials.reveal(argument), argument)


def _may_be_own_setting(name: str) -> bool:
    """Returns whether DATABASE_URL or REDIS_URL may be chaosboard's own setting, not the application's."""
    file = installation.settings_file()
    settings = file.read_text("utf-8", "replace") if file.is_file() else ""
    return state.board_runs(state.root()) or bool(re.search(rf"(?m)^\s*(export\s+)?{name}\s*=", settings))


def _only_url(text: str, source: str) -> str:
    """Returns the one URL in the text, which may be a file such as `.env`. Raises Refused for none or several."""
    lines = {number: line.strip() for number, line in enumerate(text.splitlines(), 1) if is_url(line)}
    if not lines:
        raise Refused(
            f"{source} has no URL.", "Use one such as postgresql://USER:PASSWORD@HOST:5432/DATABASE."
        )
    if len(lines) > 1:
        choices = join([split_assignment(line)[0] or f"line {number}" for number, line in lines.items()])
        raise Refused(f"{source} has several URLs: {choices}.", "Pass one of them, as with env:NAME.")
    return next(iter(lines.values()))
