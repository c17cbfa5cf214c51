"""What incidents call a heartbeat."""

from django.utils import timezone

from apps.monitors.models import HEARTBEAT, Heartbeat, Incident, IncidentEvent


def subject_of(name: str) -> str:
    return f"Heartbeat “{name}”"


def follow_rename(heartbeat: Heartbeat, former_name: str) -> None:
    """Renames the heartbeat in its service's open incident, so that it stays the same problem. Needs a transaction."""
    former, part = HEARTBEAT + former_name, HEARTBEAT + heartbeat.name
    for incident in Incident._base_manager.select_for_update().filter(target=heartbeat.target, ended_at=None):
        if not incident.problems or former not in incident.problems:
            continue
        # The former name stays known, since checks with that name may still wait in the monitor.
        incident.problems[part] = [subject_of(heartbeat.name), incident.problems[former][1]]
        for _, states in incident.checks or ():
            if former in states:
                states[part] = states.pop(former)
        incident.save(update_fields=["problems", "checks"])
        text = f"{subject_of(former_name)} renamed to “{heartbeat.name}”"
        incident.events.create(at=timezone.now(), kind=IncidentEvent.Kind.CHANGED, text=text)
