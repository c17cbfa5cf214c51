"""Moves the runs and approvals that still wait to the version which a rename has added to their experiment."""

from apps.experiments.models import ExperimentVersion
from apps.runs.models import Approval, Run
from apps.targets.services import complete
from engine.errors import Refused


def move_waiting(before: ExperimentVersion, after: ExperimentVersion) -> None:
    Approval.objects.filter(version=before, state=Approval.State.ASKED).update(version=after)
    if queued := Run.objects.filter(version=before, state=Run.State.QUEUED):
        target = complete().get(pk=after.experiment.target_id)
        queued.update(version=after, target_document=target.to_engine().to_dict())


def refuse_former_names(version: ExperimentVersion) -> None:
    """Raises Refused if the version still has old names, since the engine finds services by name."""
    if version.followed().document != version.document:
        raise Refused("The experiment and its services have changed since the request.", "Start it again.")
