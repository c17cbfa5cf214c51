from engine import managers
from engine.assessment import advice as _advice
from engine.assessment import paths
from engine.assessment.cluster import measured
from engine.assessment.rules import RECOVERY, About, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.signs.observations import Observation
from engine.formats import text
from engine.judge.availability import node_recovery, workload_recovery
from engine.judge.clusters import catch_up, single_leader
from engine.judge.result import Result
from engine.judge.result_parts import power_result
from engine.records.verdict import Verdict

OF_NODES = {node_recovery.NAME, node_recovery.OTHERS}
OF_REPLICAS = {catch_up.NAME, single_leader.AS_BEFORE}  # the store takes writes, and all its nodes answer


class NoRecovery(Rule):
    """A store does not take writes again after a failure, or one of its nodes does not rejoin and catch up.

    A run waits 120 s for that, or longer if the store's own timeouts need it.

    If the store has recovered by the next run, chaosboard reports a risk rather than a defect.

    Cause: A node can't start with the files that the failure left, or the nodes can't agree on a leader.

    Example: A former PostgreSQL primary has commits that the new primary lacks. Without `pg_rewind`, it can't follow.
    """

    title = "No recovery"
    harm = 65
    fix = "Repair what keeps the nodes of {dependency} from coming back."
    identity = ("dependency",)
    category = RECOVERY
    needs = "an assessment of the store itself"
    about = About.STORE | About.SETTINGS
    of_store = "does not recover"
    is_only_of_store = True

    def check(self, observation: Observation, history: History) -> None:
        return None

    def check_store(self, observation: Observation) -> Outcome | None:
        result, name = observation.result, observation.dependency
        if not result.faults:
            return None
        if nodes := power_result.restored_nodes(result.faults):
            sentence = f"{nodes} could not start again {observation.circumstance}"
            return Found(name, sentence, fix=_advice.NO_START.as_fix, is_certain=True)
        kind = paths.service(observation.plan, name).kind
        if why := single_leader.why_demoted(result.faults, kind):
            sentence = f"Two leaders remained {observation.circumstance}. {why}"
            return Found(name, sentence, fix=managers.usual(kind).demotion_fix, is_certain=True)
        why, behind = measured.why_not_recovered(result), measured.nodes_behind(result)
        if not (why or behind):
            return Clear()
        failed = _failed_parts(result)
        if result.operations and result.operations.gone and failed.isdisjoint(OF_NODES):
            return None  # `lost-writes` reports it. A stream that is gone has no leader, and takes no writes
        if stuck := next((fault for fault in result.faults if fault.state != "clean"), None):
            reason = f"Recovery: chaosboard could not roll back its fault: {stuck.text}"
            return NotMeasured(reason, "Start the node, and assess again.", is_inconclusive=True)
        waited = text.seconds(observation.last_pass - observation.end)
        catching_up = next((each for each in result.expectations if each.name == catch_up.NAME), None)
        if catching_up and catching_up.verdict is Verdict.VIOLATED and failed <= OF_REPLICAS:
            sentence = f"{catching_up.headline} {observation.circumstance}"
            sentence += f". At the end, {behind[0].node} was still behind: {behind[0].why}"
            return Found(
                name, sentence, fix=_advice.Store(result, kind).advice("catch-up").as_fix, is_certain=True
            )
        if doubt := result.doubt or (catching_up.headline if catching_up and not why else ""):
            return NotMeasured(
                f"Recovery: {doubt}", "Assess again on a less busy host.", is_inconclusive=True
            )
        if failed == {workload_recovery.RECOVERED} and _takes_writes_on_busy_host(result):
            reason = f"Recovery: the test data may have overloaded {name} on this busy host. {why}"
            return NotMeasured(reason, "Assess again on a less busy host.", is_inconclusive=True)
        sentence = f"{name} had not recovered after {waited} {observation.circumstance}. {why}"
        advice = _advice.Store(result, kind).advice("no-recovery")
        return Found(name, sentence, fix=advice.as_fix, is_certain=True, is_risk=observation.healed_idle)


def _failed_parts(result: Result) -> set[str]:
    """Returns the names of the expectations about the recovery that were violated."""
    failed = {each.name for each in result.expectations if each.verdict is Verdict.VIOLATED}
    return failed.intersection(measured.OF_RECOVERY)


def _takes_writes_on_busy_host(result: Result) -> bool:
    """Returns whether writes resumed on a busy host, where reads of all the test data can time out anyway."""
    cluster = result.cluster
    return bool(cluster and cluster.on_busy_host and (cluster.pause is None or cluster.pause.resumed))
