"""What the plan of a store lets a person choose."""

from apps import sites
from apps.targets.models import Target
from engine.assessment._cluster import planning as of_store
from engine.clients._usage import containers


def store_choices(target: Target) -> dict[str, object]:
    service = target.to_engine()
    if not of_store.is_store(service):
        return {}
    noun, names = containers(service) if target.site in sites.here() or not target.local else ("", [])
    return {"is_store": True, "like_noun": noun, "like_names": names}
