"""Templates: ready experiments. Each YAML file here is one, and is fitted to a service when it is used."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cache, reduce
from importlib import resources
from importlib.resources.abc import Traversable
from operator import or_
from pathlib import Path
from types import ModuleType
from typing import Any, cast

from engine import kinds
from engine.checkers import REGISTRY as CHECKERS
from engine.clients.shared.client_choice import lacks_requests, why_not_compatible
from engine.drivers import RemoteDriver, driver_for
from engine.errors import BadInput, EngineError, Refused
from engine.experiment import DEPENDENTS, Experiment, _rates, destinations
from engine.experiment.documents import ExperimentDocument
from engine.experiment.plan import problems_of
from engine.experiment.templates.promises import EFFECTS, Aim, Promise, has_leader
from engine.formats import document as documents
from engine.formats import units
from engine.formats.json_object import Json
from engine.formats.text import count, join
from engine.host.storage import mounts
from engine.probes import REGISTRY as PROBES
from engine.probes import usual_for
from engine.runtime import plugins
from engine.target import WORKER, Target

SERVICE, DEPENDENCY, CACHE = "service", "dependency", "cache"
PAUSE = 15.0  # seconds between the faults on the calls to two services: time to recover, and to stay steady
RARELY = "1s"
LOW_RATE = units.show(_rates.LOW, "duration")
BASELINE = "5s"
STEADY_STATE = {"every": "100ms", "tolerance": {"availability": ">= 99%"}}
RECOVERY = {"timeout": "60s", "stable": "5s"}


@dataclass(frozen=True)
class Needs:
    """What a service must be for a template to make sense; the drivers of its nodes decide the rest."""

    kinds: Sequence[str] = ()  # any if empty
    leader: bool = False
    nodes: int = 1
    requests: bool = False  # its probe sends requests, and does not only connect
    root: bool = False  # the fault mounts something on the host of the node
    effects: bool = False  # a journey with an effect runs
    listed: bool = False  # `kinds` are also those that list the template, and never any

    def _takes(self, kind: str) -> bool:
        return kind in self.kinds or not (self.kinds or self.listed)

    def about(self, target: Target) -> bool:
        """Returns whether the template is about services of the target's kind."""
        return self._takes(target.kind) and (has_leader(target) or not self.leader)

    def refuse_unless(self, target: Target) -> None:
        """Raises Refused where `target` is not such a service."""
        if not self._takes(target.kind):
            raise Refused(
                f"For services of type {join(self.kinds)}."
                if self.kinds
                else "No service type uses this template."
            )
        if not self.about(target):
            raise Refused("This template is only for services with a leader.")
        if len(target.nodes) < self.nodes:
            raise Refused(f"Needs {count(self.nodes, 'node')}.", f"Add nodes to {target.name}.")
        if self.requests and not sends_requests(target.kind):
            raise _refusal_without_requests([target])


@dataclass(frozen=True)
class Template:
    """`parts` are those of an experiment, without its name and service; `instead` are other faults, tried in order.

    `good` is the text of all `promises`. A saved template has that text alone, made from its expectations.
    `calls` is a step without `at` and `to`, which replaces the faults where journeys pass through a caller.
    """

    name: str
    title: str
    teaches: str = ""
    good: str = ""
    order: int = 0
    aims_at: str = SERVICE  # the service itself, or its dependency, cache or worker
    needs: Needs = field(default_factory=Needs)
    instead: Sequence[Sequence[Json]] = ()
    parts: ExperimentDocument = field(default_factory=lambda: ExperimentDocument())
    promises: Sequence[Promise] = ()
    calls: Json = field(default_factory=dict)
    calls_first: bool = True  # also where the template is started from the dependency

    @classmethod
    def from_dict(cls, name: str, data: Mapping[str, Any]) -> "Template":
        keys = ("title", "teaches", "good", "order", "aims_at", "calls", "calls_first")
        own = {key: data[key] for key in keys if key in data}
        parts = {key: value for key, value in data.items() if key in ExperimentDocument.__annotations__}
        if isinstance(good := data.get("good"), list):
            own["promises"] = tuple(Promise(**promise) for promise in good)
            own["good"] = " ".join(promise["text"] for promise in good)
        needs = Needs(**data.get("needs", {}))
        if needs.listed:
            listing = (kind for kind, facts in kinds.every() if name in facts.templates)
            needs = replace(needs, kinds=[*dict.fromkeys((*needs.kinds, *listing))])
        return cls(
            name, **own, needs=needs, instead=data.get("instead", ()), parts=cast("ExperimentDocument", parts)
        )

    def good_for(self, target: Target) -> str:
        """Returns the text that says what a good result of this template is for the service."""
        return self.good_of(Aim(target))

    def good_of(self, aim: Aim) -> str:
        return " ".join(promise.text for promise in self.promises if promise.is_made(aim)) or self.good

    def fitted(
        self, target: Target, *, rehearse: bool = False, dependents: Sequence[Target] | None = None
    ) -> ExperimentDocument:
        """Returns the experiment on `target`, with the first faults that its drivers can inject.

        Raises Refused where there are none, or where a promise could not be checked. `dependents` are the services
        that depend on the target, where they are known. The data directory of a node is left open: see
        `data_directory`. `rehearse` also looks at the nodes themselves, which takes a moment.
        """
        return self.aimed(Aim(target, dependents), rehearse=rehearse)

    def aimed(self, aim: Aim, *, rehearse: bool = False) -> ExperimentDocument:
        """Returns the template's experiment for this aim, with the first faults that work. Raises Refused."""
        if not aim.called:
            self.needs.refuse_unless(aim.target)
        if self.needs.effects and EFFECTS not in aim.conditions:
            raise Refused(
                "This template needs a journey with a data check.",
                "Add such a journey to the service that users call.",
            )
        document = self._document_with_promises(aim)
        if aim.dependents is not None and any(isinstance(e, dict) for e in document.get("watch", ())):
            _refuse_without_clients(aim.target, aim.dependents)
        reasons = []
        own = (self.parts.get("faults") or [], *self.instead)
        for faults in [repeat_for_each_service(self.calls, aim.called)] if aim.called else own:
            try:
                return self._parse_and_check(
                    {**document, "faults": list(faults)}, aim, rehearse
                ).to_document()
            except EngineError as error:
                reasons.append(error.problems[0].message if isinstance(error, BadInput) else str(error))
        raise Refused(reasons[0])

    def reachable(self, aim: Aim, *, rehearse: bool) -> Aim:
        """Returns the aim without the services whose calls can't be disturbed, if any other is left."""
        called = []
        for service in aim.called if rehearse and len(aim.called) > 1 else ():
            with suppress(Refused):
                self.aimed(replace(aim, called=[service]), rehearse=True)
                called.append(service)
        return replace(aim, called=called or aim.called)

    def _document_with_promises(self, aim: Aim) -> Json:
        """Returns the document with the limits of the promises that are made for `aim`."""
        target = aim.target
        document = {"name": self.title, "target": target.name, **_usual_parts(target), **self.parts}
        promises = [promise for promise in self.promises if promise.is_made(aim)]
        document["expect"] = reduce(or_, (promise.expect for promise in promises), document.get("expect", {}))
        limits = reduce(or_, (promise.dependents for promise in promises), Json())
        if aim.called:  # the target is the dependent, and those that depend on it inherit its limits
            document["expect"] = document["expect"] | limits
            document["steady_state"] = _rare_checks(aim)
        elif limits or aim.watched:
            names = [service.name for service in aim.watched] or [DEPENDENTS]
            document["watch"] = [{"service": name, "expect": limits} if limits else name for name in names]
        analyzed = any(promise.judgement in CHECKERS for promise in promises if promise.judgement)
        if self.promises and "lost_writes" not in document["expect"] and not analyzed:
            document.pop("workload", None)
        if self.promises and (usual := kinds.Kind.workload) in (workload := document.get("workload") or {}):
            document["workload"] = {kinds.facts_of(target.kind).workload: workload[usual]}
        if any(why_not_compatible(name, target.kind) for name in document.get("workload") or ()):
            raise Refused(
                f"This template needs a workload to find lost writes, but no workload supports type {target.kind}."
            )
        if lacks_requests(target) and document.get("workload") and self.promises:
            raise Refused(
                "This template needs a workload to find lost writes.",
                f"Edit {target.name} and add the requests that write and read data.",
            )
        return document

    def _parse_and_check(self, document: Json, aim: Aim, rehearse: bool) -> Experiment:
        experiment = destinations.bind_services(Experiment.from_dict(document), aim.called)
        if problems := problems_of(experiment, aim.target):
            raise BadInput(problems)
        if self.needs.root:
            _refuse_without_root(experiment, aim.target)
        for step in experiment.faults if rehearse else ():
            step.rehearse(aim.target)
        return experiment


def repeat_for_each_service(step: Json, called: Sequence[Target]) -> list[Json]:
    """Returns the step once for each service, one after another, with that service as its `to`."""
    period = units.parse(step["for"], "duration") + PAUSE
    return [
        {
            "at": units.show(i * period, "duration"),
            **{key: {**v, "to": service.name} if isinstance(v, dict) else v for key, v in step.items()},
        }
        for i, service in enumerate(called)
    ]


def _rare_checks(aim: Aim) -> list[Json]:
    """Returns probes at a low rate, since a health page's own calls to the dependency would look like retries."""
    rare = {**STEADY_STATE, "every": RARELY}
    others = [{"service": other.name, "probe": _probe(other), **rare} for other in aim.dependents or ()]
    return [{"probe": _probe(aim.target), **rare}, *others]


def sends_requests(kind: str) -> bool:
    """Returns whether the usual checks of this kind of service do more than connect."""
    return kind in PROBES and kind not in ("tcp", WORKER)


def _probe(service: Target) -> Json:
    return {usual_for(service.checked_as): {}}


def _usual_parts(target: Target) -> Json:
    return {
        "steady_state": [{"probe": _probe(target), **STEADY_STATE}],
        "baseline": BASELINE,
        "recovery": RECOVERY,
    }


def _refuse_without_clients(target: Target, dependents: Sequence[Target]) -> None:
    """Raises Refused where no check would show what happens to the requests that reach `target`."""
    if not dependents:
        raise Refused(
            f"This template needs a service that depends on {target.name}.",
            "Add its load balancer or an application that uses it, and set the dependency.",
        )
    if not any(sends_requests(service.kind) or service.journeys for service in dependents):
        raise _refusal_without_requests(dependents)


def _refusal_without_requests(services: Sequence[Target]) -> Refused:
    names = join([service.name for service in services])
    if all(service.kind == WORKER for service in services):
        return Refused(
            f"The health checks of {names} send no requests, so they can't show the impact of this fault.",
            "Use this template on a service with a port.",
        )
    return Refused(
        f"The health checks of {names} only open a connection, so they can't show the impact of this fault.",
        "Choose a type that sends requests, such as http.",
    )


def _refuse_without_root(experiment: Experiment, target: Target) -> None:
    """Raises Refused if a fault on a local node needs to mount something, and this process may not."""
    for step in experiment.faults if mounts.why_not_mount() else ():
        for node in step.fault.candidates(target):
            if not isinstance(driver_for(node, step.fault.required())[1], RemoteDriver):
                raise Refused("Needs root.", "Run chaosboard as root, or control the nodes through an agent.")


@cache
def templates() -> tuple[Template, ...]:
    """Returns this folder's templates in the order in which people see them, then those of other packages."""
    built_in = [_read(name, file) for name, file in _files().items()]
    return (*sorted(built_in, key=lambda template: template.order), *FOREIGN.all().values())


def _files() -> dict[str, Path]:
    return {file.stem.replace("_", "-"): file for file in sorted(Path(__file__).parent.glob("*.yaml"))}


def _read(name: str, file: Traversable) -> Template:
    return Template.from_dict(name, documents.load(file.read_text(encoding="utf-8"))[0])


def _load_plugin_template(name: str, package: object) -> Template:
    """Reads the file `NAME.yaml` in the package that an entry point names. Raises if it has a mistake."""
    if not isinstance(package, ModuleType):
        raise plugins.Unfit("its entry point must name the package that holds its YAML file")
    if name.startswith("own-"):
        raise plugins.Unfit("names that begin with own- are reserved for saved templates")
    template = _read(name, resources.files(package) / f"{name.replace('-', '_')}.yaml")
    limits = [promise.expect for promise in template.promises]
    for faults in (template.parts.get("faults") or [], *template.instead):
        usual = {"name": template.title, "target": SERVICE, **_usual_parts(Target(SERVICE, ()))}
        expect = reduce(or_, limits, dict(template.parts.get("expect", {})))
        Experiment.from_dict({**usual, **template.parts, "faults": list(faults), "expect": expect})
    return template


FOREIGN = plugins.Family("templates", _load_plugin_template, _files)
