"""Reads experiments of Chaos Toolkit, as they are written by hand and by its own tools since version 0.9."""

from collections.abc import Mapping
from dataclasses import replace

from engine.exchange import amounts, commands, functions, urls
from engine.exchange.configuration import Configuration
from engine.exchange.draft import DEFAULT_DURATION, INSTANT, Check, Draft, Step
from engine.exchange.effects import Begin, Effect, End, Wait, mapping
from engine.exchange.parts import NotKept, Part
from engine.formats.json_object import Json

NAME = "Chaos Toolkit"
SHORTEST = 1.0  # seconds of a fault that the file ends at once
# Keys without meaning for a run.
OF_EXPERIMENT = ("version", "description", "tags", "contributions", "steady-state-hypothesis.title")
OF_ACTIVITY = ("type", "name", "title", "description")


def is_one(data: object) -> bool:
    return (
        isinstance(data, Mapping)
        and "method" in data
        and ("title" in data or "steady-state-hypothesis" in data)
    )


def read(data: Json | Part, environment: Mapping[str, str]) -> Draft:
    """Reads an experiment into a draft. `environment` fills the configuration that comes from variables."""
    experiment = Part.of(data)
    draft = Draft(experiment["title"].name("Chaos Toolkit experiment"))
    configuration = Configuration(experiment, environment)
    experiment.fill = configuration.fill
    _Reader(draft).read(experiment)
    for entry in list(configuration.unset.values()):
        source = entry["key"].name() if entry["type"].value == "env" else f"type {entry['type'].name()}"
        draft.note(entry, f"No value from {source}. Add a default.")
    return draft.close(experiment)


class _Reader:
    def __init__(self, draft: Draft) -> None:
        self.draft = draft
        self.named: dict[str, Part] = {}  # activities that others refer to
        self.now = 0.0  # seconds since the method began
        self.calls: list[tuple[Step, Part]] = []  # functions without a fault, until a rollback is found

    def read(self, experiment: Part) -> None:
        experiment.skip(*OF_EXPERIMENT)
        experiment["dry"].means("false")
        experiment["runtime"]["hypothesis"]["strategy"].means("continuously")
        experiment["runtime"]["rollbacks"]["strategy"].means("always")
        sections = (
            experiment["steady-state-hypothesis"]["probes"],
            experiment["method"],
            experiment["rollbacks"],
        )
        probes, method, rollbacks = (section.items() for section in sections)
        for activity in (*probes, *method, *rollbacks):
            activity.named(activity.where).skip(*OF_ACTIVITY)
            if not activity["ref"]:
                self.named.setdefault(activity["name"].name(), activity)
        for probe in probes:
            with self.draft.leave_out_on_error(probe, "Probe"):
                self._read_probe(probe, steady=True)
        for activity in method:
            is_probe = "probe" in (activity["type"].value, self._resolve_ref(activity)["type"].value)
            with self.draft.leave_out_on_error(activity, "Probe" if is_probe else "Action"):
                self._read_activity(activity, is_probe=is_probe)
        for rollback in rollbacks:
            with self.draft.leave_out_on_error(rollback, "Rollback"):
                self._read_rollback(rollback)
        self.draft.steps = [self._end_step_now(step) for step in self.draft.steps]
        if experiment["controls"]:
            self.draft.note(
                experiment["controls"], "Chaos Toolkit controls can't be imported. Use abort conditions."
            )
        for step, action in self.calls:
            action.filled()
            self.draft.leave_out(step.where, f"Action left out: {_title(action)} has no rollback.", step.line)

    def _resolve_ref(self, activity: Part) -> Part:
        """Returns the activity that this one refers to, or else the activity itself."""
        return self.named.get(activity["ref"].name(), activity) if activity["ref"] else activity

    # Probes

    def _read_probe(self, raw: Part, *, steady: bool) -> None:
        """Adds an HTTP probe to the draft. It runs all the time, even if the file ran it only once."""
        probe = self._resolve_ref(raw)
        if probe is not raw:
            if raw["tolerance"].value == probe["tolerance"].value:
                raw.skip("tolerance")
            return
        provider = probe["provider"]
        if provider["type"].name() != "http":
            self.draft.note(probe, f"{_title(probe)} isn't an HTTP probe.")
            return
        method = provider["method"].text("GET").upper()
        query = (
            mapping(provider["arguments"].take())
            if method == "GET" and provider["arguments"].entries()
            else {}
        )
        host, params = urls.request(self.draft, provider["url"], method, query)
        provider["verify_tls"].means("true")
        if provider["headers"]:
            self.draft.note(
                provider["headers"], "Headers belong in the service's connection settings. Add them there."
            )
        check = Check(_title(probe), host, params | self._read_tolerance(probe["tolerance"]), _timeout(probe))
        if steady or check not in [replace(known, name=check.name) for known in self.draft.checks]:
            self.draft.check(check)

    def _read_tolerance(self, tolerance: Part) -> Json:
        """Converts a tolerance to the probe's parameters that say what the answer must be."""
        if not tolerance.entries():
            return urls.statuses(tolerance)
        kind = tolerance["type"].name("unknown")
        found: Json = {}
        if tolerance["target"].text("body") == "body":
            if kind == "regex" and not set(pattern := tolerance["pattern"].text()) & set(r"\^$*+?{}[]|()."):
                found = {"contains": pattern}
            elif kind == "jsonpath":
                path, wanted = tolerance["path"].text(), tolerance["expect"].take()
                found = urls.json_condition(path, wanted, tolerance["count"].take())
        if not found:
            why = f"Tolerance of type {kind} can't be imported. Set a JSON condition, or a text that the response must contain."
            self.draft.note(tolerance, why)
        return found

    # Actions

    def _read_activity(self, raw: Part, *, is_probe: bool) -> None:
        """Reads a probe or action, and advances the time by its pauses unless it runs in the background."""
        activity, began = self._resolve_ref(raw), self.now
        before, after = (amounts.seconds(activity["pauses"][key], "0") for key in ("before", "after"))
        background = activity["background"].text().lower() == "true"
        self.now += before
        try:
            if is_probe:
                self._read_probe(raw, steady=False)
            else:
                self._read_action(raw, activity)
        finally:
            self.now = began if background else self.now + after

    def _read_action(self, raw: Part, action: Part) -> None:
        effect = _effect(action)
        if isinstance(effect, Wait):
            self.now += effect.seconds
        elif isinstance(effect, End):
            self._end_fault(raw, action, effect)
        elif isinstance(effect, Begin):
            self._begin_fault(raw, action, effect)
        elif _package(action):
            self.calls.append((Begin("action", _function_params(action)).step(raw, self.now), action))
        else:
            raise NotKept(f"no fault matches {_title(action)}.")

    def _begin_fault(self, raw: Part, action: Part, effect: Begin) -> None:
        if effect.waits and (timeout := amounts.fault_duration(action["provider"]["timeout"])):
            effect = replace(effect, seconds=min(effect.seconds or timeout, timeout))
        if effect.fault == "scale":
            self._stop_matching_faults(End(("scale",), effect.victim), SHORTEST)
        step = effect.step(raw, self.now)
        self.draft.add(step)
        if effect.waits:
            self.now += step.seconds or 0.0

    def _end_fault(self, raw: Part, action: Part, end: End, shortest: float | None = SHORTEST) -> None:
        action["provider"].skip("arguments")  # they name what is rolled back
        if not self._stop_matching_faults(end, shortest):
            self.draft.note(raw, f"{_title(action)}: no fault to roll back.")

    def _stop_matching_faults(self, end: End, shortest: float | None) -> bool:
        """Ends the active faults that `end` rolls back. Returns whether it fits any fault."""
        found = [(i, step) for i, step in enumerate(self.draft.steps) if end.ends(step)]
        for i, step in found:
            lasted = self.now - step.at
            if shortest is None and step.seconds is None:
                continue  # it lasts to the end of the method
            if step.seconds is None or 0 < lasted < step.seconds:
                self.draft.steps[i] = replace(step, seconds=lasted if lasted > 0 else shortest)
            elif shortest and lasted <= 0:
                self.draft.steps[i] = replace(step, seconds=min(shortest, step.seconds))
        return bool(found)

    def _read_rollback(self, raw: Part) -> None:
        """Matches a rollback to its fault. It is kept only for extension functions: faults undo themselves."""
        rollback = self._resolve_ref(raw)
        effect = _effect(rollback)
        if isinstance(effect, Begin) and effect.victim:  # as in scaling up again, or a restart
            effect = End(("scale",) if effect.fault == "scale" else ("stop", "kill", "pause"), effect.victim)
        if isinstance(effect, End):
            self._end_fault(raw, rollback, effect, None)
            return
        package = _package(rollback) if effect is None else ""
        pair = next((pair for pair in self.calls if package and _package(pair[1]) == package), None)
        if pair is None:
            self.draft.note(raw, f"{_title(rollback)}: no fault to roll back.")
            return
        undo = {
            f"rollback{key.removeprefix('action')}": value
            for key, value in _function_params(rollback, "_").items()
        }
        self.draft.add(replace(pair[0], params={**pair[0].params, **undo}))
        self.calls.remove(pair)

    def _end_step_now(self, step: Step) -> Step:
        """Returns the step, ended now if it has no end. A kill or restart lasts at most DEFAULT_DURATION."""
        lasted = self.now - step.at
        if step.seconds is not None or lasted <= 0:
            return step
        return replace(step, seconds=min(lasted, DEFAULT_DURATION) if step.fault in INSTANT else lasted)


def _effect(action: Part) -> Effect | None:
    provider = action["provider"]
    if not provider:
        raise NotKept("it has no provider.")
    if provider["type"].name() == "process":
        return commands.effect_of(commands.words_of(provider["path"].text(), provider["arguments"].take()))
    if _package(action):
        return functions.effect_of(provider["module"].text(), provider["func"].text(), provider["arguments"])
    return None


def _function_params(activity: Part, prefix: str = "") -> Json:
    """Returns the activity's function and its arguments, as parameters of the fault `action`."""
    provider = activity["provider"]
    arguments = provider["arguments"].filled() or {}
    if not isinstance(arguments, dict):
        raise NotKept("arguments must be a mapping.")
    return {
        "action": f"{provider['module'].text()}.{provider['func'].text()}",
        f"{prefix}arguments": arguments,
    }


def _package(activity: Part) -> str:
    """Returns the Python package of the function that the activity calls, or "" if it calls none."""
    provider = activity["provider"]
    return provider["module"].name().partition(".")[0] if provider["type"].name() == "python" else ""


def _title(activity: Part) -> str:
    return activity.first("name", "title", "ref").name("the activity")


def _timeout(probe: Part) -> float | None:
    """Returns a probe's timeout in seconds, or None. A connect and a read timeout are added up."""
    given = probe["provider"]["timeout"] or probe["timeout"]
    return sum(amounts.seconds(one, "0") for one in given.items() or [given]) or None
