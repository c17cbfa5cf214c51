"""A pytest plug-in: a test or fixture that hangs fails with the stacks of all threads, and the run goes on.

pytest-timeout interrupts a test once. Here the code that cleans up often waits for the same thread or process again.
"""

import faulthandler
import signal
import tempfile
from collections.abc import Generator

import pytest

LIMIT = 900.0  # seconds for each of setup, call and teardown; the longest take 300 on a busy machine
AGAIN = 60.0  # seconds between two further interruptions


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--hang-after",
        type=float,
        default=LIMIT,
        metavar="SECONDS",
        help="fail a test that takes longer; 0: never",
    )


def _stacks() -> str:
    with tempfile.TemporaryFile("w+") as file:
        faulthandler.dump_traceback(file)
        file.seek(0)
        return file.read()


def _limited(item: pytest.Item) -> Generator[None, None, None]:
    limit = 0 if item.config.getoption("usepdb") else item.config.getoption("hang_after")

    def fail(*_: object) -> None:
        __tracebackhide__ = True
        pytest.fail(f"The test hangs: it took more than {limit:g} s.\n\n{_stacks()}")

    before = signal.signal(signal.SIGALRM, fail)
    signal.setitimer(signal.ITIMER_REAL, limit, min(limit, AGAIN))
    try:
        return (yield)
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, before)


pytest_runtest_setup = pytest_runtest_call = pytest_runtest_teardown = pytest.hookimpl(wrapper=True)(_limited)
