"""A pytest plug-in: `--costs N` prints the N test files that took the most processor time, and the N longest."""

import os
import time
from collections import Counter
from collections.abc import Generator
from contextlib import suppress

import psutil
import pytest

Cost = tuple[float, float]  # seconds of the processor, and of the clock


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--costs", type=int, default=0, metavar="N", help="show the N most expensive test files")


def pytest_configure(config: pytest.Config) -> None:
    if count := config.getoption("costs"):
        config.pluginmanager.register(Costs(count))


def processor_time() -> float:
    """Of this process and its descendants, ended or running. A process whose parent has ended is not counted."""
    seconds = sum(os.times()[:4])
    for child in psutil.Process().children(recursive=True):
        with suppress(psutil.Error):
            seconds += sum(child.cpu_times()[:4])
    return seconds


class Costs:
    """Workers measure after the last test of each file, and send the figures with its report."""

    def __init__(self, count: int) -> None:
        self.count = count
        self.processor: Counter[str] = Counter()
        self.clock: Counter[str] = Counter()
        self.last: Cost = (0, 0)
        self.ends_file = False
        psutil.cpu_percent()  # the next call measures from here

    def pytest_collection_finish(self) -> None:
        self.last = processor_time(), time.monotonic()

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_teardown(self, item: pytest.Item, nextitem: pytest.Item | None) -> None:
        self.ends_file = nextitem is None or nextitem.path != item.path

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        if report.when == "teardown" and self.ends_file:
            before, self.last = self.last, (processor_time(), time.monotonic())
            report.cost = max(self.last[0] - before[0], 0), self.last[1] - before[1]
        return report

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if cost := getattr(report, "cost", None):
            self.processor[report.fspath] += cost[0]
            self.clock[report.fspath] += cost[1]

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        files = dict(self.processor.most_common(self.count) + self.clock.most_common(self.count))
        terminalreporter.section("most expensive files")
        terminalreporter.line("processor    clock")
        for file in files:
            terminalreporter.line(f"{self.processor[file]:7.1f} s {self.clock[file]:6.1f} s  {file}")
        terminalreporter.line(f"{self.processor.total():7.1f} s {self.clock.total():6.1f} s  all files")
        terminalreporter.line(f"The machine's cores were {psutil.cpu_percent():.0f}% busy.")
