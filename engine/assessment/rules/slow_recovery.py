from engine.assessment import kinds, paths
from engine.assessment.cluster import measured
from engine.assessment.diagnosis import breakers
from engine.assessment.questions import Trait
from engine.assessment.rules import RECOVERY, About, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.rules.shared.directness import directness_by
from engine.assessment.rules.shared.outages import describe_lasting_failure, held_back_journeys
from engine.assessment.rules.slow_failover import SLOW as SLOW_FAILOVER
from engine.assessment.signs.observations import Observation, Seen, probes_of
from engine.assessment.signs.outage_signs import back_at, is_back
from engine.assessment.signs.sign import finding_key, name_journeys
from engine.formats import text

SLOW = 12.0  # seconds: above the 10 s of nginx's fail_timeout and of many circuit breakers
OF_STORE = 15  # harm
AFTER_RETURN = (
    "Check what delayed the first write to {}: the start of a node, an election, "
    "or clients that still used a former leader."
)


class SlowRecovery(Rule):
    """A journey fails for more than 12 s after the dependency is back, and then recovers by itself.

    It is also reported if the service could reconnect, but at the end of the run still rejects requests without
    trying the dependency. A circuit breaker that tries again within seconds is acceptable.

    In the assessment of a store, this is a risk: writes resume more than 12 s after its nodes answer again, or more
    than 25 s after the failure has ended. On an overloaded host, where nodes start slowly, only the first limit counts.

    Cause: The service caches an error, or waits long before its next attempt.

    Example: A service caches each answer of its price API for 30 s, errors included. Users get the error long after the
    API is back.
    """

    title = "Slow recovery"
    harm = 40
    fix = (
        "Make {service} try {dependency} again within seconds of a failure. "
        "Do not cache errors, limit the delay between reconnects, "
        "and shorten the time that the circuit breaker stays open."
    )
    category = RECOVERY
    explains = ("stale-connection",)
    provoked_by = Trait.UNAVAILABLE | Trait.ENDS_NODE
    needs = "a dependency that fails, and journeys that recover"
    about = About.FAILED_CALLS
    of_store = "is slow to take writes again"

    def check_store(self, observation: Observation) -> Outcome | None:
        result, name = observation.result, observation.dependency
        pause = measured.longest_write_pause(result)
        if not result.faults or (pause and not pause.resumed):
            return None  # `no-recovery` reports writes that did not resume
        if pause is None or observation.has(Trait.DELETES):  # `slow-failover` judges a deletion
            return Clear()
        if pause.after_rollback is not None:
            waited = pause.after_rollback
            how_long = f"until {text.seconds(waited)} after {measured.name_rollback(observation.question)}"
        elif observation.traits & (Trait.NEEDS_FAILOVER | Trait.ROLLS | Trait.HANDS_OVER | Trait.STALLS_DISK):
            return Clear()  # `slow-failover` judges this pause
        elif observation.has(Trait.SPARES_LEADER):
            return Clear()  # `needless-pause` judges this pause
        else:  # the nodes took a few writes after their return, and stopped again
            waited, how_long = pause.duration - pause.restart_wait, f"for {text.seconds(pause.duration)}"
        has_waited_for_nodes = waited <= SLOW + (measured.nodes_back_after(result) or 0.0)
        if has_waited_for_nodes and waited <= SLOW_FAILOVER:
            return Clear()
        if pause.in_doubt or (has_waited_for_nodes and result.cluster and result.cluster.on_busy_host):
            doubt = result.doubt or "this host was overloaded"
            return NotMeasured(f"Recovery time: {doubt}", "Assess again on a less busy host.")
        sentence = f"{text.capitalize(observation.circumstance)}, writes stopped {how_long}"
        fix = AFTER_RETURN.format(name)
        return Found(name, sentence, fix=fix, is_risk=True, harm=OF_STORE, directness=round(waited))

    def check(self, observation: Observation, history: History) -> Outcome | None:
        if not (observation.step.callers and is_back(observation)):
            return None
        if not observation.has_recovered:
            return _find_open_breaker(observation, history)
        if observation.has(Trait.SILENCES_OPEN):  # TCP's own backoff may outlast the rollback
            return None
        delays = {journey.name: _recovery_delay(observation, journey) for journey in observation.journeys}
        late = sorted(
            (j for j in observation.journeys if delays[j.name] > SLOW), key=lambda j: -delays[j.name]
        )
        if not late:
            return Clear()
        caller, name = observation.caller(late[0]), observation.dependency
        if observation.on_nodes and paths.service(observation.plan, name).port_only:
            why = f"Recovery: {name} may have opened its port before it could answer"
            return NotMeasured(
                why, f"Give {name} a health page or a login, and remove its `port_only` setting."
            )
        delay = text.seconds(delays[late[0].name])
        return Found(
            caller,
            f"{text.capitalize(name_journeys(late))} still failed for {delay} {observation.afterwards}",
            late,
            # Calls without a timeout, or their retries, leave a backlog.
            symptom_of=tuple(
                finding_key(kind, caller, name) for kind in (kinds.NO_TIMEOUT, kinds.RETRY_STORM)
            ),
            directness=directness_by(not observation.has(Trait.WAITS), not observation.on_nodes),
        )


def _find_open_breaker(observation: Observation, history: History) -> Found | None:
    journeys = held_back_journeys(observation, history)
    if not journeys or observation.last_pass - back_at(observation) <= SLOW:
        return None
    caller, name = observation.caller(journeys[0]), observation.dependency
    why = (
        f". {breakers.describe_open_breaker(caller, name)}"
        if breakers.makes_no_call(observation, journeys[0])
        else ""
    )
    return Found(
        caller,
        describe_lasting_failure(observation) + why,
        journeys,
        share=1.0,
        is_certain=True,
        symptom_of=(finding_key("leak", caller, name), finding_key(kinds.BACKGROUND_STOPPED, caller, name)),
        directness=4 if why else 3,
    )


def _recovery_delay(observation: Observation, journey: Seen) -> float:
    """Returns the seconds of the recovery after the dependency passed its own checks again."""
    healed = observation.fault.healed_at or observation.end
    recovered = healed + (journey.under.time_to_recover_from_healed or 0.0)
    probes = probes_of(observation.result, observation.dependency) if observation.on_nodes else []
    ends = [
        outage.end or recovered for probe in probes for outage in probe.outages if outage.start < recovered
    ]
    return recovered - max([healed, *ends])
