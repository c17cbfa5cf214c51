"""Tells which parts of a failover's outage were avoidable, and advises for each."""

from collections.abc import Iterator
from dataclasses import replace
from itertools import product
from typing import NamedTuple

from engine.assessment import kinds
from engine.assessment.advice import causes, entry, libraries
from engine.assessment.advice.advice import Advice
from engine.assessment.advice.balancers import advise_on_skipped_nodes
from engine.assessment.advice.choice import Store
from engine.assessment.advice.lasting_errors import READ_ONLY
from engine.formats import text
from engine.judge.result import Fault, Result
from engine.judge.result_parts.outage_result import APPLICATION, FAILOVER, ROUTING, OutageParts

MIN_PART = 2.0  # seconds; a shorter part may be the time between two checks
UNAVOIDABLE = "Outage during failover"
TITLES = SLOW_FAILOVER, SLOW_ROUTING, STUCK, SLOW_RECONNECT = (
    "Slow failover",
    "Slow routing",
    "Stuck connections",
    "Slow reconnect",
)
OF_APPLICATION = STUCK, SLOW_RECONNECT
WITH_TIMEOUT = "Check that each call to the store has a timeout, after which its connection is closed."
AFTER_READ_ONLY = "Check that the application closes a connection when a write is refused as read-only."
TEST_POOL = "Check that the pool tests a connection before it is used, since requests failed on and off."
TRY_SOONER = (
    "Check that the application tries the store again within a second of an error. "
    "Look for a long backoff, a circuit breaker, a cached address or a backlog of requests."
)
OF_HIDDEN_NODES = Advice(
    "Check that the application retries for as long as a failover takes, or allow the failover more time. "
    "If the store's address is a DNS name, check that no resolver caches it for longer than its TTL."
)


class Delay(NamedTuple):
    """One part of an outage, with its cause."""

    part: str
    title: str
    sentence: str  # with its seconds
    advice: Advice


def split_failover_outage(result: Result) -> OutageParts | None:
    """Returns the parts of the users' outage, or None unless a reliably timed failover explains it."""
    parts = result.outage_parts or max(
        _split_by_entry_checks(result), key=lambda each: each.total, default=None
    )
    worst = result.users.faults[:1] if result.users else ()
    return parts if parts and not parts.in_doubt and worst in ((), (parts.fault,)) else None


def _split_by_entry_checks(result: Result) -> Iterator[OutageParts]:
    """Yields the parts of each outage from the checks of the entry address, for runs without test clients."""
    probes, users = (
        [probe for probe in result.probes if probe.entry and not probe.service],
        result.user_recovery,
    )
    elections = [c.elected_at for c in result.leader_changes if c.elected_at and c.to not in (None, c.from_)]
    for probe, elected in product(probes, elections):
        faults = [fault for fault in result.faults if fault.injected_at < elected and not fault.service]
        outage = next((o for o in probe.outages if o.start <= elected <= (o.end or 0.0)), None)
        if not (faults and outage and outage.end):
            continue
        ends = [each.end for each in users.outages if each.start < outage.end]
        served = max([outage.end, *(end or result.duration or 0.0 for end in ends)])
        if (users.worst_outage or 0.0) > served - outage.start + MIN_PART:
            continue  # the users had a longer outage at another time
        yield OutageParts(
            max(faults, key=lambda fault: fault.injected_at).id,
            outage.start,
            elected - outage.start,
            outage.end - elected,
            served - outage.end if users.journey or users.service else None,
            address=probe.entry,
            is_over=None not in ends,
            in_doubt=probe.in_doubt or users.in_doubt,
        )


def avoidable_delays(store: Store, parts: OutageParts) -> list[Delay]:
    """Returns the parts of the outage that advice can shorten, the longest first."""
    fault = next(fault for fault in store.result.faults if fault.id == parts.fault)
    causes_by_part = {
        FAILOVER: _explain_failover_delay,
        ROUTING: _explain_routing_delay,
        APPLICATION: _explain_application_delay,
    }
    longest_first = sorted(parts.seconds.items(), key=lambda pair: -pair[1])
    delays = (causes_by_part[part](store, parts, fault) for part, took in longest_first if took >= MIN_PART)
    return list(filter(None, delays))


def main_delay(store: Store, parts: OutageParts) -> Delay:
    """Returns the longest avoidable part of the outage, or else the failover itself."""
    itself = f"The failover itself took {text.seconds(parts.failover)}."
    if delays := avoidable_delays(store, parts):
        is_longest = parts.seconds[delays[0].part] >= parts.failover
        return delays[0] if is_longest else delays[0]._replace(sentence=f"{delays[0].sentence} {itself}")
    if parts.routing is None:
        sentence = f"New connections could write again after {text.seconds(parts.failover)}."
        return Delay(FAILOVER, UNAVOIDABLE, sentence, OF_HIDDEN_NODES)
    return Delay(
        FAILOVER,
        UNAVOIDABLE,
        itself,
        causes.advise_on_detection_time(store, store.result.faults, parts.failover),
    )


def delay_under(store: Store, fault: Fault) -> Delay | None:
    """Returns the main delay of this fault, if it hit the target and the run shows where the time went."""
    parts = split_failover_outage(store.result) if store.name == store.result.target else None
    return main_delay(store, parts) if parts and parts.fault == fault.id else None


def _explain_failover_delay(store: Store, parts: OutageParts, fault: Fault) -> Delay | None:
    advice = causes.advise_on_detection_time(store, [fault], parts.failover)
    if not advice.is_decisive:
        return None
    sentence = f"A new leader took writes only after {text.seconds(parts.failover)}."
    return Delay(FAILOVER, SLOW_FAILOVER, sentence, advice)


def _explain_routing_delay(store: Store, parts: OutageParts, fault: Fault) -> Delay | None:
    seconds = parts.seconds[ROUTING]
    if not (advice := entry.advise_on_slow_routing(store, parts.address, seconds)):
        return None
    sentence = f"All new connections reached the new leader only {text.seconds(seconds)} after it took over."
    if not parts.failover:  # the former leader took the writes until its demotion
        sentence = f"New connections failed for {text.seconds(seconds)}, although a new leader took writes."
    return Delay(ROUTING, SLOW_ROUTING, sentence, advice)


def _explain_application_delay(store: Store, parts: OutageParts, fault: Fault) -> Delay:
    """Explains why users still failed after new connections could write: stuck or slow to reconnect."""
    result, seconds = store.result, parts.seconds[APPLICATION]
    earlier = f"{'' if parts.is_over else 'at least '}{text.seconds(seconds)}"
    sentence = f"New connections could write {earlier} before users were served again."
    texts = _recorded_texts(result, fault)
    is_read_only = any(READ_ONLY.search(each) for own in texts.values() for each in own)
    is_waiting = _waited_on_old_connections(result, fault)
    if (is_waiting or is_read_only) and not entry.closes_connections(store):
        if advice := entry.advise_on_old_connections(store):
            return Delay(APPLICATION, STUCK, sentence, advice)
        stuck = Delay(APPLICATION, STUCK, sentence, Advice(WITH_TIMEOUT if is_waiting else AFTER_READ_ONLY))
        return _add_library_advice(stuck, kinds.NO_TIMEOUT if is_waiting else "stale-primary", store, texts)
    if balancer := advise_on_skipped_nodes(result):
        return Delay(APPLICATION, SLOW_RECONNECT, sentence, balancer)
    halfway = parts.start + parts.total - seconds / 2
    is_on_and_off = any(
        parts.start < (each.end or halfway) < halfway for each in result.user_recovery.outages
    )
    late = Delay(APPLICATION, SLOW_RECONNECT, sentence, Advice(TEST_POOL if is_on_and_off else TRY_SOONER))
    return _add_library_advice(
        late, "stale-connection" if is_on_and_off else kinds.SLOW_RECOVERY, store, texts
    )


def _waited_on_old_connections(result: Result, fault: Fault) -> bool:
    """Returns whether users hung on connections to the former leader. Test clients that kept their connections show
    whether anything closed these in time.
    """
    users, clients = result.users, result.application_clients
    if not users or not (users.timed_out or (users.p99_wait or 0.0) >= MIN_PART):
        return False
    if clients and clients.kept_wait > 2 * MIN_PART:  # else their library gave up by itself
        return clients.kept_wait >= MIN_PART + (clients.new.pause.duration if clients.new.pause else 0.0)
    return causes.has_silent_fault([fault])


def _recorded_texts(result: Result, fault: Fault) -> dict[str, list[str]]:
    """Returns the stacks and log lines that the fault has caused in each service other than the store."""
    texts: dict[str, list[str]] = {}
    for row in (*result.measurements.get("stacks", ()), *result.measurements.get("logs", ())):
        if row.get("new") and row.get("fault") == fault.id and row["service"] != result.target:
            texts.setdefault(row["service"], []).append(row.get("text", ""))
    return texts


def _add_library_advice(delay: Delay, like: str, store: Store, texts: dict[str, list[str]]) -> Delay:
    """Adds the client library's fix to the delay's advice. `like` is the kind of finding to look up."""
    for service, own in texts.items():
        if known := libraries.advise_on_library(like, store.kind, own):
            advice = delay.advice.followed_by(known.words)
            return delay._replace(advice=replace(advice, library=known.library, service=service))
    return delay
