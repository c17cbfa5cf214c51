"""The experiment editor: a form or YAML, with a preview of the plan."""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any, cast

from django.http import QueryDict

from apps.experiments import following, foreign, newer_versions, other_services, services
from apps.experiments._warnings import warnings
from apps.experiments.editor_page import abort_conditions
from apps.experiments.editor_page.choices import find_target
from apps.experiments.editor_page.draft import MAX_STEPS, Draft
from apps.experiments.editor_page.forms import EditorForm
from apps.experiments.editor_page.link_preview import LinkPreview, preview_links
from apps.experiments.editor_page.summaries import summaries
from apps.experiments.editor_page.watched_form import watched_kinds
from apps.experiments.models import Experiment, ExperimentVersion
from apps.experiments.timeline import Drawing, draw, sketch
from apps.rights import By
from apps.targets.models import Target
from engine.errors import BadInput, Problem
from engine.experiment import Experiment as Definition
from engine.experiment import load, sizes
from engine.experiment.documents import ExperimentDocument
from engine.experiment.names import Renaming
from engine.formats import document as documents
from engine.formats.yaml_rewriting import rewrite


@dataclass(frozen=True)
class ProblemOfField(Problem):
    """A problem with the field that shows it, if there is one."""

    field: str = ""
    label: str = ""


@dataclass
class Editor:
    """Mode `yaml` uses `text` and `problems`. Mode `form` uses `draft` and `form`, and keeps the comments of `text`."""

    instance: Experiment | None = None
    mode: str = "form"
    draft: Draft = field(default_factory=Draft)
    text: str = ""
    problems: tuple[Problem, ...] = ()
    form: EditorForm | None = None
    converted: bool = False  # the text was written for another tool
    version: int | None = None  # of `instance`, when the user began to edit
    newer: newer_versions.Newer | None = None  # why the save was refused

    @classmethod
    def opened(
        cls, instance: Experiment | None, target: Target | None, mode: str, node: str = ""
    ) -> "Editor":
        """The editor of a GET request. A new experiment may start with a fault on `node`."""
        if instance is None:
            editor = cls(draft=Draft.fresh(target.to_engine() if target else None, node))
        else:
            editor = cls(instance, version=instance.newest_number)  # first, in case another user saves now
            editor.draft = Draft.of(current_document(instance))
            editor.text = services.export_experiment(instance)
        if mode == "yaml" or len(editor.draft.steps) > MAX_STEPS:
            editor.mode = "yaml" if instance else editor.mode  # its text stays as it was written
            editor.to_yaml()
        return editor

    @classmethod
    def cloned(cls, version: ExperimentVersion) -> "Editor":
        service = version.service
        name = services.free_name(version.experiment.name, service or version.experiment.target)
        target = service.label if service else version.document["target"]
        document = version.present_document | {"name": name, "target": target}
        return cls.filled(document, following.present_text(version))

    @classmethod
    def filled(cls, document: ExperimentDocument, text: str = "") -> "Editor":
        """A new experiment that begins as `document`, with its problems beside their fields."""
        editor = cls(draft=Draft.of(document), text=text)
        if len(editor.draft.steps) > MAX_STEPS:
            editor.to_yaml()
            return editor
        defaults = {name: field.initial for name, field in EditorForm(editor.draft).fields.items()}
        editor.draft.values = {k: str(v) for k, v in defaults.items() if v is not None} | editor.draft.values
        editor.form = EditorForm(editor.draft, bound=True)
        editor.form.is_valid()
        return editor

    @classmethod
    def posted(cls, post: QueryDict, instance: Experiment | None) -> "Editor":
        base = _posted_base(post) or (current_document(instance) if instance else None)
        editor = cls(instance, "yaml" if post.get("mode") == "yaml" else "form")
        editor.version = newer_versions.read_number(post.get("replace") or post.get("version", ""))
        editor.text = post.get("text", "").replace("\r\n", "\n")
        if editor.mode == "yaml":
            editor.convert()
        editor.draft = Draft.posted(post, base)
        if len(editor.draft.steps) > MAX_STEPS:
            editor.to_yaml()
        if editor.mode == "form" and (target := editor.target()):
            editor._settle(target)
        return editor

    def _settle(self, target: Target) -> None:
        """Adapts the draft to the selected service, and keeps what was entered for the previous one."""
        draft = self.draft
        if draft.base and not find_target(
            draft.base["target"]
        ):  # a file from elsewhere, or from before a rename
            draft.base = _retarget(draft.base, target)
        previous = find_target(draft.values.get("drawn_for", ""))
        if previous and previous != target:
            draft.keep_watching(watched_kinds(previous, draft.watch))
        if draft.values.get("drawn_for") != target.label:
            draft.aim(target.to_engine(), previous.to_engine() if previous else None)
        draft.settle(target.to_engine())
        draft.watched = watched_kinds(target, draft.watch)

    def retarget(self, service: Target) -> None:
        """Makes an imported experiment one for this service, and changes nothing else."""
        if self.mode == "form":
            name = self.draft.values["name"]
            self.draft = Draft.of(_retarget(self.draft.base, service))
            self.draft.values["name"] = name
            return
        with suppress(BadInput):
            if isinstance(document := load(self.text)[0], dict):
                self.text, self.problems = rewrite(self.text, document | {"target": service.label}), ()

    def convert(self) -> None:
        """Puts the YAML for an experiment of another tool, which was pasted, in the place of its text."""
        with suppress(BadInput):  # shown with the plan
            if imported := foreign.read(self.text, environment=self._environment):
                self.text, self.converted = imported.to_yaml(), True

    @property
    def _environment(self) -> str:
        """Where the YAML's bare `target` is looked up first."""
        return self.instance.target.environment.name if self.instance else ""

    def target(self) -> Target | None:
        return find_target(self.draft.values.get("target", ""))

    def to_yaml(self) -> None:
        if self.mode == "form":
            document: dict[str, Any] = dict(services.normalize(self.draft.document()[0]))
            if lines := abort_conditions.unreadable(self.draft.values.get("abort_when", "")):
                document["abort_when"] = [*document.get("abort_when", ()), *lines]  # refused until corrected
            self.mode, self.text = "yaml", rewrite(self.text, document, services.normalize)

    def to_form(self) -> None:
        """Switches to the form; if the YAML is invalid, stays there and sets `problems`. The name may be missing."""
        try:
            document, lines = load(self.text)
            name = document.get("name") if isinstance(document, dict) else None
            unnamed = isinstance(document, dict) and not name
            definition = sizes.accept({**document, "name": "unnamed"} if unnamed else document, lines)
        except BadInput as error:
            self.problems = error.problems
            return
        target = find_target(definition.target, self._environment)
        labeled = definition.to_document() | {"target": target.label if target else definition.target}
        self.mode, self.draft = "form", Draft.of(labeled)
        self.draft.values["name"] = str(name or "")
        self.text = services.seal_yaml(self.text, definition)

    def drawn(self) -> "Editor":
        if self.mode == "form" and self.form is None:
            self.form = EditorForm(self.draft)
        return self

    def save(self, by: By, application: Target | None = None) -> Experiment | None:
        """The saved experiment, or None with the reasons in `form`, `problems` or `newer`."""
        document: ExperimentDocument | str = self.text
        if self.mode == "form":
            self.form = EditorForm(self.draft, bound=True)
            if not self.form.is_valid():
                self.newer = newer_versions.find_newer(self.instance, self.version) if self.instance else None
                return None
            document = self.form.document
        try:
            return services.save_experiment(
                document,
                by=by,
                instance=self.instance,
                source=self.text,
                version=self.version,
                application=application,
            )
        except newer_versions.StaleSave as error:
            self.newer = error.newer
        except BadInput as error:
            if self.form:
                self.form.add_problems(error)
            else:
                self.problems = error.problems
        return None

    def summaries(self) -> dict[str, str]:
        """What the folded sections of the form say."""
        target = self.target()
        if self.mode != "form" or target is None:
            return {}
        hit = filter(None, (self.draft.values.get(f"step-{step}-service") for step in self.draft.steps))
        return summaries(self.draft, watched_kinds(target, [*self.draft.watch, *hit]))

    def preview(self) -> dict[str, object]:
        """The template context of the plan, or of its problems, and of the map where links are blocked."""
        document, target = self._aimed()
        links = self._link_preview(document, target) if target else None
        environment = target.environment if target else None
        return {
            **self._plan(),
            "link_preview": links if links and links.steps else None,
            "environment": environment,
        }

    def _aimed(self) -> tuple[Any, Target | None]:
        """The document as it stands, and its service; None where it names none."""
        try:
            document = load(self.text)[0] if self.mode == "yaml" else self.draft.document()[0]
        except BadInput:
            return None, None
        name = document.get("target") if isinstance(document, dict) else None
        return document, find_target(str(name or ""), self._environment)

    def _link_preview(self, document: Any, target: Target) -> LinkPreview:
        preview = preview_links(document, target)
        preview.form = self.mode == "form"
        if preview.form and preview.steps and not preview.sampled:
            preview.step = self.draft.steps[preview.steps[0]]
        return preview

    def _plan(self) -> dict[str, object]:
        try:
            if self.mode == "yaml":
                if self.problems:
                    raise BadInput(self.problems)
                return _planned(*services.check(*load(self.text), environment=self._environment))
            if not self.draft.values.get("target"):
                return {"unbegun": True}  # a new form, still empty
            document, problems = self.draft.document()
            return _drawn(document, problems)
        except BadInput as error:
            return {
                "problems": self._at_their_fields(_once(error.problems)),
                "drawing": self._sketch(),
                "has_fault_problem": any(problem.where.startswith("faults.") for problem in error.problems),
            }

    def _sketch(self) -> Drawing | None:
        if self.mode == "yaml":
            return None
        values, seconds = self.draft.values, self.draft.seconds
        faults = [
            (
                values.get(f"step-{step}-fault", ""),
                seconds(f"step-{step}-at"),
                seconds(f"step-{step}-for") or 1.0,
            )
            for step in self.draft.steps
        ]
        return sketch(seconds("baseline"), faults, seconds("recovery_timeout"))

    def _at_their_fields(self, problems: Iterable[Problem]) -> list["ProblemOfField"]:
        form = EditorForm(self.draft) if self.mode == "form" else None
        placed = []
        for problem in problems:
            name = self.draft.field_of(problem.where, form.fields) if form else None
            label = form.label_of(name) if form and name else ""
            placed.append(ProblemOfField(problem.where, problem.message, problem.line, name or "", label))
        return placed


def _posted_base(post: QueryDict) -> ExperimentDocument | None:
    """The document that the page was made from, whose keys without a field are kept; None for a new experiment."""
    try:
        return Definition.from_dict(documents.load_json(post.get("base") or "null")).to_document()
    except BadInput:
        return None


def _drawn(document: ExperimentDocument, problems: list[Problem]) -> dict[str, object]:
    """The plan, also for an experiment without a name. Raises BadInput with all problems."""
    try:
        definition = services.check({**document, "name": document["name"] or "unnamed"})
    except BadInput as error:
        raise BadInput([*problems, *error.problems]) from None
    if problems:
        raise BadInput(problems)
    return {**_planned(*definition), "unnamed": not document["name"], "editable": True}


def _planned(definition: Definition, target: Target) -> dict[str, object]:
    return {"drawing": drawing_of(definition, target), "warnings": warnings(definition)}


def _once(problems: Iterable[Problem]) -> Iterable[Problem]:
    """Keeps the first problem at each place in a fault: all of its nodes tend to have the same one."""
    first: dict[object, Problem] = {}
    for problem in problems:
        first.setdefault(problem.where if problem.where.startswith("faults.") else problem, problem)
    return first.values()


def _retarget(document: ExperimentDocument, service: Target) -> ExperimentDocument:
    """Puts `service` wherever the document names its target. The file's services and objectives are left out."""
    renaming = Renaming(
        lambda name: service.name if name == document["target"] else name, lambda _, node: node
    )
    kept = {key: part for key, part in document.items() if key not in ("targets", "objectives")}
    return cast("ExperimentDocument", renaming.apply(kept) | {"target": service.label})


def drawing_of(definition: Definition, target: Target) -> Drawing:
    definition = other_services.with_lost_services(definition, target)
    drawing = draw(services.watching(definition, target), services.planned(definition, target))
    return replace(drawing, notes=tuple(services.plan_notes(definition, target)))


def current_document(experiment: Experiment) -> ExperimentDocument:
    """Returns the newest document, with the present names of its services and nodes."""
    version = experiment.current
    return {**(version.present_document if version else {}), "target": experiment.target.label}
