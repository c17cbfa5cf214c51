"""A pytest plug-in: `--quick` selects the tests of `make check`, and lets none of them start a process.

It leaves to `make test` the tests with the mark `slow`, those that use the database of an app without changes, and
each test that tries to start a process.
"""

import re
import subprocess
import sys
import threading
from collections.abc import Generator
from pathlib import Path

import pytest

from tests.support.dashboard.board import tables

STARTS = {"subprocess.Popen", "os.fork", "os.forkpty", "os.posix_spawn", "os.system"}  # audit events
LEFT = "It starts a process, so `make test` runs it."
APP = re.compile(r"(?m)^.. (?:tests/)?(?:(?:apps|templates)/(\w+)|chaosboard)/")  # in a line of git status


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--quick", action="store_true", help="run the tests of `make check`")


def pytest_configure(config: pytest.Config) -> None:
    if config.getoption("quick"):
        config.pluginmanager.register(Quick(changed_apps(config.rootpath)))


def changed_apps(root: Path) -> tuple[str, ...]:
    """The folders of tests for the apps whose code, templates or tests differ from the last commit."""
    command = ["git", "--no-optional-locks", "status", "--porcelain", "--no-renames"]
    status = subprocess.run(command, cwd=root, capture_output=True, text=True, check=False).stdout
    return tuple(f"tests/apps/{app}/" if app else "tests/chaosboard/" for app in APP.findall(status))


def uses_database(item: pytest.Item) -> bool:
    return bool(item.get_closest_marker("django_db")) or "django_db_setup" in item.fixturenames


class Quick:
    def __init__(self, changed: tuple[str, ...]) -> None:
        self.changed = changed
        self.is_guarding = False
        sys.addaudithook(self.guard)

    def guard(self, event: str, _: object) -> None:
        """Other threads are left alone: the test would wait in vain for one that was stopped."""
        if event in STARTS and self.is_guarding and threading.current_thread() is threading.main_thread():
            pytest.skip(LEFT)

    def is_selected(self, item: pytest.Item) -> bool:
        if item.get_closest_marker("slow"):
            return False
        return not uses_database(item) or item.nodeid.startswith(self.changed)

    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]) -> None:
        config.hook.pytest_deselected(items=[item for item in items if not self.is_selected(item)])
        items[:] = filter(self.is_selected, items)
        if any(map(uses_database, items)):
            tables()  # the first time, a process makes them

    def guarded(self) -> Generator[None, None, None]:
        self.is_guarding = True
        try:
            return (yield)
        finally:
            self.is_guarding = False

    pytest_runtest_setup = pytest_runtest_call = pytest.hookimpl(wrapper=True)(guarded)
