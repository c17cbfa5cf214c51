from engine.assessment import advice, paths
from engine.assessment.questions import Trait
from engine.assessment.questions.disk_stall import time_to_notice
from engine.assessment.rules import OUTAGE, About, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.rules.shared.failovers import stalled_leader_stayed, store_took_writes
from engine.assessment.signs.observations import Observation
from engine.formats import text
from engine.judge.result_parts.cluster_result import WritePause


class StalledLeader(Rule):
    """The disk of a store's leader hangs and writes stop, but no other node takes over.

    It is also reported if only new connections can't write. Nothing is reported if writes go on without that disk,
    as when two followers make a majority.

    Cause: The health checks of the peers or the failover manager don't write to the disk, so the leader passes them.

    Example: All commits of a PostgreSQL primary wait for its disk, and Patroni keeps renewing the leader's lock.
    """

    title = "No failover from a stalled disk"
    harm = 40
    fix = "Add a watchdog that ends the leader of {dependency} when its disk does not answer."
    identity = ("dependency",)
    category = OUTAGE
    provoked_by = Trait.STALLS_DISK
    needs = "a stall of the leader's disk"
    about = About.STORE | About.SETTINGS
    of_store = "does not fail over"
    is_only_of_store = True

    def check(self, observation: Observation, history: History) -> None:
        return None

    def check_store(self, observation: Observation) -> Outcome | None:
        result, name = observation.result, observation.dependency
        if not observation.has(Trait.STALLS_DISK):
            return None
        if not (result.cluster and result.cluster.takeovers):
            return _inconclusive_gap("the fault did not hit the leader")
        takeover, has_stayed = result.cluster.takeovers[0], stalled_leader_stayed(observation)
        if takeover.took_writes or (not has_stayed and store_took_writes(observation)):
            return Clear()
        what, stalled = "writes stopped", _pause_within_stall(observation, result.cluster.pause)
        if not stalled and has_stayed and (clients := result.application_clients):
            what, stalled = (
                "new connections could not write",
                _pause_within_stall(observation, clients.new.pause),
            )
        if not stalled:
            return Clear()  # The writes did not need the leader's disk.
        if not has_stayed:
            return _inconclusive_gap(f"the new leader {takeover.to} took no write during the fault")
        if result.doubt:
            return _inconclusive_gap(result.doubt)
        store = advice.Store(result, paths.service(observation.plan, name).kind)
        if not (timeout := result.cluster.failover_timeout):
            return _inconclusive_gap("the cluster's timeout is unknown")
        if stalled < timeout:
            return _inconclusive_gap(f"{what} for {text.seconds(stalled)}, too short for a failover")
        needed = timeout + time_to_notice(store.kind, lambda name: (row.value for row in store.values(name)))
        if observation.duration < needed:
            return _inconclusive_gap(f"the store's own check of its disk may need {text.seconds(needed)}")
        sentence = (
            f"{what.capitalize()} for {text.seconds(stalled)} {observation.circumstance}, "
            f"and no other node took over. {takeover.from_} stayed the leader, "
            "because the cluster's health checks did not notice the stall"
        )
        return Found(name, sentence, fix=store.advice("disk-stall").as_fix, is_certain=True)


def _pause_within_stall(observation: Observation, pause: WritePause | None) -> float:
    """Returns the seconds of a pause that lie within the stall, or 0 unless it lasted until the stall's end."""
    if pause is None or (pause.resumed and pause.start + pause.duration <= observation.end):
        return 0.0
    return min(max(observation.end - pause.start, 0.0), observation.duration)


def _inconclusive_gap(why: str) -> NotMeasured:
    reason = f"Stalled disk: {why.rstrip('.')}"
    return NotMeasured(reason, "Open the run to see why, and assess again.", is_inconclusive=True)
