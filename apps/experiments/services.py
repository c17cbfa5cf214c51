"""Checking, saving, importing, exporting and deleting experiments, for pages, API and commands."""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, suppress
from dataclasses import replace
from itertools import count
from typing import Any

from django.contrib.auth.models import User
from django.db import IntegrityError, transaction
from django.db.models import ProtectedError, QuerySet
from django.urls import reverse

from apps import rights
from apps.accounts.visibility import everything, forget
from apps.experiments import following, foreign, newer_versions, other_services, outgoing
from apps.experiments.models import Experiment, ExperimentVersion, KeptDraft, SavedTemplate
from apps.rights import By
from apps.targets import calls, guard_rails
from apps.targets.dependencies import find_beside
from apps.targets.documents import veiled_documents
from apps.targets.models import Environment, Target, qualified_names
from apps.targets.names import find_row, refuse_namesakes
from apps.targets.services import register, service_named, watched_by
from engine import credentials
from engine._upgrade import CommandSealer
from engine.errors import BadInput, Problem, Refused
from engine.experiment import Experiment as Definition
from engine.experiment import destinations, load, objectives, sizes
from engine.experiment.documents import ExperimentDocument
from engine.experiment.plan import Plan, notes, plan, problems_of
from engine.experiment.privileges import privileges_needed
from engine.experiment.reader import Reader
from engine.formats import document as documents
from engine.formats import units
from engine.parameters import privileges
from engine.secrets import SEALED_PART
from engine.target.connection import DESTINATIONS

# Other apps add what follows when a user changes more than the comments of an experiment.
ON_CHANGE: list[Callable[[Experiment, User], None]] = []
# They add here what follows each save. The flag says whether the save changes what the experiment does.
# The service is the entry of the application that the user saved it for.
ON_SAVE: list[Callable[[Experiment, By, bool, Target | None], None]] = []
# They add here what reads an experiment before its deletion, and acts after it.
AROUND_DELETION: list[Callable[[Experiment, By], AbstractContextManager[None]]] = []
IN_TURN = "Each fault starts as soon as the service has recovered from the one before, so its time only sets the order."
_SEALED = re.compile(rf"{credentials.SEALED}[\w=-]{{22,}}")


def check(
    document: object, lines: documents.Lines | None = None, by: By | None = None, environment: str = ""
) -> tuple[Definition, Target]:
    """The experiment and its registered service. Raises BadInput with all problems.

    One of them is what `by`, who wants to save it, may not have chaosboard do with its own rights.
    A bare `target` is looked up in `environment` first. `ENVIRONMENT/NAME` is returned as the bare name.
    """
    definition = sizes.accept(document, lines)
    problems: list[Problem] = []
    if definition.targets:
        problems.append(
            Problem("targets", "Remove this part. Experiments use the services added to chaosboard.")
        )
    if definition.objectives:
        why = "Remove this part. Experiments use the objectives of their application, or the limits in `expect`."
        problems.append(Problem("objectives", why))
    if not definition.name.isprintable():
        problems.append(Problem("name", "contains an invalid character. Write it on one line."))
    if by is not None:
        problems += _at_their_places(rights.problems(privileges_needed(definition), by), document)
    try:
        target, why = find_beside(definition.target, environment), ""
    except BadInput as error:
        target, why = None, error.problems[0].message
    if target and target.name != definition.target:
        definition = sizes.accept({**document, "target": target.name}, lines)
    if target is None:
        problems.append(Problem("target", why or _no_such_target(definition.target)))
    else:
        problems += _problems_on(target, definition, document, by)
    if problems:
        raise BadInput(Problem(p.where, p.message, documents.line_of(lines or {}, p.where)) for p in problems)
    assert target is not None
    return definition, target


def _problems_on(target: Target, written: Definition, document: object, by: By | None) -> list[Problem]:
    """Returns why the experiment can't run on its registered services."""
    try:
        definition = other_services.with_lost_services(written, target)
    except BadInput as error:
        return _at_their_places(error.problems, document)
    if unusable := other_services.problems(definition, target):
        return _at_their_places(unusable, document)
    impossible = problems_of(outgoing.bind_services(definition, target), target.to_engine())
    refused = guard_rails.problems(definition, target.environment)
    return [
        *(_problems_of_destinations(definition, target, by) if by is not None else ()),
        *_at_their_places([*impossible, *refused], document),
        *_problems_of_watched(definition, target),
        *outgoing.problems_of_journeys(definition, target),
    ]


def _problems_of_destinations(definition: Definition, target: Target, by: By) -> list[Problem]:
    """An experiment that names other addresses would send the service's logins there, also those of the host."""
    named = [key for key in DESTINATIONS if definition.connection.get(key)]
    taken = privileges(target.to_engine().connection.over(definition.connection)) if named else []
    return rights.problems(
        [replace(p, where=f"connection.{named[0]}") for p in taken if p.kind == "secret"], by
    )


def _problems_of_watched(definition: Definition, target: Target) -> Sequence[Problem]:
    why = "belongs to another team. Remove it, or ask an administrator to make the change."
    try:
        watching(definition, target)
    except BadInput as error:
        return error.problems
    return [Problem("watch", f"{s.name} {why}") for s in veiled_documents.stand_ins(definition.watched)]


def watching(definition: Definition, target: Target) -> Definition:
    """The experiment with the services that its runs watch, each with its steady state."""
    hidden = veiled_documents.stand_ins(definition.watched)
    names = {service.name for service in hidden}
    seen = replace(
        definition,
        steady_state=tuple(state for state in definition.steady_state if state.service not in names),
        watch=definition.watch and tuple(watch for watch in definition.watch if watch.service not in names),
    )
    return definition.watching([*watched_by(seen, target), *hidden])


def planned(definition: Definition, target: Target) -> Plan:
    """Raises BadInput where the experiment is impossible on `target`, or its environment refuses it."""
    definition = other_services.with_lost_services(definition, target)
    if refused := other_services.problems(definition, target) or guard_rails.problems(
        definition, target.environment
    ):
        raise BadInput(refused)
    return plan(
        outgoing.bind_services(watching(definition, target), target),
        target.to_engine(),
        leader=target.leader or None,
    )


def plan_notes(definition: Definition, target: Target) -> list[str]:
    """Names what the faults would take. Services that only a worker on another host can see are left out."""
    rows = [
        target,
        *filter(None, (service_named(name, target.environment.name) for name in definition.fault_services)),
    ]
    first, *others = map(calls.watchable_service, rows)
    visible = {"": first} | {service.name: service for service in (first, *others)}
    steps = tuple(
        step for step in definition.faults if step.service in visible and visible[step.service].nodes
    )
    of_faults = notes(destinations.bind_services(replace(definition, faults=steps), others), first)
    return [*of_faults, IN_TURN] if definition.recovery.after_each and definition.faults else of_faults


def _no_such_target(name: str) -> str:
    names = [service.label for service in Target.objects.only("name")[:20]]
    if not names:
        return f"Unknown service {name!r}. Add it first."
    return f"Unknown service {name!r}. Available: {', '.join(names)}"


def _at_their_places(problems: Iterable[Problem], document: object) -> list[Problem]:
    """The problems of an experiment, whose faults the engine sorts by time, at their places in `document`."""
    order = _order_of_steps(document)
    placed = []
    for problem in problems:
        if problem.where.startswith("faults."):
            head, i, rest = problem.where.split(".", 2)
            problem = Problem(f"{head}.{order[int(i)]}.{rest}", problem.message)
        placed.append(problem)
    return placed


def _order_of_steps(document: Any) -> list[int]:
    """For each step of the engine, which sorts them by time, its position in the document."""
    steps = document.get("faults") or []
    times: list[float] = []
    for step in steps:
        is_nested = Reader({}).yes_no(step.get("during"), "")
        times.append(times[-1] if is_nested else units.parse(step.get("at", 0), "duration"))
    return sorted(range(len(steps)), key=times.__getitem__)


def read(
    document: Mapping[str, object] | str, by: By | None = None, source: str = "", environment: str = ""
) -> tuple[Definition, Target, str]:
    """Checks a document or its YAML, and returns the YAML to store with it. Those of other tools are converted first.

    YAML keeps its comments. A document gets those of `source`, the YAML that it was made from.
    """
    from engine.formats.yaml_rewriting import rewrite  # too slow for the start of every command

    document = foreign.to_own(document, environment)
    if isinstance(document, str):
        data, lines = load(document)
        definition, target = check(data, lines, by, environment)
        if data.get("target") not in (None, target.name):  # it was written with its environment
            document = rewrite(document, {**data, "target": target.name})
        return definition, target, seal_yaml(document, definition)
    definition, target = check(document, by=by, environment=environment)
    return definition, target, seal_yaml(rewrite(source, definition.to_document(), normalize), definition)


def normalize(document: Any) -> Any:
    """Returns the document as it would be stored, or unchanged if it is invalid."""
    try:
        return Definition.from_dict(document).to_document()
    except BadInput:
        return document


def seal_yaml(text: str, definition: Definition) -> str:
    """The YAML with its secrets sealed in place. Where that would change its meaning, it is written anew."""
    written = documents.dump(definition.to_document())
    secrets = [sealed for sealed in dict.fromkeys(_SEALED.findall(written)) if sealed not in text]
    if not secrets:
        return text
    if SEALED_PART.search(
        written
    ):  # a sealed argument needs quotes. If that fails, the text is not the same below
        text = CommandSealer().sealed_yaml(text, {})
    with suppress(BadInput, Refused):
        by_plain = {credentials.reveal(sealed): sealed for sealed in secrets if sealed not in text}
        plain = "|".join(map(re.escape, sorted(by_plain, key=len, reverse=True)))
        text = re.sub(plain, lambda found: by_plain[found[0]], text) if by_plain else text
        is_same = documents.dump(Definition.from_dict(*load(text)).to_document()) == written
        if is_same and all(text.count(sealed) >= written.count(sealed) for sealed in secrets):
            return text
    return written


def save_experiment(
    document: Mapping[str, object] | str,
    *,
    by: By,
    instance: Experiment | None = None,
    source: str = "",
    version: int | None = None,
    application: Target | None = None,
    environment: str = "",
    is_test: bool = True,
) -> Experiment:
    """Stores a new version if anything changed. Raises BadInput or StaleSave, and then stores nothing.

    `source` is the YAML that the document was made from; by default, that of the newest version.
    `version` is the number of the version that the user has edited.
    `application` is the entry service whose list a new experiment joins, in place of the one that fits best.
    Without `is_test`, it joins no list.
    With `environment`, its service must be there. Otherwise a bare name is first looked up beside `instance`.
    """
    source = source or (export_experiment(instance) if instance else "")
    try:
        own = instance.target.environment.name if instance else ""
        definition, target, text = read(document, by, source, environment or own)
        if environment not in ("", target.environment.name):
            raise BadInput(
                [Problem("target", f"Unknown service {target.name!r} in {environment}. Add it first.")]
            )
    except BadInput as error:
        if instance and (newer := newer_versions.find_newer(instance, version)):  # as after a rename
            raise newer_versions.StaleSave(newer) from error
        raise
    try:
        with transaction.atomic():
            if instance:
                instance = Experiment.objects.select_for_update().get(pk=instance.pk)
                if (newer := newer_versions.find_newer(instance, version)) and newer.version.text != text:
                    raise newer_versions.StaleSave(newer)
            experiment = instance or Experiment(created_by=str(by))
            has_changed = _store(definition, target, text, by, experiment)
            for follow in ON_SAVE if is_test or experiment.tests.exists() else ():
                follow(experiment, by, has_changed, application)
            return experiment
    except IntegrityError:
        raise BadInput([Problem("name", _why_name_is_taken(definition.name, target))]) from None


def _beside(target: Target) -> QuerySet[Experiment]:
    """The experiments of all teams in its environment."""
    return Experiment._base_manager.filter(target__environment=target.environment_id)


def _why_name_is_taken(name: str, target: Target) -> str:
    same = Experiment.objects.listed().filter(name=name, target__environment=target.environment_id)
    if same.filter(archived=True).exists():
        return (
            "An archived experiment has this name. Choose another name, or restore the archived experiment."
        )
    return f"Experiment {name!r} already exists. Choose another name."


def _store(definition: Definition, target: Target, text: str, by: By, experiment: Experiment) -> bool:
    """Returns whether the experiment was edited or restored. Raises IntegrityError if its name is taken."""
    Environment.objects.select_for_update(no_key=True).get(pk=target.environment_id)  # saves there take turns
    if _beside(target).filter(name=definition.name).exclude(pk=experiment.pk).exists():
        raise IntegrityError
    was_archived = experiment.archived
    experiment.name, experiment.target, experiment.archived = definition.name, target, False
    experiment.problem, experiment.checked_at = "", None
    experiment.save()
    before = experiment.current
    add_version(experiment, definition.to_document(), text, str(by))
    forget((qualified_names, Experiment))
    refuse_namesakes()
    after = experiment.current
    is_edited = bool(before and after and before.document_without_names != after.document_without_names)
    for follow in ON_CHANGE if is_edited and isinstance(by, User) else ():
        follow(experiment, by)
    return is_edited or was_archived


def add_version(experiment: Experiment, document: ExperimentDocument, text: str, by: str) -> None:
    """Stores a document that was checked, unless the newest version has it with the same text."""
    current = experiment.current
    if current and (current.document, current.text) == (document, text) and _has_same_objects(current):
        return
    number = current.number + 1 if current else 1
    experiment.versions.create(number=number, document=document, text=text, created_by=by)


def _has_same_objects(version: ExperimentVersion) -> bool:
    """Whether each of its names still means the service or node that it meant when the version was saved."""
    followed = version.followed()
    return not followed.lost and followed.document == version.document and not following.has_moved(version)


def free_name(name: str, target: Target) -> str:
    """`name`, with a number after it where experiments in the environment of `target` have it already."""
    taken = set(_beside(target).filter(name__startswith=name).values_list("name", flat=True))
    numbered = (f"{name} {number}" for number in count(2))
    return name if name not in taken else next(other for other in numbered if other not in taken)


def import_experiment(text: str, *, by: str, environment: str = "") -> Experiment:
    """Saves the YAML as a new experiment, or as the next version of the one with its name in its environment.

    Services that the YAML describes are registered first, unless they exist. So are those in files of other tools,
    where no service in chaosboard fits. `environment` replaces the one that the YAML gives them.
    """
    imported = foreign.read_or_describe(text, environment)
    text = imported.to_yaml() if imported else text
    data, lines = load(text)
    definition = sizes.accept(data, lines)
    places = {
        str(one["name"]): environment or one.get("environment", "") for one in data.get("targets") or ()
    }
    stored = {
        name: find_row(Target._base_manager.all(), name, place, "targets") for name, place in places.items()
    }
    _refuse_own_blast_radius(definition, data, stored, environment)
    with transaction.atomic():
        new = [service.to_dict() for service in definition.targets if not stored.get(service.name)]
        limits = {definition.target: objectives.write(definition.objectives)}
        own = ({**one, "description": "", "max_down": None, **limits.get(one["name"], {})} for one in new)
        register(own, environment=environment)
        environment = environment or places.get(definition.target, "")
        target = find_row(Target.objects.all(), definition.target, environment, "target")
        existing = target and _beside(target).filter(name=definition.name, archived=False).first()
        if not definition.targets:
            return save_experiment(text, by=by, instance=existing, environment=environment)
        document = replace(definition, targets=(), objectives=objectives.Objectives()).to_document()
        return save_experiment(document, by=by, instance=existing, source=text, environment=environment)


def _refuse_own_blast_radius(
    definition: Definition, data: Mapping[str, Any], stored: Mapping[str, Target | None], environment: str
) -> None:
    """Raises BadInput if a service in the file has a `max_down` that its environment would override."""
    limited = {str(written["name"]) for written in data.get("targets") or () if "max_down" in written}
    for i, service in enumerate(definition.targets):
        row = stored.get(service.name)
        place = row.environment.name if row else environment or service.environment
        problems = guard_rails.problems_of_blast_radius(service.max_down, place, f"targets.{i}.max_down")
        if problems and service.name in limited:
            raise BadInput(problems)


def export_experiment(experiment: Experiment) -> str:
    version = experiment.current
    return version.text if version else ""


def find_exported(text: str) -> Experiment:
    """Returns the stored experiment whose newest version is this YAML. Raises BadInput or Refused."""
    definition = sizes.accept(*load(text))
    stored: Experiment | None = find_row(Experiment.objects.filter(archived=False), definition.name)
    version = stored and stored.current
    if (
        stored
        and version
        and (text == version.text or definition.to_document() == normalize(version.document))
    ):
        return stored
    what = "differs from the stored experiment" if stored else "has no stored experiment called"
    raise Refused(
        f"Run not started: the file {what} “{definition.name}”.",
        "Import it first, or run it with `chaosboard run FILE --services APPLICATION.yaml`.",
    )


def delete_template(template: SavedTemplate) -> str:
    template.delete()
    return f"Template {template.name} deleted."


@transaction.atomic
def delete_experiment(experiment: Experiment, by: By = "") -> str:
    """Deletes an experiment, or archives it if it has runs. Returns a message that says which.

    Raises Refused while it has schedules.
    """
    with ExitStack() as stack:
        for follow in AROUND_DELETION:
            stack.enter_context(follow(experiment, by))
        return _delete_or_archive(experiment)


def _delete_or_archive(experiment: Experiment) -> str:
    drafts = KeptDraft.objects.filter(address__startswith=reverse("experiments:edit", args=[experiment.pk]))
    try:
        experiment.delete()
    except ProtectedError as error:
        protected = error.protected_objects
    else:
        drafts.delete()
        return f"{experiment.name} deleted."
    schedules = [str(row) for row in protected if row._meta.label == "schedules.Schedule"]
    if schedules:
        raise Refused(
            f"{experiment.name} has schedules: {_listed(schedules)}, so it can't be deleted.",
            "Delete the schedule first." if len(schedules) == 1 else "Delete the schedules first.",
        )
    experiment.archived, experiment.problem, experiment.checked_at = True, "", None
    experiment.save(update_fields=["archived", "problem", "checked_at"])
    return f"{experiment.name} archived. Its reports are kept."


def delete_archived(target: Target) -> None:
    """Deletes the archived experiments of a service that is being deleted, and that has no runs left."""
    for experiment in target.experiments.listed().filter(archived=True):
        with everything():
            run = experiment.runs.first()
        if run:  # on a service that it targeted earlier, whose reports need it
            if run.target.environment_id != target.environment_id:
                experiment.name = free_name(experiment.name, run.target)
            experiment.target = run.target
            experiment.save(update_fields=["name", "target"])
        else:
            experiment.delete()


def _listed(names: list[str]) -> str:
    return "; ".join(sorted(names)[:5]) + (f" and {len(names) - 5} more" if len(names) > 5 else "")
