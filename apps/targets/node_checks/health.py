"""The top of a service's page: its nodes, its dependencies and its callers, each with its last check."""

from django.db.models import prefetch_related_objects

from apps.targets.models import Target
from engine import kinds
from engine.inspection import probe_for


def context(target: Target) -> dict[str, object]:
    """Returns the context of `targets/service_page/_health.html`."""
    dependencies, callers = list(target.depends_on.all()), list(target.needed_by.all())
    prefetch_related_objects([*dependencies, *callers], "nodes")
    service, facts = target.to_engine(), kinds.facts_of(target.kind)
    # Among more nodes, a sharded store has further primaries, and monitoring records only one.
    has_replicas = facts.replicator and target.leader and (facts.stays_leader or len(service.nodes) == 2)
    return {
        "target": target,
        "dependencies": dependencies,
        "callers": callers,
        "check": probe_for(service.checked_as).line(service.connection),
        "leader_role": "Primary" if facts.replicator else "Leader",
        "other_role": "Replica" if has_replicas else "",
    }
