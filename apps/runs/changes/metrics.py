"""The figures by which runs are compared, and the sentence for a change of each."""

from collections.abc import Callable
from math import copysign
from typing import NamedTuple

from engine.formats.json_object import Json
from engine.formats.text import display_word, seconds, share
from engine.judge.availability.doubts import SAME_TIME
from engine.judge.change_points import MIN_SECONDS, Sample
from engine.judge.result_parts.cluster_result import Takeover
from engine.judge.result_parts.outage_result import APPLICATION, FAILOVER, ROUTING, OutageParts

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
    "run__result__recovery",
    "recover_healed",
    "run__result__outage_ended_by",
    "run__result__service_recovery_time",
    "run__result__journeys",
    "run__result__doubt",
    "run__result__settings",
    "run__result__users__recovery",
    "run__result__outage_parts",
    "run__result__cluster__takeovers",
)
WRONG = ("lost", "duplicated", "partial")  # keys of a journey's effect
PART_NAMES = {FAILOVER: "the failover", ROUTING: "routing", APPLICATION: "the application's part"}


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
    of_service: Json | None  # the recovery of the slowest one
    after_rollback: float | None
    ended_by: str | None  # None, like the next, in results of earlier releases
    own_recovery: float | None
    journeys: list[Json] | None
    doubt: str | None  # the gap or the overload that may have distorted its times
    settings: list[Json] | None = None
    of_users: Json | None = None  # their recovery
    outage_parts: Json | None = None
    takeovers: list[Json] | None = None

    @property
    def parts(self) -> OutageParts | None:
        return OutageParts.from_dict(self.outage_parts) if self.outage_parts else None

    @property
    def is_failover(self) -> bool:
        takeovers = map(Takeover.from_dict, self.takeovers or ())
        return bool(self.outage_parts) or any(one.to and not one.is_late for one in takeovers)

    @property
    def recovery(self) -> float | None:
        """Returns the recovery time. If a failover only made users wait, it is the length of that failover."""
        if self.broken:
            return self.recover
        return self.recover or (self.parts.total if self.parts else 0.0)

    @property
    def doubtful_time(self) -> float:
        """Returns the part of the recovery time that an overloaded host may explain."""
        recovery, took = self.of_users or self.of_service or {}, self.recovery or 0.0
        if recovery.get("in_doubt") or (not self.broken and self.parts and self.parts.in_doubt):
            return took - (recovery.get("at_least") or 0.0)
        return 0.0

    @property
    def kept_down(self) -> float | None:
        """Returns how long chaosboard kept the service down, or None if it recovered by itself."""
        if self.is_failover:
            return None
        own = self.own_recovery if self.ended_by in ("start", "rollback") else self.after_rollback or None
        return None if own is None or not self.recover else max(self.recover - own, 0.0)

    @property
    def wrong_records(self) -> int | None:
        effects = [effect for journey in self.journeys or () for effect in journey.get("effects", ())]
        read = [effect for effect in effects if effect.get("found") is not None]
        return sum(effect.get(key) or 0 for effect in read for key in WRONG) if read else None

    def values(self) -> dict[str, float]:
        """Returns the run's comparable figures, by the keys of FIGURES. A run that ended early has no times.

        A failover has only its recovery figures: the others follow from those, or from which request met the outage. A
        run on an overloaded host has only its recovery time, since the result does not say how far the others are
        distorted.
        """
        found: dict[str, float | None] = {"verdict": self.verdict == "violated"}
        if self.ending == "finished" or self.lost:
            found["lost"] = self.lost
        if self.ending == "finished":
            found["records"] = self.wrong_records
        is_timed = self.ending == "finished" and (self.broken or self.availability is not None)
        if is_timed:
            found["recovery"] = self.recovery
        if is_timed and not self.doubt:
            found["unrecovered"] = self.broken and self.recover is None
        if is_timed and not self.doubt and not self.is_failover:
            found |= {
                "start": self.own_recovery if self.ended_by == "start" else None,
                "rollback": None if self.ended_by == "start" else self.after_rollback or None,
                "availability": None if self.availability is None else 1 - self.availability,
                "latency": self.usual_p50 and self.usual_p50 * (self.slowdown or 1),
                "service": (self.of_service or {}).get("time_to_recover_from_injected"),
            }
        return {name: float(value) for name, value in found.items() if value is not None}


class Figure(NamedTuple):
    name: str
    floor: float  # the smallest difference that matters
    unit: Callable[[float], str] = seconds
    wording: Callable[[float, float], str] | None = None  # of a change, where "rose from" does not fit
    is_timed_by_checks: bool = False
    grows_with_fault: bool = False  # it is higher if chaosboard keeps the service down for longer
    is_count: bool = False

    def sentence(self, before: float, after: float) -> str:
        return (
            self.wording(before, after)
            if self.wording
            else _describe_change(self.name, before, after, self.unit)
        )

    def pair(self, before: float, after: float) -> str:
        return f"{self.unit(before)}, then {self.unit(after)}"


def _describe_change(name: str, before: float, after: float, unit: Callable[[float], str] = seconds) -> str:
    return f"{name} {'rose' if after > before else 'fell'} from {unit(before)} to {unit(after)}"


def _describe_recovery_change(before: float, after: float) -> str:
    if not before:
        return f"recovery time rose to {seconds(after)}, with no outage before"
    if not after:
        return f"no outage now, where recovery took {seconds(before)}"
    return _describe_change("recovery time", before, after)


def _make_fixed_wording(worse: str, better: str) -> Callable[[float, float], str]:
    return lambda before, after: worse if after > before else better


# Of several that change in one run, the first is named.
FIGURES = {
    "lost": Figure("lost writes", 0.2, "{:,.0f}".format, is_count=True),
    "records": Figure("lost or repeated records", 0.5, "{:,.0f}".format, is_count=True),
    "unrecovered": Figure(
        "recovery",
        0.1,
        lambda value: "not recovered" if value else "recovered",
        _make_fixed_wording("the service no longer recovers", "the service now recovers"),
    ),
    "start": Figure("recovery after the restart", MIN_SECONDS, is_timed_by_checks=True),
    "rollback": Figure("recovery after rollback", MIN_SECONDS, is_timed_by_checks=True),
    "recovery": Figure(
        "recovery time",
        MIN_SECONDS,
        wording=_describe_recovery_change,
        is_timed_by_checks=True,
        grows_with_fault=True,
    ),
    "availability": Figure(
        "availability",
        0.02,
        lambda value: share(1 - value),
        lambda before, after: _describe_change("availability", 1 - before, 1 - after, share),
        grows_with_fault=True,
    ),
    "latency": Figure("response time during the fault", 0.1),
    "service": Figure(
        "recovery time of the slowest service", 0.5, is_timed_by_checks=True, grows_with_fault=True
    ),
    "verdict": Figure(
        "verdict",
        0.1,
        lambda value: display_word("violated" if value else "held"),
        _make_fixed_wording("the run now fails, and passed before", "the run now passes, and failed before"),
    ),
}


def samples(run: int, measured: Measured, usually_kept_down: float | None) -> dict[str, Sample]:
    """Returns each figure of the run with its margin of error, by the keys of FIGURES.

    A fault that lasts longer or shorter than usual adds to that error.
    """
    drift = 0.0  # as a share of the recovery time
    if measured.recover and measured.kept_down is not None and usually_kept_down is not None:
        drift = abs(measured.kept_down - usually_kept_down) / measured.recover
    found = {}
    for name, value in measured.values().items():
        figure = FIGURES[name]
        error = (measured.uncertainty or 0.0) if figure.is_timed_by_checks else 0.0
        if figure.grows_with_fault:
            error += value * drift / 2  # a comparison allows for the error in both of its values
        doubt = measured.doubtful_time if name == "recovery" else 0.0
        if name == "recovery" and measured.doubt and not doubt:
            error += SAME_TIME / 2
        is_failover = measured.is_failover and name != "unrecovered"
        found[name] = Sample(run, value, error, doubt, is_failover, figure.is_count)
    return found


def changed_part(before: Measured, after: Measured) -> str:
    """Returns the part of a failover that makes up most of the change in the recovery time, or ""."""
    if not (before.parts and after.parts) or before.recovery is None or after.recovery is None:
        return ""
    old, new, change = before.parts.seconds, after.parts.seconds, after.recovery - before.recovery
    if old.keys() != new.keys():  # where the nodes are hidden, `failover` includes the routing
        return ""
    moved = {part: copysign(1, change) * (new[part] - old[part]) for part in old}
    part = max(moved, key=moved.__getitem__)
    least = max(abs(change) / 2, before.doubtful_time + after.doubtful_time)
    return part if moved[part] > least else ""


def change_detail(figure: str, before: Measured, after: Measured) -> str:
    """Returns the words that follow the sentence about a change between these runs, or ""."""
    if figure != "recovery":
        return ""
    words = ""
    if after.doubtful_time:
        words = " or more" if (after.recovery or 0.0) > (before.recovery or 0.0) else " or less"
    if (part := changed_part(before, after)) and before.parts and after.parts:
        words += (
            f" ({_describe_change(PART_NAMES[part], before.parts.seconds[part], after.parts.seconds[part])})"
        )
    if before.doubtful_time or after.doubtful_time:
        words += ", even allowing for the overloaded host"
    return words


def too_few_runs(figure: str, before: float, after: float, experiment: str = "") -> str:
    subject = f"{FIGURES[figure].name} in {experiment}" if experiment else FIGURES[figure].name
    return f"Too few runs to tell: {FIGURES[figure].pair(before, after)} ({subject})"
