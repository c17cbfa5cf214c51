"""The duties in a cluster that a fault can select, such as the coordinator of each consumer group."""

from collections import Counter
from contextlib import suppress

from django.core.cache import cache

from apps.targets import calls
from apps.targets.services import service_named
from engine import kinds
from engine.errors import EngineError
from engine.inspection import duties
from engine.target import Target, blast_radius

TIMEOUT = 1.5  # seconds that a page waits for a node
FRESH = 30  # seconds for which the answer is kept
MAX_OFFERED = 30  # of each duty; YAML can name the others


def duties_offered(service: Target) -> dict[str, str]:
    """Returns a label for each duty that a fault can select, such as a group's coordinator. It asks the nodes."""
    if not kinds.facts_of(service.kind).duties or not (
        row := service_named(service.name, service.environment)
    ):
        return {}
    key = f"duties:{row.pk}:{row.updated_at.timestamp()}"
    if (holders := cache.get(key)) is None:
        holders = {}
        with suppress(EngineError):  # the run says why
            holders = duties.holders(calls.watchable_service(row), TIMEOUT)
        cache.set(key, holders, FRESH)
    offered, counts = {}, Counter[str]()
    for word, node in holders.items():
        duty, _, subject = word.partition(":")
        if subject and counts[duty] < MAX_OFFERED:
            counts[duty] += 1
            offered[word] = blast_radius.duty_title(word, service) + (f" ({node})" if node else "")
    return offered
