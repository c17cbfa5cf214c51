from engine.assessment import advice, paths
from engine.assessment.questions import Trait
from engine.assessment.rules import DATA, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.signs.observations import Observation
from engine.formats import text


class UnsafeLock(Rule):
    """Two clients had the same lock at once, and both could rely on it by their own clocks.

    Cause: The store grants a lock without a majority of its nodes. After a failover, the new leader does not know
    that lock, or the former leader keeps granting it.

    Example: A Redis primary is cut off, and the Sentinels promote a replica. Each of the two servers gives the lock to
    one client.
    """

    title = "Unsafe lock"
    harm = 85
    fix = "Check that {dependency} grants a lock only with a majority of its nodes."
    identity = ("dependency",)
    category = DATA
    provoked_by = Trait.TAKES_LOCKS
    needs = "a lock test with a failover"
    of_store = "gives a lock to two clients"
    is_only_of_store = True

    def check(self, observation: Observation, history: History) -> None:
        return None

    def check_store(self, observation: Observation) -> Outcome | None:
        result, name = observation.result, observation.dependency
        if not (locks := result.locks):
            return None
        if locks.overlaps:
            when = "without any failure" if locks.overlaps_before_faults else observation.circumstance
            sentence = f"Two clients had the lock at once for {text.seconds(locks.overlap_time)} {when}"
            store = advice.Store(result, paths.service(observation.plan, name).kind)
            return Found(
                name, sentence, fix=advice.advise_on_lock(store, alone=False).as_fix, is_certain=True
            )
        if locks.handovers_after_failover:
            return Clear()
        reason = "Lock: no client got it from a new leader during the fault"
        return NotMeasured(reason, "Open the run to see why, and assess again.", is_inconclusive=True)
