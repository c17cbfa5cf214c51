"""The figures by which runs are compared, and the sentence for a change of each."""

from collections.abc import Callable
from typing import NamedTuple

from engine.judge._shifts import MIN_SECONDS
from engine.text import seconds, share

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
)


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

    def values(self) -> dict[str, float]:
        """Returns what was measured, by the keys of FIGURES. A run that ended early has no times."""
        found: dict[str, float | None] = {"verdict": self.verdict == "violated"}
        if self.ending == "finished" or self.lost:
            found["lost"] = self.lost
        if self.ending == "finished" and (self.broken or self.availability is not None):
            found |= {
                "unrecovered": self.broken and self.recover is None,
                "recovery": self.recover if self.broken else self.recover or 0.0,
                "availability": None if self.availability is None else 1 - self.availability,
                "latency": self.usual_p50 and self.usual_p50 * (self.slowdown or 1),
                "service": self.service_recover,
            }
        return {name: float(value) for name, value in found.items() if value is not None}


class Figure(NamedTuple):
    floor: float  # the smallest difference that matters
    sentence: Callable[[float, float], str]  # of the value before and after
    is_timed_by_checks: bool = False


def _moved(name: str, before: float, after: float, unit: Callable[[float], str] = seconds) -> str:
    return f"{name} {'rose' if after > before else 'fell'} from {unit(before)} to {unit(after)}"


def _recovery(before: float, after: float) -> str:
    if not before:
        return f"recovery time rose to {seconds(after)}, with no outage before"
    if not after:
        return f"no outage now, where recovery took {seconds(before)}"
    return _moved("recovery time", before, after)


def _either(worse: str, better: str) -> Figure:
    return Figure(0.1, lambda before, after: worse if after > before else better)


# Of several that change in one run, the first is named.
FIGURES = {
    "lost": Figure(0.2, lambda before, after: _moved("lost writes", before, after, "{:,.0f}".format)),
    "unrecovered": _either("the service no longer recovers", "the service now recovers"),
    "recovery": Figure(MIN_SECONDS, _recovery, is_timed_by_checks=True),
    "availability": Figure(0.02, lambda before, after: _moved("availability", 1 - before, 1 - after, share)),
    "latency": Figure(0.1, lambda before, after: _moved("response time during the fault", before, after)),
    "service": Figure(
        0.5,
        lambda before, after: _moved("recovery time of the slowest service", before, after),
        is_timed_by_checks=True,
    ),
    "verdict": _either("the run now fails, and passed before", "the run now passes, and failed before"),
}
