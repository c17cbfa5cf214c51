"""Reads the Argo workflows that Litmus runs: the order of their steps, and the resources that the steps create."""

import graphlib
import re
from collections.abc import Callable, Iterator
from typing import Any

from engine.errors import BadInput
from engine.exchange import amounts
from engine.exchange.documents import load_all
from engine.exchange.draft import MAX_NESTING, Draft
from engine.exchange.parts import BOOKKEEPING, Allowance, NotKept, Part
from engine.formats import document

# Keys without meaning for a run: they say how Argo starts and removes its own pods.
OF_POD = ("serviceAccountName", "securityContext", "nodeSelector", "tolerations", "affinity", "volumes")
OF_WORKFLOW = (*OF_POD, "podGC", "ttlStrategy", "imagePullSecrets", "podMetadata", "archiveLogs")
OF_TEMPLATE = (*OF_POD, "metadata", "outputs")
OF_SCHEDULE = (
    "concurrencyPolicy",
    "startingDeadlineSeconds",
    "successfulJobsHistoryLimit",
    "failedJobsHistoryLimit",
)
CONDITIONS = ("when", "withItems", "withParam", "withSequence", "templateRef", "inline")  # of a step
_TAG = re.compile(r"\{\{([^{}]*)\}\}")
_OPEN, _CLOSE = (
    "\ue000",
    "\ue001",
)  # stand for the braces of an unknown tag, which YAML would read as a mapping
_HOUSEKEEPING = re.compile(
    r"kubectl (apply -f|create -f|delete chaosengines?) [^|]*|sleep \d+|-(file|saveName)=.*"
)
Values = dict[str, str]  # of the tags, by name


def resource_texts(workflow: Part) -> Iterator[str]:
    """Yields the resources that the workflow's templates hold as text."""
    for template in _spec(workflow)["templates"].items():
        yield from (part.value for part in _resources(template))


def _spec(workflow: Part) -> Part:
    return workflow["spec"]["workflowSpec"] or workflow["spec"]


def _resources(template: Part) -> list[Part]:
    found = [artifact["raw"]["data"] for artifact in template["inputs"]["artifacts"].items()]
    return [
        part for part in (*found, template["resource"]["manifest"]) if part and isinstance(part.value, str)
    ]


class Reader:
    """Reads an Argo workflow. `create` reads a resource created at a time, and returns when that is over."""

    def __init__(self, draft: Draft, create: Callable[[Part, float], float]) -> None:
        self.draft = draft
        self.create = create
        self.templates: dict[str, Part] = {}
        self.reached: set[str] = set()
        self.globals: Values = {}
        self.characters = Allowance(document.MAX_CHARACTERS, "characters with its parameters")

    def read(self, workflow: Part, at: float) -> float:
        """Adds the workflow's steps to the draft from the time `at`, and returns when they end."""
        workflow.named(workflow["kind"].name("Workflow")).skip(*BOOKKEEPING)
        spec = _spec(workflow)
        spec.skip(*OF_WORKFLOW)
        if cron := workflow["spec"].first("schedule", "schedules"):
            workflow["spec"].skip(*OF_SCHEDULE)
            self.draft.note(
                cron,
                f"The imported experiment runs only once. Create a schedule for {cron.value} in chaosboard.",
            )
        known = {f"workflow.{key}": workflow["metadata"][key].name() for key in ("name", "namespace")}
        self.globals = {name: value for name, value in known.items() if value}
        self.globals |= self._parameters(spec["arguments"], "workflow", self.globals)
        self.templates = {one["name"].name(): one for one in spec["templates"].items()}
        self.reached = set()
        for name, template in self.templates.items():
            template.named(name or template.where)
        if spec["entrypoint"]:
            calls = [spec["entrypoint"], *filter(None, [spec["onExit"]])]
        else:
            calls = [template["name"] for template in self.templates.values()]
        for call in calls:
            if spec["entrypoint"] or call.name() not in self.reached:
                at = self._read_template(
                    call, self._parameters(spec["arguments"], "inputs", self.globals), (), at
                )
        for name, template in self.templates.items():
            if name not in self.reached:
                self.draft.note(template, "No imported step uses this template.")
        return at

    def _parameters(self, holder: Part, scope: str, values: Values) -> Values:
        found = {}
        for parameter in holder["parameters"].items():
            name, value = parameter["name"].name(), parameter.first("value", "default")
            parameter.skip("description", "enum")
            if value.value is not None and not isinstance(value.value, dict | list):
                found[f"{scope}.parameters.{name}"] = self._fill_tags(value.name(), values)
        return found

    def _fill_tags(self, text: str, values: Values) -> str:
        def value_of(tag: re.Match[str]) -> str:
            return self._spend_characters(values.get(tag[1].strip(), tag[0]))

        return _TAG.sub(value_of, self._spend_characters(text))

    def _spend_characters(self, text: str) -> str:
        self.characters.spend(len(text))
        return text

    def _read_template(self, call: Part, arguments: Values, way: tuple[str, ...], at: float) -> float:
        """Reads the template that `call` names, and returns when it ends. `way` lists its callers."""
        name = call.name()
        if name not in self.templates:
            self.draft.note(call, f"There is no template {name or 'of that name'}.")
            return at
        self.reached.add(name)
        template = self.templates[name]
        if len(way) >= MAX_NESTING or name in way:
            self.draft.note(template, "The templates refer to each other in a loop.")
            return at
        template.skip(*OF_TEMPLATE)
        values = self.globals | self._parameters(template["inputs"], "inputs", self.globals) | arguments
        with self.draft.leave_out_on_error(template, "Step"):
            for group in template["steps"].items():
                at = max(
                    (self._read_step(one, values, (*way, name), at) for one in group.items()), default=at
                )
            at = self._read_dag_tasks(template["dag"]["tasks"].items(), values, (*way, name), at)
            if pause := template["suspend"]["duration"]:
                pause.fill = lambda value: self._fill_tags(str(value), values)
                at += amounts.seconds(pause)
            elif "suspend" in [entry.key for entry in template.entries()]:
                raise NotKept("it waits until someone resumes the workflow.")
            at = self._read_own_work(template, values, at)
        return at

    def _read_step(self, step: Part, values: Values, way: tuple[str, ...], at: float) -> float:
        with self.draft.leave_out_on_error(step.named(step["name"].name(step.where)), "Step"):
            if keys := [key for key in CONDITIONS if step[key]]:
                raise NotKept(f"no equivalent for {', '.join(keys)}.")
            return self._read_template(
                step["template"], self._parameters(step["arguments"], "inputs", values), way, at
            )
        return at

    def _read_dag_tasks(self, tasks: list[Part], values: Values, way: tuple[str, ...], at: float) -> float:
        named = {task["name"].name(): task for task in tasks}
        needs = {name: _dependencies(task) for name, task in named.items()}
        try:
            order = list(graphlib.TopologicalSorter(needs).static_order())
        except graphlib.CycleError:
            raise NotKept("its tasks depend on one another.") from None
        if unknown := [name for name in order if name not in named]:
            raise NotKept(f"can't follow the dependency {unknown[0]}.")
        ends: dict[str, float] = {}
        for name in order:
            ends[name] = self._read_step(
                named[name], values, way, max((ends[one] for one in needs[name]), default=at)
            )
        return max(ends.values(), default=at)

    def _read_own_work(self, template: Part, values: Values, at: float) -> float:
        """Reads the resources that a template creates and the time that it waits, and returns when it ends."""
        container = template.first("container", "script")
        words = [word.name() for key in ("command", "args") for word in Part(container.value)[key].items()]
        line = re.sub(r"^\S*sh -c ", "", " ".join(self._fill_tags(" ".join(words), values).split()))
        commands = [command.strip() for command in re.split(r"&&|;|\|", line)]
        resources = _resources(template)
        if template["resource"]["action"].text("create") not in ("create", "apply") or "delete -f" in line:
            raise NotKept("it changes or deletes a resource.")
        if not resources and (wait := re.fullmatch(r"sleep (\d{1,9})", line)):
            at += int(wait[1])
        elif container and not all(map(_HOUSEKEEPING.fullmatch, commands)):
            if not resources:
                raise NotKept("it runs a container.")
            self.draft.note(container, "chaosboard has no equivalent for the command of this step.")
        container.skip()
        for artifact in template["inputs"]["artifacts"].items():
            artifact.skip("name", "path")
        for resource in resources:
            for part in self._documents(resource, values):
                at = self.create(part, at)
        return at

    def _documents(self, resource: Part, values: Values) -> list[Part]:
        """Parses a resource's text, after filling in its tags as Argo does before anything reads the YAML."""
        text = _TAG.sub(rf"{_OPEN}\1{_CLOSE}", self._fill_tags(resource.filled(), values))
        try:
            found = load_all(text, resource.line or 0)
        except BadInput as error:
            raise NotKept(f"can't read its resource: {error.problems[0].message.rstrip('.')}.") from None
        return [Part(_restore_tag_braces(data), lines if resource.line else {}) for data, lines in found]


def _dependencies(task: Part) -> list[str]:
    """Returns the names of the tasks that a task needs. A condition such as `a || b` stays one unknown name."""
    both = (one.strip("() ").removesuffix(".Succeeded") for one in task["depends"].text().split("&&"))
    return [*task["dependencies"].texts(), *filter(None, both)]


def _restore_tag_braces(value: Any) -> Any:
    if isinstance(value, dict):
        return {_restore_tag_braces(key): _restore_tag_braces(inner) for key, inner in value.items()}
    if isinstance(value, list):
        return [_restore_tag_braces(inner) for inner in value]
    return value.replace(_OPEN, "{{").replace(_CLOSE, "}}") if isinstance(value, str) else value
