"""Stores the Docker engine or Kubernetes cluster with a service. See `engine.drivers.shared.backends`."""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from django.db import transaction

from apps import sites
from apps.targets.dependencies import all_named
from apps.targets.documents import placement
from apps.targets.documents.storing import store_found
from apps.targets.models import Target
from engine import drivers
from engine.drivers.shared import backends
from engine.errors import BadInput, EngineError, Problem
from engine.formats.text import join
from engine.target import Target as EngineTarget

__all__ = ["Update", "for_saving", "lines", "offered_update", "remember"]


class Update(NamedTuple):
    """`service` is on the backends that `destination` names. That is empty if no context is usable."""

    now: backends.Status
    service: EngineTarget
    destination: str


def for_saving(described: EngineTarget, instance: Target | None, *, from_form: bool) -> EngineTarget:
    """Returns the service pinned to its Docker engine or Kubernetes cluster. Raises BadInput on a mismatch.

    A document that names no backend keeps the stored one. The form shows the stored one, so empty fields there mean
    the current context.
    """
    stored = instance.to_engine() if instance else EngineTarget("", ())
    before = backends.statuses(stored)
    if from_form:
        described = backends.without_outdated_addresses(described, stored)
    described = backends.inherit_backend(described, described if from_form else stored)
    # Editing the description of a service from an earlier version must not choose its backend.
    if instance and (_is_elsewhere(instance) or backends.statuses(described) == before):
        return described
    if why := backends.why_changed(described):
        raise BadInput([Problem("selector" if described.selector else "nodes", why)])
    return backends.pin_service(described)


def remember(target: Target) -> None:
    """Stores the current engine or cluster with a service of an earlier release, if one of its nodes is there."""
    stored = target.to_engine()
    if (pinned := backends.pin_service(stored)) == stored:
        return
    with suppress(EngineError):
        found = placement.find_nodes(pinned)
        known = [replace(node, zone="") for node in stored.nodes]
        moved = [node for node in found.nodes if replace(node, zone="") not in known]
        if any((own := drivers.control(node)) and own.victim(node) for node in moved):
            with transaction.atomic():
                target.selector = found.selector
                target.save(update_fields=["selector", "updated_at"])
                store_found(target, found.nodes)


def offered_update(target: Target) -> Update | None:
    """Returns an offer to pin the service to the current Docker or Kubernetes context, or None if it needs none."""
    stored = target.to_engine()
    due = [one for one in backends.statuses(stored) if one.problem or not one.is_pinned]
    if not due or _is_elsewhere(target):
        return None
    service = backends.repin_service(stored)
    then = backends.statuses(service)
    is_usable = not any(one.problem for one in then)
    return Update(due[0], service, join([one.text for one in then]) if is_usable else "")


def lines(names: Iterable[str], environment: str) -> list[str]:
    """Returns lines for a plan that name the engines or clusters of these services, if the reader sees them."""
    return backends.describe_backends(row.to_engine() for row in all_named(list(names), environment))


def _is_elsewhere(target: Target) -> bool:
    """Returns whether another site controls the service, so that this host's contexts say nothing about it."""
    return target.site not in sites.here() and target.local and target.site in sites.others()
