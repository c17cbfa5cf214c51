"""The templates that fit a service, and the experiments that are made from them."""

import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Any

from apps.experiments import risk, services
from apps.experiments.editor_page.watched_draft import entries
from apps.experiments.models import Experiment, SavedTemplate, last_runs
from apps.experiments.surroundings import Surroundings
from apps.experiments.timeline import expectations
from apps.rights import By
from apps.targets import guard_rails
from apps.targets.models import Target
from engine.errors import BadInput, EngineError, Problem, Refused
from engine.experiment import DEPENDENTS, destinations
from engine.experiment import Experiment as Definition
from engine.experiment.documents import ExperimentDocument, LimitsDocument
from engine.experiment.templates import Template, aims, templates
from engine.experiment.templates.data_directory import lacks_data_directory, with_data_directory
from engine.formats.text import capitalize, join

OWN = "own-"  # the names of saved templates begin with it
REHEARSAL_TIME = 10.0  # seconds
LEFT_OUT = ("name", "target", "targets", "watch")  # what a template does not take from an experiment


@dataclass
class Offer:
    """A template for a service, or the reason why it does not fit."""

    template: Template
    target: Target
    why_not: str = ""
    lacks: str = ""  # a value that a person must enter before it starts
    last_run: Any = None  # of the experiment that was made from it
    good: str = ""  # what the template promises of this service
    faults: str = ""  # what it does, and to which nodes
    risks: tuple[risk.Risk, ...] = ()

    @property
    def saved(self) -> str:
        """The number of a template that a person saved; "" for the others."""
        return self.template.name.removeprefix(OWN) if self.template.name.startswith(OWN) else ""


def offers(target: Target, experiments: Iterable[Experiment], *, rehearse: bool = False) -> list[Offer]:
    """The templates about services of this kind, those that fit first. `experiments`: those of `target`.

    `rehearse` also asks the nodes, for REHEARSAL_TIME at most. The start of a template asks them in any case.
    """
    made = {row.origin: row.pk for row in experiments if row.origin and not row.archived}
    runs = last_runs(made.values()) if made else {}
    surroundings, found, end = Surroundings(target), [], time.monotonic() + REHEARSAL_TIME
    for template in _all():
        if aims.is_about(template, surroundings.engine, surroundings.application):
            offer = Offer(template, target, last_run=runs.get(made.get(_origin(target, template.name))))
            found.append(_tried(offer, surroundings, rehearse=rehearse and time.monotonic() < end))
    return sorted(found, key=lambda offer: bool(offer.why_not))


def _tried(offer: Offer, surroundings: Surroundings, *, rehearse: bool) -> Offer:
    """The offer with what its template promises, or with why it does not fit."""
    template, engine = offer.template, surroundings.engine
    try:
        fit = _fitted(template, surroundings, rehearse=rehearse)
    except EngineError as error:
        return replace(offer, why_not=str(error), good=template.good_for(engine))
    if lacks_data_directory(template.parts, engine):
        why = f"Can't find the data directory of {engine.name} from its open files."
        return replace(offer, why_not=why, lacks="data directory", good=fit.good)
    definition = Definition.from_dict(fit.document)
    hit, described = surroundings.rows[definition.target], surroundings.services[definition.target]
    faults = join(list(dict.fromkeys(step.announced(described) for step in definition.faults)))
    faults += f" in {hit.name}" if hit.name != engine.name else ""
    risks = tuple(risk.risks(definition, hit, described))
    return replace(offer, good=fit.good, faults=capitalize(faults), risks=risks)


def _fitted(template: Template, surroundings: Surroundings, *, rehearse: bool) -> aims.Fit:
    """The experiment on the service, or on the first of its neighbors that the template fits. Raises an EngineError."""

    def allow(document: ExperimentDocument) -> None:
        environment = surroundings.rows[document["target"]].environment
        if refused := guard_rails.problems(Definition.from_dict(document), environment):
            raise Refused(refused[0].message)

    return aims.fit(template, surroundings.engine, surroundings.application, rehearse=rehearse, allow=allow)


def _of_dependents(document: ExperimentDocument) -> LimitsDocument:
    entry = entries(document).get(DEPENDENTS)
    return entry["expect"] if isinstance(entry, dict) else {}


def _limits(document: ExperimentDocument) -> set[tuple[str, str]]:
    """The keys of all expectations, each with its watched service; "" for the target."""
    watched = {name: entry["expect"] for name, entry in entries(document).items() if isinstance(entry, dict)}
    return {(name, key) for name, own in {"": document.get("expect", {}), **watched}.items() for key in own}


def _covers(made: ExperimentDocument, wanted: ExperimentDocument) -> bool:
    """Whether an earlier experiment has each expectation of a new one, and disturbs the calls to each service."""
    made_calls, wanted_calls = (
        set(destinations.called_services(Definition.from_dict(d))) for d in (made, wanted)
    )
    return _limits(made) >= _limits(wanted) and made_calls >= wanted_calls


def _all() -> Iterator[Template]:
    yield from map(_own, SavedTemplate.objects.all())
    yield from templates()


def _own(row: SavedTemplate) -> Template:
    about = {"title": row.name, "teaches": row.teaches, "good": row.good, "needs": {"kinds": [row.kind]}}
    parts = {key: value for key, value in row.document.items() if key != "target"}  # each service is its own
    return Template.from_dict(f"{OWN}{row.pk}", {**parts, **about})


def _origin(target: Target, template: str) -> str:
    return f"{target.pk}/{template}"


def document_from(name: str, target: Target) -> ExperimentDocument:
    """A new experiment from the template. Raises Refused where there is no such template, or it does not fit.

    A data directory that is not found is left empty.
    """
    document = with_data_directory(_named(name, target, rehearse=True), target.to_engine())
    return {**document, "name": services.free_name(f"{document['name']} ({target.name})", target)}


def why_incomplete(name: str, target: Target) -> str:
    """Says which value of the template a person must enter; empty if there is none."""
    if lacks_data_directory(_named(name, target, rehearse=False), target.to_engine()):
        return f"Can't find the data directory of {target.name}. Enter it in the fault."
    return ""


def _named(name: str, target: Target, *, rehearse: bool) -> ExperimentDocument:
    template = next((template for template in _all() if template.name == name), None)
    if template is None:
        raise Refused(f"Unknown template {name!r}.")
    try:
        return _fitted(template, Surroundings(target), rehearse=rehearse).document
    except EngineError as error:
        raise Refused(f"{template.title} doesn't fit {target.name}.", str(error)) from None


def experiment_from(name: str, target: Target, by: By, application: Target | None = None) -> Experiment:
    """The experiment that was made from the template for `target` before, or a new one.

    An earlier one is passed over if it lacks an expectation of the template: it would not check the promises.
    Raises Refused where the template does not fit, and BadInput where it lacks a value that a person must enter.
    """
    made = Experiment.objects.filter(archived=False, origin=_origin(target, name)).order_by("pk").last()
    if made and made.current:
        # Only the nodes tell whether their calls can be reached.
        wanted = (_named(name, target, rehearse=rehearse) for rehearse in (False, True))
        if any(_covers(made.current.document, document) for document in wanted):
            return made
    if why := why_incomplete(name, target):
        raise BadInput([Problem("directory", why)])
    experiment = services.save_experiment(
        document_from(name, target), by=by, application=application, environment=target.environment.name
    )
    remember(experiment, name)
    return experiment


def remember(experiment: Experiment, template: str) -> None:
    """Notes from which template an experiment was made, if there is a template of that name."""
    if any(known.name == template for known in _all()):
        Experiment.objects.filter(pk=experiment.pk).update(origin=_origin(experiment.target, template))


def save_template(experiment: Experiment, by: str) -> SavedTemplate:
    """Offers the experiment as a template for services of the same kind, in place of an earlier one of its name."""
    version = experiment.current
    if version is None:
        raise Refused(f"{experiment.name} has no version.", "Save it first.")
    definition = version.to_engine()
    if definition.fault_services:
        raise Refused(
            "A template can only have faults on one service.", "Remove the faults on other services first."
        )
    document = {key: value for key, value in version.document.items() if key not in LEFT_OUT}
    limits = _of_dependents(version.document)
    document |= {"watch": [{"service": DEPENDENTS, "expect": limits}]} if limits else {}
    kept = tuple(watch for watch in definition.watch or () if watch.service == DEPENDENTS)
    lines = [fault.fault.line(fault.fault.nodes) for fault in definition.faults]
    if (
        SavedTemplate._base_manager.filter(name=experiment.name)
        .exclude(team=experiment.target.team_id)
        .exists()
    ):
        raise Refused(
            f"Another team already has a template named {experiment.name}.", "Rename the experiment first."
        )
    row, _ = SavedTemplate.objects.update_or_create(
        name=experiment.name,
        defaults={
            "kind": experiment.target.kind,
            "document": document,
            "references": version.references,
            "teaches": f"{capitalize(join(lines))}." if lines else "",
            "good": expectations(replace(definition, watch=kept)),
            "created_by": by,
            "team": experiment.target.team,
        },
    )
    return row
