"""The application that a file describes, and the state of its latest assessment on this host."""

import hashlib
import os
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from functools import cache
from pathlib import Path

from engine import drivers
from engine import state as files
from engine.assessment import Options, Plan, Step, Try
from engine.assessment.cluster import failover_command
from engine.assessment.commands.handover import Origin
from engine.assessment.lists import file as application_file
from engine.assessment.lists import selection
from engine.assessment.lists.file import ApplicationFile
from engine.assessment.plan_parts import DEFECTS, FINDINGS, TIPPING_POINT
from engine.assessment.plans.plan_scope import probe_of
from engine.drivers.shared import backends
from engine.drivers.shared.host_nodes import fill_process_ports
from engine.errors import BadInput, EngineError, Problem, Refused
from engine.experiment import Experiment, sizes
from engine.experiment.objectives import Objectives, strictest
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.inspection.checks import unreachable
from engine.inspection.placement import add_reported_zones
from engine.judge.result import Result
from engine.parameters import build
from engine.probes import REGISTRY as PROBES
from engine.run.commands import assess_aborts
from engine.run.commands.input_file import text_of
from engine.run.preparation import refusals
from engine.runtime.installation import MANAGE
from engine.target import Node, Target
from engine.target.local_paths import with_absolute_paths

KEYS = ("name", "target", "targets", "journeys", "connection", "abort_when")  # those that an assessment reads
START_TIMEOUT = 60.0  # seconds for the nodes with a `command` to answer
START_PAUSE = 0.25  # seconds between two checks of them


@dataclass(frozen=True)
class Described:
    """`journeys` are those beside the ones of the services. `file` is the whole as an experiment."""

    entry: str
    services: tuple[Target, ...]
    journeys: tuple[Json, ...]
    file: Experiment
    application: ApplicationFile
    failover_command: str = ""
    # The zones that nodes have reported, by service and node. A node that is slow to answer later keeps its zone.
    _zones: dict[tuple[str, str], str] = field(default_factory=dict, compare=False)

    @classmethod
    def read(cls, file: Path) -> "Described":
        """Reads the application from a file, which may be any experiment with `targets`. Raises BadInput."""
        if not file.exists() and not file.suffix:
            raise Refused(f"There is no file {file}.", f"For a stored service, use: {MANAGE} assess NAME")
        return cls.of_application(application_file.load(text_of(file), os.environ))

    @classmethod
    def of_document(cls, data: Json) -> "Described":
        """Reads the application from the data that a file would have. Raises BadInput."""
        return cls.of_application(application_file.read(data, {}))

    @classmethod
    def of_application(cls, application: ApplicationFile) -> "Described":
        data, lines = application.as_experiment, application.lines
        command = failover_command.read_command(data.pop(failover_command.OPTION, None))
        is_guarded = bool(data.get("abort_when"))  # its conditions name the probes that a run of it has
        probes = {} if is_guarded else {"steady_state": [{"probe": "tcp"}]}
        found = sizes.accept({"name": "Assessment", **probes, **data}, dict(lines))
        used = (*KEYS, "steady_state") if is_guarded else KEYS
        if list(data.get("expect") or ()) == ["lost_writes"]:  # the objective of a store
            used = (*used, "expect")
        if unused := [f"`{key}`" for key in data if key not in used]:
            print(
                f"note: An assessment plans its own experiments, and ignores {join(unused)}.", file=sys.stderr
            )
        services = tuple(  # as the runs see them
            with_absolute_paths(
                replace(s, connection=s.connection.over(found.connection)) if s.name == found.target else s
            )
            for s in map(backends.pin_service, map(fill_process_ports, found.targets))
        )
        journeys = tuple(journey.to_dict() for journey in found.journeys)
        return cls(found.target, services, journeys, found, application, command)

    @property
    def fail_on(self) -> str:
        """Returns which findings fail the assessment. A list of tests lets risks pass by default, as in the dashboard."""
        return str(
            self.application.settings.get("fail_on", DEFECTS if self.application.has_tests else FINDINGS)
        )

    @property
    def objectives(self) -> Objectives:
        return strictest([self.application.objectives, self.file.expect.loss])

    def add_settings(self, options: Options) -> Options:
        """Returns the options of a command with the file's settings and objectives, where the command has none."""
        settings = self.application.settings
        names = ("restart", "allow_data_loss", "locks", "like")
        options = replace(
            options,
            failover_command=options.failover_command or self.failover_command,
            objectives=self.objectives,
            **{name: getattr(options, name) or settings[name] for name in names if name in settings},
        )
        if _chooses_tests(options):
            return options
        asked = sorted({test.question for test in self.application.questions})
        has_search = TIPPING_POINT in asked if self.application.has_tests else settings.get("tipping_point")
        return replace(options, also=tuple(asked), tipping_point=options.tipping_point or bool(has_search))

    def narrow_to_tests(self, plan: Plan, options: Options) -> Plan:
        """Returns the plan of the file's `tests`, unless it has none or the options choose others. Raises BadInput."""
        application = self.application
        if not application.has_tests or _chooses_tests(options):
            return plan
        if not (application.questions or application.experiments):
            why = "The list is empty. Add a test, or remove `tests` to run all that chaosboard proposes."
            raise BadInput([Problem("tests", why, application.lines.get("tests"))])
        planned = [test.place for test in selection.tests_in(plan, plan.steps)]
        places = application.places(planned)
        places += [place for place in planned if place.question == TIPPING_POINT and place not in places]
        saved = (each.experiment.with_lost_services(self.services) for each in application.experiments)
        experiments = list(map(selection.experiment_step, saved))
        return selection.narrow_plan(plan, places, experiments)

    def experiment(self, step: Step) -> Experiment:
        """Returns the step's experiment with the file's present services and abort conditions, even for an old plan."""
        self.service(step.service)
        if not step.is_experiment:
            planned = replace(
                Experiment.from_dict(step.document), targets=self.services, objectives=self.objectives
            )
            return assess_aborts.add_abort_conditions(planned, step, self.file)
        for saved in self.application.experiments:
            if saved.experiment.name == step.title:
                return self.add_services(saved.experiment)
        raise Refused(f"The file no longer has the test “{step.title}”.", "Assess again without --resume.")

    def add_services(self, experiment: Experiment) -> Experiment:
        """Returns a saved experiment with the file's services, each with its journeys, as the dashboard has them."""
        services = []
        for service in self.services:
            own = [each for each in self.journeys if (each.get("service") or self.entry) == service.name]
            replaced = {journey["name"] for journey in own}
            kept = (journey for journey in service.journeys if journey.get("name") not in replaced)
            services.append(replace(service, journeys=(*own, *kept)))
        return replace(
            experiment,
            targets=tuple(services),
            objectives=strictest([self.objectives, experiment.objectives]),
        )

    def service(self, name: str) -> Target:
        for service in self.services:
            if service.name == name:
                return service
        raise Refused(f"The file no longer describes {name}.", "Assess again without --resume.")

    def found(self) -> "Described":
        """Returns a copy whose services have the nodes that their selectors find now, with their zones."""
        return replace(self, services=tuple(self._add_zones(_with_nodes(each)) for each in self.services))

    def _add_zones(self, service: Target) -> Target:
        nodes = (
            replace(n, zone=n.zone or self._zones.get((service.name, n.name), "")) for n in service.nodes
        )
        service = add_reported_zones(replace(service, nodes=tuple(nodes)))
        self._zones.update({(service.name, node.name): node.zone for node in service.nodes})
        return service


def _chooses_tests(options: Options) -> bool:
    return bool(
        options.only or options.verifies or options.quick or options.known or options.failover_command
    )


def _with_nodes(service: Target) -> Target:
    try:
        return drivers.find(service)
    except EngineError as error:
        _warn(f"note: Can't find the nodes of {service.name}. {error}")
    return service


@cache
def _warn(text: str) -> None:
    """Prints each text once, since the nodes are looked for before several steps."""
    print(text, file=sys.stderr)


@contextmanager
def prepare_services(services: Sequence[Target], *, links_only: bool) -> Iterator[None]:
    """Opens all links and starts all nodes that have a `command`. A run would do that for its target alone."""
    with ExitStack() as stack:
        started: dict[str, Target] = {}
        for service, node in ((each, node) for each in services for node in each.nodes):
            wanted = Node(node.name, node.address, node.upstream) if links_only else node
            for name, driver in drivers.drivers_of(wanted):
                if driver.prepare(wanted):
                    stack.callback(driver.release, wanted)
                    started |= {} if name == "link" else {service.name: service}
        end = time.monotonic() + START_TIMEOUT
        for service in started.values():
            _wait_until_reachable(service, end)
        yield


def start_commands(services: Sequence[Target]) -> None:
    """Restarts exited nodes that have a `command`. Call it within `prepare_services`. Raises EngineError."""
    for service in services:
        own = [(node, driver) for node in service.nodes if (driver := drivers.control(node))]
        if [node for node, driver in own if driver.starts() and driver.prepare(node)]:
            _wait_until_reachable(service, time.monotonic() + START_TIMEOUT)


def _wait_until_reachable(service: Target, end: float) -> None:
    """Waits for all nodes to answer. Raises EngineError if one does not by the monotonic time `end`."""
    kind, parameters = probe_of(service)
    probe = build(PROBES.get(kind), parameters, kind)
    while missing := unreachable(service, probe=probe, with_faults=False):
        if time.monotonic() > end:
            raise refusals.out_of_reach(service, missing)
        time.sleep(START_PAUSE)  # the nodes are starting


class Journal:
    """The plan and the tries for one file. It holds a lock until it is closed.

    One that is `apart`, as for a verification, leaves the latest assessment as it is.
    """

    def __init__(self, state: Path, file: Path, *, apart: bool = False, name: str = "") -> None:
        """Locks the file's journal, or raises Refused if it is in use. `name` stands for the file in messages."""
        self._file = name or file
        self._folder = state / "assessments" / hashlib.sha256(bytes(file.resolve())).hexdigest()[:16]
        self._folder.mkdir(parents=True, exist_ok=True)
        lock = files.lock(self._folder / "lock", "assess")
        if isinstance(lock, str):
            raise Refused(f"{self._file} is already being assessed.", "Wait until that assessment ends.")
        self._lock = lock
        if apart:
            self._folder /= "apart"
            self._folder.mkdir(exist_ok=True)
        self.tries: list[Try] = []

    @property
    def origin(self) -> Origin | None:
        """Returns how the assessment was started, or None for one of an earlier release."""
        stored = files.read(self._folder / "origin.json")
        return Origin.from_dict(stored) if stored else None

    def begin(self, plan: Plan, origin: Origin | None = None) -> None:
        files.remove(self._folder / "plan.json")
        for path in self._folder.glob("try-*.json"):
            files.remove(path)
        files.write(self._folder / "origin.json", origin and origin.to_dict())
        self.replace_plan(plan)

    def replace_plan(self, plan: Plan) -> None:
        files.write(self._folder / "plan.json", plan.to_dict())

    def resume(self) -> Plan:
        if not (stored := files.read(self._folder / "plan.json")):
            raise Refused(f"Can't resume: {self._file} has not been assessed here.", "Leave out --resume.")
        while one := files.read(self._next_path):
            self.tries.append(
                Try(one["step"], one["run"], Result.from_dict(one["result"]), one.get("took", 0.0))
            )
        return Plan.from_dict(stored)

    @property
    def _next_path(self) -> Path:
        return self._folder / f"try-{len(self.tries)}.json"

    def add(self, one: Try) -> None:
        path = self._next_path
        self.tries.append(one)
        files.write(
            path, {"step": one.step, "run": one.run, "result": one.result.to_dict(), "took": one.took}
        )

    def close(self) -> None:
        self._lock.close()
