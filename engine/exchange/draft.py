"""An experiment while it is read from a file of another tool: its checks, its faults, and what was left out."""

import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import cached_property

from engine.errors import BadInput, Problem
from engine.exchange.destinations import Peers
from engine.exchange.parts import Allowance, NotKept, Part, variable_in
from engine.experiment.reader import MAX_DURATION
from engine.faults import REGISTRY as FAULTS
from engine.formats import document, units
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.parameters import build
from engine.probes import REGISTRY as PROBES
from engine.target import Node

DEFAULT_DURATION = 10.0  # seconds of a fault that the file neither ends nor limits
INSTANT = ("kill", "restart")
MAX_ENTRIES = 200  # faults and probes of a file, each; also its different victims
MAX_READ = (
    2000  # resources, steps and activities of a file, with each repetition; also the victims of all faults
)
MAX_NESTING = 50  # templates of a workflow that call one another
_CALLED = {"docker": "container", "systemd": "unit", "process": "process", "toxiproxy": "proxy"}
_TERM = re.compile(r"(?:[^,(]|\([^()]*\))+")  # of a label selector


@dataclass(frozen=True)
class Victim:
    """What a fault of the file hits: the driver that controls it, with its parameters.

    Without a driver, only the name is known. `others` are further victims of the same fault.
    """

    name: str
    driver: str
    params: Json
    others: tuple["Victim", ...] = ()

    @staticmethod
    def of(victims: Sequence["Victim"]) -> "Victim":
        """Combines victims into one that holds the rest as `others`. Raises NotKept for none or too many."""
        if not 0 < len(victims) <= MAX_ENTRIES:
            raise NotKept(f"it has {len(victims):,} targets.")
        return replace(victims[0], others=tuple(victims[1:]))

    @property
    def each(self) -> list["Victim"]:
        return [replace(self, others=()), *self.others]

    @property
    def container(self) -> str:
        """Returns the container of a pod, or "" if the file names none."""
        return str(self.params.get("container", "")) if self.driver == "kubernetes" else ""

    def within(self, container: str) -> "Victim":
        """Returns the same victims, narrowed to this container of each pod."""
        more = {"container": container} if container else {}
        return Victim.of([replace(one, params={**one.params, **more}) for one in self.each])

    def shares(self, other: "Victim") -> bool:
        return not self._keys.isdisjoint(other._keys)

    @cached_property
    def _keys(self) -> set[str]:
        return set(map(repr, self.each))

    def is_node(self, node: Node) -> bool:
        return self._matches_node(node) or any(other._matches_node(node) for other in self.others)

    def _matches_node(self, node: Node) -> bool:
        if not self.driver or not node.control:
            return node.name == self.name
        own, theirs = dict(self.params), node.control_params
        if self.driver == "kubernetes":
            own, theirs = (
                {"namespace": "default", **own},
                {"namespace": "default", "pod": node.name, **theirs},
            )
            own.pop("index", None)
            if not _selector_terms(own.pop("selector", "")) <= _selector_terms(theirs.get("selector", "")):
                return False
        return node.control == self.driver and all(theirs.get(key) == value for key, value in own.items())

    def __str__(self) -> str:
        if self.others:
            return join([str(one) for one in self.each])
        if self.driver != "kubernetes":
            return f"{_CALLED.get(self.driver, '')} {self.name}".strip()
        which = self.params.get("selector") or self.params.get("workload")
        pods = f"pod {self.name}" if "pod" in self.params else f"pods of {which}" if which else "pods"
        container = f"container {self.container} of " if self.container else ""
        return f"{container}{pods} in namespace {self.params.get('namespace', 'default')}"


def _selector_terms(selector: str) -> set[str]:
    return {"".join(term.split()).replace("==", "=") for term in _TERM.findall(selector)}


@dataclass(frozen=True)
class Check:
    """An HTTP request. `url` is the address of the host, as in `https://web:8443`, or "" where the file hides it."""

    name: str
    url: str
    params: Json
    timeout: float | None = None


@dataclass(frozen=True)
class Outgoing:
    """A fault on the calls to `peers` and `pods`, if the services tell their addresses."""

    fault: str
    params: Json
    peers: Peers
    pods: Victim | None = None
    note: str = ""
    optional: bool = False  # else the fault of the step itself would be wider, and is left out without this


@dataclass(frozen=True)
class Step:
    """One fault; `nodes` selects among the nodes of the service, as in an experiment."""

    fault: str
    params: Json
    victim: Victim | None = None
    nodes: str = "one"
    at: float = 0.0
    seconds: float | None = None  # None while nothing has ended it
    where: str = ""
    line: int | None = None
    note: str = ""  # how it differs from the fault of the file
    name: str = ""  # by which a later action ends it
    port: int | None = None  # the only one that it may hit
    in_container: bool = False  # whether it must spare the other containers of the pod
    outgoing: Outgoing | None = None  # takes the place of `fault` and `params`

    @property
    def duration(self) -> float:
        return self.seconds or DEFAULT_DURATION

    def overlaps(self, other: "Step") -> bool:
        """Returns whether both steps may hit the same node at the same time."""
        together = self.at < other.at + other.duration and other.at < self.at + self.duration
        return together and (not (self.victim and other.victim) or self.victim.shares(other.victim))


@dataclass
class Draft:
    """`left_out` names each part of the file that has no equivalent, with its place."""

    name: str
    checks: list[Check] = field(default_factory=list)
    steps: list[Step] = field(default_factory=list)
    left_out: list[Problem] = field(default_factory=list)

    def __post_init__(self) -> None:
        self._read, self._victims = Allowance(MAX_READ, "steps"), Allowance(MAX_READ, "victims")
        self._faults, self._probes = Allowance(MAX_ENTRIES, "faults"), Allowance(MAX_ENTRIES, "probes")
        self._characters = Allowance(document.MAX_CHARACTERS, "characters")

    def leave_out(self, where: str, why: str, line: int | None = None) -> None:
        self._characters.spend(len(where) + len(why))
        self.left_out.append(Problem(where, why, line))

    def note(self, part: Part, why: str) -> None:
        """Lists a whole part of the file as left out, and marks it and its variables as read."""
        part.filled()
        self.leave_out(part.where, why, part.line)

    @contextmanager
    def leave_out_on_error(self, part: Part, what: str = "Fault") -> Iterator[None]:
        """Wraps the reading of a part, and lists the part as left out if that raises NotKept."""
        self._read.spend()
        try:
            yield
        except NotKept as error:
            self.note(part, f"{what} left out: {error}")

    def add(self, step: Step) -> None:
        """Adds a fault to the draft. Raises NotKept for one that chaosboard would refuse."""
        if max(step.at, step.duration) > MAX_DURATION:
            raise NotKept(f"it begins or lasts beyond {MAX_DURATION / 3600:g} hours.")
        for fault in (step, step.outgoing or step):
            _validate_params(FAULTS.get(fault.fault), fault.params)
        self._faults.spend()
        self._victims.spend(len(step.victim.each) if step.victim else 0)
        self._characters.spend(len(str(step)))
        self.steps.append(step)

    def check(self, check: Check) -> None:
        """Adds a probe to the draft. Raises NotKept for one that chaosboard would refuse."""
        _validate_params(PROBES.get("http"), check.params)
        self._probes.spend()
        self.checks.append(check)

    def close(self, *documents: Part) -> "Draft":
        """Finishes and returns the draft, with notes on unread keys, unset variables and missing durations."""
        for part in documents:
            self.left_out += part.rest()
        for name in (self.name, *(check.name for check in self.checks)):
            if unset := variable_in(name):
                self.leave_out(name, f"{unset} isn't set. In the name, replace the variable with a value.")
        for step in self.steps:
            if unset := variable_in(step.params):
                self.leave_out(
                    step.where,
                    f"{unset} isn't set. In the fault, replace the variable with a value.",
                    step.line,
                )
            if step.seconds is None and step.fault not in INSTANT:
                lasts = units.show(DEFAULT_DURATION, "duration")
                self.leave_out(step.where, f"The file sets no duration. The fault lasts {lasts}.", step.line)
        self.steps.sort(key=lambda step: step.at)
        return self


def _validate_params(cls: type, params: Json) -> None:
    try:
        build(cls, params)
    except BadInput as error:
        raise NotKept(f"{str(error.problems[0]).rstrip('.')}.") from None
