import sys
from collections.abc import Iterator

from engine.assessment import advice, kinds, paths
from engine.assessment.cluster import measured
from engine.assessment.questions import Trait
from engine.assessment.rules import DATA, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.signs.observations import MIN_FAILED, Observation, Seen
from engine.assessment.signs.sign import name_journeys
from engine.formats.text import count, seconds
from engine.journeys import SAFE_METHODS

OF_STORE = 25  # harm


class StaleRead(Rule):
    """A user can't see their own write while the replicas lag.

    In the assessment of a store, this is a risk: with the tested client options, reads returned outdated values, or
    values that were never committed.

    Cause: The service sends all reads to a replica, even right after the user has written something.

    Example: A user places an order and is sent to its page. The replica does not have the order yet, so the page
    answers 404.
    """

    title = "Stale read"
    harm = 50
    fix = (
        "Make {service} read from the leader of {dependency} after a user's write, or wait until the replica has "
        "reached the position of that write."
    )
    category = DATA
    explains = ("wrong-status", kinds.WRONG_ANSWER, kinds.HARD_DEPENDENCY)
    provoked_by = Trait.LAGS
    needs = "a store with replicas, and a journey that reads what it has written"
    of_store = "can return stale or uncommitted data"
    leaves_no_server_error = True

    def check_store(self, observation: Observation) -> Outcome | None:
        """Reports stale reads as a risk, since stores document that they follow from the client's options."""
        result, reads = observation.result, measured.classify_reads(observation.result)
        if reads.state not in (measured.STALE, measured.UNCOMMITTED):
            return Clear() if reads.state == measured.CORRECT else None
        what = f"were up to {seconds(reads.stale_for)} stale" if reads.stale_for else "were stale"
        if reads.state == measured.UNCOMMITTED:
            what = "returned writes that were never acknowledged and later discarded"
        store = advice.Store(result, paths.service(observation.plan, observation.dependency).kind)
        return Found(
            observation.dependency,
            f"Reads {what} {observation.circumstance}",
            fix=store.advice("stale-read").as_fix,
            is_risk=True,
            harm=OF_STORE,
            directness=len(reads.anomalies) if result.faults else sys.maxsize,
        )

    def check(self, observation: Observation, history: History) -> Iterator[Outcome]:
        if not observation.has(Trait.LAGS):
            return
        readers = {each.name for each in observation.plan.journeys if each.reads_back}
        for journey in (each for each in observation.journeys if each.name in readers):
            if (stale := _stale_passes(journey)) >= min(MIN_FAILED, journey.under.passes):
                passes = (
                    f"{stale:,} of {count(journey.under.passes, 'request')} of {name_journeys([journey])}"
                )
                sentence = f"{passes} did not find their own write {observation.circumstance}"
                yield Found(observation.caller(journey), sentence, [journey])
            elif journey.failed:
                reason = f"Stale reads: {name_journeys([journey])} failed before it could read its write"
                yield NotMeasured(reason, "Its writes may wait for a synchronous replica.")
            else:
                yield Clear([journey])


def _stale_passes(journey: Seen) -> int:
    """Counts the passes that missed their own write. A read that waits for the replica is slow, not stale."""
    failure, changed = journey.under.first_failure, journey.under.changed_answers
    is_read = not failure or failure.text.partition(" ")[0] in SAFE_METHODS
    failed_reads = journey.failed - journey.under.timed_out if is_read else 0
    return max(failed_reads, changed.count if changed else 0)
