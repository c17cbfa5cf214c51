"""Turns the demo's services on and off. `Target.demo` says which services these are: a name proves nothing."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path

from django.conf import settings
from django.db.models import QuerySet

from apps import sites
from apps.assessments import services as assessments
from apps.assessments.models import Assessment
from apps.dashboard.demo import progress
from apps.monitors.services import set_paused
from apps.runs.models import Run
from apps.runs.services import abort
from apps.targets.models import Node, Target
from apps.targets.services import register
from engine.errors import Refused
from engine.target import Node as EngineNode
from engine.target import Target as EngineTarget
from engine.target import TargetDocument

BY = "the demo"
SHOP = "shop demo"


def state_directory() -> Path:
    return Path(settings.CHAOSBOARD_STATE)  # type: ignore[misc]  # unknown to the stubs


def demo_services() -> QuerySet[Target]:
    rows: QuerySet[Target] = Target.objects.filter(site__in=sites.here()).exclude(demo="")
    return rows


def turn_on(documents: Sequence[TargetDocument]) -> None:
    """Registers the services of one demo system. Raises Refused rather than overwrite a user's service."""
    same = Target.objects.filter(name__in=[document["name"] for document in documents])
    if taken := same.filter(demo="").first():
        raise Refused(
            f"Your own service is already called “{taken}”, and the demo needs that name.",
            "Rename that service, and restart the demo.",
        )
    try:
        places = dict(same.values_list("name", "environment__name"))  # a user may have moved one
        register({**one, "environment": places.get(one["name"], one.get("environment"))} for one in documents)
    finally:  # some may have been stored before an error
        for service in same.all():
            _set_demo_state(service, Target.Demo.ON)


def turn_off() -> None:
    """Pauses the demo's services, and stops their assessments and queued runs.

    It runs at each start, before the monitor and the scheduler. So it does not matter how the last demo ended.
    """
    folder = progress.folder(state_directory())
    progress.clear(state_directory())
    services = [*demo_services(), *_services_of_old_demos(folder)]
    if not services:
        return
    folder.mkdir(exist_ok=True)  # the Overview looks for the demo's services only if this exists
    for service in services:
        _set_demo_state(service, Target.Demo.OFF)
    for assessment in Assessment.objects.filter(target__in=services, state__in=Assessment.ACTIVE):
        with suppress(Refused):  # another host has just ended it
            assessments.stop(assessment, BY, "The demo was stopped.")
    for run in Run.objects.hitting([service.pk for service in services]).filter(state=Run.State.QUEUED):
        abort(run, BY)


def _set_demo_state(service: Target, demo: Target.Demo) -> None:
    service.demo = demo
    service.save(update_fields=["demo"])
    set_paused(service, demo == Target.Demo.OFF)


def _services_of_old_demos(folder: Path) -> list[Target]:
    """Returns the unmarked services of demos up to 0.4.0, found by their files even if the state directory has moved."""
    documents = progress.last_services(state_directory())
    listed = {
        _identifying_file(one.nodes, one.connection.ca) for one in map(EngineTarget.from_dict, documents)
    }
    oldest: dict[str, Target] = {}  # a later service with the same file is a user's copy
    candidates = Target.objects.filter(created_by="", site__in=sites.here()).order_by("pk")
    for service in candidates.prefetch_related("nodes"):
        file = _identifying_file(service.nodes.all(), service.connection.get("ca"))
        if file and (file in listed or Path(file).is_relative_to(folder.resolve())):
            oldest.setdefault(file, service)
    return [service for service in oldest.values() if not service.demo]


def _identifying_file(nodes: Iterable[Node | EngineNode], certificate: str | None) -> str:
    """Returns the first pid file of a demo service's nodes, or else its certificate, as for the payment provider."""
    pid_files = (node.control_params.get("pid_file") for node in nodes)
    return str(next(filter(None, pid_files), certificate or ""))
