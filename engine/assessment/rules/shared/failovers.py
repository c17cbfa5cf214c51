"""Whether a store kept taking writes while one of its nodes had failed."""

import math
from dataclasses import replace

from engine.assessment import advice, paths
from engine.assessment.cluster import measured
from engine.assessment.questions import Trait
from engine.assessment.rules import Clear, Found, NotMeasured, Outcome
from engine.assessment.rules.shared import coordinators
from engine.assessment.signs.observations import Observation
from engine.formats import text
from engine.judge.clusters.cluster_limits import FAILOVER
from engine.judge.result_parts.clients_result import Connections
from engine.judge.result_parts.cluster_result import Cluster, Takeover
from engine.records.verdict import Verdict

NO_FAILOVER = 60  # harm, if the failover is set up and does not work
BACK_OFF = 10.0  # seconds for which a kubelet delays the second restart of a container
MIN_QUORUM = 3  # nodes, with which a majority outlasts the loss of one
SECOND = ":second-failover"  # the suffix of its finding
SET_UP = (
    "Set up a failover manager for {}, or accept the risk. "
    "If it has one that chaosboard did not recognize, check its timeouts."
)
REPAIR = "Check why no other node of {} became the leader."
DO_WITHOUT = "Check that the writes of {} wait for any of the other nodes, and not for one particular node."
ADD_NODE = "Add a third node to {}, so that a majority remains when one node fails."


def check_failover(observation: Observation) -> Outcome | None:
    cluster, store = observation.result.cluster, observation.plan.store
    if cluster is None:
        return _inconclusive_gap("The run did not record the roles of the nodes")
    if not (observation.has(Trait.HITS_LEADER) and store and store.has_leader):
        return _check_other_node_down(observation, cluster)
    if observation.has(Trait.REPEATS_FAILOVER):
        return _check_two_crashes(observation, cluster)
    takeover = next(iter(cluster.takeovers), None)
    if observation.has(Trait.HITS_COORDINATOR):
        return _check_host_down(observation, cluster, takeover)
    return _check_takeover(observation, cluster, takeover)


def check_quick_restart(observation: Observation) -> Outcome | None:
    """Returns NotMeasured if the supervisor delayed the leader's restart, so that no quick restart was tested."""
    fault = observation.fault
    if fault.started_by_rollback or (down := (fault.ended_at or 0.0) - fault.injected_at) < BACK_OFF:
        return None
    return NotMeasured(
        f"Quick restart: the node was started again only after {text.seconds(down)}",
        "Assess again later. Kubernetes delays the restarts of a container until it has run for 10 minutes.",
        is_inconclusive=True,
    )


def _check_host_down(observation: Observation, cluster: Cluster, takeover: Takeover | None) -> Outcome | None:
    """Judges the loss of the leader's host. A busy machine is no excuse if too few coordinator members remained."""
    ends = (fault.healing_at for fault in observation.result.faults if fault.healing_at)
    down = min(ends, default=observation.end) - observation.fault.injected_at  # seconds without both
    is_missing = takeover and (takeover.after is None or takeover.after >= down)
    if is_missing and down < (cluster.failover_timeout or 0.0):
        return _inconclusive_gap("The host was back too soon for a failover")
    if is_missing and (shortage := coordinators.shortage_after_host_loss(observation)):
        sentence = f"{_describe_no_takeover(down, observation.circumstance)}. That left {shortage.cause}"
        return Found(
            observation.dependency,
            sentence,
            fix=shortage.fix,
            is_certain=True,
            harm=NO_FAILOVER,
            suffix=coordinators.HOST_DOWN,
        )
    outcome = _check_takeover(observation, cluster, takeover)
    return coordinators.check_other_hosts(observation) if isinstance(outcome, Clear) else outcome


def _describe_no_takeover(waited: float, when: str) -> str:
    return f"No other node took the writes within {text.seconds(waited)} {when}"


def _check_two_crashes(observation: Observation, cluster: Cluster) -> Outcome | None:
    """Judges two leader crashes in turn. A missing first failover is the same finding as after one crash."""
    takeovers = {takeover.fault: takeover for takeover in cluster.takeovers}
    crash, *later = observation.result.faults
    first = takeovers.get(crash.id)
    if not (first and first.took_writes):
        when = f"when the leader of {observation.dependency} crashed for the first time"
        return _check_takeover(replace(observation, fault=crash), cluster, first, when)
    if not (later and (second := takeovers.get(later[0].id))):
        has_own_finding = measured.why_not_recovered(observation.result)
        return None if has_own_finding else _inconclusive_gap("The second crash did not hit the leader")
    when = f"when the next leader of {observation.dependency} crashed too"
    outcome = _check_takeover(replace(observation, fault=later[0]), cluster, second, when)
    if not isinstance(outcome, Found):
        return outcome
    store = advice.Store(observation.result, paths.service(observation.plan, observation.dependency).kind)
    sentence = f"{outcome.text}. The first failover had taken {text.seconds(first.after or 0.0)}"
    return replace(outcome, text=sentence, fix=store.advice("second-failover").as_fix, suffix=SECOND)


def _check_takeover(
    observation: Observation, cluster: Cluster, takeover: Takeover | None, when: str = ""
) -> Outcome | None:
    name, when = observation.dependency, when or observation.circumstance
    judgement = next((each for each in observation.result.expectations if each.name == FAILOVER), None)
    is_in_doubt = judgement and judgement.verdict is Verdict.UNKNOWN
    if takeover and takeover.took_writes and not is_in_doubt:
        return Clear()
    if takeover and takeover.to and measured.count_lost_writes(observation.result):
        return None  # the clients stayed with the old leader, and the loss of their writes is the finding
    sentence = _describe_no_takeover(observation.duration, when)
    if takeover and takeover.is_late:
        sentence += f". {takeover.to} became the leader only after the fault"
    if takeover and cluster.failover_timeout == 0:
        return Found(name, sentence, fix=SET_UP.format(name), is_risk=True)
    if judgement and judgement.verdict is Verdict.VIOLATED:
        return Found(name, sentence, fix=REPAIR.format(name), is_certain=True, harm=NO_FAILOVER, directness=1)
    if observation.fault.started_by_rollback is False:
        reason = "Failover: a supervisor restarted the leader before another node took over"
        return NotMeasured(reason, "Use a driver that can keep the node down.", is_inconclusive=True)
    return _inconclusive_gap(judgement.headline if judgement else "The fault did not hit the leader")


def _check_other_node_down(observation: Observation, cluster: Cluster) -> Outcome:
    name, pause = observation.dependency, measured.longest_write_pause(observation.result)
    # A node that comes back may stall the others for a moment. That pause begins after the fault's own.
    if pause is None or (pause.resumed and pause.after_rollback is None):
        return Clear()
    if store_took_writes(observation):
        return Clear()  # only the clients were stuck, which has a rule of its own
    stalled = pause.duration - (pause.after_rollback or 0.0)
    if 2 * stalled < observation.duration:
        return Clear()
    if pause.in_doubt:
        return _inconclusive_gap(f"Can't tell whether writes continued: {observation.result.doubt}")
    if (cluster.failover_timeout or 0.0) > observation.duration:
        return _inconclusive_gap(
            f"The node was back after {text.seconds(observation.duration)}, too soon for a failover"
        )
    sentence = (
        f"Writes stopped for all {text.seconds(stalled)} until the node was back {observation.circumstance}"
    )
    if paths.service(observation.plan, name).nodes < MIN_QUORUM:
        return Found(name, sentence, fix=ADD_NODE.format(name), is_risk=True)
    return Found(name, sentence, fix=DO_WITHOUT.format(name), is_certain=True, harm=NO_FAILOVER)


def store_took_writes(observation: Observation) -> bool:
    """Returns whether the observer that writes to the nodes directly could do so before the rollback."""
    clients = observation.result.application_clients
    return bool(clients and clients.direct and resumed_at(clients.direct) < observation.end)


def stalled_leader_stayed(observation: Observation) -> bool:
    """Returns whether the leader kept its role for as long as its disk stalled.

    The observer's writes then prove nothing, since such a leader may block only the connections that touch its disk.
    MongoDB logs each new connection and each slow write, and those wait if the log is on that disk.
    """
    cluster = observation.result.cluster
    if not (observation.has(Trait.STALLS_DISK) and cluster and cluster.takeovers):
        return False
    return not cluster.takeovers[0].to or cluster.takeovers[0].is_late


def resumed_at(connections: Connections) -> float:
    """Returns the second of the run from which these clients could write again."""
    pause = connections.pause
    if pause is None:
        return 0.0
    return pause.start + pause.duration if pause.resumed else math.inf


def _inconclusive_gap(reason: str) -> NotMeasured:
    return NotMeasured(reason.rstrip("."), "Open the run to see why, and assess again.", is_inconclusive=True)
