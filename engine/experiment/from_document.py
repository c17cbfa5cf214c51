"""Reads the document of an experiment into its parts."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from typing import Any, TypeVar

from engine import alerts as _alerts
from engine.clients import sealed_options
from engine.errors import BadInput, Problem, suggest
from engine.experiment import _turns, losses
from engine.experiment import objectives as _objectives
from engine.experiment._fault_reader import STEP_KEYS as STEP_KEYS
from engine.experiment._fault_reader import FaultReader, in_time_order
from engine.experiment.journey_reader import JourneyReader
from engine.experiment.load import LoadCommand
from engine.experiment.objectives import Objectives
from engine.experiment.parts import (
    ALERT_LIMITS,
    COMPARED_LIMITS,
    COUNT_LIMITS,
    DEPENDENTS,
    DURATION_LIMITS,
    IMPACTS,
    TARGET_LIMITS,
    USER_LIMITS,
    WATCHED_LIMITS,
    AbortCondition,
    Expect,
    Pace,
    Recovery,
    SteadyState,
    Surge,
    Watch,
)
from engine.experiment.tolerance import Tolerance, comparison
from engine.formats.json_object import Json
from engine.journeys import Journey
from engine.parameters import build, dump, with_parameters
from engine.probes import REGISTRY as PROBES
from engine.probes import Probe, usual_for
from engine.runtime.installation import ENGINE
from engine.target import WORKER, Target
from engine.target.connection import Connection
from engine.workloads import REGISTRY as WORKLOADS
from engine.workloads import Workload

FOREIGN = f"This experiment is written for another tool. Import it: {ENGINE} import FILE"
MAX_SEED_LENGTH = 100  # characters
MAX_JOURNEYS = 200  # of an experiment, of a service, and of a run
MAX_SURGE = 100  # times the rates of the journeys
T = TypeVar("T")


class ExperimentReader(FaultReader):
    """Has a method for each part of the document."""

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
        "journeys",
        "load",
        "stored_journeys",
        "surge",
        "pace",
        "exited",
        "burst",
        "objectives",
    )

    def experiment(self, raw: object, make: Callable[..., T]) -> T:
        """Reads all parts of the document, and passes them to `make`. Raises BadInput with every problem."""
        if isinstance(raw, Mapping) and ("apiVersion" in raw or ("method" in raw and "faults" not in raw)):
            raise BadInput([Problem("", FOREIGN)])
        data = self.mapping(raw, "", self.KEYS)
        name = str(data.get("name") or "").strip()
        if not name:
            self.bad("name", "Enter a name.")
        if len(name) > 200:
            self.bad("name", "Use at most 200 characters.")
        targets = [self.service(item, where) for where, item in self.items(data.get("targets"), "targets")]
        inline = tuple(t for t in targets if t)
        target = str(data.get("target") or (inline[0].name if inline else "")).strip()
        if not target:
            self.bad("target", "Select a service.")
        if inline and target not in {t.name for t in inline}:
            self.bad("target", f"{target!r} is not described under `targets`")
        journeys = self.journeys(data.get("journeys"), "journeys")
        for i, journey in enumerate(journeys if inline else ()):
            for service in (name for name in journey.services if name not in {t.name for t in inline}):
                self.bad(f"journeys.{i}", f"{service!r} is not described under `targets`")
        steady = self.steady_states(
            data.get("steady_state") or _default_steady_state(journeys, inline, target)
        )
        watch = None if data.get("watch") is None else self.read_watches(data["watch"])
        named = {s.service: "steady_state" for s in steady if s.service}
        for service, key in ({**named, **{w.service: "watch" for w in watch or ()}}).items():
            if inline and service not in {DEPENDENTS, *(t.name for t in inline)}:
                self.bad(key, f"{service!r} is not described under `targets`")
            if service == target and key == "watch":
                self.bad(key, f"{service!r} is the target, which is always watched")
            elif service == target:
                self.bad(key, f"{service!r} is the target. Remove `service` from its probe.")
        placed = self._steps_by_place(data.get("faults"), target)
        steps, recovery = in_time_order(placed), self.recovery(data.get("recovery", {}))
        for where, step in placed.items():
            for part in losses.split([step], target) if inline else ():
                if part.service not in {"", *(t.name for t in inline)}:
                    self.bad(f"{where}.service", f"{part.service!r} is not described under `targets`")
            if step.during and not recovery.after_each:
                self.bad(
                    f"{where}.during",
                    "This setting needs `recovery.after_each`. Turn that on, or use `at` to make the faults overlap.",
                )
        if recovery.after_each:
            steps = _turns.assign_start_times(steps, recovery.stable)
        result = make(
            name=name,
            target=target,
            targets=inline,
            steady_state=steady,
            workload=self.workload(data.get("workload")),
            baseline=self.seconds(data, "baseline", "", 10.0),
            faults=losses.split(steps, target),
            together=self.yes_no(data.get("together"), "together"),
            seed=self.read_seed(data.get("seed")),
            recovery=recovery,
            abort_when=self.aborts(data.get("abort_when"), steady, journeys),
            expect=self.expect(data.get("expect", {})),
            watch=watch,
            connection=self.connection(data.get("connection")),
            journeys=journeys,
            load=self.load(data.get("load")),
            stored_journeys=self.yes_no(data.get("stored_journeys", True), "stored_journeys"),
            surge=None if data.get("surge") is None else self.read_surge(data["surge"], recovery),
            pace=None if data.get("pace") is None else self.read_pace(data["pace"]),
            exited=self.read_exited(data.get("exited")),
            burst=self.read_burst(data.get("burst")),
            objectives=self.objectives(data.get("objectives")),
        )
        if self.problems:
            raise BadInput(self.problems)
        return result

    def objectives(self, raw: object) -> Objectives:
        data = self.mapping(raw or {}, "objectives", _objectives.KEYS)
        return Objectives(**self.part(partial(_objectives.read, data, "objectives"), "objectives") or {})

    def read_burst(self, raw: object) -> str:
        if raw not in (None, "jobs", "requests"):
            self.bad("burst", f"{raw!r} is unknown. Use `jobs` or `requests`.")
        return str(raw or "")

    def read_exited(self, raw: object) -> str:
        if raw not in (None, "remember", "start"):
            self.bad("exited", f"{raw!r} is unknown. Use `remember` or `start`.")
        return str(raw or "")

    def service(self, raw: object, where: str) -> Target | None:
        """Reads one entry of `targets`, and seals the secrets of its journeys."""
        service = self.part(partial(Target.from_dict, raw, where), where)
        if service is None or not service.journeys:
            return service
        journeys = self.stored_journeys(service, f"{where}.journeys")
        return replace(service, journeys=tuple(journey.to_dict() for journey in journeys))

    def stored_journeys(self, service: Target, where: str) -> tuple[Journey, ...]:
        journeys = self.journeys(service.journeys, where)
        for i, journey in enumerate(journeys):
            if journey.service not in ("", service.name):
                self.bad(
                    f"{where}.{i}.service",
                    f"The journey already belongs to {service.name}. Remove `service`.",
                )
        return journeys

    def journeys(self, raw: object, where: str) -> tuple[Journey, ...]:
        reader = JourneyReader(self.lines)
        journeys = tuple(
            self.journey(item, place) for place, item in reader.at_most(MAX_JOURNEYS, raw, where)
        )
        reader.unique([journey.name for journey in journeys], "journeys", where)
        self.problems += reader.problems
        return journeys

    def journey(self, raw: object, where: str) -> Journey:
        reader = JourneyReader(self.lines)
        journey = reader.journey(raw, where)
        self.problems += reader.problems
        if journey.tolerance:
            self.tolerance(journey.tolerance, f"{where}.tolerance")
        limits = self.mapping(journey.expect, f"{where}.expect", WATCHED_LIMITS)
        self.expect({key: limits[key] for key in WATCHED_LIMITS if key in limits}, f"{where}.expect")
        return journey

    def connection(self, raw: Any) -> Json:
        """Reads the parameters under `connection`, also those at their default, and seals their secrets."""
        try:
            connection = build(Connection, raw, "connection")
        except BadInput as error:
            for problem in error.problems:
                self.bad(problem.where, problem.message)
            return {}
        every = dump(connection, defaults=True)
        return {name: every[name] for name in raw or ()} | dump(connection)

    def read_seed(self, value: object) -> str:
        if value is None:
            return ""
        if isinstance(value, bool) or not isinstance(value, str | int) or len(str(value)) > MAX_SEED_LENGTH:
            self.bad("seed", "Enter a number or a word, such as the seed in the report of a run.")
        return str(value).strip()

    def read_watches(self, raw: object) -> tuple[Watch, ...]:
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
            for key in (*TARGET_LIMITS, *ALERT_LIMITS):
                if getattr(expect, key, None) is not None:
                    self.bad(
                        f"{where}.expect.{key}",
                        "This limit is measured only for the target service. Move it to `expect` at the top level.",
                    )
            for key in USER_LIMITS:
                if getattr(expect, key, None) is not None:
                    self.bad(
                        f"{where}.expect.{key}",
                        "This limit applies to users, not to a service. Move it to `expect` at the top level.",
                    )
            watches.append(Watch(service, expect))
        return tuple(watches)

    def steady_states(self, data: object) -> tuple[SteadyState, ...]:
        items = self.items(data, "steady_state")
        if not items:
            self.bad("steady_state", "Add at least one probe with its tolerance.")
        states = [state for where, item in items if (state := self.steady_state(item, where))]
        if states and all(s.service for s in states):
            # Only others judge the target. Whether its nodes run is checked all the same.
            states[:0] = filter(None, [self.steady_state({"probe": WORKER}, "steady_state")])
        names = [s.name for s in states]
        for name in sorted({n for n in names if names.count(n) > 1}):
            self.bad("steady_state", f"Two probes have the name {name!r}. Choose another one.")
        return tuple(states)

    def steady_state(self, raw: object, where: str) -> SteadyState | None:
        keys = ("name", "service", "probe", "every", "timeout", "default_timeout", "tolerance", "entry")
        data = self.mapping(raw, where, keys)
        spec = with_parameters(data.get("probe"))
        named = next(iter(spec), None) if isinstance(spec, Mapping) else None
        usual = PROBES.get(str(named)) if named in PROBES else Probe
        every = self.seconds(data, "every", where, usual.usual_every, least=0.001)
        timeout = self.seconds(data, "timeout", where, usual.usual_timeout, least=0.001)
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
        entry = None if data.get("entry") is None else self.yes_no(data["entry"], f"{where}.entry")
        is_default = self.yes_no(data.get("default_timeout"), f"{where}.default_timeout")
        # a program that changes the timeout of a document that it has read leaves the marker in place
        inherits = data.get("timeout") is None or (is_default and timeout == usual.usual_timeout)
        return SteadyState(name, kind, probe, tolerance, every, timeout, service, inherits, entry)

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
        if kind == "command":
            self.bad(place, "A command is not a workload. Write load: {command: [k6, run, test.js]}.")
            return None
        built = self.part(lambda: build(WORKLOADS.get(kind, place), data[kind], place), place)
        return (kind, replace(built, client=sealed_options(built.client))) if built else None

    def load(self, raw: object) -> LoadCommand | None:
        return None if raw is None else self.part(lambda: build(LoadCommand, raw, "load"), "load")

    def recovery(self, raw: object) -> Recovery:
        data = self.mapping(raw, "recovery", ("timeout", "stable", "after_each", "redelivery"))
        timeout = self.seconds(data, "timeout", "recovery", 60.0, least=0.1)
        stable = self.seconds(data, "stable", "recovery", min(5.0, timeout), least=0.1)
        if stable > timeout:
            self.bad("recovery.stable", "This value must not be longer than the timeout.")
        after_each = self.yes_no(data.get("after_each"), "recovery.after_each")
        return Recovery(timeout, stable, after_each, self.seconds(data, "redelivery", "recovery", 0.0))

    def read_pace(self, raw: object) -> Pace:
        switches = "measure", "few_logins", "closed_loop"
        data, reader = self.mapping(raw, "pace", ("max_rate", *switches)), JourneyReader(self.lines)
        rate = None if data.get("max_rate") is None else reader.rate(data["max_rate"], "pace.max_rate")
        self.problems += reader.problems
        return Pace(rate, *(self.yes_no(data.get(key), f"pace.{key}") for key in switches))

    def read_surge(self, raw: object, recovery: Recovery) -> Surge:
        data = self.mapping(raw, "surge", ("factor", "hold"))
        factor, hold = data.get("factor"), self.seconds(data, "hold", "surge", Surge.hold)
        if hold + recovery.stable > recovery.timeout:
            self.bad(
                "surge.hold",
                "The surge lasts too long to confirm a recovery within the timeout. Shorten it, or raise `recovery.timeout`.",
            )
        if isinstance(factor, int | float) and 1 < factor <= MAX_SURGE:
            return Surge(factor, hold)
        self.bad("surge.factor", f"Enter a number above 1, up to {MAX_SURGE}.")
        return Surge()

    def aborts(
        self, raw: object, steady: tuple[SteadyState, ...], journeys: tuple[Journey, ...] = ()
    ) -> tuple[AbortCondition, ...]:
        """Reads `abort_when`. A `journey` may be stored with a service, so only the run can tell if it exists."""
        result = []
        names = [*(s.name for s in steady), *(journey.name for journey in journeys)]
        has_unread_probe = any(problem.where.startswith("steady_state.") for problem in self.problems)
        for where, item in self.items(raw, "abort_when"):
            data = self.mapping(item, where, ("probe", "journey", "tolerance", "over"))
            probe, of_journey = str(data.get("journey") or data.get("probe") or ""), bool(data.get("journey"))
            if of_journey and data.get("probe"):
                self.bad(where, "Name a probe or a journey, not both.")
            if probe not in names and not (of_journey or has_unread_probe):
                self.bad(f"{where}.probe", f"Unknown probe {probe!r}; {suggest(probe, names)}")
            when = self.tolerance(data.get("tolerance", {}), f"{where}.tolerance")
            if when:
                over = self.seconds(data, "over", where, 5.0, least=0.1)
                result.append(AbortCondition(probe, when, over, of_journey))
        return tuple(result)

    def expect(self, raw: object, where: str = "expect") -> Expect:
        data = self.mapping(raw, where, tuple(vars(Expect())))
        limits: Json = {
            key: self.seconds(data, key, where, 0.0, least=0.001) for key in DURATION_LIMITS if key in data
        }
        limits |= {
            key: self.part(partial(comparison, measure, data[key]), f"{where}.{key}")
            for key, measure in COMPARED_LIMITS.items()
            if key in data
        }
        limits |= {key: self.whole_number(data.get(key), f"{where}.{key}") for key in COUNT_LIMITS}
        linearizable = data.get("linearizable")
        if linearizable is not None and not isinstance(linearizable, bool):
            self.bad(f"{where}.linearizable", f"{linearizable!r} is neither true nor false")
            linearizable = None
        if (isolation := data.get("isolation")) is not None:
            from engine.history.transactions import LEVELS  # loads NumPy

            if isolation not in LEVELS:
                self.bad(f"{where}.isolation", f"{isolation!r} is not one of {', '.join(LEVELS)}")
                isolation = None
        impact = data.get("impact")
        if impact is not None and impact not in IMPACTS:
            self.bad(
                f"{where}.impact", f"{impact!r} is unknown. Use `unaffected`, `slower`, `errors` or `down`."
            )
            impact = None
        limits |= self.read_alert_limits(data, where)
        if data.get("exclusive_lock") is not None:
            limits["exclusive_lock"] = self.yes_no(data["exclusive_lock"], f"{where}.exclusive_lock")
        return Expect(**limits, linearizable=linearizable, isolation=isolation, impact=impact)

    def read_alert_limits(self, data: Json, where: str) -> Json:
        none = self.yes_no(data.get("no_alerts"), f"{where}.no_alerts")
        labels = self.part(
            partial(_alerts.labels.read, data.get("alert_labels") or {}), f"{where}.alert_labels"
        )
        if none and "alert_within" in data:
            self.bad(
                f"{where}.no_alerts",
                "`alert_within` requires an alert, but `no_alerts` forbids alerts. Remove one of the two.",
            )
        if labels and not none and "alert_within" not in data:
            self.bad(
                f"{where}.alert_labels",
                "These labels only select which alerts count. Add `alert_within` or `no_alerts`.",
            )
        if "alert_for" in data and "alert_within" not in data:
            self.bad(
                f"{where}.alert_for",
                "This setting applies only when an alert is expected. Add `alert_within`.",
            )
        return {"no_alerts": none or None, "alert_labels": tuple(labels.items()) if labels else None}

    def whole_number(self, value: object, where: str) -> int | None:
        if value is None:
            return None
        if isinstance(value, bool) or not str(value).isdecimal():
            self.bad(where, f"{value!r} is not a whole number, 0 or more")
            return None
        return int(str(value))


def _default_steady_state(
    journeys: tuple[Journey, ...], services: tuple[Target, ...], target: str
) -> list[Json]:
    """Returns the target's usual probe for a document that has journeys and no steady state."""
    if not journeys and not any(service.journeys for service in services):
        return []
    return [{"probe": usual_for(s.checked_as)} for s in services if s.name == target]
