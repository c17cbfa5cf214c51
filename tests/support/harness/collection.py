"""A pytest plug-in that makes the collection cheaper, which each worker repeats."""

import fcntl
from collections.abc import Generator
from pathlib import Path

import pytest
from _pytest import runner
from _pytest.assertion.rewrite import PYC_TAIL

from engine.runtime.garbage import never_searched, on_large_stack


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """The modules and the tests stay until the end."""
    with never_searched():
        return (yield)


@pytest.hookimpl(tryfirst=True)
def pytest_make_collect_report(collector: pytest.Collector) -> pytest.CollectReport:
    """One worker compiles a new file and its imports. The others wait for the bytecode, instead of making it too."""
    if not isinstance(collector, pytest.Module):
        return runner.pytest_make_collect_report(collector)
    with collector.path.open("rb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if _is_compiled(collector.path):
            fcntl.flock(lock, fcntl.LOCK_UN)
        return on_large_stack(lambda: runner.pytest_make_collect_report(collector))


def _is_compiled(file: Path) -> bool:
    bytecode = file.parent / "__pycache__" / f"{file.stem}{PYC_TAIL}"
    return bytecode.exists() and bytecode.stat().st_mtime >= file.stat().st_mtime
