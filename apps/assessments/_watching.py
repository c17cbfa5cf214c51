"""Watches the calls of an application before it is planned. No request that is sent for this changes data."""

from contextlib import suppress

from apps import rights
from apps.accounts.visibility import all_that_is_seen
from apps.journeys.services import with_journeys
from apps.targets import calls
from apps.targets.models import Target
from engine.errors import BadInput
from engine.experiment import journeys
from engine.inspection.dependencies import call_traffic


def watch_calls(target: Target) -> None:
    """Sends read-only journeys to the service and records its calls, unless that was done a moment ago."""
    if calls.is_fresh(target):
        return
    with calls.record_calls(target) as watched, suppress(BadInput), all_that_is_seen():
        if watched.is_on:
            (service,) = with_journeys([target.to_engine()])
            allowed = [
                j for j in journeys.stored_journeys_of(service) if not rights.problems(j.privileges(), "")
            ]
            call_traffic.send(service, allowed, [service], writes=False)
