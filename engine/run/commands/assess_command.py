"""`python -m engine assess`: plans the experiments for an application, runs them, and reports the findings."""

import getpass
import os
import shlex
import signal
import sys
import time
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import dataclass, field, replace
from functools import cache, partial
from itertools import takewhile
from pathlib import Path
from typing import Any

from engine import state as files
from engine.assessment import Options, Plan, Step, Try
from engine.assessment.cluster import failover_command
from engine.assessment.cluster import planning as of_store
from engine.assessment.commands import changes, handover, live_progress, sarif, verification
from engine.assessment.lists.file import DEFAULT_ENVIRONMENT
from engine.assessment.plan_parts import CHECK, FINDINGS, Known
from engine.assessment.plans import continuation, data_loss, planning
from engine.assessment.plans.plan_scope import Scope
from engine.assessment.progress import course, loop
from engine.assessment.progress.course_record import Record
from engine.assessment.reports import baseline, formats, reporting
from engine.assessment.result import Finding, Report
from engine.drivers.shared import backends
from engine.errors import BadInput, EngineError, Problem, Refused
from engine.formats import text, units
from engine.host.process_tracking import host_snapshot
from engine.inspection import access
from engine.inspection.dependencies import call_learning, call_traffic
from engine.judge.result import Result, not_started
from engine.records.causes import aborts
from engine.records.verdict import Verdict
from engine.run.commands import _assess_url
from engine.run.commands._assess_url import confirm as confirm
from engine.run.commands.assess_aborts import refuse_unknown_journeys
from engine.run.commands.assess_arguments import CONTINUE
from engine.run.commands.assess_arguments import add_arguments as add_arguments
from engine.run.commands.assess_file import Described, Journal, prepare_services, start_commands
from engine.run.commands.assess_progress import Follower, print_plan, print_short_plan
from engine.run.commands.run_command import perform, service_of
from engine.runtime import extras, terminal
from engine.runtime.terminal import status as status_line
from engine.target import urls
from engine.target.progress_labels import NodeLabels
from engine.undo.restarts import exited_nodes

FINISHED = (
    "note: Nothing is left to resume, so this is the earlier result. Leave out --resume to assess again."
)
# A stored plan has these already.
_OF_PLAN = ("--only", "--quick", "--tipping-point", "--restart", "--changed", "--budget")
OUTPUTS = {"json": formats.as_json, "junit": formats.junit, "markdown": formats.markdown}
MakePdf = Callable[[Report], bytes]


def options_of(arguments: Any, fail_on: str = FINDINGS) -> Options:
    """Turns the command's arguments into an assessment's options. Raises BadInput for those that conflict."""
    options = Options(
        tuple(arguments.only),
        arguments.tipping_point,
        arguments.restart,
        quick=getattr(arguments, "quick", False),
    )
    # A command that is repeated with --resume may keep these.
    of_store = {
        name: getattr(arguments, name, getattr(options, name))
        for name in ("allow_data_loss", "like", "locks")
    }
    if arguments.resume and (arguments.dry_run or arguments.target_version or options != Options()):
        why = (
            "This option continues the earlier plan unchanged. "
            "Leave out --dry-run, --only, --quick, --tipping-point, --restart and --version."
        )
        raise BadInput([Problem("--resume", why)])
    if getattr(arguments, "verify", None) and (
        arguments.resume or replace(options, restart=False) != Options()
    ):
        why = (
            "This option repeats only the test that produced the finding. "
            "Leave out --only, --quick, --resume and --tipping-point."
        )
        raise BadInput([Problem("--verify", why)])
    return replace(
        options,
        fail_on=arguments.fail_on or fail_on,
        known=_read_known_for_changed(arguments, options),
        budget=_parse_budget(arguments),
        stateless=tuple(arguments.stateless),
        has_baseline=bool(getattr(arguments, "baseline", None)),
        failover_command=failover_command.read_command(
            getattr(arguments, "failover_command", ""), "--failover-command"
        ),
        **of_store,
    )


def _parse_budget(arguments: Any) -> float:
    if (given := getattr(arguments, "budget", None)) is None:
        return 0.0
    if not getattr(arguments, "changed", False):
        raise BadInput(
            [Problem("--budget", "Add --changed. Without --changed, all calls are tested anyway.")]
        )
    try:
        return 0.0 if given == "0" else units.parse(given, "duration")
    except ValueError as error:
        raise BadInput([Problem("--budget", str(error))]) from None


def _read_known_for_changed(arguments: Any, options: Options) -> Known | None:
    """Returns what the baseline has tested if --changed is given, or else None. Raises BadInput."""
    if not getattr(arguments, "changed", False):
        return None
    if arguments.resume or getattr(arguments, "verify", None) or options.tipping_point:
        why = "This option chooses the tests itself. Leave out --resume, --verify and --tipping-point."
        raise BadInput([Problem("--changed", why)])
    if not arguments.baseline:
        raise BadInput([Problem("--changed", "Add --baseline with the --json file of a full assessment.")])
    return changes.known_from(baseline.read_baseline(arguments.baseline))


def wait_of(arguments: Any) -> float:
    try:
        return units.parse(arguments.wait, "duration")
    except ValueError as error:
        raise BadInput([Problem("--wait", str(error))]) from None


def read_baseline(arguments: Any) -> Report | None:
    """Reads the baseline, if any, and checks before any fault that the outputs are writable. Raises BadInput."""
    for name in (*OUTPUTS, "sarif", "pdf"):
        if (path := getattr(arguments, name, None)) and (
            path.is_dir() or not os.access(path if path.exists() else path.parent, os.W_OK)
        ):
            raise BadInput(
                [Problem(f"--{name}", f"Can't write {path}. Name a file in a writable directory.")]
            )
    return baseline.read_baseline(arguments.baseline) if arguments.baseline else None


def conclude(report: Report, arguments: Any, old: Report | None, make_pdf: MakePdf) -> int:
    """Prints the report and writes its files. Returns the exit status."""
    if (fail_on := arguments.fail_on or report.fail_on) != report.fail_on:  # as with --resume
        report = reporting.add_verdict(replace(report, fail_on=fail_on))
    compared = baseline.compare_with_baseline(report, old) if old else report
    _write_reports(compared, arguments)
    _print_report(compared, arguments)
    _write_pdf(report, arguments, make_pdf)
    return compared.verdict.exit_status


def conclude_verification(finding: Finding, report: Report, arguments: Any, make_pdf: MakePdf) -> int:
    """Prints and writes a verification's report. Returns 0 if the finding is fixed, 1 if not, and 2 if unknown."""
    report = verification.conclude_verification(finding, report)
    _write_reports(report, arguments)
    if report.verdict is Verdict.VIOLATED and (passing := verification.now_passing_faults(finding, report)):
        print("\nThese faults showed it before, and pass now", *(f"  {line}" for line in passing), sep="\n")
    _print_report(replace(report, kinds=()), arguments)
    _write_pdf(report, arguments, make_pdf)
    return report.verdict.exit_status


def _print_report(report: Report, arguments: Any) -> None:
    print(f"\n{(formats.text if arguments.verbose else formats.short_text)(report).rstrip()}")


def print_ending(arguments: Any, *, is_done: bool) -> None:
    """Prints how to resume the assessment, or how to see its details without another run."""
    if not is_done:
        given = [flag for flag in _OF_PLAN if getattr(arguments, flag[2:].replace("-", "_"), None)]
        given += ["--version"] if arguments.target_version else []
        without = f", and leave out {text.join(given)}" if given else ""
        print(f"The assessment is not finished. Add --resume to continue it{without}.", file=sys.stderr)
    elif not arguments.verbose:
        state = getattr(arguments, "state", None)
        words = [
            _assess_url.without_password(arguments.file),
            *(["--state", state] if state and state != files.root() else []),
        ]
        print(
            f"Evidence, matrix and calls: chaosboard assess {shlex.join(map(str, words))} --resume --verbose"
        )


def _latest_report(state: Path, file: Path, name: str) -> Report:
    with closing(Journal(state, file, name=name)) as journal:
        try:
            return reporting.build_report(journal.resume(), journal.tries)
        except Refused:
            remedy = "Assess it first, or add --baseline with the --json of an earlier assessment."
            raise Refused(f"Can't verify: {name} has not been assessed here.", remedy) from None


def _write_reports(report: Report, arguments: Any) -> None:
    for name, written in OUTPUTS.items():
        if path := getattr(arguments, name):
            path.write_text(written(report), "utf-8")
    if path := getattr(arguments, "sarif", None):
        path.write_text(formats.sarif(report, sarif.Checkout.around(Path(arguments.file))), "utf-8")


def _write_pdf(report: Report, arguments: Any, make_pdf: MakePdf) -> None:
    """Writes the PDF, if one is asked for. It comes last, since this host may lack what it needs. Raises Refused."""
    if arguments.pdf:
        arguments.pdf.write_bytes(make_pdf(report))


def assess(arguments: Any) -> int:
    """Performs the command `assess`: plans or resumes, runs each step, and reports. Returns the exit status."""
    if arguments.pdf and not arguments.render_pdf:
        raise Refused("Can't create PDF: the engine alone has no renderer.", "Use `chaosboard assess`.")
    state, name = arguments.state.absolute(), _assess_url.without_password(arguments.file)
    url = urls.resolve_argument(arguments.file) if _assess_url.is_url(arguments.file) else ""
    file = _assess_url.file_of(url, state) if url else Path(arguments.file)
    user = getattr(arguments, "ssh", None)
    ssh = None if user is None else access.SshOption(user, is_confirmed=arguments.yes)
    document = (
        _assess_url.discover_document(
            url, file, is_resumed=arguments.resume, ssh=ssh, options=_selection_flags(arguments)
        )
        if url
        else None
    )
    described = Described.of_document(document) if document else Described.read(file)
    described = replace(described, services=data_loss.mark_stateless(described.services, arguments.stateless))
    if ssh and not url:
        described = replace(described, services=tuple(ssh.in_services(described.services)))
        ssh.refuse_unreached(described.entry)
    old, wait = read_baseline(arguments), wait_of(arguments)
    options, verbose = options_of(arguments, described.fail_on), arguments.verbose
    if key := getattr(arguments, "verify", None):
        verified = verification.finding_of(key, old or _latest_report(state, file, name))
        options = verification.options_for(verified, options)
    options = described.add_settings(options)
    with_ssh = _suggest_ssh_command(arguments, described) if url and not options.failover_command else ""
    if arguments.dry_run:
        with (
            status_line.Status(live_progress.PLANNING),
            prepare_services(described.services, links_only=True),
        ):
            plan = described.narrow_to_tests(_watch_calls_and_plan(described, options, is_dry=True), options)
            print_plan(plan, backends.describe_backends(described.services))
        if with_ssh:
            print(with_ssh)
        return 0
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # as when a build is canceled
    with (
        closing(Journal(state, file, apart=bool(key), name=name)) as journal,
        status_line.Status("Starting the services") as line,
        prepare_services(described.services, links_only=False),
    ):
        is_finished = False
        if arguments.resume:
            plan = journal.resume()
            refuse_unknown_journeys(described.file, plan)
            if arguments.resume == CONTINUE:
                plan = _extend_plan(plan, journal.tries)
                (print_plan if verbose or url else print_short_plan)(
                    plan, backends.describe_backends(described.services)
                )
                if url:
                    with line.paused():
                        confirm(plan, is_confirmed=arguments.yes)
                journal.replace_plan(plan)
            if not (action := course.next_action(plan, journal.tries)).step:
                is_finished = True
                print(FINISHED, file=sys.stderr)
            else:
                print(
                    f"Resuming the assessment of {plan.entry} after {text.count(len(journal.tries), 'run')}"
                )
        else:
            line.begin(live_progress.PLANNING)
            plan = described.narrow_to_tests(
                _watch_calls_and_plan(described, options, writes=not files.current_halt(state)), options
            )
            if key:
                verification.refuse_left_out(verified, plan)
            (print_plan if verbose or url else print_short_plan)(
                plan, backends.describe_backends(described.services)
            )
            if document:
                with line.paused():
                    if with_ssh and plan.steps:
                        print(with_ssh, end="\n\n")
                    confirm(plan, is_confirmed=arguments.yes)
                files.write(file, document)
            journal.begin(plan, handover.Origin(time.time(), _user(), options, arguments.target_version))
        follower = Follower(plan, line, old, verbose=verbose)
        keeper = _Keeper(plan, journal, described, state, follower, wait)
        keeper.is_checked = options.allow_data_loss or not arguments.resume
        if is_finished:  # not even a halt changes its result
            keeper.enter_state("done", action.text)
        with suppress(KeyboardInterrupt):
            while keeper.state in ("running", "waiting"):
                time.sleep(loop.advance(keeper))  # while a person restarts a service
        is_done = keeper.state == "done"
        line.begin("Finishing")
        whole = keeper.describe_assessment()
        if files.has_dashboard(state) and journal.origin and whole.steps and not (key or is_finished):
            handover.write_handover(state, whole)
        for service in described.services if is_done else ():
            exited_nodes.forget(state, service)
    report = replace(reporting.build_report(plan, journal.tries), target_version=whole.origin.version)

    def make_pdf(final: Report) -> bytes:
        return bytes(arguments.render_pdf(final, whole, journal.tries, state / "runs"))

    if key:
        return conclude_verification(verified, report, arguments, make_pdf)
    status = conclude(report, arguments, old, make_pdf)
    print(f"Files of the runs: {state / 'runs'}")
    print_ending(arguments, is_done=is_done)
    if with_ssh:
        print(f"\n{with_ssh}")
    return status


def _extend_plan(plan: Plan, tries: list[Try]) -> Plan:
    """Returns the full plan of a quick or partial assessment that is done. Raises Refused."""
    if course.next_action(plan, tries).step:
        raise Refused("Can't continue: the assessment is not done.", "Finish it with --resume first.")
    extended = plan if plan.is_list else continuation.extend_to_full_plan(plan)
    if not (action := course.next_action(extended, tries)).step:
        raise Refused("Can't continue: no further step can run.", action.text or "Assess again.")
    return extended


def _user() -> str:
    """Returns the name of the system user, or "" in a container whose user has none."""
    with suppress(KeyError, OSError):
        return getpass.getuser()
    return ""


def _selection_flags(arguments: Any) -> list[str]:
    """Returns the given options that choose the failures."""
    words = [word for name in arguments.only for word in ("--only", name)]
    words += ["--allow-data-loss"] if getattr(arguments, "allow_data_loss", False) else []
    words += [word for name in arguments.stateless for word in ("--stateless", name)]
    return words + (["--dry-run"] if arguments.dry_run else [])


def _suggest_ssh_command(arguments: Any, described: Described) -> str:
    """Returns the next command if the cluster runs on other hosts, with the options that choose its failures."""
    more = _selection_flags(arguments)
    more += ["--state", str(arguments.state)] if arguments.state != files.root() else []
    return access.next_command("assess", str(arguments.file), [described.service(described.entry)], more)


@host_snapshot.taken()
def _watch_calls_and_plan(
    described: Described, options: Options, *, is_dry: bool = False, writes: bool = False
) -> Plan:
    """Plans the assessment, and plans again if the application's traffic shows calls that the map lacks.

    A dry run starts no node, so it can't look at those that have a `command`. The first plan refuses bad input before any
    request. With `writes`, the traffic has one whole pass of each journey.
    """
    described = described.found()
    entry = described.service(described.entry)
    if not is_dry and of_store.is_store(entry):  # the plan reads its settings
        extras.install([entry.kind])
    nodes = (node for service in described.services for node in service.nodes)
    is_up = not (is_dry and any(node.control_params.get("command") for node in nodes))
    planned = partial(planning.plan, entry, described.services, described.journeys, options, rehearse=is_up)
    first = cache(planned)
    if (
        entry.kind != "http" and of_store.is_store(entry) and not first().journeys
    ):  # no journey causes calls to watch
        refuse_unknown_journeys(described.file, first())
        return first()
    with call_learning.watch_calls(entry, described.services, first=first) as watch:
        refuse_unknown_journeys(described.file, first())
        scope = Scope(entry, described.services, described.journeys)
        is_whole = watch.is_on and call_traffic.send(entry, scope.played, described.services, writes=writes)
    learnt = call_learning.learn(watch, ask=False)
    for note in learnt.notes:
        print(f"note: {note}", file=sys.stderr)
    calls = (*learnt.dependencies, *(learnt.unheard if is_whole else ()))
    return planned(calls=calls) if any(call.over_socket or not call.is_listed for call in calls) else first()


@dataclass
class _Keeper(loop.Keeper):
    """Keeps an assessment in its journal, and performs each run in this process."""

    plan: Plan
    journal: Journal
    described: Described
    state_directory: Path
    follower: Follower
    max_wait: float
    is_checked: bool = True  # whether the plan is known to put no existing data at risk without consent
    state: loop.State = "running"
    reason: str = ""
    ends: list[tuple[Try, float]] = field(default_factory=list)  # this command's runs, with monotonic times

    def read_position(self) -> loop.Position:
        halt, now = files.current_halt(self.state_directory), time.monotonic()
        if not self.ends:
            return loop.Position(self.max_wait, halt, is_resumed=bool(self.journal.tries))
        checks = list(takewhile(lambda end: end[0].step == CHECK, reversed(self.ends)))
        ages, last = [now - ended for _, ended in reversed(checks)], self.journal.tries[-1]
        return loop.Position(self.max_wait, halt, last.run, self._stop_reason(last), check_ages=ages)

    def _stop_reason(self, tried: Try) -> str:
        """Returns why this run stops the assessment, or "". A saved experiment's abort ends only its own run."""
        result = tried.result
        is_own = self.plan.step(tried.step).is_experiment and aborts.is_by_condition(result.ending_reason)
        if is_own or result.ending not in ("aborted", "halted"):
            return ""
        return result.ending_reason or result.ending

    def waits_for_run(self) -> bool:
        return False

    def read_progress(self) -> tuple[Plan, list[Try]]:
        return self.plan, self.journal.tries

    def enter_state(self, state: loop.State, reason: str) -> None:
        if state == "waiting" and self.state != "waiting":
            self.follower.begin_wait(self.plan, self.journal.tries, reason, self.max_wait)
        elif state in ("stopped", "done") and reason:
            print(reason)
        self.state, self.reason = state, reason

    def start_run(self, step: Step) -> None:
        if not self.is_checked:
            self._refuse_new_risks(step)
        self.follower.begin_run(step, self.journal.tries, self.reason, is_waiting=self.state == "waiting")
        if terminal.is_closed():
            self.state = "stopped"
            return
        began = time.monotonic()
        tried = _run_step(step, self.described, self.state_directory, self.follower)
        self.journal.add(replace(tried, took=round(time.monotonic() - began, 1)))
        self.ends.append((tried, time.monotonic()))
        self.follower.end_run(step, self.journal.tries)

    def describe_assessment(self) -> handover.Handover:
        environment = self.described.application.environment
        saved = [each.experiment for each in self.described.application.experiments]
        return handover.Handover(
            self.journal.origin or handover.Origin(time.time(), "", Options()),
            self.plan,
            "" if environment == DEFAULT_ENVIRONMENT else environment,
            {service.name: handover.location(service) for service in self.described.file.targets},
            {tried.run: tried.step for tried in self.journal.tries if tried.run},
            is_done=self.state == "done",
            reason=self.reason if self.state in ("stopped", "done") else "",
            experiments={each.name: dict(each.to_document()) for each in saved},
        )

    def _refuse_new_risks(self, step: Step) -> None:
        """Raises NeedsConsent if the resumed plan now risks existing data. Stores are asked before the first fault."""
        services, record = self.described.found().services, Record(self.plan, self.journal.tries)
        if step.is_experiment:  # a user has chosen its faults
            return
        if step.questions:
            open_steps = filter(None, map(record.open_part, self.plan.steps))
            data_loss.refuse_resume(self.plan, open_steps, services, live=True)
            self.is_checked = True
        else:
            data_loss.refuse_unmarked(self.plan.entry, services, step)


def _run_step(step: Step, described: Described, state: Path, follower: Follower) -> Try:
    """Runs one step. If it is refused before it has a run, as for a missing node, it counts as not started."""
    definition = described.experiment(step)
    if definition.exited == "start":
        known = tuple(exited_nodes.with_known_nodes(state, service) for service in definition.targets)
        definition = replace(definition, targets=known)
    elif step.key == CHECK:  # it can't name a service whose selector finds nothing
        known = tuple(exited_nodes.with_known_nodes(state, service) for service in described.found().services)
        definition = replace(definition, targets=known)
    listen = partial(follower.follow_events, step, NodeLabels(described.services))
    try:
        start_commands(described.services)
        result, directory = perform(definition, service_of(definition), state, listen)
    except EngineError as error:
        return Try(
            step.key, "", Result(headline=not_started(str(error)), ending_reason=str(error), started=False)
        )
    # A run's result is also a dictionary, which each copy of it would build again.
    return Try(step.key, directory.name, Result.from_dict(result.to_dict()))
