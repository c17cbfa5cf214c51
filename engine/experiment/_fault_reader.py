"""Reads the list `faults` of an experiment's document."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from engine.experiment import losses
from engine.experiment.parts import (
    Step,
)
from engine.experiment.reader import Reader
from engine.experiment.timing import Moments, Pulse
from engine.experiment.until import Until
from engine.faults import REGISTRY as FAULTS
from engine.parameters import build

STEP_KEYS = ("at", "for", "pulse", "moments", "until", "service", "during")  # beside the name of a fault


class FaultReader(Reader):
    """Reads each entry as a step: a fault with its start, its duration and its repetitions."""

    def steps(self, raw: object) -> tuple[Step, ...]:
        return in_time_order(self._steps_by_place(raw, ""))

    def _steps_by_place(self, raw: object, target: str) -> dict[str, Step]:
        """Returns the steps by their places in the document, such as `faults.0`.

        A step with `during` gets the time of the step before it, so that sorting keeps their order.
        """
        placed: dict[str, Step] = {}
        before: Step | None = None
        for i, (where, item) in enumerate(self.items(raw, "faults")):
            if (step := self.step(item, where)) is None:
                continue
            self._check_loss(step, before, where)
            if step.service == target:
                step = replace(step, service="")
            if step.service and step.until and step.until.new_leader:
                why = f"Leader changes are detected only in the target service. Make {step.service} the target, or use `steady`."
                self.bad(f"{where}.until", why)
            if step.during and not i:
                self.bad(
                    f"{where}.during", "No fault comes before this one. Move it down, or remove `during`."
                )
            elif step.during and before:
                step = replace(step, at=before.at)
                if before.rhythm:
                    why = (
                        "The fault before this one repeats. "
                        f"Remove `{before.rhythm.key}` from that fault, or remove `during` from this one."
                    )
                    self.bad(f"{where}.during", why)
            placed[where] = before = step
        return placed

    def _check_loss(self, step: Step, before: Step | None, where: str) -> None:
        """Reports a lost zone or host that names a service, repeats, or is combined with `during`."""
        is_loss = losses.is_open(step)
        if is_loss and step.service:
            self.bad(f"{where}.service", "This fault hits all services of the application. Remove `service`.")
        if is_loss and step.rhythm:
            why = f"This fault can't repeat. Remove `{step.rhythm.key}`, and add the fault several times."
            self.bad(f"{where}.{step.rhythm.key}", why)
        if step.during and (is_loss or (before and losses.is_open(before))):
            why = "`during` does not work with a lost zone or host. Use `at` to make the faults overlap."
            self.bad(f"{where}.during", why)

    def step(self, raw: object, where: str) -> Step | None:
        data = self.mapping(raw, where, ())
        at = self.seconds(data, "at", where, 0.0)
        if "for" not in data:
            self.bad(f"{where}.for", "Add a duration, for example 10s.")
        duration = self.seconds(data, "for", where, 1.0, least=0.001)
        rhythm = self.rhythm(data, where, duration)
        until = self.until(data, where)
        service, during = data.get("service"), self.yes_no(data.get("during"), f"{where}.during")
        if isinstance(service, bool | list | Mapping):
            self.bad(
                f"{where}.service",
                "Enter the name of one service. For more services, add a separate fault for each.",
            )
            service = None
        kind = self.one_of(data, STEP_KEYS, "fault", where)
        if kind is None:
            return None
        place = f"{where}.{kind}"
        fault = self.part(lambda: build(FAULTS.get(kind, place), data[kind], place), place)
        if not fault:
            return None
        name = "" if service is None else str(service).strip()
        return Step(at, duration, kind, fault, rhythm, until=until, service=name, during=during)

    def until(self, data: Mapping[str, Any], where: str) -> Until | None:
        if not (given := data.get(Until.key)):
            return None
        if not isinstance(given, str):
            self.bad(f"{where}.until", "Write the conditions as one string, for example 2s, 10 passes.")
        elif data.get(Pulse.key) or data.get(Moments.key):
            self.bad(
                f"{where}.until",
                "A fault that repeats can't end early. Remove `until`, or remove `pulse` and `moments`.",
            )
        else:
            return self.part(lambda: Until.read(given), f"{where}.until")
        return None

    def rhythm(self, data: Mapping[str, Any], where: str, duration: float) -> Pulse | Moments | None:
        pulse, moments = (str(data.get(cls.key) or "") for cls in (Pulse, Moments))
        if pulse and moments:
            self.bad(f"{where}.moments", "Use `pulse` or `moments`, not both.")
        if pulse:
            return self.part(lambda: Pulse.read(pulse, duration), f"{where}.pulse")
        if moments:
            return self.part(lambda: Moments.read(moments, duration), f"{where}.moments")
        return None


def in_time_order(placed: Mapping[str, Step]) -> tuple[Step, ...]:
    return tuple(sorted(placed.values(), key=lambda step: step.at))
