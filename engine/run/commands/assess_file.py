"""The application that a file describes, and the state of its latest assessment on this host."""

import hashlib
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path
from typing import Any

from engine import drivers, experiment
from engine import state as files
from engine.assessment import Plan, Step, Try
from engine.assessment.cluster import failover_command
from engine.assessment.plan_parts import FAIL_ON, FINDINGS
from engine.assessment.plans.plan_scope import probe_of
from engine.drivers.shared import backends
from engine.errors import BadInput, EngineError, Problem, Refused, shape
from engine.experiment import Experiment, sizes
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.inspection.checks import unreachable
from engine.judge.result import Result
from engine.parameters import build
from engine.probes import REGISTRY as PROBES
from engine.run.commands import assess_aborts
from engine.run.commands.run_command import text_of
from engine.run.preparation import refusals
from engine.runtime.installation import MANAGE
from engine.target import Node, Target
from engine.target.local_paths import anchored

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
    fail_on: str = FINDINGS
    failover_command: str = ""

    @classmethod
    def read(cls, file: Path) -> "Described":
        """The file may be any experiment with `targets`. Raises BadInput."""
        if not file.exists() and not file.suffix:
            raise Refused(f"There is no file {file}.", f"For a stored service, use: {MANAGE} assess NAME")
        data, lines = experiment.load(text_of(file))
        if not isinstance(data, Mapping):
            raise BadInput([Problem(str(file), f"Must be a mapping with `targets`, not {shape(data)}.")])
        if not data.get("targets"):
            raise BadInput([Problem("targets", "Describe the entry service and its dependencies.")])
        return cls.of_document(data, lines)

    @classmethod
    def of_document(cls, data: Mapping[str, Any], lines: Mapping[str, int]) -> "Described":
        """`lines` has the line of each key in its file. Raises BadInput."""
        data = dict(data)
        if (fail_on := data.pop("fail_on", FINDINGS)) not in FAIL_ON:
            raise BadInput([Problem("fail_on", f"Use {' or '.join(FAIL_ON)}.", lines.get("fail_on"))])
        command = failover_command.read(data.pop(failover_command.OPTION, None))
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
            anchored(
                replace(s, connection=s.connection.over(found.connection)) if s.name == found.target else s
            )
            for s in map(backends.pinned, found.targets)
        )
        journeys = tuple(journey.to_dict() for journey in found.journeys)
        return cls(found.target, services, journeys, found, fail_on, command)

    def experiment(self, step: Step) -> Experiment:
        """With the services and abort conditions that the file has now, also for a step that was planned earlier."""
        self.service(step.service)
        planned = replace(Experiment.from_dict(step.document), targets=self.services)
        return assess_aborts.guarded(planned, step, self.file)

    def service(self, name: str) -> Target:
        for service in self.services:
            if service.name == name:
                return service
        raise Refused(f"The file no longer describes {name}.", "Assess again without --resume.")

    def found(self) -> "Described":
        """With the nodes that selectors find. The plan lists a service without any as not tested."""
        return replace(self, services=tuple(map(_with_nodes, self.services)))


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
def prepared(services: Sequence[Target], *, links_only: bool) -> Iterator[None]:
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
            _wait_for(service, end)
        yield


def start_commands(services: Sequence[Target]) -> None:
    """Within `prepared`: starts the nodes with a `command` again that have exited. Raises EngineError."""
    for service in services:
        own = [(node, driver) for node in service.nodes if (driver := drivers.control(node))]
        if [node for node, driver in own if driver.starts() and driver.prepare(node)]:
            _wait_for(service, time.monotonic() + START_TIMEOUT)


def _wait_for(service: Target, end: float) -> None:
    """Raises EngineError where a node does not answer by then."""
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
        """`name` is what messages call the file."""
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

    def begin(self, plan: Plan) -> None:
        files.remove(self._folder / "plan.json")
        for path in self._folder.glob("try-*.json"):
            files.remove(path)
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
