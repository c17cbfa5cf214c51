"""Removes the demo's services, with all that can't exist without them."""

import shutil
from typing import Any

from django.db import transaction

from apps.accounts.visibility import editable, everything
from apps.assessments.models import Assessment
from apps.audit.log import difference, record
from apps.audit.models import Entry
from apps.dashboard.demo import progress
from apps.dashboard.demo.services import demo_services, state_directory
from apps.experiments.models import Experiment
from apps.experiments.services import delete_experiment
from apps.runs.models import Injection, Run
from apps.runs.pages import bulk_actions
from apps.schedules.models import Schedule
from apps.targets.models import Environment, Target
from apps.targets.services import remove_target
from engine.errors import Refused
from engine.runtime.installation import UP


def check_removable() -> None:
    """Raises Refused unless the user can remove all of the demo's data now."""
    with everything():
        states = dict(demo_services().values_list("pk", "demo"))
    if editable(Target, states) != set(states):
        raise Refused(
            "You are not an owner of all demo services, so the demo data can't be removed.",
            "Ask an administrator to remove them.",
        )
    is_busy = any(not system.has_ended for system in progress.read(state_directory()))
    if is_busy or Target.Demo.ON in states.values():
        raise Refused(
            "The demo is still running, so its data can't be removed.",
            f"Press Ctrl-C in its terminal, run “{UP}”, and reload this page.",
        )
    with everything():
        _refuse_while_in_use(set(states))


def _refuse_while_in_use(keys: set[int]) -> None:
    runs = Run.objects.hitting(keys)
    if run := runs.filter(state__in=Run.ACTIVE).first():
        raise Refused(
            f"Run {run.pk} still uses a demo service, so the demo data can't be removed.",
            "Wait until the run ends.",
        )
    if Injection.objects.filter(run__in=runs, state__in=Injection.UNFINISHED).exists():
        raise Refused(
            "A rollback in the demo is not verified, so the demo data can't be removed.",
            "Resolve it under Active faults first.",
        )
    for assessment in Assessment.objects.filter(state__in=Assessment.ACTIVE).only("involved"):
        if any(service["key"] in keys for service in assessment.involved):
            raise Refused(
                f"Assessment {assessment.pk} uses a demo service, so the demo data can't be removed.",
                "Stop the assessment first.",
            )


def remove_demo_data() -> None:
    """Deletes the demo's services, runs, experiments and files. Raises Refused before deleting any."""
    check_removable()
    with everything(), transaction.atomic():
        services = list(demo_services())
        Schedule.objects.filter(experiment__target__in=services).delete()
        runs, _ = bulk_actions.delete(Run.objects.filter(target__in=services))
        for experiment in Experiment.objects.filter(target__in=services):
            _remove_experiment(experiment)
        for service in services:
            remove_target(service)
        if services:
            _remove_environment()
            removed = {"services": len(services), "runs": runs}
            record(Entry.Action.DELETED, "demo", "demo data", difference(removed, {}))
    shutil.rmtree(progress.folder(state_directory()), ignore_errors=True)


def _remove_experiment(experiment: Experiment) -> None:
    """Deletes the experiment. If it once ran on a user's service, it is archived there with its runs."""
    if run := experiment.runs.first():
        experiment.target = run.target
        experiment.save(update_fields=["target"])
    delete_experiment(experiment)


def _remove_environment() -> None:
    """Deletes the environment `demo`, unless it has guard rails or another row refers to it."""
    environment = Environment.objects.filter(name="demo", max_down=1).first()
    if not environment or environment.guarded:
        return
    relations: list[Any] = [f for f in Environment._meta.get_fields(include_hidden=True) if f.one_to_many]
    for relation in relations:
        if relation.related_model._base_manager.filter(**{relation.field.name: environment}).exists():
            return
    environment.delete()
