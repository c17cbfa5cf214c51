from collections.abc import Iterator
from dataclasses import replace

from engine.assessment import kinds, paths
from engine.assessment.advice import libraries
from engine.assessment.finding_evidence import logged_errors
from engine.assessment.finding_evidence.logged_errors import Source
from engine.assessment.questions import Trait
from engine.assessment.rules import (
    RECOVERY,
    About,
    Clear,
    Found,
    History,
    NotMeasured,
    Outcome,
    Rule,
    no_reconnect,
)
from engine.assessment.rules.crash import is_abnormal
from engine.assessment.signs.observations import Observation
from engine.formats import text

MAX_NAME = 80  # characters


class BackgroundStopped(Rule):
    """An error of a dependency ends a thread or task. The process runs on, but that work no longer happens.

    The finding names the thread if Python, asyncio, Java or Ruby logged the uncaught error.

    Cause: The loop of a scheduler, poller or consumer does not catch errors, and nothing starts it again.

    Example: A thread makes the exports that users have requested. The thread dies at the first database error.
    Requests still get status 202, and no export is made until the service restarts.
    """

    title = "Background work stopped"
    harm = 70
    fix = (
        "Make {service} catch the errors of {dependency} inside its background loop: "
        "log the error, wait a moment, and continue. Connect and subscribe again if the connection broke."
    )
    category = RECOVERY
    explains = (kinds.NO_RECONNECT,)
    provoked_by = Trait.REFUSES | Trait.ENDS_NODE
    needs = "a dependency that is down or restarts"
    about = About.THREAD | About.NO_RECOVERY | About.LOSSES

    def is_tested_by(self, observation: Observation) -> bool:
        return bool(observation.step.callers) and super().is_tested_by(observation)

    def check(self, observation: Observation, history: History) -> Iterator[Outcome]:
        meets_errors = observation.step.callers or observation.has(Trait.FILLS_DISK)
        if not meets_errors or observation.has(Trait.STARTS_CALLER):
            return
        for outcome in no_reconnect.NoReconnect().check(observation, history):
            if isinstance(outcome, Found) and (report := _stopped_loop(observation, outcome.service)):
                sentence = f"{_describe_ended_thread(observation, report)}. {text.capitalize(outcome.text)}"
                yield replace(outcome, text=sentence, fix=no_reconnect.fix_after_full_disk(observation))
            elif isinstance(outcome, Clear):
                yield _gap_without_data_check(observation) or outcome


def _stopped_loop(observation: Observation, service: str) -> Source | None:
    """Returns the log entry of the ended thread that explains the missing work, or None.

    An ended thread is not the cause if the process exited, or its calls still fail.
    """
    if any(is_abnormal(row) or not row.get("worker") for row in observation.crashes(service)):
        return None
    lasting = logged_errors.lasting_logs(observation, logged_errors.new_logs(observation, service))
    repeated = [log for log in lasting if log.row["count"] > 1 and log.row["level"] != "info"]
    report = next(
        (log for log in logged_errors.ended_threads(observation, service) if log not in repeated), None
    )
    kind = paths.service(observation.plan, observation.dependency).kind
    still_fails = any(
        libraries.recognize(kind, [log.row["text"]]) for log in repeated if not log.is_of_library
    )
    return None if still_fails else report


def _describe_ended_thread(observation: Observation, report: Source) -> str:
    name = text.capitalize(text.shorten(logged_errors.thread_name(report), MAX_NAME))
    return f"{name} of {report.row['service']} ended {observation.circumstance}"


def _gap_without_data_check(observation: Observation) -> NotMeasured | None:
    """Returns a gap if a thread ended, and no data check shows whether its work goes on."""
    if any(journey.effects for journey in observation.plan.journeys):
        return None
    for caller in observation.step.callers:
        for report in logged_errors.ended_threads(observation, caller):
            if report.row["fault"] == observation.fault.id:
                reason = f"{_describe_ended_thread(observation, report)}, and no data check shows whether its work continues"
                return NotMeasured(reason, "Add a data check that finds the result of that work.")
    return None
