"""How many files the proxy may have open, with a reserve so that it always accepts orders."""

import contextlib
import resource

WANTED = 1 << 20
RESERVE = 24  # for listeners and orders
RETRY_INTERVAL = 0.1  # seconds between tries to open more

_limit = 1024
_taken = 0


def raise_limit() -> None:
    """Raises this process's limit of open files as far as its user may."""
    global _limit
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    for limit in (WANTED, hard):
        if soft < limit:
            with contextlib.suppress(OSError, ValueError):
                resource.setrlimit(resource.RLIMIT_NOFILE, (limit, max(limit, hard)))
                break
    _limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]


def take(count: int) -> bool:
    """Reserves `count` files; False if that would exceed the limit."""
    global _taken
    if _taken + count > _limit - RESERVE:
        return False
    _taken += count
    return True


def give_back(count: int) -> None:
    global _taken
    _taken -= count
