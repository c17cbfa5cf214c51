"""The experiments of assessments. They are archived: no list has them, and no person starts one by itself.

So the approval of a plan can't be used to run its steps by hand.
"""

import hashlib
import re
from dataclasses import replace

from apps.accounts.visibility import everything
from apps.assessments import veiled
from apps.assessments.models import Assessment
from apps.assessments.steps import renamed
from apps.experiments.models import ASSESSED, WHOLE_LIST, WHOLE_PLAN, Experiment
from apps.experiments.services import add_version, check, free_name
from apps.runs.models import Run
from apps.targets.applications import applications
from apps.targets.hidden import as_team_of
from apps.targets.models import Target
from apps.targets.services import cache_lookups
from engine.assessment import Plan, Step
from engine.assessment.lists import selection
from engine.assessment.plan_parts import OF_ALL_ARROWS, Place
from engine.assessment.questions import is_search
from engine.experiment import Experiment as Definition
from engine.formats.document import dump

MAX_NAME = 190  # characters, which leaves room for a number


def experiment_for_step(assessment: Assessment, step: Step, by: str) -> Experiment:
    """Checks and stores the step's experiment, which all assessments of the entry share. Raises BadInput."""
    environment = assessment.target.environment.name
    names = list(renamed.present_names(assessment).values()) if step.key in OF_ALL_ARROWS else ()
    with cache_lookups(names, environment):
        definition, target = check(step.document, environment=environment)
    renamed.refuse_namesakes(assessment, step, target)
    return store_step(assessment, step, definition, target, by)


def store_step(
    assessment: Assessment, step: Step, definition: Definition, target: Target, by: str
) -> Experiment:
    """Stores `definition` as the newest version of the step's experiment, without checking it."""
    with as_team_of(target):  # whose members read this name in its runs
        involved = sorted(assessment.involved, key=lambda service: service["key"] != target.pk)
        title = veiled.redact_value(_name_of_step(step), involved)
    origin = f"{ASSESSED}{assessment.target_id}/{hashlib.sha256(step.key.encode()).hexdigest()[:16]}"
    return _store_archived_experiment(target, origin, title, definition, by)


def _name_of_step(step: Step) -> str:
    """Returns the name of the step's experiment. A step with one question has that test's title."""
    name: str = step.document["name"]
    has_own_title = step.key in OF_ALL_ARROWS or step.writes_data or step.is_experiment or is_search(step)
    if has_own_title or not step.asked:
        return name
    if len(step.asked) > 1:
        return f"{name}: {len(step.asked)} tests"
    pattern = selection.title_pattern(Place(step.service, step.dependency, step.asked[0]))
    return selection.title_of(pattern, step.service, step.dependency)


def add_objectives(run: Run, definition: Definition) -> Definition:
    """Returns the definition with its plan's objectives if the run is a built-in test. The service's own may differ."""
    with everything():
        plan = Assessment.objects.filter(attempts__run=run).values_list("plan", flat=True).first()
    is_question = plan and run.version.experiment.origin.startswith(ASSESSED)
    return replace(definition, objectives=Plan.from_dict(plan).objectives) if is_question else definition


def placeholder_for_plan(entry: Target, by: str) -> Experiment:
    """Stores and returns the experiment that stands for the service's assessments in approvals and schedules."""
    return _store_placeholder(entry, WHOLE_PLAN, f"Assessment of {entry.name}", by)


def placeholder_for_list(entry: Target, by: str) -> Experiment:
    """Stores and returns the experiment that stands for the application's list in approvals and schedules."""
    return _store_placeholder(entry, WHOLE_LIST, name_of_list(entry), by)


def name_of_list(entry: Target) -> str:
    """Returns “Tests of shop”, with the name by which the entry's team knows the application."""
    with as_team_of(entry):
        rows = list(Target.objects.values_list("pk", "name", "kind"))
        found = applications({key: name for key, name, _ in rows}, {key: kind for key, _, kind in rows})
    labels = {application.entry: application.label for application in found}
    return f"Tests of {labels.get(entry.pk) or entry.application_name or entry.name}"


def _store_placeholder(entry: Target, origin: str, name: str, by: str) -> Experiment:
    definition = Definition.from_dict(
        {"name": name, "target": entry.name, "steady_state": [{"probe": "tcp"}]}
    )
    return _store_archived_experiment(entry, origin, name, definition, by)


def _store_archived_experiment(
    target: Target, origin: str, name: str, definition: Definition, by: str
) -> Experiment:
    """Creates or renames the archived experiment of this `origin`, and adds `definition` as its version."""
    name, own = name[:MAX_NAME], {"target": target, "origin": origin, "archived": True}
    experiment: Experiment = Experiment.objects.filter(**own).first() or Experiment(**own, created_by=by)
    if not re.fullmatch(rf"{re.escape(name)}( \d+)?", experiment.name):
        experiment.name = free_name(name, target)
        experiment.save()
    document = definition.to_document()
    document["name"] = name
    add_version(experiment, document, dump(document), by)
    return experiment
