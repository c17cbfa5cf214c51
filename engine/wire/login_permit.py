"""Lets the dashboard forbid SSH to a host, whichever of its pages or checks asks a driver."""

from collections.abc import Callable

from engine.errors import Refused
from engine.runtime import in_run

__all__ = ["require", "use"]

OF_ROLLBACK = ("heal", "look")  # messages that always pass, so that no fault stays in place

_why_not: Callable[[str], str] | None = None


def use(why_not: Callable[[str], str] | None) -> None:
    """Sets the function that returns why a host is forbidden, or "". Without one, all hosts are allowed."""
    global _why_not
    _why_not = why_not


def require(host: str, message: str) -> None:
    """Raises Refused if the dashboard forbids SSH to the host. Rollbacks always pass, and a run's hosts are checked once,
    before it starts.
    """
    if _why_not and message not in OF_ROLLBACK and not in_run.is_running() and (why := _why_not(host)):
        raise Refused(f"{why}.")
