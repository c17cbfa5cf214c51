"""Tells drivers whether this process performs a run. A page gives up on a slow manager soon, and a run must not."""

from collections.abc import Iterator
from contextlib import contextmanager

_runs: list[object] = []  # no context variable, since the threads of a run would not inherit it
_preparations: list[object] = []


@contextmanager
def mark_running() -> Iterator[None]:
    _runs.append(run := object())
    try:
        yield
    finally:
        _runs.remove(run)


def is_running() -> bool:
    return bool(_runs)


@contextmanager
def mark_preparing() -> Iterator[None]:
    """Makes drivers wait for a slow manager while the next run of an assessment is checked. Giving up would end the
    assessment.
    """
    _preparations.append(preparation := object())
    try:
        yield
    finally:
        _preparations.remove(preparation)


def is_patient() -> bool:
    return bool(_runs or _preparations)
