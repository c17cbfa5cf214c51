"""How often each question of a plan was asked, and whether asking it again can help."""

from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from itertools import pairwise, takewhile, zip_longest
from typing import NamedTuple

from engine.assessment import paths
from engine.assessment.call_question import continuing
from engine.assessment.call_question import steps as each_call
from engine.assessment.diagnosis.stopped_effects import first_stopping_fault
from engine.assessment.plan_parts import CHECK, OF_ALL_ARROWS, Plan, Step, Try
from engine.assessment.plan_tuning.pace import RAISE_LIMIT, Pacing
from engine.assessment.progress.question_answers import (
    JOURNEY_REMEDIES,
    has_exited_node,
    reasons_unanswered,
    stays_broken,
)
from engine.assessment.questions import Trait, get_question
from engine.assessment.signs.proof import trials
from engine.assessment.timeouts import known
from engine.judge.result import Result
from engine.records.causes import Cause, cause_of

ALONE_AFTER = 2  # failures, after which a question gets a run of its own: another one may be the cause
MAX_FAILURES = 3  # tries without a result that counts, after which a question is listed as not tested
MAX_RUNS = 6  # that were to ask one question, with repeats and those that were stopped
ONLY_DISCONNECT = (Trait.BREAKS_CONNECTIONS, Trait.ENDS_NODE)  # refused connections include all that these do
_MISSED = (Cause.NO_EFFECT, Cause.UNREAD)  # the second has its remedy in its text


def has_begun(result: Result) -> bool:
    """Returns whether the application was steady when the run began."""
    return result.started and (result.ending == "finished" or bool(result.faults))


@dataclass
class QuestionTally:
    runs: int = 0
    is_answered: bool = False
    failures: list[str] = field(default_factory=list)  # why runs gave no answer


class _Break(NamedTuple):
    """A run after which the application stayed broken."""

    step: Step
    questions: tuple[str, ...]  # that may be to blame
    is_sure: bool  # false where a stall may be the cause
    is_mended: bool  # the assessment ends such an outage without a person

    def covers(self, question: str) -> bool:
        """Returns whether this question could only break the application the same way, or would need a person again."""
        is_refused = any(Trait.REFUSES in get_question(name).traits for name in self.questions)
        is_alike = question in self.questions or (
            is_refused and get_question(question).traits in ONLY_DISCONNECT
        )
        return is_alike or not self.is_mended


def _needed_person(later: Sequence[tuple[Step, Result]]) -> bool:
    """Returns whether a person had to repair the application: a failed check was followed by another one."""
    repairs = list(takewhile(lambda run: not run[0].questions, later))
    return any(
        step.key == after.key == CHECK and (stays_broken(result) or not has_begun(result))
        for (step, result), (after, _) in pairwise(repairs)
    )


class Record:
    """Tries of steps that the plan lacks are left out.

    `runs` end where the first saved experiment begins. `later_runs` are that one and all after it.
    """

    def __init__(self, plan: Plan, tries: Sequence[Try]) -> None:
        self._plan = plan
        self.tries: list[Try] = []
        self.runs: list[tuple[Step, Result]] = []
        self.pacing = Pacing(plan, tries)
        for one in self.pacing.tries:
            with suppress(KeyError):
                self.runs.append((plan.step(one.step), one.result))
                self.tries.append(one)
        self.later_runs = [(plan.step(one.step), one.result) for one in tries[len(self.pacing.all_tries) :]]
        self.all_runs = [*self.runs, *self.later_runs]
        # by service: its other nodes run the same program, and a step may choose any of them
        self.failed_starts = {
            start.service: start.text for _, run in self.all_runs for start in run.failed_starts
        }
        self._asked: dict[tuple[str, str], QuestionTally] = {}
        self._breaking: list[_Break] = []
        was_checked = False  # whether the run before was a check that passed
        for i, ((step, result), after) in enumerate(zip_longest(self.runs, self.runs[1:])):
            worked = has_begun(after[1]) if after and after[0].key == CHECK else None
            self._count_run(step, result, was_broken=worked is False)
            worked = worked and not has_exited_node(result)
            # After a failed single call and a restart, the other questions may still show more.
            may_break = step.questions and step.key not in OF_ALL_ARROWS
            is_stuck = bool(result.faults) and stays_broken(result) and not worked
            # A run that fails calls may reset connections before its baseline, which can break the application.
            was_reset = was_checked and not result.started and step.service != step.dependency
            is_stopped = worked is False and (first_stopping_fault(result) or was_reset)
            if may_break and (is_stuck or is_stopped):
                blamed = [stop] if (stop := first_stopping_fault(result)) else result.faults[-1:]
                questions = tuple(step.question(fault.id) for fault in blamed) or step.asked
                is_sure = not (is_stuck and any(list(reasons_unanswered(step, result).values())[-1:]))
                is_mended = plan.restarts and not _needed_person(self.runs[i + 1 :])
                self._breaking.append(_Break(step, questions, is_sure, is_mended))
            was_checked = step.key == CHECK and has_begun(result)
        # The questions that another step has answered
        self.replaced = list(each_call.replaced_questions(plan, self.tries))
        self.replaced += self.timeouts.needless_hangs(plan) if plan.fallbacks else []
        for step, question in self.replaced:
            self.of(step, question).is_answered = True

    @cached_property
    def timeouts(self) -> known.Timeouts:
        runs = zip((step for step, _ in self.runs), self.tries, strict=True)
        return known.Timeouts(self._plan, list(runs) if self._plan.widest_first else [])

    def of(self, step: Step, question: str) -> QuestionTally:
        """Returns how often this question of the step has run, whether it has its answer, and why runs failed."""
        return self._asked.setdefault((step.whole, question), QuestionTally())

    def _count_run(self, step: Step, result: Result, *, was_broken: bool) -> None:
        """Adds a run to each question's tally. A stopped run, or one that began broken, is not a failure."""
        given = reasons_unanswered(step, result)
        for question in step.asked:
            asked = self.of(step, question)
            if result.ending == "finished" and question not in given and given:
                continue  # an earlier fault has ended the run
            asked.runs += 1
            if given.get(question) == "":
                asked.is_answered = True
            elif result.ending == "finished" or (result.ending == "failed" and (given or not was_broken)):
                asked.failures.append(given.get(question) or result.ending_reason or result.headline)

    def open_part(self, step: Step, among: Collection[str] = ()) -> Step | None:
        """Returns the part of the step to run next, limited to `among` if given, or None if nothing is left."""
        if each_call.is_call_step(step) and self.of(step, step.asked[0]).is_answered:
            return self._rest_of_calls(step)
        questions = [
            question
            for question in step.asked
            if question in (among or step.asked) and self._is_open(step, question)
            if not (self._would_break(step, question) or self.timeouts.waits(step, question))
        ]
        if not questions:
            return None
        is_alone = any(len(self.of(step, question).failures) >= ALONE_AFTER for question in questions)
        return step.only(questions[:1] if is_alone else questions)

    def _rest_of_calls(self, step: Step) -> Step | None:
        tables = [result for own, result in self.runs if own.key == step.key and result.ending == "finished"]
        may_go_on = self._may_ask(step, step.asked[0])
        return continuing.remaining_step(step, tables, may_restart=self._plan.restarts) if may_go_on else None

    @cached_property
    def call_results(self) -> list[Result]:
        """Returns the results of the runs that have a table of single calls."""
        tables = ((step, result) for step, result in self.runs if result.traced_arrows)
        return [result for step, result in tables if not any(reasons_unanswered(step, result).values())]

    def _is_open(self, step: Step, question: str) -> bool:
        """Returns whether the question still needs a run.

        A fault that hit no call gets a second run if other faults did hit, since an open circuit breaker may have been
        the cause.
        """
        asked = self.of(step, question)
        is_used = any(self.of(step, other).is_answered for other in step.asked)
        missed = sum(cause_of(why) in _MISSED for why in asked.failures)
        return not asked.is_answered and missed <= is_used and self._may_ask(step, question)

    def is_settled(self, step: Step, question: str) -> bool:
        """Returns whether the question has its answer, last hit no call, or waits for a timeout to be fixed."""
        asked = self.of(step, question)
        has_missed = any(cause_of(why) in _MISSED for why in asked.failures[-1:])
        return asked.is_answered or has_missed or self.timeouts.waits(step, question)

    def may_repeat(self, step: Step) -> bool:
        return all(self._may_ask(step, question) for question in step.asked)

    def _may_ask(self, step: Step, question: str) -> bool:
        asked = self.of(step, question)
        most = MAX_RUNS + (trials.MAX_RUNS if self._plan.verifies and self._plan.verifies.situation else 0)
        has_runs_left = asked.runs < most and len(asked.failures) < MAX_FAILURES
        return has_runs_left and not self._unstartable_service(step, question)

    def _unstartable_service(self, step: Step, question: str) -> str:
        """Returns a service that the question would stop although it has failed to start before, or ""."""
        ended = (service for own, _, service in step.endings if own == question) if self.failed_starts else ()
        return next((service for service in ended if service in self.failed_starts), "")

    def breaks(self, step: Step) -> bool:
        """Returns whether a question of the step would break the application again, and all others are settled."""
        others = [question for question in step.asked if not self._would_break(step, question)]
        return len(others) < len(step.asked) and all(self.is_settled(step, name) for name in others)

    def _would_break(self, step: Step, question: str) -> bool:
        """Returns whether asking this question would break the application again, judging by earlier runs."""
        sure = [
            earlier.is_sure
            for earlier in self._breaking
            if earlier.step.dependency == step.dependency
            and set(step.callers or [""]) & set(earlier.step.callers or [""])
            and earlier.covers(question)
        ]
        return any(sure) or len(sure) >= MAX_FAILURES

    def why_unanswered(self, step: Step, question: str) -> tuple[str, str] | None:
        """Returns why the question has no answer, with a remedy, or None if it is only not its turn yet."""
        if self.pacing.obstacle:
            return self.pacing.obstacle
        if service := self._unstartable_service(step, question):
            return (
                f"{self.failed_starts[service]} The assessment will not kill or stop any more nodes of {service}.",
                "Check how the node starts, or set its restart_command. Then assess again.",
            )
        if self.timeouts.waits(step, question):
            return known.WAITS
        if failures := self.of(step, question).failures:
            if (cause := cause_of(failures[-1])) is Cause.NO_EFFECT:
                return failures[-1], self._remedy_for_no_call(step)
            return failures[-1], RAISE_LIMIT if cause is Cause.RATE_LIMIT else JOURNEY_REMEDIES.get(cause, "")
        if self._would_break(step, question):
            return f"The application stays broken after a fault of {step.dependency}.", "Fix that first."
        return None

    def _remedy_for_no_call(self, step: Step) -> str:
        remedy = f"Add a journey that uses {step.dependency}."
        is_used = any(self.of(step, question).is_answered for question in step.asked)
        if is_used or not paths.service(self.pacing.plan, step.dependency).has_socket:
            return remedy
        return (
            f"{remedy} If a journey already uses it, the calls probably go through a Unix socket. "
            "Try that journey, and assess again."
        )
