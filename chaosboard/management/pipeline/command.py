"""Starts an application's tests, waits for their end, and writes the results. The dashboard does the work."""

import os
import signal
import sys
from argparse import ArgumentParser, Namespace
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from time import monotonic, sleep
from typing import TypeVar

from chaosboard import api_client
from chaosboard.management.pipeline.dashboard import Dashboard, RemoteDashboard
from chaosboard.paths import STATE
from engine.assessment.reports import formats
from engine.errors import BadInput, EngineError, Problem, Refused
from engine.formats import units
from engine.formats.json_object import Json
from engine.formats.text import count
from engine.records.verdict import Verdict
from engine.runtime.crash import BAD_INPUT, usage_as_bad_input
from engine.runtime.terminal.help_text import exit_codes
from engine.state import keep_private

POLL_INTERVAL = 2.0  # seconds
MAX_OUTAGE = 300.0  # seconds without an answer of the dashboard, as during an upgrade
USUAL_GAP = 30.0  # seconds between two runs that don't count as waiting
FILES = {"junit": formats.junit, "json": formats.as_json, "markdown": formats.markdown}
T = TypeVar("T")


def make_parser() -> ArgumentParser:
    parser = ArgumentParser(
        prog="chaosboard test",
        description="Run all tests of an application. With CHAOSBOARD_TOKEN, use the dashboard at CHAOSBOARD_URL.",
        epilog=exit_codes("all passed", "one failed", "inconclusive or stopped", "bad input or not started"),
    )
    add = parser.add_argument
    add("application", help="its name, ENVIRONMENT/NAME, or the name or ID of its entry service")
    add("--environment", default="", metavar="NAME", help="if several environments have such an application")
    add("--version", default="", help="the version under test, which each result then carries")
    add("--confirm", default="", metavar="NAME", help="the environment's name, if it requires confirmation")
    add(
        "--wait",
        default="30m",
        metavar="DURATION",
        help="the longest wait for an approval, another assessment, a worker or a restart; default: 30m",
    )
    add("--junit", type=Path, metavar="FILE", help="write JUnit XML, with a case for each test")
    add("--json", type=Path, metavar="FILE", help="write the report as JSON")
    add("--markdown", type=Path, metavar="FILE", help="write the report as Markdown")
    return parser


def main(argv: Sequence[str]) -> int:
    with usage_as_bad_input():
        arguments = make_parser().parse_args(argv)
    try:
        _empty_files(arguments)
        job = _Job(_connect(), arguments)
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, job.cancel)
        assessment = job.start()
    except EngineError as error:
        print(f"error: {error}", file=sys.stderr)
        return BAD_INPUT
    try:
        return job.finish(assessment)
    except (EngineError, OSError) as error:
        print(f"error: {error}\nSee {job.dashboard.link_to(assessment)} for the tests.", file=sys.stderr)
        return Verdict.UNKNOWN.exit_status


def _empty_files(arguments: Namespace) -> None:
    """Empties the result files, so that a pipeline reads no earlier result. Raises BadInput if it can't."""
    for name in FILES:
        if path := getattr(arguments, name):
            try:
                is_new = not os.path.lexists(path)
                path.write_bytes(b"")
                if is_new:
                    path.unlink()
            except OSError as error:
                raise BadInput([Problem(f"--{name}", f"Can't write {path}: {error.strerror}.")]) from None


def _connect() -> Dashboard:
    if api_client.is_asked_for():
        return RemoteDashboard()
    import django

    os.environ.setdefault("DJANGO_SETTINGS_MODULE", "chaosboard.settings")
    keep_private(STATE)
    django.setup()
    from chaosboard.management.pipeline.local import LocalDashboard

    return LocalDashboard()


class _Job:
    """One call of the command. It prints its progress to standard error, and the result to standard output."""

    def __init__(self, dashboard: Dashboard, arguments: Namespace) -> None:
        self.dashboard, self._arguments = dashboard, arguments
        self._is_canceled, self._last_line = False, ""
        try:
            self._wait = units.parse(arguments.wait, "duration")
        except ValueError as error:
            raise BadInput([Problem("--wait", str(error))]) from None

    def cancel(self, number: int, _frame: object) -> None:
        """Notes a signal as a cancellation. The current request goes on, since it may return the assessment to stop."""
        self._is_canceled = True
        signal.signal(number, signal.SIG_DFL)

    def start(self) -> int:
        """Starts the tests once no other assessment of the application is active, and returns their assessment."""
        asked, deadline = self._arguments, monotonic() + self._wait
        if not asked.application:  # as from a variable that is not set
            raise BadInput([Problem("", "Name an application.")])
        key = self.dashboard.find_application(asked.application, asked.environment)
        application = self._retry(partial(self.dashboard.read_application, key))
        environment = application["environment"]
        if application["confirmation"] == "typed" and asked.confirm.strip() != environment:
            raise Refused(
                f"Tests not started: {environment} needs a typed confirmation.",
                "Add --confirm with its name.",
            )
        self._print_once(f"Testing {application['name']} in {environment}")
        while not self._is_canceled:
            if (other := self._find_active(key)) is None:
                try:
                    return self.dashboard.start_tests(key, asked.version, asked.confirm)
                except Refused:
                    if (other := self._find_active(key)) is None:  # otherwise, another job was faster
                        raise
            if monotonic() >= deadline:
                raise Refused(
                    f"Tests not started: assessment {other} is still active.", "Stop it, or raise --wait."
                )
            self._print_once(f"Waiting up to {asked.wait} for {self.dashboard.link_to(other)} to end")
            sleep(POLL_INTERVAL)
        raise Refused("Tests not started: the command was canceled.")

    def finish(self, assessment: int) -> int:
        """Follows the tests to their end, prints and writes their results, and returns the exit status."""
        self._print_once(f"Assessment {assessment}: {self.dashboard.link_to(assessment)}")
        self._follow(assessment)
        report = self._retry(lambda: self.dashboard.read_report(assessment))
        for name, write in FILES.items():
            if path := getattr(self._arguments, name):
                path.write_text(write(report), "utf-8")
        print(formats.short_text(report), end="", flush=True)
        if report.verdict is Verdict.HELD and {test.verdict for test in report.tests} != {Verdict.HELD}:
            return Verdict.UNKNOWN.exit_status
        return report.verdict.exit_status

    def _follow(self, assessment: int) -> None:
        worked_at, stage = monotonic(), ("", 0)
        while (now := self._read_progress(assessment))["state"] not in ("done", "stopped"):
            before, stage = stage, (now["state"], now["steps_done"])
            if stage != before or now["state"] == now["run_state"] == "running":
                worked_at = monotonic()
            awaited = _describe_wait(now, idle := monotonic() - worked_at)
            if self._is_canceled:
                self._stop(assessment, "the command was canceled")
            elif awaited and idle >= self._wait:
                self._stop(assessment, f"waited {self._arguments.wait} for {awaited}")
            else:
                done = f"{now['steps_done']:,} of {count(now['steps'], 'step')} done"
                waiting = f"Waiting up to {self._arguments.wait} for {awaited}. {now['reason']}".rstrip()
                self._print_once(waiting if awaited else done)
                sleep(POLL_INTERVAL)
        self._print_once(now["reason"])

    def _find_active(self, application: int) -> int | None:
        found = self._retry(lambda: self.dashboard.read_application(application))
        active: int | None = found["active_assessment"]
        return active

    def _read_progress(self, assessment: int) -> Json:
        return self._retry(lambda: self.dashboard.read_progress(assessment))

    def _stop(self, assessment: int, why: str) -> None:
        def stop_if_active() -> None:
            try:
                self.dashboard.stop_tests(assessment)
            except Refused:
                if self.dashboard.read_progress(assessment)["state"] not in ("done", "stopped"):
                    raise

        self._print_once(f"Stopping the tests: {why}.")
        self._retry(stop_if_active)

    def _retry(self, ask: Callable[[], T]) -> T:
        """Returns `ask()`, and retries for up to `MAX_OUTAGE` seconds on any error that is not the API's own."""
        deadline = monotonic() + MAX_OUTAGE
        while True:
            try:
                return ask()
            except api_client.Rejected:
                raise
            except EngineError as error:
                if monotonic() >= deadline:
                    raise
                self._print_once(
                    f"{error.message} Trying again for up to {units.show(MAX_OUTAGE, 'duration')}."
                )
                sleep(POLL_INTERVAL)

    def _print_once(self, line: str) -> None:
        if line and line != self._last_line:
            print(line, file=sys.stderr, flush=True)
        self._last_line = line


def _describe_wait(progress: Json, idle: float) -> str:
    """Returns what an active assessment waits for, or "". It has run no test for `idle` seconds."""
    if progress["state"] == "asked":
        return "an approval"
    if progress["state"] == "waiting":
        return "the application to work again"
    return "a worker, or the end of another run" if idle >= USUAL_GAP else ""
