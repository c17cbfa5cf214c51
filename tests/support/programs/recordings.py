"""The notes application, and what a user does with it."""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from types import ModuleType

from playwright.sync_api import Page

from chaosboard import ports
from engine.host.processes import listeners
from tests.support.harness.deadline import until
from tests.support.programs import notes_app


def notes_server(*arguments: str) -> AbstractContextManager[str]:
    return server_of(notes_app, *arguments)


@contextmanager
def server_of(application: ModuleType, *arguments: str) -> Iterator[str]:
    """Its URL."""
    port = ports.choose(1)[0]
    child = subprocess.Popen([sys.executable, str(application.__file__), *arguments, str(port)])
    try:
        until(lambda: child.pid in listeners(port))
        yield f"http://127.0.0.1:{port}/"
    finally:
        child.kill()
        child.wait()


def save_a_note(page: Page) -> None:
    page.fill("[name=user]", "anna")
    page.fill("[name=password]", notes_app.PASSWORD)
    page.get_by_text("Sign in").click()
    page.fill("[name=title]", "Buy milk")
    page.get_by_text("Save").click()
    page.get_by_text("Buy milk").last.wait_for()
