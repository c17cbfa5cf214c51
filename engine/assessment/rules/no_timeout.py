import re

from engine.assessment import kinds, paths
from engine.assessment.diagnosis import liveness
from engine.assessment.finding_evidence import logged_errors
from engine.assessment.questions import Trait
from engine.assessment.rules import OUTAGE, About, Clear, Found, History, NotMeasured, Outcome, Rule, crash
from engine.assessment.signs.call_signs import (
    FIRST_CALL,
    NO_TIMEOUT,
    endless_wait,
    is_within_timeout,
    read_timeout,
    why_no_wait_is_known,
)
from engine.assessment.signs.observations import Observation, Seen
from engine.assessment.signs.sign import worst_first
from engine.formats import text
from engine.judge.result_parts.journey_result import FAILED

KILLED_AFTER = crash.KILLED_AFTER
RESTARTED_AFTER = 10.0  # seconds; a liveness probe that is less patient says nothing about a timeout
_BLOCKING = re.compile(
    r"wait|park|acquire|lock|join|sleep|yield|select|poll|take|pop|get|result|recv|receive|read|send|write|flush"
    r"|connect|handshake|exec|query|fetch|commit|run",
    re.IGNORECASE,
)


class NoTimeout(Rule):
    """A service is still waiting for a hanging dependency after 30 s, which blocks its users or a worker.

    Shorter waits count if the process was killed while it waited. In that case, it must have waited at least 25 s,
    or 10 s if a liveness probe killed it. If the server's master process killed the waiting worker, any wait
    counts. A call that does time out causes no finding, even if it takes more than 30 s. The dependency matrix
    shows the measured timeout.

    Cause: The client has no timeout, which is the default of many libraries, or it limits only the time to connect.

    Example: `requests.get(url)` calls a server that accepts the connection and never answers. The thread waits forever.
    """

    title = "No timeout"
    harm = 40
    is_habit = True
    fix = "Set connect and read timeouts on the calls from {service} to {dependency}. A few seconds suit most calls."
    category = OUTAGE
    chart = kinds.WAIT
    needs = "a hang of calls that chaosboard can see"
    about = About.CALLS | About.TIMEOUT | About.FAILED_CALLS

    def check(self, observation: Observation, history: History) -> Outcome | None:
        if not observation.has(Trait.SILENT):
            return None
        if (waited := endless_wait(observation) or _wait_until_death(observation)) is not None:
            if _has_timeout_elsewhere(observation, history, waited):
                return NotMeasured("Timeout: the fault ended just as the calls reached their timeout")
            journeys = worst_first(
                [j for j in observation.journeys if _waits_for_call(observation, j, waited)]
            )
            is_worker = not observation.on_nodes and paths.in_background(
                observation.plan, observation.step.service
            )
            if journeys or (is_worker and not _gave_up(observation)):
                if _was_busy(observation):
                    reason = f"Timeout: the threads of {observation.step.service} were busy, and none waited on a call"
                    return NotMeasured(
                        reason, "Lower the rate, or run again on a less busy machine.", is_inconclusive=True
                    )
                return _build_finding(observation, journeys, waited)
        for caller in observation.step.callers:
            if stuck := crash.stuck_workers(observation, caller):
                longest = stuck[0]["at"] - observation.fault.injected_at
                seen = observation.calls.died_after if observation.calls else None
                wait = text.seconds(seen) if seen else f"up to {text.seconds(longest)}"
                sentence = (
                    f"{caller} waited {wait} for {observation.dependency}, until a watchdog killed its worker"
                )
                failed = worst_first([j for j in observation.journeys if j.under.impact == FAILED])
                return Found(caller, sentence, failed, chart=kinds.LATENCY)
        if observation.has(Trait.BLOCKS_CONNECTS):
            if observation.calls and observation.calls.connect_timeout:
                return Clear()
            return NotMeasured(
                "Connect timeout: the caller was not seen to give up a new connection",
                is_inconclusive=_is_cut_while_waiting(observation),
            )
        if observation.has(Trait.LOCKS):
            return _judge_locked_table(observation)
        why = why_no_wait_is_known(observation)
        if why and _is_cut_while_waiting(observation):
            return NotMeasured(
                f"Timeout: {text.uncapitalize(why)}", "Allow longer faults.", is_inconclusive=True
            )
        return NotMeasured(f"Timeout: {text.uncapitalize(why)}") if why else Clear()

    @classmethod
    def fits_deadline(cls, deadline: float | None) -> bool:
        return deadline == 0


def _is_cut_while_waiting(observation: Observation) -> bool:
    """Returns whether a time limit ended the fault while calls still waited, too early to call that endless."""
    waits = [journey.under.longest for journey in observation.journeys]
    waits += [observation.calls.waiting_for] if observation.calls else []
    return observation.is_cut_before(NO_TIMEOUT) and any(
        2 * (wait or 0.0) > observation.duration for wait in waits
    )


def _has_timeout_elsewhere(observation: Observation, history: History, waited: float) -> bool:
    """Returns whether another hang of the same calls measured a timeout that this wait had not clearly passed."""
    calls = observation.step.service, observation.dependency
    others = (other for other in history if (other.step.service, other.dependency) == calls)
    # A connect timeout says nothing of the wait for an answer, while many clients have one timeout for both.
    telling = (other for other in others if read_timeout(other) or other.question == observation.question)
    return not _wait_until_death(observation) and any(is_within_timeout(other, waited) for other in telling)


def _judge_locked_table(observation: Observation) -> Outcome:
    """Judges the timeout under a locked table by the journeys alone, since these calls can't be measured."""
    if all(journey.under.impact != FAILED for journey in observation.journeys):
        return NotMeasured(
            "Timeout: no request waited for the lock",
            "Add a data check for a table that the request writes to directly.",
        )
    if observation.cut_after:
        return NotMeasured(
            f"Timeout: the lock ended after {text.seconds(observation.duration)}",
            is_inconclusive=observation.is_cut_before(NO_TIMEOUT),
        )
    return Clear()


def _wait_until_death(observation: Observation) -> float | None:
    """Returns how long a call waited until its process was killed, as by gunicorn. Such a kill is no timeout."""
    calls = observation.calls
    least = RESTARTED_AFTER if _is_restarted(observation) else KILLED_AFTER
    return calls.died_after if calls and not calls.gave_up and (calls.died_after or 0.0) >= least else None


def _is_restarted(observation: Observation) -> bool:
    return bool(liveness.restarted_nodes(observation, observation.step.service))


def _build_finding(observation: Observation, journeys: list[Seen], waited: float) -> Found:
    calls, name = observation.calls, observation.dependency
    caller = observation.caller(journeys[0]) if journeys else observation.step.service
    is_connecting = calls and (calls.connecting_for or 0.0) >= NO_TIMEOUT
    sentence = (
        f"{caller} waited more than {int(waited)} s {'to connect to' if is_connecting else 'for'} {name}"
    )
    if calls and calls.died_after == waited:
        sentence += (
            f", until {caller} was restarted" if _is_restarted(observation) else ", until its process ended"
        )
    return Found(
        caller,
        sentence,
        journeys,
        chart="" if calls else kinds.LATENCY,
        is_certain=not any(_may_have_queued(observation, journey, waited) for journey in journeys[:1]),
        directness=not observation.has(Trait.BLOCKS_CONNECTS),
    )


def _waits_for_call(observation: Observation, journey: Seen, waited: float) -> bool:
    """Returns whether the journey's requests were blocked by the hanging call.

    A caller that answers while its call stays open has a timeout, unless a gateway answered in its place.
    """
    if 2 * (journey.under.longest or 0.0) > waited:
        return not (_gave_up(observation) and _may_have_queued(observation, journey, waited))
    is_behind_gateway = journey.under.impact == FAILED and observation.caller(journey) != journey.service
    return bool(journey.under.timed_out or is_behind_gateway) and not _gave_up(observation)


def _may_have_queued(observation: Observation, journey: Seen, waited: float) -> bool:
    """Returns whether the pass was so much shorter than the call that it may have waited for a thread or the CPU."""
    rate = next((each.rate for each in observation.plan.journeys if each.name == journey.name), 1.0)
    as_long = min(NO_TIMEOUT, waited - FIRST_CALL - 1 / rate)
    return not journey.under.timed_out and waited / 2 < (journey.under.longest or 0.0) < as_long


def _was_busy(observation: Observation) -> bool:
    """Returns whether threads piled up while computing, and none waited on a socket: the calls were abandoned."""
    service = observation.step.service
    rows = [
        row
        for row in logged_errors.collected_rows(observation, "stacks", service)
        if row.get("fault") == observation.fault.id
    ]
    if not _gave_up(observation) or any(row.get("peer") for row in rows):
        return False
    stacks = logged_errors.new_sources(observation, "stack", service)
    traces = filter(None, (stack.trace for stack in stacks if not stack.row.get("awaited")))
    innermost = (trace.frames[0] for trace in traces if trace.language in ("python", "java"))
    return any(not frame.is_own and not _BLOCKING.search(frame.function) for frame in innermost)


def _gave_up(observation: Observation) -> bool:
    """Returns whether the caller gave up some calls. Those still open may only await garbage collection."""
    return bool(observation.calls and observation.calls.gave_up)
