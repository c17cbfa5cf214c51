"""Which logs Try reads: those of the application's workers, and of its servers where no data is checked."""

from collections.abc import Iterator
from contextlib import AbstractContextManager, nullcontext

from apps import rights
from apps.rights import By
from apps.targets import calls
from apps.targets.applications import with_workers
from apps.targets.models import Target
from apps.targets.ownership import RunGuard
from engine.journeys import Journey
from engine.journeys.recording import log_errors
from engine.target import WORKER, Node
from engine.target import Target as EngineTarget


def services_to_read(journey: Journey, target: Target, by: By | None) -> list[EngineTarget]:
    """Returns the services whose logs *Try* reads for errors, if the journey changes data.

    A worker that was seen but not yet added has no owner, so its log needs the right to use the host.
    """
    if not any(step.changes_data for step in journey.steps):
        return []
    kinds = (WORKER,) if journey.effects else (WORKER, "http", "grpc")
    services = [calls.watchable_service(row) for row in with_workers(target) if row.kind in kinds]
    if isinstance(by, str) or (by and by.has_perm(rights.PERMISSION)):
        services += {worker.name: worker for worker in _offered_workers(target)}.values()
    return [each for each in services if each.log_files or any(node.control for node in each.nodes)]


def _offered_workers(target: Target) -> Iterator[EngineTarget]:
    for call in calls.offers(target):
        if call.is_worker and call.caller.document:
            yield EngineTarget.from_dict(call.caller.document)


def collect_log_errors(
    services: list[EngineTarget], journey: Journey, target: Target
) -> AbstractContextManager[list[str]]:
    """Returns a context that collects the errors which these services log while it lasts."""
    if not services:
        return nullcontext([])
    rows = {row.name: row for row in with_workers(target)}
    guards = {each.name: RunGuard(rows.get(each.name, target), each.name) for each in services}

    def permit_reading(service: EngineTarget, node: Node) -> None:
        guards[service.name].permit_reading(service, node)

    documents = [journey.to_dict(), *(row.connection for row in rows.values())]
    return log_errors.collect_new_errors(services, documents, permit_reading)
