"""An experiment: steady state, faults, limits and expectations; read from a document and checked.

The document is the YAML of `docs/experiments.md`; `Experiment.from_dict` names every problem with
its place and what would be right, `to_dict` writes the same form back.
"""

import random
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, cast

from engine import document
from engine.document import Lines
from engine.drivers import driver_for
from engine.errors import BadInput, Problem, Refused, suggest
from engine.experiment.documents import ExperimentDocument, LimitsDocument, SteadyStateDocument
from engine.experiment.reader import Reader, shown
from engine.experiment.timing import Moments, Pulse
from engine.experiment.tolerance import Comparison, Tolerance, comparison
from engine.faults import REGISTRY as FAULTS
from engine.faults import Fault
from engine.history.transactions import LEVELS
from engine.json_object import Json
from engine.parameters import build, dump, with_parameters
from engine.probes import REGISTRY as PROBES
from engine.probes import Probe
from engine.target import Target, TargetDocument
from engine.target.capabilities import Wrap, ways_of
from engine.target.connection import Connection
from engine.workloads import REGISTRY as WORKLOADS
from engine.workloads import Workload

FOREIGN = "This experiment is written for another tool. Import it: python -m engine import FILE"
STEP_KEYS = ("at", "for", "pulse", "moments")  # of a step, beside the name of its fault
MAX_SEED_LENGTH = 100  # characters
DEPENDENTS = "dependents"  # in `watch`: all services that depend on the target, directly or through others


@dataclass(frozen=True)
class SteadyState:
    """A probe, and the tolerance within which the target counts as steady; times in seconds."""

    name: str
    kind: str
    probe: Probe
    tolerance: Tolerance
    every: float = 0.1
    timeout: float = 1.0
    service: str = ""  # a watched service; the target if empty


@dataclass(frozen=True)
class Step:
    """One fault, `at` seconds after the baseline, for `duration` seconds; with a `rhythm`, only in parts of these."""

    at: float
    duration: float
    kind: str
    fault: Fault
    rhythm: Pulse | Moments | None = None

    def windows(self, dice: random.Random) -> list[tuple[float, float]]:
        """The (start, duration) of each period in which the fault is active, in seconds after the baseline."""
        if self.rhythm is None:
            return [(self.at, self.duration)]
        return [(self.at + start, length) for start, length in self.rhythm.windows(self.duration, dice)]

    def rehearse(self, target: Target) -> None:
        """Checks every node that the fault may hit now; raises Refused or Unreachable where an injection would be."""
        for node in self.fault.candidates(target):
            _, driver = driver_for(node, self.fault.required())
            if why := self.fault.why_not_inject(driver, node):
                raise Refused(f"Can't target {node.name}: {why}")
            if isinstance(driver, Wrap) and any(Wrap in way for way in ways_of(self.fault.required())):
                self.fault.capture(driver, node)  # some programs take no notice of what they run under
        self.fault.rehearse(target)


@dataclass(frozen=True)
class AbortCondition:
    """The run stops and heals when the figures of the probe called `probe` satisfy `when` for `over` seconds."""

    probe: str
    when: Tolerance
    over: float = 5.0


@dataclass(frozen=True)
class Recovery:
    """The wait after the last fault: steady for `stable` seconds, at most `timeout` seconds."""

    timeout: float = 60.0
    stable: float = 5.0


@dataclass(frozen=True)
class Expect:
    """The expectations; one that is None is not judged. Times in seconds."""

    recover_within: float | None = None
    detect_within: float | None = None
    availability: Comparison | None = None
    p99: Comparison | None = None
    lost_writes: int | None = None
    linearizable: bool | None = None
    isolation: str | None = None
    max_staleness: float | None = None


@dataclass(frozen=True)
class Watch:
    """A service that is watched while the target has its faults."""

    service: str  # or DEPENDENTS
    expect: Expect | None = None  # the experiment's expectations if None


@dataclass(frozen=True)
class Experiment:
    """`watch` is None where the document names none: then the services that depend on the target are watched."""

    name: str
    target: str
    steady_state: tuple[SteadyState, ...]
    faults: tuple[Step, ...] = ()
    together: bool = False  # a node may have two of its faults at the same time
    seed: str = ""  # of the random nodes, links and moments; each run has its own if empty
    workload: tuple[str, Workload] | None = None
    baseline: float = 10.0
    recovery: Recovery = field(default_factory=Recovery)
    abort_when: tuple[AbortCondition, ...] = ()
    expect: Expect = field(default_factory=Expect)
    targets: tuple[Target, ...] = ()
    watch: tuple[Watch, ...] | None = None
    connection: Json = field(default_factory=dict)  # parameters that replace those of the target's connection

    @property
    def duration(self) -> float:
        """The seconds that a run lasts at most."""
        faults = max((step.at + step.duration for step in self.faults), default=0.0)
        return self.baseline + faults + self.recovery.timeout

    @property
    def watched(self) -> tuple[str, ...]:
        """The watched services that the document names."""
        named = [watch.service for watch in self.watch or () if watch.service != DEPENDENTS]
        return tuple(dict.fromkeys([*named, *(s.service for s in self.steady_state if s.service)]))

    @property
    def watches_dependents(self) -> bool:
        return self.watch is None or any(watch.service == DEPENDENTS for watch in self.watch)

    @property
    def watched_targets(self) -> tuple[Target, ...]:
        """The watched services among those that the document describes."""
        names = {*self.watched, *(dependents(self.target, self.targets) if self.watches_dependents else ())}
        return tuple(target for target in self.targets if target.name in names)

    def watching(self, services: Sequence[Target]) -> "Experiment":
        """This experiment on these watched services: each has a steady state, the usual one where none is given."""
        own = [state for state in self.steady_state if not state.service]
        for service in services:
            states = [state for state in self.steady_state if state.service == service.name]
            own += states or [_usual_steady_state(service)]
        known = {watch.service: watch for watch in self.watch or ()}
        usual = known.get(DEPENDENTS, Watch(DEPENDENTS))
        watch = tuple(known.get(s.name, replace(usual, service=s.name)) for s in services)
        return replace(self, steady_state=tuple(own), watch=watch)

    @classmethod
    def from_dict(cls, data: object, lines: Lines | None = None) -> "Experiment":
        """Raises BadInput with every problem; `lines` (from `load`) adds their line numbers."""
        return _Reader(lines or {}).experiment(data)

    def to_dict(self) -> ExperimentDocument:
        result: ExperimentDocument = {"name": self.name, "target": self.target}
        if self.targets:
            result["targets"] = [_target_to_dict(t) for t in self.targets]
        if self.connection:
            result["connection"] = self.connection
        result["steady_state"] = [_steady_to_dict(s) for s in self.steady_state]
        if self.watch is not None:
            result["watch"] = [
                {"service": w.service, "expect": _expect_to_dict(w.expect)} if w.expect else w.service
                for w in self.watch
            ]
        if self.workload:
            result["workload"] = {self.workload[0]: dump(self.workload[1])}
        result["baseline"] = shown(self.baseline)
        result["faults"] = [
            {
                "at": shown(s.at),
                "for": shown(s.duration),
                **({s.rhythm.key: s.rhythm.text()} if s.rhythm else {}),
                s.kind: dump(s.fault),
            }
            for s in self.faults
        ]
        if self.together:
            result["together"] = True
        if self.seed:
            result["seed"] = self.seed
        result["recovery"] = {
            "timeout": shown(self.recovery.timeout),
            "stable": shown(self.recovery.stable),
        }
        if self.abort_when:
            result["abort_when"] = [
                {"probe": a.probe, "tolerance": a.when.to_dict(), "over": shown(a.over)}
                for a in self.abort_when
            ]
        expect = _expect_to_dict(self.expect)
        if expect:
            result["expect"] = expect
        return result


def dependents(name: str, services: Sequence[Target]) -> list[str]:
    """The names of those `services` that depend on the one called `name`, directly or through others."""
    found = [name]
    for needed in found:
        found += [s.name for s in services if needed in s.depends_on and s.name not in found]
    return found[1:]


def load(text: str) -> tuple[Any, Lines]:
    """The document in `text` and its line numbers, to be given to `Experiment.from_dict`."""
    return document.load(text)


def _target_to_dict(target: Target) -> TargetDocument:
    result = target.to_dict()
    del result["environment"], result["max_down"]
    return result


def _usual_steady_state(service: Target) -> SteadyState:
    kind = service.kind if service.kind in PROBES else "tcp"
    tolerance = Tolerance((comparison("availability", ">= 99%"),))
    return SteadyState(service.name, kind, PROBES.get(kind)(), tolerance, service=service.name)


def _steady_to_dict(state: SteadyState) -> SteadyStateDocument:
    result: SteadyStateDocument = {"service": state.service} if state.service else {}
    result |= {"probe": {state.kind: dump(state.probe)}, "every": shown(state.every)}
    if state.name != f"{state.service} {state.kind}".strip():
        result["name"] = state.name
    result["timeout"] = shown(state.timeout)
    result["tolerance"] = state.tolerance.to_dict()
    return result


def _expect_to_dict(expect: Expect) -> LimitsDocument:
    result: Json = {}
    for name in ("recover_within", "detect_within", "max_staleness"):
        if (value := getattr(expect, name)) is not None:
            result[name] = shown(value)
    for name in ("availability", "p99"):
        if (bound := getattr(expect, name)) is not None:
            result[name] = bound.text()
    for name in ("lost_writes", "linearizable", "isolation"):
        if (value := getattr(expect, name)) is not None:
            result[name] = value
    return cast("LimitsDocument", result)


class _Reader(Reader):
    KEYS = (
        "name",
        "target",
        "targets",
        "connection",
        "steady_state",
        "watch",
        "workload",
        "baseline",
        "faults",
        "together",
        "seed",
        "recovery",
        "abort_when",
        "expect",
    )

    def experiment(self, raw: object) -> Experiment:
        if isinstance(raw, Mapping) and ("apiVersion" in raw or ("method" in raw and "faults" not in raw)):
            raise BadInput([Problem("", FOREIGN)])
        data = self.mapping(raw, "", self.KEYS)
        name = str(data.get("name") or "").strip()
        if not name:
            self.bad("name", "Enter a name.")
        if len(name) > 200:
            self.bad("name", "Use at most 200 characters.")
        targets = [
            self.part(partial(Target.from_dict, item, where), where)
            for where, item in self.items(data.get("targets"), "targets")
        ]
        inline = tuple(t for t in targets if t)
        target = str(data.get("target") or (inline[0].name if inline else "")).strip()
        if not target:
            self.bad("target", "Select a service.")
        if inline and target not in {t.name for t in inline}:
            self.bad("target", f"{target!r} is not described under `targets`")
        steady = self.steady_states(data.get("steady_state"))
        watch = None if data.get("watch") is None else self.watches(data["watch"])
        for service in dict.fromkeys(
            [*(w.service for w in watch or ()), *(s.service for s in steady if s.service)]
        ):
            if inline and service not in {DEPENDENTS, *(t.name for t in inline)}:
                self.bad("watch", f"{service!r} is not described under `targets`")
            if service == target:
                self.bad("watch", f"{service!r} is the target, which is always watched")
        result = Experiment(
            name=name,
            target=target,
            targets=inline,
            steady_state=steady,
            workload=self.workload(data.get("workload")),
            baseline=self.seconds(data, "baseline", "", 10.0),
            faults=self.steps(data.get("faults")),
            together=self.yes_no(data.get("together"), "together"),
            seed=self.seed(data.get("seed")),
            recovery=self.recovery(data.get("recovery", {})),
            abort_when=self.aborts(data.get("abort_when"), steady),
            expect=self.expect(data.get("expect", {})),
            watch=watch,
            connection=self.connection(data.get("connection")),
        )
        if self.problems:
            raise BadInput(self.problems)
        return result

    def connection(self, raw: Any) -> Json:
        """The parameters that were given, also those at their default, with secrets sealed."""
        try:
            connection = build(Connection, raw, "connection")
        except BadInput as error:
            for problem in error.problems:
                self.bad(problem.where, problem.message)
            return {}
        every = dump(connection, defaults=True)
        return {name: every[name] for name in raw or ()} | dump(connection)

    def seed(self, value: object) -> str:
        if value is None:
            return ""
        if isinstance(value, bool) or not isinstance(value, str | int) or len(str(value)) > MAX_SEED_LENGTH:
            self.bad("seed", "Enter a number or a word, such as the seed in the report of a run.")
        return str(value).strip()

    def watches(self, raw: object) -> tuple[Watch, ...]:
        watches: list[Watch] = []
        for where, item in self.items(raw, "watch"):
            data = self.mapping(
                {"service": item} if isinstance(item, str) else item, where, ("service", "expect")
            )
            if not (service := str(data.get("service") or "").strip()):
                self.bad(f"{where}.service", "Select a service.")
            if service in [watch.service for watch in watches]:
                self.bad(f"{where}.service", f"{service!r} is listed twice")
            expect = self.expect(data["expect"], f"{where}.expect") if "expect" in data else None
            watches.append(Watch(service, expect))
        return tuple(watches)

    def steady_states(self, data: object) -> tuple[SteadyState, ...]:
        items = self.items(data, "steady_state")
        if not items:
            self.bad("steady_state", "Add at least one probe with its tolerance.")
        states = [state for where, item in items if (state := self.steady_state(item, where))]
        if states and all(s.service for s in states):
            self.bad("steady_state", "Add a probe of the target: one without `service`.")
        names = [s.name for s in states]
        for name in sorted({n for n in names if names.count(n) > 1}):
            self.bad("steady_state", f"Two probes have the name {name!r}. Choose another one.")
        return tuple(states)

    def steady_state(self, raw: object, where: str) -> SteadyState | None:
        data = self.mapping(raw, where, ("name", "service", "probe", "every", "timeout", "tolerance"))
        spec = with_parameters(data.get("probe"))
        every = self.seconds(data, "every", where, 0.1, least=0.001)
        timeout = self.seconds(data, "timeout", where, 1.0, least=0.001)
        tolerance = self.tolerance(data.get("tolerance", {"availability": ">= 99%"}), f"{where}.tolerance")
        spec = self.mapping(spec, f"{where}.probe", ()) if spec else {}
        kind = self.one_of(spec, (), "probe", f"{where}.probe")
        if kind is None:
            return None
        place = f"{where}.probe.{kind}"
        probe = self.part(lambda: build(PROBES.get(kind, place), spec[kind], place), place)
        if probe is None or tolerance is None:
            return None
        service = str(data.get("service") or "").strip()
        name = str(data.get("name") or f"{service} {kind}".strip())
        return SteadyState(name, kind, probe, tolerance, every, timeout, service)

    def tolerance(self, raw: object, where: str) -> Tolerance | None:
        data = self.mapping(raw, where, ())
        if not data:
            self.bad(where, 'Add a tolerance, for example {availability: ">= 99.9%", p99: "<= 200ms"}')
        read = [self.part(partial(comparison, key, text), f"{where}.{key}") for key, text in data.items()]
        comparisons = tuple(c for c in read if c)
        return Tolerance(comparisons) if comparisons else None

    def workload(self, raw: object) -> tuple[str, Workload] | None:
        if raw is None:
            return None
        data = self.mapping(with_parameters(raw), "workload", ())
        kind = self.one_of(data, (), "workload", "workload")
        if kind is None:
            return None
        place = f"workload.{kind}"
        built = self.part(lambda: build(WORKLOADS.get(kind, place), data[kind], place), place)
        return (kind, built) if built else None

    def steps(self, raw: object) -> tuple[Step, ...]:
        steps = [step for where, item in self.items(raw, "faults") if (step := self.step(item, where))]
        return tuple(sorted(steps, key=lambda step: step.at))

    def step(self, raw: object, where: str) -> Step | None:
        data = self.mapping(raw, where, ())
        at = self.seconds(data, "at", where, 0.0)
        if "for" not in data:
            self.bad(f"{where}.for", "Add a duration, for example 10s.")
        duration = self.seconds(data, "for", where, 1.0, least=0.001)
        rhythm = self.rhythm(data, where, duration)
        kind = self.one_of(data, STEP_KEYS, "fault", where)
        if kind is None:
            return None
        place = f"{where}.{kind}"
        fault = self.part(lambda: build(FAULTS.get(kind, place), data[kind], place), place)
        return Step(at, duration, kind, fault, rhythm) if fault else None

    def rhythm(self, data: Mapping[str, Any], where: str, duration: float) -> Pulse | Moments | None:
        pulse, moments = (str(data.get(cls.key) or "") for cls in (Pulse, Moments))
        if pulse and moments:
            self.bad(f"{where}.moments", "Use pulse or moments, not both.")
        if pulse:
            return self.part(lambda: Pulse.read(pulse, duration), f"{where}.pulse")
        if moments:
            return self.part(lambda: Moments.read(moments, duration), f"{where}.moments")
        return None

    def recovery(self, raw: object) -> Recovery:
        data = self.mapping(raw, "recovery", ("timeout", "stable"))
        timeout = self.seconds(data, "timeout", "recovery", 60.0, least=0.1)
        stable = self.seconds(data, "stable", "recovery", min(5.0, timeout), least=0.1)
        if stable > timeout:
            self.bad("recovery.stable", "Must not be longer than the timeout.")
        return Recovery(timeout, stable)

    def aborts(self, raw: object, steady: tuple[SteadyState, ...]) -> tuple[AbortCondition, ...]:
        result = []
        names = [s.name for s in steady]
        for where, item in self.items(raw, "abort_when"):
            data = self.mapping(item, where, ("probe", "tolerance", "over"))
            probe = str(data.get("probe") or "")
            if probe not in names:
                self.bad(f"{where}.probe", f"Unknown probe {probe!r}; {suggest(probe, names)}")
            when = self.tolerance(data.get("tolerance", {}), f"{where}.tolerance")
            if when:
                result.append(AbortCondition(probe, when, self.seconds(data, "over", where, 5.0, least=0.1)))
        return tuple(result)

    def expect(self, raw: object, where: str = "expect") -> Expect:
        keys = (
            "recover_within",
            "detect_within",
            "availability",
            "p99",
            "lost_writes",
            "linearizable",
            "isolation",
            "max_staleness",
        )
        data = self.mapping(raw, where, keys)
        durations = {
            key: self.seconds(data, key, where, 0.0, least=0.001) if key in data else None
            for key in ("recover_within", "detect_within", "max_staleness")
        }
        bounds = {
            key: self.part(partial(comparison, key, data[key]), f"{where}.{key}")
            for key in ("availability", "p99")
            if key in data
        }
        lost = data.get("lost_writes")
        if lost is not None and (isinstance(lost, bool) or not str(lost).isdecimal()):
            self.bad(f"{where}.lost_writes", f"{lost!r} is not a whole number, 0 or more")
            lost = None
        linearizable = data.get("linearizable")
        if linearizable is not None and not isinstance(linearizable, bool):
            self.bad(f"{where}.linearizable", f"{linearizable!r} is neither true nor false")
            linearizable = None
        isolation = data.get("isolation")
        if isolation is not None and isolation not in LEVELS:
            self.bad(f"{where}.isolation", f"{isolation!r} is not one of {', '.join(LEVELS)}")
            isolation = None
        return Expect(
            recover_within=durations["recover_within"],
            detect_within=durations["detect_within"],
            availability=bounds.get("availability"),
            p99=bounds.get("p99"),
            lost_writes=None if lost is None else int(lost),
            linearizable=linearizable,
            isolation=isolation,
            max_staleness=durations["max_staleness"],
        )
