import re
from dataclasses import replace

from engine.assessment import kinds, paths
from engine.assessment.advice import libraries
from engine.assessment.finding_evidence import logged_errors
from engine.assessment.questions import Trait
from engine.assessment.rules import OUTAGE, About, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.signs.call_signs import NO_TIMEOUT
from engine.assessment.signs.observations import Observation
from engine.assessment.signs.sign import describe_failures, finding_key, worst_first
from engine.formats import text
from engine.judge.result_parts.call_result import DeadConnections
from engine.kinds import facts_of as kind_of

FAILURES_EACH = 2  # of one stale connection: some clients notice only at their second error
CONFIRMING = "idle-reset"  # the question
AFTER_RESET, AFTER_SILENCE = ":after-reset", ":after-silence"  # in keys: the fix for one leaves the other
AT_ONCE = 0.5  # seconds
DISCARD = "Make {} close a connection to {} when a call on it times out, or set `TCP_USER_TIMEOUT` on it."
LISTEN = "Enable TCP keepalive on the connections from {} to {}, or send pings and reconnect if one gets no answer."
_WARNING = re.compile(r"[^\n]{0,80}\bWARN")  # a call that is tried again is logged as one
# How a pool finds a dead connection
_CHECK = re.compile(r"(?i)\bvalidat(e|ing)\b|validateObject|do_ping")
_BROKEN = re.compile(r"(?i)connection reset|ECONNRESET|broken pipe|closed the connection|has gone away")


class StaleConnection(Rule):
    """Requests fail on connections that were reset while idle, or a caller keeps a silent connection for 30 s.

    Sometimes a background task, rather than a user request, is the first to use a connection that was reset. If
    user requests use the same connections, an error in that task's log is enough to open the finding.

    Reset and silent connections are separate findings, since each needs its own fix. The keys of these findings end
    in `:after-reset` and `:after-silence`.

    It is acceptable if a silent connection causes a single timeout. A subscriber is not reported if it checks its
    connection with TCP keepalive or pings.

    Cause: A pool hands out connections without checking them, or keeps one after it has timed out.

    Example: A firewall resets the idle connections to the database. The next request on each of them fails, although
    the database is up.
    """

    title = "Stale connection"
    harm = 35
    fix = "Make {service} check a pooled connection to {dependency} before using it, or retry once on a new one."
    category = OUTAGE
    provoked_by = Trait.BREAKS_CONNECTIONS
    needs = "a fault that breaks the open connections of a caller"
    about = About.FAILED_CALLS
    key_suffix = f"{AFTER_RESET}|{AFTER_SILENCE}"

    def check(self, observation: Observation, history: History) -> Outcome | None:
        if not observation.has(Trait.BREAKS_CONNECTIONS):
            return _gap_after_own_reset(observation, history)
        if not observation.has_recovered:
            return None
        if observation.hit_nothing:
            return Clear()
        if not observation.has(Trait.SILENCES_OPEN):
            return _add_key_suffix(AFTER_RESET, _judge_reset_connections(observation))
        if not (dead := observation.calls and observation.calls.dead):
            return NotMeasured("Stale connections: the caller's sockets were not seen")
        return _add_key_suffix(AFTER_SILENCE, _judge_silent_connections(observation, dead))

    @classmethod
    def leaves_no_error(cls, observation: Observation) -> bool:
        """Returns True for silenced connections: a listener gets no error, and a library's check would hang too."""
        return observation.has(Trait.SILENCES_OPEN)


def _add_key_suffix(suffix: str, outcome: Outcome) -> Outcome:
    return replace(outcome, suffix=suffix) if isinstance(outcome, Found) else outcome


def _gap_after_own_reset(observation: Observation, history: History) -> NotMeasured | None:
    """Suggests a further test if requests failed after chaosboard reset connections before the baseline.

    That alone proves no stale connections, since a delayed reconnect looks the same.
    """
    load, call = observation.result.own_load, (observation.step.service, observation.dependency)
    asked = {(o.step.service, o.dependency) for o in history if o.question == CONFIRMING}
    is_asked = call in asked or (observation.on_nodes and any(name == call[1] for _, name in asked))
    if not load or not load.failed_after_reset or load.reset != call[1:] or is_asked:
        return None
    requests = text.count(load.failed_after_reset, "request")
    return NotMeasured(
        f"Stale connections are likely: {requests} failed after chaosboard reset the connections to {call[1]}",
        f"To confirm this, assess again with `--only {CONFIRMING}`.",
        place=(*call, CONFIRMING),
    )


def _judge_reset_connections(observation: Observation) -> Outcome:
    journeys = worst_first([journey for journey in observation.journeys if journey.failed])
    passes = sum(journey.failed for journey in journeys) if observation.plan.journeys else 0
    if not (failed := passes + _count_failed_checks(observation)):
        return _find_background_failure(observation) or Clear()
    if (hits := observation.fault.connections_hit) and failed > FAILURES_EACH * hits:
        return NotMeasured(
            "Stale connections: more requests failed than these explain, as with a delayed reconnect"
        )
    requests = text.count(failed, "request" if passes else "health check")
    caller = observation.caller((journeys or observation.journeys)[0])
    # In a second run, other workers may take all requests, and never meet a reset connection.
    is_explained = any(
        _BROKEN.search(log.row["text"]) for log in _idle_connection_errors(observation, caller)
    )
    return Found(
        caller,
        f"{requests} failed after {observation.dependency} was back, on connections that broke while idle",
        journeys,
        is_certain=is_explained and bool(passes) and not any(journey.under.timed_out for journey in journeys),
        directness=2,
    )


def _find_background_failure(observation: Observation) -> Found | None:
    """Returns a finding if a background call failed on a stale connection that user requests also use."""
    name = observation.dependency
    for caller in observation.step.callers:
        if paths.in_background(observation.plan, caller):  # a worker may have been in the middle of a job
            continue
        errors = _idle_connection_errors(observation, caller)
        if errors and (_emptied_pool(observation, errors) or _used_up_connections(observation, errors)):
            sentence = f"A background call of {caller} failed after {name} was back, on a connection that broke while idle"
            return Found(caller, sentence, directness=1)
    return None


def _idle_connection_errors(observation: Observation, caller: str) -> list[logged_errors.Source]:
    """Returns the logged errors of calls that may have failed on an idle connection."""
    return [
        log
        for log in logged_errors.new_logs(observation, caller)
        if log.row["level"] == "error"
        and not (
            _was_in_use(observation, log) or _WARNING.match(log.row["text"]) or _CHECK.search(log.row["text"])
        )
    ]


def _was_in_use(observation: Observation, log: logged_errors.Source) -> bool:
    """Returns whether the error came right after the reset while calls took long, so that one was under way."""
    longest = (observation.calls and observation.calls.longest_wait) or 0.0
    return bool(log.row["at"] - observation.fault.injected_at < AT_ONCE < longest)


def _emptied_pool(observation: Observation, errors: list[logged_errors.Source]) -> bool:
    """Returns whether a pool handed out a dead connection and then discarded all, so that no request met one."""
    kind = paths.service(observation.plan, observation.dependency).kind
    recognized = (libraries.recognize(kind, [log.row["text"]]) for log in errors if not log.is_of_library)
    return any(library and library.empties_pool for library in recognized)


def _used_up_connections(observation: Observation, errors: list[logged_errors.Source]) -> bool:
    """Returns whether background calls failed on all reset connections, which user requests share.

    An error without a frame of the application may be a pool's notice. A broker's client notices a reset as it listens.
    """
    calls = observation.calls
    if not calls or kind_of(paths.service(observation.plan, observation.dependency).kind).is_broker:
        return False
    are_shared = any(own.usual for own in calls.journeys) and 2 * calls.connections < calls.passes
    return are_shared and 0 < observation.fault.connections_hit <= sum(
        log.row["count"] for log in errors if log.location
    )


def _count_failed_checks(observation: Observation) -> int:
    """Returns the most outages that any one health check had during the fault, except the dependency's own."""
    start, result = observation.fault.injected_at, observation.result
    probes = (
        p for p in result.probes if not p.journey and (p.service or result.target) != observation.dependency
    )
    return max((sum(start <= o.start < observation.end for o in p.outages) for p in probes), default=0)


def _judge_silent_connections(observation: Observation, dead: DeadConnections) -> Outcome:
    caller, name = call = observation.step.service, observation.dependency
    failing = worst_first([j for j in observation.journeys if j.failed > FAILURES_EACH * dead.count])
    waiting = worst_first([j for j in observation.journeys if j.under.timed_out])
    has_effects = any(journey.effects for journey in observation.plan.journeys)
    reused = (failing and dead.reused_for) or 0.0
    waited = ((waiting or failing) and dead.kept_for) or 0.0
    listened = (has_effects and dead.listened_for) or 0.0
    if waited >= NO_TIMEOUT:
        verb, journeys = "kept using" if reused >= NO_TIMEOUT else "waited on", failing or waiting
        return Found(
            caller,
            f"{caller} {verb} a dead connection to {name} for {int(waited)} s, and {describe_failures(journeys)} failed",
            journeys,
            fix=DISCARD.format(*call),
            is_certain=True,
            symptom_of=(finding_key(kinds.NO_TIMEOUT, *call),),
        )
    if listened >= NO_TIMEOUT:
        sentence = f"{caller} missed messages of {name} for {int(listened)} s on a dead connection, with no ping or keepalive"
        return Found(
            caller, sentence, fix=LISTEN.format(*call), symptom_of=(finding_key(kinds.NO_TIMEOUT, *call),)
        )
    if listened or waited > (dead.discarded_after or 0.0):
        reason = f"Stale connections: the fault ended after a wait of {text.seconds(max(listened, waited))}"
        is_cut = observation.is_cut_before(NO_TIMEOUT)
        return NotMeasured(reason, "Allow longer faults." if is_cut else "", is_inconclusive=is_cut)
    return Clear()
