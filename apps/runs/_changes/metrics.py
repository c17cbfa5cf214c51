"""The figures by which runs are compared, and the sentence for a change of each."""

from collections.abc import Callable
from typing import NamedTuple

from engine.json_object import Json
from engine.judge._change_points import MIN_SECONDS, Sample
from engine.text import seconds, share, shown

COLUMNS = (
    "verdict",
    "ending",
    "broken",
    "recover",
    "uncertainty",
    "availability",
    "run__result__operations__lost",
    "run__result__users__usual_p50",
    "run__result__users__slowdown",
    "run__result__recovery__time_to_recover_from_injected",
    "recover_healed",
    "run__result__outage_ended_by",
    "run__result__service_recovery_time",
    "run__result__journeys",
    "run__result__doubt",
    "run__result__settings",
)
WRONG = ("lost", "duplicated", "partial")  # keys of a journey's effect


class Measured(NamedTuple):
    """A run, in the order of COLUMNS."""

    verdict: str
    ending: str
    broken: bool
    recover: float | None
    uncertainty: float | None
    availability: float | None
    lost: int | None
    usual_p50: float | None
    slowdown: float | None
    service_recover: float | None
    after_rollback: float | None
    ended_by: str | None  # None, like the next, in results of earlier releases
    own_recovery: float | None
    journeys: list[Json] | None
    doubt: str | None  # why its times can't be told
    settings: list[Json] | None = None

    @property
    def kept_down(self) -> float | None:
        """The part of the recovery time that chaosboard decided on; None if the service recovered by itself."""
        own = self.own_recovery if self.ended_by in ("start", "rollback") else self.after_rollback or None
        return None if own is None or not self.recover else max(self.recover - own, 0.0)

    @property
    def wrong_records(self) -> int | None:
        effects = [effect for journey in self.journeys or () for effect in journey.get("effects", ())]
        read = [effect for effect in effects if effect.get("found") is not None]
        return sum(effect.get(key) or 0 for effect in read for key in WRONG) if read else None

    def values(self) -> dict[str, float]:
        """Returns what was measured, by the keys of FIGURES. A run that ended early or is in doubt has no times."""
        found: dict[str, float | None] = {"verdict": self.verdict == "violated"}
        if self.ending == "finished" or self.lost:
            found["lost"] = self.lost
        if self.ending == "finished":
            found["records"] = self.wrong_records
        if self.ending == "finished" and not self.doubt and (self.broken or self.availability is not None):
            found |= {
                "unrecovered": self.broken and self.recover is None,
                "start": self.own_recovery if self.ended_by == "start" else None,
                "rollback": None if self.ended_by == "start" else self.after_rollback or None,
                "recovery": self.recover if self.broken else self.recover or 0.0,
                "availability": None if self.availability is None else 1 - self.availability,
                "latency": self.usual_p50 and self.usual_p50 * (self.slowdown or 1),
                "service": self.service_recover,
            }
        return {name: float(value) for name, value in found.items() if value is not None}


class Figure(NamedTuple):
    name: str
    floor: float  # the smallest difference that matters
    unit: Callable[[float], str] = seconds
    wording: Callable[[float, float], str] | None = None  # of a change, where "rose from" does not fit
    is_timed_by_checks: bool = False
    grows_with_fault: bool = False  # it is higher if chaosboard keeps the service down for longer

    def sentence(self, before: float, after: float) -> str:
        return self.wording(before, after) if self.wording else _moved(self.name, before, after, self.unit)

    def pair(self, before: float, after: float) -> str:
        return f"{self.unit(before)}, then {self.unit(after)}"


def _moved(name: str, before: float, after: float, unit: Callable[[float], str] = seconds) -> str:
    return f"{name} {'rose' if after > before else 'fell'} from {unit(before)} to {unit(after)}"


def _recovery(before: float, after: float) -> str:
    if not before:
        return f"recovery time rose to {seconds(after)}, with no outage before"
    if not after:
        return f"no outage now, where recovery took {seconds(before)}"
    return _moved("recovery time", before, after)


def _either(worse: str, better: str) -> Callable[[float, float], str]:
    return lambda before, after: worse if after > before else better


# Of several that change in one run, the first is named.
FIGURES = {
    "lost": Figure("lost writes", 0.2, "{:,.0f}".format),
    "records": Figure("lost or repeated records", 0.5, "{:,.0f}".format),
    "unrecovered": Figure(
        "recovery",
        0.1,
        lambda value: "not recovered" if value else "recovered",
        _either("the service no longer recovers", "the service now recovers"),
    ),
    "start": Figure("recovery after the restart", MIN_SECONDS, is_timed_by_checks=True),
    "rollback": Figure("recovery after rollback", MIN_SECONDS, is_timed_by_checks=True),
    "recovery": Figure(
        "recovery time", MIN_SECONDS, wording=_recovery, is_timed_by_checks=True, grows_with_fault=True
    ),
    "availability": Figure(
        "availability",
        0.02,
        lambda value: share(1 - value),
        lambda before, after: _moved("availability", 1 - before, 1 - after, share),
        grows_with_fault=True,
    ),
    "latency": Figure("response time during the fault", 0.1),
    "service": Figure(
        "recovery time of the slowest service", 0.5, is_timed_by_checks=True, grows_with_fault=True
    ),
    "verdict": Figure(
        "verdict",
        0.1,
        lambda value: shown("violated" if value else "held"),
        _either("the run now fails, and passed before", "the run now passes, and failed before"),
    ),
}


def samples(run: int, measured: Measured, usually_kept_down: float | None) -> dict[str, Sample]:
    """By the keys of FIGURES. A fault that lasts longer or shorter than usual is an error of the measurement."""
    drift = 0.0  # as a share of the recovery time
    if measured.recover and measured.kept_down is not None and usually_kept_down is not None:
        drift = abs(measured.kept_down - usually_kept_down) / measured.recover
    found = {}
    for name, value in measured.values().items():
        figure = FIGURES[name]
        error = (measured.uncertainty or 0.0) if figure.is_timed_by_checks else 0.0
        if figure.grows_with_fault:
            error += value * drift / 2  # a comparison allows for the error in both of its values
        found[name] = Sample(run, value, error)
    return found


def too_few_runs(figure: str, before: float, after: float, experiment: str = "") -> str:
    subject = f"{FIGURES[figure].name} in {experiment}" if experiment else FIGURES[figure].name
    return f"Too few runs to tell: {FIGURES[figure].pair(before, after)} ({subject})"
