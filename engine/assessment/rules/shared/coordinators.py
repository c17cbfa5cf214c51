"""How a store fared without a part of its coordinator, or without all of it."""

from dataclasses import replace
from typing import NamedTuple

from engine import managers
from engine.assessment import advice, paths
from engine.assessment.rules import Clear, Found, NotMeasured, Outcome
from engine.assessment.signs.observations import Observation
from engine.formats import text

HOST_DOWN, COORDINATOR_DOWN = ":host-down", ":coordinator-down"  # the suffixes of their findings
MIN_PAUSE = 3.0  # seconds


class Shortage(NamedTuple):
    """Too few members of a coordinator for a failover."""

    cause: str  # completes "That left …"
    fix: str


def shortage_after_host_loss(observation: Observation) -> Shortage | None:
    """Returns why no failover could come, if the run has killed too many members for one."""
    return _shortage(
        observation, sum(len(fault.nodes) for fault in observation.result.faults if fault.service)
    )


def check_other_hosts(observation: Observation) -> Outcome:
    """Returns a risk if losing another node's host would leave too few members, since any node can be leader."""
    beside = observation.plan.store.members_beside if observation.plan.store else {}
    node = max(beside, key=beside.__getitem__, default="")
    if shortage_after_host_loss(
        observation
    ):  # the failover shows that there are more members than the service lists
        return Clear()
    if not (shortage := _shortage(observation, beside.get(node, 0))):
        return Clear()
    sentence = f"Another node took over, but the loss of the host of {node} would leave {shortage.cause}"
    return Found(observation.dependency, sentence, fix=shortage.fix, is_risk=True, suffix=HOST_DOWN)


def _shortage(observation: Observation, lost: int) -> Shortage | None:
    """Returns the shortage that the loss of `lost` coordinator members causes, or None if enough remain."""
    if not (lost and observation.plan.store):
        return None
    store, coordinator = (
        _store(observation),
        paths.service(observation.plan, observation.plan.store.coordinator),
    )
    manager, left = managers.usual(store.kind), coordinator.nodes - lost
    settings = {name: row.value for name in manager.settings for row in store.values(name)}
    quorum = manager.quorum(coordinator.nodes, settings)
    if left >= quorum.members:
        return None
    cause = (
        f"{left} of {coordinator.nodes} nodes of {coordinator.name}, and a failover needs {quorum.members}"
    )
    if left <= 0:
        cause = f"no node of {coordinator.name}"
    if quorum.setting and 2 * left > coordinator.nodes:
        return Shortage(f"{cause} because of `{quorum.setting}`", store.advice("host-down").as_fix)
    # No setting can do without a majority.
    return Shortage(cause, replace(store, tried=manager.settings).advice("host-down").as_fix)


def check_coordinator_down(observation: Observation) -> Outcome | None:
    """Judges only whether the leader took writes. No setting helps clients that must ask the coordinator for it."""
    result = observation.result
    if not result.cluster:
        return None
    clients = result.application_clients
    pause = clients.direct.pause if clients and clients.direct else result.cluster.pause
    if not (pause and result.cluster.pause) or pause.duration < MIN_PAUSE:
        return Clear()
    if pause.in_doubt or result.cluster.pause.in_doubt:
        reason = f"Can't tell whether writes continued: {result.doubt}"
        return NotMeasured(reason, "Assess again on a less busy host.", is_inconclusive=True)
    sentence = f"Writes stopped for {text.seconds(pause.duration)} {observation.circumstance}"
    own = (view for view in result.leadership if view.node == result.cluster.leader)
    demotions = (view for view in own if view.reachable and view.sees != view.node)
    if demoted := next(
        (v for v in demotions if observation.fault.injected_at < v.at < observation.end), None
    ):
        after = text.seconds(demoted.at - observation.fault.injected_at)
        sentence += f". {demoted.node} was no longer the leader after {after}"
    fix = _store(observation).advice("coordinator-down").as_fix
    return Found(observation.dependency, sentence, fix=fix, is_risk=True, suffix=COORDINATOR_DOWN)


def _store(observation: Observation) -> advice.Store:
    return advice.Store(observation.result, paths.service(observation.plan, observation.dependency).kind)
