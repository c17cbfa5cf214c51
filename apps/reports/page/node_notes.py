"""The few words beside the roles of a node."""

from collections.abc import Sequence

from apps.reports.page.tracks import fault_end_time
from engine.formats import text
from engine.judge.result import Result
from engine.judge.result_parts.cluster_result import Replica
from engine.judge.result_parts.timeline_result import Period
from engine.judge.users import AT_THE_STOP, recovery_note

AWAY = ("down", "no leader", "old leader")
UNCOMPARED = {"behind": "still catching up", "unread": "data not read"}


def node_note(result: Result, node: str, roles: Sequence[Period]) -> str:
    """Returns the worst news about the node in a few words, or during the run its present role."""
    if not result.ending:
        return roles[-1].state
    replicas = result.cluster.replicas if result.cluster else ()
    if data := next((_data_note(replica) for replica in replicas if replica.node == node), ""):
        return data
    caught_up = {each.node: each.at for each in result.catch_ups}
    if node in caught_up and caught_up[node] is None:
        return UNCOMPARED["behind"]
    if roles[-1].state in AWAY:
        return f"{roles[-1].state} {AT_THE_STOP if result.was_stopped else 'at the end'}"
    checks = next((own for own in result.nodes if own.node == node and not own.service and own.broken), None)
    had_time = result.ending == "finished"
    if had_time and checks and not checks.in_doubt and checks.time_to_recover_from_injected is None:
        return recovery_note(checks)
    return _election_note(result, node, roles) or _rejoin_note(result, node, roles)


def _data_note(replica: Replica) -> str:
    if replica.state != "differs":
        return UNCOMPARED.get(replica.state, "")
    return f"lacks {text.count(replica.missing, 'write')}" if replica.missing else "data differs"


def _election_note(result: Result, node: str, roles: Sequence[Period]) -> str:
    """Returns a note such as `elected after 4 s`, or "". A leader that only comes back was not elected."""
    successors = {change.to for change in result.leader_changes}
    elections = [role.start for role in roles[1:] if role.state == "leader" and node in successors]
    if len(elections) != 1:
        return f"elected {len(elections)} times" if elections else ""
    injections = [fault.injected_at for fault in result.faults if fault.injected_at <= elections[0]]
    return f"elected after {text.seconds(elections[0] - max(injections))}" if injections else "elected"


def _rejoin_note(result: Result, node: str, roles: Sequence[Period]) -> str:
    """Says how long after its last fault the node rejoined, or "" if it was back by then."""
    ends = [
        fault_end_time(fault) or 0.0 for fault in result.faults if node in fault.nodes and not fault.service
    ]
    if not (over := max(ends, default=0.0)):
        return ""
    following = min((f.injected_at for f in result.faults if f.injected_at > over), default=roles[-1].end)
    last = next((role for role in reversed(roles) if role.start < following), roles[-1])
    caught_up = (each.at for each in result.catch_ups if each.node == node and each.at)
    back = max([last.start, *(at for at in caught_up if at < following or following == roles[-1].end)])
    has_rejoined = last.state not in AWAY and back > over
    return f"rejoined in {text.seconds(back - over)}" if has_rejoined else ""
