import math
import re
from dataclasses import replace

from engine.assessment import advice, paths
from engine.assessment.cluster import measured
from engine.assessment.rules import RECOVERY, About, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.rules.shared.failovers import resumed_at, stalled_leader_stayed
from engine.assessment.signs.observations import Observation
from engine.formats import text
from engine.judge.result_parts.clients_result import Connections

LATER = 15.0  # seconds after other clients; Sentinel takes 10 to close the connections of a former primary
STUCK = 10.0  # seconds of waiting for the end of the failure


class StuckClients(Rule):
    """A store takes writes again, but clients with the application's URL and their library's defaults don't follow.

    This is a risk. It is reported if clients can't write for 15 s longer than others. It is also reported if they
    wait for 10 s or more, and only the end of the failure frees them. That does not apply to open connections
    if the URL gives them a timeout.

    Cause: An open connection has no timeout, and stays with a silent or former leader. Or an attempt to connect waits
    for a silent node, and never tries the next one.

    Example: Patroni replaces a frozen primary after 25 s. psycopg's open connections wait until that node wakes up.
    """

    title = "Clients don't follow a failover"
    harm = 18
    fix = "Give the clients of {dependency} timeouts, and let them connect again after an error."
    identity = ("dependency",)
    category = RECOVERY
    needs = "an assessment of the store itself"
    about = About.STORE
    of_store = "leaves some clients stuck"
    leaves_no_server_error = True
    key_suffix = ":kept|:new"  # these need different options
    is_only_of_store = True

    def check(self, observation: Observation, history: History) -> None:
        return None

    def check_store(self, observation: Observation) -> Outcome | None:
        result, clients = observation.result, observation.result.application_clients
        if not (clients and result.faults and measured.compares_clients(observation.question)):
            return None
        new, kept, direct = clients.new, clients.kept, clients.direct
        if new.pause and stalled_leader_stayed(observation):
            return None  # no option leads to another node, and `stalled-leader` judges this pause
        store = advice.Store(result, paths.service(observation.plan, observation.dependency).kind)
        if advice.entry.is_behind_haproxy(store):  # its settings may be as advised already
            routing = advice.entry.advise_on_slow_routing(store, "", math.inf)
            closing = advice.entry.advise_on_old_connections(store)
            new = replace(new, advice=routing.as_fix) if routing else new
            kept = replace(kept, advice=closing.as_fix if closing else advice.outage.WITH_TIMEOUT)
        if direct and _is_stuck(observation, new, direct, new.pause.duration if new.pause else 0.0):
            sentence = _describe_stuck_clients(
                observation, "New connections", new, "The nodes took writes", direct
            )
            fix, suffix = new.advice, ":new"
            if _is_stuck(observation, kept, direct, clients.kept_wait):
                fix = _without_repeats(f"{new.advice} {kept.advice}")
        elif _is_stuck(observation, kept, new, clients.kept_wait):
            sentence = _describe_stuck_clients(
                observation, "Open connections", kept, "New connections could write", new
            )
            fix, suffix = kept.advice, ":kept"
        else:
            return Clear()
        if result.cluster and result.cluster.pause and result.cluster.pause.in_doubt:
            return NotMeasured(f"Stuck clients: {result.doubt}", "Assess again on a less busy host.")
        if suffix == ":new" and _is_cut_short(observation, new):
            return NotMeasured(
                "Stuck clients: the run ended soon after they stopped writing", "Assess again."
            )
        if suffix == ":new" and (sooner := advice.advise_on_slow_shutdown(store, result.faults)):
            # A leader that shuts down refuses new connections, and still serves open ones.
            fix = sooner.as_fix
        return Found(observation.dependency, sentence, fix=fix, is_risk=True, suffix=suffix)


def _is_stuck(observation: Observation, own: Connections, others: Connections, waited: float) -> bool:
    """Returns whether these clients resumed much later than the others, or only with the rollback. `waited` is how long
    they showed no sign of leaving the failed node by themselves.
    """
    if _stopped_early(own, others):
        return True
    if not own.pause or resumed_at(own) <= resumed_at(others):
        return False
    is_freed_by_rollback = resumed_at(others) < _end_of_failure(observation) <= resumed_at(own)
    later = resumed_at(own) - max(resumed_at(others), own.pause.start)
    return later >= LATER or (is_freed_by_rollback and waited >= STUCK)


def _is_cut_short(observation: Observation, own: Connections) -> bool:
    """Returns whether the pause began after the failure, and the run ended too soon to show if it lasts."""
    pause = own.pause
    return bool(pause and not pause.resumed and pause.start >= observation.end and pause.duration < STUCK)


def _end_of_failure(observation: Observation) -> float:
    """Returns when the rollback began, or infinity for a switchover, whose rollback frees no client."""
    return math.inf if observation.fault.has(advice.PLANNED) else observation.end


def _stopped_early(own: Connections, others: Connections) -> bool:
    """Returns whether these clients failed while the others still wrote, as during a slow shutdown."""
    if not (own.pause and others.pause):
        return False
    earlier, longer = others.pause.start - own.pause.start, own.pause.duration - others.pause.duration
    return min(earlier, longer) >= LATER


def _without_repeats(sentences: str) -> str:
    return " ".join(dict.fromkeys(re.split(r"(?<=\.) ", sentences)))


def _describe_stuck_clients(
    observation: Observation, who: str, own: Connections, working: str, others: Connections
) -> str:
    assert own.pause
    until = (
        ", and resumed only after the failure had ended"
        if resumed_at(own) >= _end_of_failure(observation)
        else ""
    )
    until = until if own.pause.resumed else ", and stayed broken"
    if not others.pause:
        working += " all the time"
    elif _stopped_early(own, others):
        working += f", except for {text.seconds(others.pause.duration)}"
    else:
        working += f" after {text.seconds(others.pause.duration)}"
    waited = text.seconds(own.pause.duration)
    return f"{who} could not write for {waited} {observation.circumstance}{until}. {working}"
