"""What the plan of a store lets a person choose."""

from apps import sites
from apps.targets.models import Target
from engine.assessment.cluster import failover_command
from engine.assessment.cluster import planning as of_store
from engine.clients.shared.client_choice import why_not_compatible
from engine.clients.usage import containers
from engine.parameters import build
from engine.target import Target as EngineTarget
from engine.target.connection import Connection


def store_choices(target: Target) -> dict[str, object]:
    """Returns the context of the options that only a store's plan has, or {} for other services."""
    connection = build(Connection, target.connection)  # the nodes would cost queries, and don't matter yet
    if not of_store.is_store(store := EngineTarget(target.name, (), kind=target.kind, connection=connection)):
        return {}
    is_reachable = target.site in sites.here() or not target.local
    noun, names = containers(target.to_engine()) if is_reachable else ("", [])
    has_locks = not why_not_compatible("lock", target.kind)
    return {
        "is_store": True,
        "has_locks": has_locks,
        "like_noun": noun,
        "like_names": names,
        "takes_command": failover_command.can_identify_server(store),
    }
