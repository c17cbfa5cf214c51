"""Runs that affect the same application take turns.

A run affects each application that has its target, or another service on which it has a fault.
So two applications that share a store wait for each other only while a run is about that store.
"""

from collections.abc import Collection

from django.db.models import Q, QuerySet

from apps.accounts.visibility import everything
from apps.experiments.models import FaultService
from apps.runs.models import Run
from apps.targets.applications import in_applications_of
from apps.targets.dependencies import needed_by


def services_in_turn_with(keys: Collection[int]) -> set[int]:
    """Returns the keys of these services, and of all that share an application with one. Teams make no difference."""
    with everything():
        return {*keys, *in_applications_of(keys, needed_by())} if keys else set()


def rivals_of(run: Run) -> QuerySet[Run]:
    """Returns the other visible runs that take turns with this one, in any state."""
    rivals: QuerySet[Run] = Run.objects.hitting(services_in_turn_with(run.service_keys)).exclude(pk=run.pk)
    return rivals


def must_wait(run: Run) -> bool:
    """Returns whether a running run of any team affects one of this run's applications."""
    with everything():
        return rivals_of(run).filter(state=Run.State.RUNNING).exists()


def has_free_services() -> Q:
    """Returns a filter for the runs that share no application with a running run."""
    running, fault_services = Run._base_manager.filter(state=Run.State.RUNNING), FaultService._base_manager
    with_faults = fault_services.filter(version__in=running.values("version"))
    busy = services_in_turn_with(
        {*running.values_list("target", flat=True), *with_faults.values_list("target", flat=True)}
    )
    return ~Q(target__in=busy) & ~Q(version__in=fault_services.filter(target__in=busy).values("version"))
