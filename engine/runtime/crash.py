"""The exit statuses of a crash and of wrong arguments. Python's own are 1 and 2, which mean failed and inconclusive."""

import os
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from types import TracebackType

CRASHED = 2  # inconclusive
BAD_INPUT = 3
STRICT = "CHAOSBOARD_STRICT_WORDING"  # set by chaosboard's own tests
REPEAT_AFTER = 60.0  # seconds until the same error is logged again; a probe would log it ten times a second
_logged_at: dict[str, float] = {}


def exit_inconclusive() -> None:
    """Makes an uncaught exception end the command with the status CRASHED. Call it before the imports, which fail first
    if memory is short.
    """

    def report(kind: type[BaseException], error: BaseException, trace: TracebackType | None) -> None:
        sys.__excepthook__(kind, error, trace)
        if isinstance(error, Exception):
            sys.exit(CRASHED)

    sys.excepthook = report


def log_defect(what: str, error: BaseException) -> str:
    """Logs an error that no code expects, and returns the words for it that a page may show."""
    import logging  # commands load this module before all others

    key, now = f"{what} {error!r}", time.monotonic()
    if key not in _logged_at or now - _logged_at[key] > REPEAT_AFTER:
        _logged_at[key] = now
        logging.getLogger(__name__).error("An error in %s", what, exc_info=error)
    return f"{what} failed unexpectedly, and the log has the details"


@contextmanager
def log_wording_errors(what: str) -> Iterator[None]:
    """Logs an error in the block instead of raising it, so that code which only describes a result can't cost the
    verdict.
    """
    try:
        yield
    except Exception:
        if os.environ.get(STRICT):
            raise
        import logging  # commands load this module before all others

        message = "Can't describe %s, but the verdict is valid. Report this with the lines below."
        logging.getLogger(__name__).exception(message, what)


@contextmanager
def usage_as_bad_input() -> Iterator[None]:
    """Makes a usage error in the block exit with BAD_INPUT: a pipeline that tolerates inconclusive runs must not tolerate
    a typo.
    """
    try:
        yield
    except SystemExit as end:
        raise SystemExit(end.code and BAD_INPUT) from None
