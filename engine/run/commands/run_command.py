"""`python -m engine run`: an experiment file, run on the services that it describes.

The analysis is imported where it is used: a dry run and a mistake in the file need none of it.
"""

import contextlib
import json
import os
import re
import sys
import tempfile
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from engine import drivers, experiment, inspection
from engine import state as files
from engine.drivers.shared import backends
from engine.errors import BadInput, EngineError, Problem, Refused, Unreachable, suggest
from engine.experiment import Experiment, destinations, journeys, plan, sizes
from engine.formats import trace_links, units
from engine.formats.text import display_word, expectation, verdict_line
from engine.inspection.placement import add_reported_zones
from engine.records.ending import StopReason
from engine.records.events import Event
from engine.records.verdict import Judgement, Verdict
from engine.run.commands.input_file import text_of
from engine.runtime import terminal
from engine.runtime.crash import log_wording_errors
from engine.target import Target, why_too_many_nodes
from engine.target.progress_labels import NodeLabels
from engine.undo.restarts import exited_nodes

if TYPE_CHECKING:
    from engine.assessment.result import Finding
    from engine.assessment.rules import NotMeasured
    from engine.judge.result import Result


def arguments(parser: Any) -> None:
    parser.add_argument("file", type=Path)
    parser.add_argument(
        "--services",
        type=Path,
        metavar="FILE",
        help="take the services from this application's file, for an experiment without `targets`",
    )
    parser.add_argument("--json", type=Path, metavar="OUT", help="write the result to this file")
    parser.add_argument("--dry-run", action="store_true", help="print the plan without running it")


def run(arguments: Any) -> int:
    definition = read(arguments.file)
    if arguments.services:
        definition = _add_services(definition, arguments.services)
    if definition.has_open_loss and definition.targets:
        placed = tuple(add_reported_zones(drivers.find(service)) for service in definition.targets)
        definition = replace(definition, targets=placed).with_lost_services(placed)
    target = service_of(definition)
    if arguments.dry_run:
        needs_leader = any(step.fault.needs_leader() for step in definition.faults if not step.service)
        watching = with_found_nodes(definition).watching(definition.watched_targets)
        for journey in journeys.with_all_journeys(watching, definition.targets).journeys:
            print(
                f"Journey {journey.name} on {journey.service}, {units.show(journey.rate, 'rate')}: {journey.line}"
            )
        if definition.load:
            print(f"Load: {definition.load.program}")
        planned = plan.plan(watching, target, leader=_current_leader(target) if needs_leader else None)
        _refuse_unstartable(destinations.bind_services(watching), target)
        for note in plan.notes(watching, target):
            print(note)
        return show_plan(planned)
    for line in backends.describe_backends(
        [target, *(s for s in definition.targets if s.name in definition.fault_services)]
    ):
        print(line)
    with suppress(EngineError):  # the run says what is wrong
        for note in plan.notes(definition, target):
            print(note)
    return _run_and_report(definition, target, arguments)


def _add_services(definition: Experiment, file: Path) -> Experiment:
    """Returns the experiment with the services and journeys of an application's file. Raises BadInput."""
    from engine.assessment.lists.file import services_in
    from engine.run.commands.assess_file import Described

    if definition.targets:
        raise BadInput(
            [Problem("--services", "The experiment has its own `targets`. Remove them, or this option.")]
        )
    described = Described.read(file)
    known = [service.name for service in described.services]
    for name in services_in(dict(definition.to_document())):
        if name not in known:
            raise BadInput([Problem("--services", f"{file} has no service {name!r}; {suggest(name, known)}")])
    return described.add_services(definition)


def _run_and_report(definition: Experiment, target: Target, arguments: Any) -> int:
    from engine.judge.result import with_reason

    labels, state = NodeLabels([*definition.targets, target]), arguments.state.absolute()
    result, directory = perform(
        definition, target, state, lambda events: print_events(labels.in_events(events))
    )
    if result.started:
        with log_wording_errors("the result"):
            _print_findings(result, *_findings_and_gaps(definition, target, result, directory))
    print(verdict_line(result.verdict, with_reason(result.headline, result.ending_reason)))
    print(f"Files: {directory}")
    if arguments.json:
        arguments.json.write_text(json.dumps(result.to_dict(), indent=1, ensure_ascii=False), "utf-8")
    return result.verdict.exit_status


def _findings_and_gaps(
    definition: Experiment, target: Target, result: "Result", directory: Path
) -> tuple[Sequence["Finding"], Sequence["NotMeasured"]]:
    from engine.assessment.runs import RunRecord, findings_of, not_measured

    with log_wording_errors("the findings"):
        watched = map(Target.from_dict, files.read(directory / "watched.json") or ())
        services = list({each.name: each for each in (*definition.targets, *watched, target)}.values())
        record = RunRecord(directory.name, result, definition, services, definition.name)
        return findings_of(record), not_measured(record) if result.verdict is Verdict.VIOLATED else []
    return [], []


def _print_findings(
    result: "Result", findings: Sequence["Finding"] = (), gaps: Sequence["NotMeasured"] = ()
) -> None:
    from engine.judge.clusters.analysis import summary_lines
    from engine.judge.histories.story import example_lines
    from engine.judge.result_parts import power_result
    from engine.judge.result_parts.journey_result import marks_title, wrong_marks
    from engine.judge.users import key_figures

    causes = result.causes if result.verdict is not Verdict.HELD else ()
    parts = {
        "Expectations": _expectation_lines(result),
        "Evidence": [_format_judgement(judgement) for judgement in result.evidence],
        "First errors": list(map(str, causes)),
        "First failed requests": _failed_requests(result) if result.verdict is not Verdict.HELD else [],
        "Measured at the entry address": list(dict.fromkeys(p.entry for p in result.probes if p.entry)),
        marks_title(
            {e.word_for(mark) for j in result.journeys for e in j.effects for mark in e.marks}
        ): wrong_marks(result.journeys),
        "Output of the load": result.load_output.splitlines(),
        "Not tested": [
            f"Only the health check of {service or result.target} ran. Add a journey to test what users do."
            for service in result.health_only
        ]
        + [f"{gap.reason}. {gap.remedy}".strip() for gap in gaps],
        "Cluster": summary_lines(result),
        "Power failure": list(filter(None, [power_result.explanation(result)])),
        "Anomalies": example_lines(story for check in result.checks for story in check.stories),
        "Findings": [line for finding in findings for line in finding.lines],
        "Result": key_figures(result),
    }
    for title, lines in parts.items():
        if lines:
            print(title, *lines, sep="\n  ")


def _failed_requests(result: "Result") -> list[str]:
    """Returns the lines of one failed request for each journey and fault. A fault's pulses count as one."""
    faults = {fault.id: fault.line for fault in result.faults}
    shown: dict[str, list[str]] = {}
    for journey in result.journeys:
        for under in journey.faults:
            lasting = None if under.recovered else under.first_failure_after
            for when, failed in (("", under.first_failure), ("after the rollback of ", lasting)):
                if failed:
                    title = f"{journey.name}, {when}{faults[under.fault]}"
                    trace = trace_links.link(failed.trace_id) or failed.trace_id
                    lines = [*failed.text.splitlines(), *([f"Trace: {trace}"] if trace else [])]
                    where = f" on {failed.node}" if failed.node else ""
                    shown.setdefault(
                        title, [f"{title} (at {failed.at:.2f} s{where})", *(f"| {line}" for line in lines)]
                    )
    return [line for lines in shown.values() for line in lines]


def _expectation_lines(result: "Result") -> list[str]:
    """Returns a line for each expectation and each further data check. Uncounted checks may say `Measured`."""
    repeated = {judgement.headline for judgement in result.expectations}
    rows = [_format_judgement(judgement) for judgement in result.expectations]
    for check in (check for check in result.checks if check.headline not in repeated):
        is_measurement = not check.counted and (
            check.name == "staleness" or check.verdict is Verdict.VIOLATED
        )
        rows.append(_format_judgement(check, "Measured" if is_measurement else ""))
    return rows


def _format_judgement(judgement: Judgement, word: str = "") -> str:
    service = judgement.name.rpartition(": ")[0]
    headline = judgement.headline.removeprefix(f"{service}: ")
    return f"{word or display_word(judgement.verdict):<14}{expectation(judgement.name)}: {headline}"


def service_of(definition: Experiment) -> Target:
    """Returns the experiment's target, with its nodes found. Raises BadInput if the experiment describes none."""
    if not definition.targets:
        raise BadInput(
            [
                Problem(
                    "targets",
                    "Describe the services in the file, or add --services with the application's file.",
                )
            ]
        )
    target = drivers.find(next(t for t in definition.targets if t.name == definition.target))
    if why := why_too_many_nodes(target.nodes):
        raise BadInput([Problem(target.name, why)])
    return target


def with_found_nodes(definition: Experiment) -> Experiment:
    """Returns the experiment with the current nodes of the other services that get a fault, for planning."""
    found = (drivers.find(s) if s.name in definition.fault_services else s for s in definition.targets)
    return destinations.bind_services(replace(definition, targets=tuple(found)))


def perform(
    definition: Experiment, target: Target, state: Path, emit: Callable[[list[Event]], None]
) -> tuple["Result", Path]:
    """Runs the experiment here and now. Returns its result and the directory with its files."""
    from engine.run import runner

    folder = state / "runs"
    folder.mkdir(parents=True, exist_ok=True)
    directory = Path(tempfile.mkdtemp(prefix="cli-", dir=folder))
    result = runner.run(
        definition,
        target,
        directory=directory,
        state=state,
        emit=emit,
        stop=lambda: StopReason("The output was closed.") if terminal.is_closed() else "",
        run_id=directory.name,
    )
    return result, directory


def read(file: Path) -> Experiment:
    """Reads the experiment in the file, also one for another tool if it names a fault that chaosboard has."""
    from engine import exchange

    text = text_of(file)
    if len(re.findall(r"^target:", text, re.MULTILINE)) > 1 and re.search(r"^targets:", text, re.MULTILINE):
        why = "is written twice. Keep an experiment and its application in two files, and add --services APPLICATION.yaml."
        raise BadInput([Problem("target", why)])
    imported = exchange.read(text, environment=os.environ)
    if imported is None:
        return sizes.accept(*experiment.load(text))
    print(f"Imported from {imported.tool}.", file=sys.stderr)
    for problem in imported.left_out:
        print(f"Not carried over: {problem}", file=sys.stderr)
    if not imported.document["faults"]:
        raise BadInput([Problem("faults", f"Found no {imported.tool} action with a matching fault.")])
    return sizes.accept(imported.document)


def _current_leader(target: Target) -> str | None:
    """Returns the current leader, or None if it can't be found out, which is no error in a dry run."""
    with contextlib.suppress(EngineError):
        return inspection.leader(target)
    return None


def _refuse_unstartable(definition: Experiment, target: Target) -> None:
    """Raises Refused in a dry run if the real run would, such as for a node that could not be restarted."""
    for step in definition.faults:
        for node in step.fault.candidates(step.service_in(target)):
            name, driver = drivers.driver_for(node, step.fault.required())
            is_ended = name in exited_nodes.DRIVERS and step.fault._may_end(driver, node)
            if is_ended and not driver.why_not_inject(node) and (why := driver.why_not_restart(node)):
                raise Refused(f"Can't target {node.name}: {why}")
        if step.fault.plan_notes(service := step.service_in(target)) and not step.fault.why_not_here():
            with suppress(Unreachable):
                step.fault.rehearse(service)


def show_plan(planned: plan.Plan) -> int:
    for line in planned.backends:
        print(line)
    if planned.watched:
        print(f"Also watched: {', '.join(planned.watched)}")
    for phase in planned.phases:
        print(f"{phase.start:>8.1f} s  {phase.name}, until {phase.end:.1f} s")
        for step in planned.steps if phase.name == "fault" else []:
            print(f"{step.start:>8.1f} s    {step.line}, rolled back at {step.end:.1f} s")
            for cut in step.cuts:
                print(f"{'':>10}      {cut.text()}, by {cut.by}")
            if not step.measured:
                from engine.judge.fault_effects.effect import NOT_MEASURED

                print(f"{'':>10}      ({NOT_MEASURED})")
            if step.open:
                print(f"{'':>10}      ({step.open})")
    return 0


def print_events(events: list[Event]) -> None:
    for event in events:
        line = ""
        with log_wording_errors("an event"):
            line = _describe_event(event)
        if line:
            print(f"{event.at:>8.2f} s  {line}", flush=True)


def _describe_event(event: Event) -> str:
    data = event.data
    if event.kind == "phase":
        return f"{display_word(data['phase'])}{': ' if data['text'] else ''}{data['text']}"
    if event.kind == "fault":
        effect = data.get("effect", "") if data["state"] not in ("active", "healing") else ""
        parts = [display_word(data["state"]), data["text"].removesuffix("."), effect and f"effect: {effect}"]
        parts.append(effect and data.get("mechanism") and f"mechanism: {data['mechanism']}")
        return f"{data['line']}: {', '.join(filter(None, parts))}"
    if event.kind == "leader":
        sees = f"leader is {data['sees']}" if data["sees"] else "no leader"
        return f"{data['node']}: {sees if data['reachable'] else 'not responding'}"
    if event.kind == "violation":
        from engine.judge.histories.anomalies import plain_headline

        return plain_headline(data)
    if event.kind == "fact" and data["name"] in ("effect", "calls"):
        return ""  # the expectations follow
    return str(data["text"]) if event.kind in ("note", "fact") else ""
