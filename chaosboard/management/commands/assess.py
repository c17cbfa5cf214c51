"""`assess` for a stored service: the board runs the assessment, and this command follows it."""

import getpass
import signal
import sys
import traceback
from argparse import Namespace
from contextlib import suppress
from dataclasses import replace
from time import monotonic, sleep
from typing import Any

from django.core.management.base import CommandParser

from apps import links
from apps.assessments import course, findings, services
from apps.assessments import page as _page
from apps.assessments.models import Assessment, Attempt, Finding
from apps.assessments.page_parts import paper
from apps.runs.controls.approvals import ApprovalNeeded
from apps.targets import backends
from apps.targets.models import Target
from chaosboard.management import reaching
from chaosboard.management.verdicts import NO_WORKER, VerdictCommand, has_worker
from engine.assessment import Options, Plan, Try
from engine.assessment.commands import live_progress, verification
from engine.assessment.plan_parts import CHECK, DEFECTS, FINDINGS
from engine.assessment.result import Finding as Found
from engine.assessment.result import Report
from engine.errors import EngineError, Refused
from engine.records.events import Event
from engine.records.verdict import Verdict
from engine.run.commands import assess_command, assess_progress
from engine.run.commands.assess_arguments import CONTINUE
from engine.runtime.crash import BAD_INPUT
from engine.runtime.terminal import status as status_line
from engine.target import urls

POLL_INTERVAL = 0.5  # seconds
MAX_ABSENCE = 300.0  # seconds without a worker, as during an upgrade, until the command stops the assessment
FOLLOWED = ("phase", "fault", "note", "fact")  # the kinds of events that the follower reads

State = Assessment.State


class Command(VerdictCommand):
    help = (
        "Assesses a stored service, or a store by its URL. "
        "Exit status: 0 no new finding, 1 findings, 2 inconclusive, 3 bad input."
    )

    def create_parser(self, prog_name: str, subcommand: str, **kwargs: Any) -> CommandParser:
        """Lets the option `--version` replace Django's own."""
        return super().create_parser(prog_name, subcommand, conflict_handler="resolve", **kwargs)

    def add_arguments(self, parser: CommandParser) -> None:
        assess_command.add_arguments(parser)
        parser.add_argument(
            "--confirm",
            default="",
            metavar="NAME",
            help="the environment's name, if it requires confirmation",
        )
        parser.add_argument(
            "--ask-password", action="store_true", help="ask for each secret that the URL writes as PASSWORD"
        )

    def handle(self, *args: Any, **options: Any) -> None:
        try:
            status = _assess(Namespace(**options))
        except EngineError as error:
            print(f"error: {error}", file=sys.stderr)
            status = BAD_INPUT
        except Exception:  # Python would exit with 1, which means findings
            traceback.print_exc()
            print("error: chaosboard crashed. Report this with the lines above.", file=sys.stderr)
            status = Verdict.UNKNOWN.exit_status
        if status:
            sys.exit(status)


def _assess(arguments: Namespace) -> int:
    by, is_url = getpass.getuser(), urls.is_argument(arguments.file)
    target = reaching.find_service(arguments, by)
    arguments.file = target.label  # later commands need no URL
    old, wait = assess_command.read_baseline(arguments), assess_command.wait_of(arguments)
    options = assess_command.options_of(arguments, DEFECTS if is_url else FINDINGS)
    verbose = arguments.verbose
    if arguments.ssh is not None:
        target = reaching.add_ssh_drivers(target, arguments, by)
    verified, row = (
        _find_finding_to_verify(target, arguments.verify, old) if arguments.verify else (None, None)
    )
    if verified:
        options = verification.options_for(verified, options)
    if arguments.dry_run:
        with status_line.Status(live_progress.PLANNING):
            _print_plan(target, services.preview(target, options, by=by), verbose=True)
        return 0
    if arguments.resume:
        assessment = _resume_latest(target, by, arguments, options)
    else:
        is_asked = is_url and not arguments.yes
        if is_asked:
            _print_plan(target, plan := services.preview(target, options, by=by), verbose=True)
            assess_command.confirm(plan, is_confirmed=False)
        with status_line.Status(live_progress.PLANNING):
            assessment = services.begin(
                target,
                options,
                by=by,
                trigger="command",
                confirmation=arguments.confirm,
                finding=row,
                target_version=arguments.target_version,
            )
        if not is_asked:
            _print_plan(target, services.plan_of(assessment), verbose=verbose or is_url)
    if assessment.state == State.ASKED and assessment.approval:
        raise Refused(str(ApprovalNeeded(assessment.approval)), "Then add --resume to follow the assessment.")
    if assessment.active:
        services.limit_wait(assessment, wait)
    print(f"Assessment {assessment.pk}: {links.absolute(assessment.get_absolute_url())}", flush=True)
    if assessment.active and not has_worker():
        print(f"warning: {NO_WORKER}", file=sys.stderr)
    with status_line.Status("Waiting for the first run") as line:
        follower = assess_progress.Follower(Plan.from_dict(assessment.plan), line, old, verbose=verbose)
        _follow_to_end(assessment, by, _ProgressFeed(assessment, follower, wait))

    def make_pdf(_: Report) -> bytes:
        return paper.as_pdf(assessment)

    if verified:
        report = replace(services.report_of(assessment), target_version=assessment.target_version)
        return assess_command.conclude_verification(verified, report, arguments, make_pdf)
    status = assess_command.conclude(services.report_with_resolutions(assessment), arguments, old, make_pdf)
    assess_command.print_ending(arguments, is_done=assessment.state == State.DONE)
    return status


def _print_plan(target: Target, plan: Plan, *, verbose: bool) -> None:
    show = assess_progress.print_plan if verbose else assess_progress.print_short_plan
    show(plan, backends.lines([service.name for service in plan.services], target.environment.name))


def _find_finding_to_verify(target: Target, key: str, old: Report | None) -> tuple[Found, Finding | None]:
    """Returns the finding of the baseline or of the board, with its row unless that is closed. Raises BadInput."""
    rows = list(target.findings.exclude(assessment=None))
    known = old or Report(target.name, tuple(map(findings.last_assessed_finding, rows)))
    found = verification.finding_of(key, known)
    unclosed = (row for row in rows if row.key == found.key and row.state != Finding.State.CLOSED)
    return found, next(unclosed, None)


def _resume_latest(target: Target, by: str, arguments: Namespace, options: Options) -> Assessment:
    confirmation = arguments.confirm
    if (assessment := services.latest(target)) is None:
        raise Refused(f"{target.name} has no assessment.", "Leave out --resume.")
    if arguments.resume == CONTINUE:
        services.run_remaining(assessment, by, confirmation, allow_data_loss=options.allow_data_loss)
    elif assessment.state in (State.STOPPED, State.WAITING):
        services.resume(
            assessment, by, confirmation, allow_data_loss=options.allow_data_loss, stateless=options.stateless
        )
    elif assessment.state == State.DONE:
        print(assess_command.FINISHED, file=sys.stderr)
    return assessment


def _follow_to_end(assessment: Assessment, by: str, news: "_ProgressFeed") -> None:
    """Prints the progress until the assessment ends. Ctrl-C and SIGTERM stop the assessment."""
    before, why = signal.signal(signal.SIGTERM, signal.default_int_handler), ""
    try:
        with suppress(KeyboardInterrupt):
            why = _follow(assessment, news)
    finally:
        signal.signal(signal.SIGTERM, before)
    with suppress(Refused):  # it has ended
        services.stop(assessment, by, why)
    assessment.refresh_from_db()
    if assessment.reason:
        print(assessment.reason)


def _follow(assessment: Assessment, news: "_ProgressFeed") -> str:
    """Prints the progress until the assessment ends. Returns "", or a reason to stop it if no worker runs."""
    served_at = monotonic()
    while True:
        news.pass_on()
        if not assessment.active:
            return ""
        if has_worker():
            served_at = monotonic()
        elif monotonic() - served_at >= MAX_ABSENCE:
            return NO_WORKER
        sleep(POLL_INTERVAL)  # other processes do the work


class _ProgressFeed:
    """Passes what the dashboard has stored of an assessment to the follower, each part once."""

    def __init__(self, assessment: Assessment, follower: assess_progress.Follower, max_wait: float) -> None:
        self._assessment, self._follower, self._max_wait = assessment, follower, max_wait
        self._plan, self._is_waiting = Plan.from_dict(assessment.plan), False
        self._ended = set(assessment.attempts.filter(read=True).values_list("run", flat=True))
        self._last_events: dict[int, int] = {}  # by each run that has begun, the number of its last event

    def pass_on(self) -> None:
        assessment = self._assessment
        assessment.refresh_from_db(fields=["state", "reason"])
        attempts = assessment.attempts.exclude(run__in=self._ended).select_related("run__target")
        for attempt in attempts.defer("run__result"):
            self._pass_on_run(attempt)
        was_waiting, self._is_waiting = self._is_waiting, assessment.state == State.WAITING
        if self._is_waiting and not was_waiting:
            plan, tries = services.plan_of(assessment), course.tries_of(assessment)
            self._follower.begin_wait(plan, tries, assessment.reason, self._max_wait)

    def _pass_on_run(self, attempt: Attempt) -> None:
        step, run = self._plan.step(attempt.step), attempt.run
        if run.pk not in self._last_events:
            is_running = self._assessment.state == State.RUNNING and not run.done
            reason = self._assessment.reason if is_running else ""
            is_waiting = self._is_waiting and step.key == CHECK
            self._follower.begin_run(step, self._tries_up_to(run.pk - 1), reason, is_waiting=is_waiting)
        last = self._last_events.setdefault(run.pk, 0)
        if events := [Event(**each) for each in run.shown_events(n__gt=last, kind__in=FOLLOWED)]:
            self._follower.follow_events(step, _page.activity.labels(run), events)
            self._last_events[run.pk] = events[-1].n
        if attempt.read:
            self._follower.end_run(step, self._tries_up_to(run.pk))
            self._ended.add(run.pk)

    def _tries_up_to(self, run: int) -> list[Try]:
        return [tried for tried in course.tries_of(self._assessment) if int(tried.run) <= run]
