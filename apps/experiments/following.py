"""Keeps experiments and saved templates in step with the services and nodes that they name.

A rename adds a version with the new names, so that each finished run keeps the version that it ran with.
So does a service that enters or leaves a zone or host which the experiment loses.
"""

from collections.abc import Callable

from django.db import transaction

from apps.accounts.visibility import everything
from apps.experiments.models import Experiment, ExperimentVersion, SavedTemplate
from apps.targets.documents import lost_places, references
from engine.errors import BadInput
from engine.formats.document import dump, load
from engine.formats.yaml_edits import replace_values

# Other apps add what must move from a version to the one that differs only in its names.
ON_RENAME: list[Callable[[ExperimentVersion, ExperimentVersion], None]] = []
# They add here what follows when the second version hits other services than the first.
ON_MOVE: list[Callable[[ExperimentVersion, ExperimentVersion], None]] = []


@everything()  # type: ignore[untyped-decorator]  # it returns Any
def follow_names(experiment: Experiment, by: str = "chaosboard") -> ExperimentVersion | None:
    """Returns the newest version, after adding one if a service or node has been renamed or moved since."""
    newest = experiment.current
    if newest and not newest.references:  # the previous release saved it during an upgrade
        experiment.versions.filter(pk=newest.pk).update(references=newest.find_keys())
    if newest is None or _is_current(newest):
        return newest
    with transaction.atomic():
        before: ExperimentVersion = Experiment.objects.select_for_update().get(pk=experiment.pk).current
        if _is_current(before):  # another process was faster
            return before
        document, keys, _ = before.followed()
        after: ExperimentVersion = experiment.versions.create(
            number=before.number + 1,
            document=document,
            references=references.with_places(keys, document, experiment.target.environment.name),
            text=_rewrite_text(before) or dump(document),
            created_by=by,
        )
        lost = [
            (lost_places.without_names(keys.get("places", {})), keys.get("whole"))
            for keys in (before.references, after.references)
        ]
        for follow in ON_RENAME if lost[0] == lost[1] else ON_MOVE:
            follow(before, after)
    return after


def _is_current(version: ExperimentVersion) -> bool:
    return version.followed().document == version.document and not has_moved(version)


@everything()  # type: ignore[untyped-decorator]  # it returns Any
def has_moved(version: ExperimentVersion) -> bool:
    """Returns whether services have moved into or out of a zone or host that the version's faults take down."""
    if "places" not in version.references:
        return False
    environment = version.experiment.target.environment.name
    present = lost_places.find_lost_services(version.followed().document, environment)
    return any(present.get(key) != version.references.get(key) for key in ("places", "whole"))


def present_text(version: ExperimentVersion) -> str:
    """Returns the version's YAML with the present names, unless the reader may not see all of them."""
    is_whole = version.present_document == version.followed().document
    return _rewrite_text(version) if is_whole else str(version.text)


def _rewrite_text(version: ExperimentVersion) -> str:
    """Returns the version's YAML with the present names, or "" if it can't be read."""
    try:
        written, _ = load(version.text)
    except BadInput:
        return ""
    return replace_values(version.text, references.follow(written, version.references).document)


@everything()  # type: ignore[untyped-decorator]  # it returns Any
def follow_in_templates() -> None:
    """Updates the names of services and nodes in the saved templates, in place, since those have no versions."""
    for template in SavedTemplate.objects.all():
        document, keys, _ = references.follow(template.document, template.references, marks_lost=True)
        if document != template.document:
            SavedTemplate.objects.filter(pk=template.pk).update(document=document, references=keys)
