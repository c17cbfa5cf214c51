"""The plan of an assessment and its progress, for a terminal."""

from collections.abc import Sequence
from contextlib import suppress

from engine.assessment import Plan, Step, Try, placement, wording
from engine.assessment.commands import estimates
from engine.assessment.commands.live_progress import LiveProgress
from engine.assessment.plan_parts import CALLS, CHECK
from engine.assessment.progress import course
from engine.assessment.progress.course_record import Record
from engine.assessment.progress.question_answers import reasons_unanswered, stays_broken
from engine.assessment.questions import get_question
from engine.assessment.result import Report
from engine.faults.links import open_connections
from engine.formats import text
from engine.judge.result_parts.journey_result import UNAFFECTED
from engine.records.events import Event
from engine.runtime.terminal.status import Status
from engine.target.progress_labels import NodeLabels


class Follower:
    """Prints the progress of an assessment, wherever its runs take place. `old` is the baseline."""

    def __init__(self, plan: Plan, line: Status, old: Report | None, *, verbose: bool) -> None:
        self._plan, self._live, self._verbose = plan, LiveProgress(plan, line, old), verbose
        self._is_waiting = False

    def begin_wait(self, plan: Plan, tries: Sequence[Try], reason: str, max_wait: float) -> None:
        """Prints why the assessment waits, and for how long. `plan` has only the restarts that are allowed now."""
        may_restart = course.restarts_might_help(plan, tries, course.next_action(plan, tries).services)
        hint = " Add --restart to let chaosboard do that." if may_restart else ""
        print(f"{reason} Waiting up to {text.limit(max_wait, 'duration')}.{hint}", flush=True)

    def begin_run(self, step: Step, tries: Sequence[Try], reason: str, *, is_waiting: bool) -> None:
        """Prints the start of a run, unless it is a check during a wait."""
        self._is_waiting = is_waiting
        self._live.before_run(tries, is_waiting=is_waiting)
        if not is_waiting:
            print_start(self._plan, tries, step, reason, verbose=self._verbose)

    def follow_events(self, step: Step, labels: NodeLabels, events: list[Event]) -> None:
        """Prints warnings and exits, and with `verbose` each fault of the step as it begins."""
        for event in labels.in_events(events):
            is_new = not self._live.is_repeat(event.kind, event.data)
            if self._verbose and event.kind == "fault" and event.data["state"] == "injecting":
                question = step.question(event.data["id"]) or "restart"
                print(f"{event.at:>8.1f} s  {question}: {event.data['line']}", flush=True)
            elif is_new and event.kind == "note" and _is_worth_a_line(event, step):
                print(f"{event.at:>8.1f} s  {event.data['text']}", flush=True)
            self._live.follow(event.kind, event.data)

    def end_run(self, step: Step, tries: Sequence[Try]) -> None:
        """Prints the outcome of the last of `tries`, and the findings that it has changed."""
        if not self._is_waiting:
            print_outcome(step, tries[-1], verbose=self._verbose)
        self._live.after_run(tries)


def print_plan(plan: Plan, backends: Sequence[str] = ()) -> None:
    print(_heading(plan), *backends, *wording.budget_lines(plan.budget), sep="\n")
    if plan.journeys:
        print(f"Journeys: {', '.join(journey.name for journey in plan.journeys)}")
    _print_connection(plan)
    if plan.store and plan.store.client:
        print(f"The test data is written with {plan.store.client}.")
    width = max((len(step.key) for step in plan.all_steps), default=0)
    for number, step in enumerate(plan.all_steps, 1):
        print(f"{number:>3}  {step.key:<{width}}  {step.duration:>4.0f} s  {_describe_questions(step)}")
    if warnings := [*placement.warnings_of(plan.services), *wording.warnings_of(plan.all_steps)]:
        print("Warnings", *(f"  {warning}" for warning in warnings), sep="\n")
    _print_restarts(plan)
    if plan.not_tested:
        print("Not tested", *wording.gap_lines(plan.not_tested), sep="\n")
    print(flush=True)


def _describe_questions(step: Step) -> str:
    return step.title if step.writes_data or step.is_experiment else ", ".join(step.asked)


def print_short_plan(plan: Plan, backends: Sequence[str] = ()) -> None:
    """Prints the plan without its steps, but with what they do to nodes and stores: no later line tells that."""
    gaps = f" · {len(plan.not_tested):,} not tested, see --dry-run" if plan.not_tested else ""
    print(_heading(plan) + gaps, *backends, *wording.budget_lines(plan.budget), sep="\n")
    _print_connection(plan)
    if plan.all_steps and not plan.time_limit:
        print(estimates.explain_extra_time())
    for sentence in placement.warnings_of(plan.services):
        print(sentence)
    if warnings := wording.warnings_of(plan.all_steps):
        print(*warnings)
    _print_restarts(plan)
    print(flush=True)


def _heading(plan: Plan) -> str:
    faults = sum(len(step.document["faults"]) for step in plan.all_steps)
    size = f"{text.count(len(plan.all_steps), 'step')} with {text.count(faults, 'fault')}"
    return (
        f"Assessment of {plan.entry}: {size}, {estimates.describe_duration(plan.all_steps, plan.time_limit)}"
    )


def _print_connection(plan: Plan) -> None:
    if plan.store and plan.store.connection:
        print(plan.store.connection)


def _print_restarts(plan: Plan) -> None:
    if restarted := [step.service for step in plan.repairs if step.warning and not step.only_after]:
        print(f"Restarted if the application stays broken: {', '.join(restarted)}")
    for gap in plan.refused_restarts if plan.restarts else ():
        print(f"--restart leaves out {gap.service}. {gap.reason} {gap.remedy}".rstrip())


def time_left(plan: Plan, tries: Sequence[Try], step: Step) -> float:
    """Estimates the seconds that the assessment still needs, including the run of `step` that starts now."""
    states, record = course.progress(plan, tries), Record(plan, tries)
    paced = record.pacing.plan
    parts = (
        other if other.is_experiment else record.open_part(other) or other
        for other in paced.all_steps
        if states[other.key] == course.OPEN
    )
    ahead = {step.whole: paced.step(step.key).duration} | {part.whole: part.duration for part in parts}
    runs = []
    for one in tries:
        with suppress(KeyError):
            runs.append(estimates.time_run(paced.step(one.step), one))
    return estimates.seconds_left(sum(ahead.values()), runs, plan.time_limit)


def print_start(plan: Plan, tries: Sequence[Try], step: Step, why: str, *, verbose: bool = True) -> None:
    if step.key == CHECK and not (verbose or why):
        return
    number = _step_counter(plan, tries, step, is_listed=verbose)
    notes = "; ".join(
        filter(
            None,
            [why.rstrip("."), number and f"{estimates.format_estimate(time_left(plan, tries, step))} left"],
        )
    )
    title = f"Restarting {step.service}" if course.is_restart(step) else step.title
    print(f"{number}{title}{notes and f' ({notes})'}", flush=True)


def _step_counter(plan: Plan, tries: Sequence[Try], step: Step, *, is_listed: bool) -> str:
    """Returns a prefix such as `[2/7] `: the step's number if `is_listed`, or else the count of begun steps."""
    wholes = [other.whole for other in plan.all_steps]
    if step.whole not in wholes:
        return ""
    begun = {step.whole, *(earlier.whole for earlier, _ in Record(plan, tries).runs)}.intersection(wholes)
    return f"[{wholes.index(step.whole) + 1 if is_listed else len(begun)}/{len(wholes)}] "


def _is_worth_a_line(note: Event, step: Step) -> bool:
    """Returns whether to print a note: a warning, a replica's delay, or an exit that the step did not ask for."""
    if "delay" in note.data:
        return True
    if "node" not in note.data:
        return note.data["level"] in ("warn", "error")
    ended = {service for _, _, service in step.endings}
    return note.data.get("running") is False and note.data.get("service") not in ended


def print_outcome(step: Step, one: Try, *, verbose: bool = True) -> None:
    result = one.result
    if not verbose and (result.started or step.key == CHECK):  # the next line says what a failed check means
        return
    if step.writes_data and step.questions and result.started:
        return  # `LiveProgress` prints its row
    if not result.started or not step.questions or step.is_experiment:
        print(f"{'':>12}{result.ending_reason or result.headline}", flush=True)
        return
    said = [
        f"{question}: {why or _describe_impacts(step, one, question)}"
        for question, why in reasons_unanswered(step, result).items()
    ]
    if stays_broken(result):
        said.append(result.headline)
    print(*(f"{'':>12}{line}" for line in said), sep="\n", flush=True)


def _describe_impacts(step: Step, one: Try, question: str) -> str:
    if one.result.traced_arrows:
        return next((row.headline for row in one.result.expectations if row.name == CALLS), "done")
    if all(f.hit_nothing for f in one.result.faults if step.question(f.id) == question):
        return (
            "not tested, nothing to hit"
            if get_question(question).if_missed
            else open_connections.NOTHING_TO_HIT
        )
    found = {
        f"{journey.name} {what}": None
        for journey in one.result.journeys
        for under in journey.faults
        if step.question(under.fault) == question
        for what, holds in (
            (under.impact, under.impact != UNAFFECTED),
            ("is missing data", under.lost),
            ("has duplicates", under.duplicated),
            ("has partial data", under.partial),
            ("answered with less content", under.changed_answers),
        )
        if holds
    }
    return ", ".join(found) or ("journeys unaffected" if one.result.journeys else "done")
