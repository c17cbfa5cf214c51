from collections.abc import Iterator

from engine import kinds
from engine.assessment import paths
from engine.assessment.advice import lasting_errors
from engine.assessment.finding_evidence import logged_errors
from engine.assessment.questions import Trait
from engine.assessment.rules import RECOVERY, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.rules.shared.outages import describe_lasting_failure, unrecovered_journeys
from engine.assessment.rules.slow_recovery import SLOW
from engine.assessment.signs.observations import Observation
from engine.assessment.signs.outage_signs import is_back
from engine.assessment.signs.sign import name_journeys, worst_first
from engine.formats import text

CLOSE = "Make {service} close a connection to {dependency} when a write is refused as read-only"
LIMIT_LIFETIME = ". Limit the lifetime of pooled connections too."


class StalePrimary(Rule):
    """A service keeps its connections to a node that refuses writes, although new connections reach the leader.

    If the store is a single node that you run yourself, no failover can happen, so this is only a risk.

    Cause: The pool only checks that a connection responds, and a read-only node passes that check.

    Example: A managed database fails over, and its old writer comes back as a reader. The pool reconnects before
    DNS points to the new writer, and each INSERT fails until the service restarts.
    """

    title = "Stale primary"
    harm = 70
    fix = CLOSE + LIMIT_LIFETIME
    category = RECOVERY
    explains = (
        "no-reconnect",
        "slow-recovery",
        "slow-failover",
        "single-point",
        "stale-connection",
        "metastable",
    )
    provoked_by = Trait.DEMOTES
    needs = "a journey that writes to PostgreSQL, MySQL or Redis"

    def check(self, observation: Observation, history: History) -> Iterator[Outcome]:
        may_fail_over = observation.traits & (Trait.ENDS_NODE | Trait.HITS_LEADER)  # as in a restart too
        if observation.on_nodes and may_fail_over:
            yield from _judge_after_failover(observation, history)
        elif observation.has(Trait.DEMOTES) and not observation.hit_nothing:
            yield from _judge_refused_writes(observation)


def _fix(observation: Observation, caller: str) -> str:
    """Returns the rule's fix with the error that this store sends."""
    store = paths.service(observation.plan, observation.dependency)
    error = kinds.facts_of(store.kind)._read_only_error
    close = CLOSE.format(service=caller, dependency=store.name)
    return (f"{close}, with {error}" if error else close) + LIMIT_LIFETIME


def _judge_refused_writes(observation: Observation) -> Iterator[Outcome]:
    """Judges whether the caller replaced its read-only connections before the rollback reset them."""
    store = paths.service(observation.plan, observation.dependency)
    kept, still_open = observation.figure("kept"), observation.figure("open")
    failing = worst_first([journey for journey in observation.journeys if observation.is_lasting(journey)])
    caller = observation.caller(failing[0]) if failing else observation.step.service
    if not observation.has_recovered or (failing and caller == store.name):
        return
    if not observation.cut_after or not failing:
        if kept:
            reason = f"Read-only connections: {caller} kept some, but the journeys worked with them"
            yield NotMeasured(reason, f"Add a journey that fails if it can't write to {store.name}.")
        else:
            yield Clear()
    elif observation.duration < SLOW:
        yield NotMeasured(
            "Read-only connections: the fault ended too early", "Allow longer faults.", is_inconclusive=True
        )
    elif number := kept or still_open:
        sentence = (
            f"{caller} kept {text.count(number, 'read-only connection')} for {int(observation.duration)} s, "
            f"while new ones to {store.name} could write. {text.capitalize(name_journeys(failing))} kept failing"
        )
        is_risk = store.nodes == 1 and store.has_driver
        yield Found(
            caller, sentence, failing, fix=_fix(observation, caller), is_risk=is_risk, is_certain=bool(kept)
        )


def _judge_after_failover(observation: Observation, history: History) -> Iterator[Outcome]:
    """Yields a finding if a caller's writes stay on the old leader after a failover.

    The evidence is a logged read-only error, or that the caller did reconnect after other faults.
    """
    is_meant, store = observation.has(Trait.DEMOTES), paths.service(observation.plan, observation.dependency)
    if not is_back(observation) or not (is_meant or store.nodes > 1):
        return
    if not (journeys := unrecovered_journeys(observation)):
        if is_meant:
            yield Clear()
        return
    caller = observation.caller(journeys[0])
    has_reconnected = is_meant and any(
        other.dependency == observation.dependency and other.has(Trait.ENDS_NODE) and other.has_recovered
        for other in history
    )
    logged = logged_errors.lasting_logs(observation, logged_errors.new_logs(observation, caller))
    if has_reconnected or any(lasting_errors.READ_ONLY.search(log.row["text"]) for log in logged):
        sentence = f"{describe_lasting_failure(observation)} with a new leader: the writes of {caller} stayed on the old one"
        yield Found(
            caller,
            sentence,
            journeys,
            fix=_fix(observation, caller),
            share=1.0,
            is_certain=not observation.healed_idle,
            directness=1,
        )
