from engine.assessment import advice, paths
from engine.assessment.questions import Trait
from engine.assessment.questions.frozen_node import EVICTION
from engine.assessment.rules import About, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.rules.shared import coordinators, failovers
from engine.assessment.rules.shared.outages import optional_call, time_after_rollback
from engine.assessment.signs.observations import Observation, Seen
from engine.assessment.signs.outage_signs import is_back
from engine.assessment.signs.sign import describe_failures, name_journeys, worst_first
from engine.formats import text
from engine.judge.result_parts.journey_result import FAILED

FAILOVER_TIME = 15.0  # seconds that a service of several nodes gets to do without one
LAST_PASSES = 1.0  # seconds before the rollback


class SinglePoint(Rule):
    """Journeys fail when one node of a required service is gone.

    If the service has only one node, chaosboard reports a risk rather than a defect. With several nodes, it is a
    defect if journeys keep failing for longer than a failover should take. The failures must last at least 15 s. A
    frozen node is harder to notice than a dead one, so failures must then last 40 s.

    Cause: No other node can take over, or the clients know only one of the nodes.

    Example: The only PostgreSQL server is killed, and no order succeeds until it is back.
    """

    title = "Single point of failure"
    harm = 20
    fix = "Run {dependency} on several nodes with automatic failover, or accept the risk."
    identity = ("dependency",)
    needs = "a node that can be killed"
    about = About.SPARE_NODES | About.FAILED_CALLS
    of_store = "does not fail over in time"
    key_suffix = f"{coordinators.HOST_DOWN}|{failovers.SECOND}"  # these need different fixes

    def check_store(self, observation: Observation) -> Outcome | None:
        if observation.has(Trait.NEEDS_FAILOVER):
            return failovers.check_failover(observation)
        is_quick_restart = observation.has(Trait.KILLS) and observation.has(Trait.HITS_LEADER)
        return failovers.check_quick_restart(observation) if is_quick_restart else None

    def check(self, observation: Observation, history: History) -> Outcome | None:
        is_frozen = observation.has(Trait.FREEZES_NODE)
        if not (is_frozen or observation.has(Trait.ENDS_NODE)) or observation.has(Trait.STOPS_REPLICATION):
            return None
        hit = [
            j
            for j in worst_first(observation.journeys)
            if j.under.impact == FAILED and not optional_call(observation, j)
        ]
        if is_frozen:
            return _judge_frozen_node(observation, hit)
        if paths.service(observation.plan, observation.dependency).nodes == 1:
            return _risk_of_only_node(observation, hit) if hit else Clear()
        if why := why_no_failover_is_known(observation):
            return (
                NotMeasured(why, "Allow longer faults.", is_inconclusive=bool(hit and observation.cut_after))
                if observation.has(Trait.KILLS)
                else None
            )
        journeys = [journey for journey in hit if _failed_to_the_end(observation, journey)]
        return _finding_for_no_failover(observation, journeys) if journeys else Clear()


def _risk_of_only_node(observation: Observation, journeys: list[Seen]) -> Found:
    name, is_kill = observation.dependency, observation.has(Trait.KILLS)
    outage = max(j.under.time_to_recover_from_injected or observation.duration for j in journeys)
    what = (
        _describe_staying_down(observation, journeys)
        or f"stopped {_name_journeys(observation, journeys)} for {text.seconds(outage)}"
    )
    sentence = f"{_verb(observation) if is_kill else 'Restarting'} the only node of {name} {what}"
    return Found(name, sentence, journeys, is_risk=True, directness=is_kill)


def _finding_for_no_failover(observation: Observation, journeys: list[Seen]) -> Found:
    name, node = observation.dependency, "the leader" if observation.has(Trait.HITS_LEADER) else "one node"
    what = f"failed {describe_failures(journeys)}, with no failover in {text.seconds(observation.duration)}"
    fix = f"Make the failover of {name} automatic, and give its callers the addresses of all nodes."
    if although := _despite_election(observation):
        what = f"failed {describe_failures(journeys)}, {although}"
        fix = (
            f"Make the callers of {name} follow a failover: "
            "give them every node's address, or one that always points to the leader."
        )
    sentence = (
        f"{_verb(observation)} {node} of {name} {_describe_staying_down(observation, journeys) or what}"
    )
    return Found(name, sentence, journeys, fix=fix, directness=1)


def _despite_election(observation: Observation) -> str:
    """Returns words such as `although another node was the leader after 3 s`, or "" without an election."""
    elections = (
        change.elected_at for change in observation.result.leader_changes if change.to != change.from_
    )
    start = observation.fault.injected_at
    elected = [at for at in elections if at is not None and start < at < observation.end - LAST_PASSES]
    return f"although another node was the leader after {text.seconds(elected[0] - start)}" if elected else ""


def _finding_for_frozen_leader(observation: Observation, journeys: list[Seen]) -> Found:
    service = paths.service(observation.plan, observation.dependency)
    store = advice.Store(observation.result, service.kind, service.name, by_workload=False)
    if not (outcome := _despite_election(observation)):
        outcome = f"with no failover in {text.seconds(observation.duration)}"
        fix = failovers.REPAIR.format(service.name)
    elif delay := advice.outage.delay_under(store, observation.fault):
        fix = delay.advice.as_fix
    else:
        fix = advice.outage.WITH_TIMEOUT
    sentence = f"Freezing the leader of {service.name} failed {describe_failures(journeys)}, {outcome}"
    return Found(service.name, sentence, journeys, fix=fix)


def _judge_frozen_node(observation: Observation, hit: list[Seen]) -> Outcome:
    """Returns a finding if the journeys kept failing for as long as one of several nodes was frozen."""
    name, lasted = observation.dependency, text.seconds(observation.duration)
    is_waiting = any(2 * (j.under.longest or 0.0) > observation.duration for j in observation.journeys)
    if observation.cut_after is None or not (hit or is_waiting):
        return Clear()
    if observation.is_cut_before(EVICTION):
        return NotMeasured(
            f"The frozen node was back after {lasted}, too soon for a failover",
            "Allow longer faults.",
            is_inconclusive=True,
        )
    if not (journeys := list(filter(observation.is_lasting, hit))):
        reason = f"Few requests failed, but the journeys were not steady after {lasted} with a frozen node"
        return NotMeasured(reason, "If requests were still waiting, lower the `timeout` of the journeys.")
    if observation.has(Trait.HITS_LEADER):
        return _finding_for_frozen_leader(observation, journeys)
    caller = observation.caller(journeys[0])
    fix = (
        f"Make {'the balancer' if caller == name else caller} stop waiting for a node of {name} that gives no answer: "
        "set connect and read timeouts, try another node, and check health with a request instead of a connection."
    )
    if paths.in_background(observation.plan, name):
        fix = f"Let the nodes of {name} take jobs from one queue. Make job locks expire, so that another node can take over."
    sentence = (
        f"Freezing one node of {name} failed {describe_failures(journeys)}, with no failover in {lasted}"
    )
    return Found(name, sentence, journeys, fix=fix)


def _verb(observation: Observation) -> str:
    return "Deleting" if observation.is_deletion else "Killing"


def _name_journeys(observation: Observation, journeys: list[Seen]) -> str:
    return "all journeys" if len(journeys) == len(observation.journeys) > 1 else name_journeys(journeys)


def _describe_staying_down(observation: Observation, journeys: list[Seen]) -> str:
    if is_back(observation) or all(journey.under.recovered for journey in journeys):
        return ""
    since = "the rollback" if observation.fault.healed_at else "the rollback began"
    return f"stopped {_name_journeys(observation, journeys)}, still {time_after_rollback(observation)} after {since}"


def _failed_to_the_end(observation: Observation, journey: Seen) -> bool:
    """Returns whether the journey was still failing when the rollback began."""
    return observation.is_lasting(journey) and any(
        o.start < observation.end and (o.end is None or o.end > observation.end - LAST_PASSES)
        for o in journey.outages
    )


def can_tell_failover(seen: Observation) -> bool:
    needed = max(FAILOVER_TIME, paths.service(seen.plan, seen.dependency).failover)
    return seen.duration >= needed and seen.has(Trait.KILLS)


def why_no_failover_is_known(seen: Observation) -> str:
    """Returns a sentence if journeys failed until a rollback that came too soon for a failover, or else ""."""
    if can_tell_failover(seen) or not any(_failed_to_the_end(seen, j) for j in seen.journeys):
        return ""
    return f"Journeys failed until the node was back after {text.seconds(seen.duration)}, too soon for a failover"
