"""Tells a recovery from the end of an incident whose failing parts were edited or removed."""

from datetime import UTC, datetime

from apps.monitors._service_check import ServiceCheck
from apps.monitors.models import ENTRY, HEARTBEAT, JOURNEYS, Heartbeat, Incident, State
from apps.targets.models import Target

GOOD = (State.UP, State.SLOW)


def unrecovered_parts(incident: Incident, check: ServiceCheck) -> list[str]:
    """Returns the parts that failed last, or [] if the check that closes the incident shows one of them working."""
    seen = [(at, states) for at, states in incident.checks or () if at <= incident.seen_at.timestamp()]
    if not seen:
        return []
    at, states = seen[-1]
    failed, since = [part for part in states if states[part] not in GOOD], datetime.fromtimestamp(at, UTC)
    return [] if any(_works_again(part, since, incident, check) for part in failed) else failed


def _works_again(part: str, failing_since: datetime, incident: Incident, check: ServiceCheck) -> bool:
    if part in check.states:
        return check.states[part] in GOOD
    if part == JOURNEYS:
        return not check.journeys_unproven
    if part.startswith(HEARTBEAT):
        heartbeat = Heartbeat.objects.filter(target=check.target, name=part.removeprefix(HEARTBEAT))
        return bool(heartbeat.filter(called_at__gte=failing_since, failure="").exists())
    if problem := (incident.problems or {}).get(
        part
    ):  # of replication, which is listed only while it is seen
        roles = {node.get("role") for node in check.nodes if problem[0] in ("", node["name"])}
        if roles & {"leader", "follower"}:
            return True
    # The node or the entry address is gone. That is a repair only where a platform replaces failed nodes.
    return part != ENTRY and Target.objects.filter(pk=check.target).exclude(selector={}).exists()
