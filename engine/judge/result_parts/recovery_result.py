"""The part of a result that is about outages, their recovery and their impact on users."""

from dataclasses import dataclass, replace
from typing import Annotated

from engine.formats import text
from engine.formats.json_object import JsonObject

_SAME_MOMENT = 0.5  # seconds
LATE, LATE_AFTER_OUTAGE, WRONG = "late", "late after outage", "wrong"  # see `Recovery.work`
ENDS_WITH_BACKLOG = (LATE, LATE_AFTER_OUTAGE)


@dataclass(frozen=True)
class Outage(JsonObject):
    """A period without steady state."""

    start: Annotated[float, "when the first of them was due"]
    end: Annotated[float | None, "the first good answer after it"]
    duration: float | None
    uncertainty: Annotated[float, "time between two checks"]


@dataclass(frozen=True)
class Recovery(JsonObject):
    """How a service took the faults, as one probe saw it. Of several faults the longest time counts."""

    service: Annotated[str, "the watched service; empty for the target"] = ""
    probe: str = ""
    broken: Annotated[bool, "whether the steady state was lost after an injection"] = False
    time_to_detect: Annotated[float | None, "from the injection to the first failed check"] = None
    time_to_recover_from_injected: Annotated[
        float | None, "the recovery time: from the injection to steady state, or a longer relapse"
    ] = None
    time_to_recover_from_healed: Annotated[
        float | None, "from the rollback to steady state; 0 where it was steady already"
    ] = None
    availability: Annotated[float | None, "share of good checks, from 0 to 1"] = None
    outages: tuple[Outage, ...] = ()
    worst_outage: Annotated[float | None, "the longest duration; null also where one did not end"] = None
    uncertainty: Annotated[float | None, "of the times above: the time between two sent checks"] = None
    request: Annotated[str, "what the probe asks, as in `GET /health`"] = ""
    own_wait: Annotated[float, "of the outages: chaosboard waited for a supervisor. Not recovery time"] = 0.0
    journey: Annotated[bool, "whether `probe` is the name of a journey, whose checks are its passes"] = False
    entry: Annotated[str, "the entry address at which it was measured; empty: at the nodes"] = ""
    node: Annotated[str, "empty unless these are the figures of one node"] = ""
    recovered_at: Annotated[float | None, "when the recovery time ended"] = None
    in_doubt: Annotated[bool, "whether a gap or an overloaded host may explain the outage or its length"] = (
        False
    )
    at_least: Annotated[float | None, "the part of a recovery time in doubt that is certain"] = None
    held_back: Annotated[float, "the part of `uncertainty` in which a silent service got fewer checks"] = 0.0
    work: Annotated[
        str,
        "only for users: `late` if the delay of accepted work gives the recovery time, "
        "`late after outage` if it extends that of the requests, "
        "else `wrong` if such work is missing or duplicated",
    ] = ""
    is_cut_short: Annotated[
        bool, "whether an abort or a halt ended the run before it could see a recovery"
    ] = False

    @property
    def interval(self) -> float:
        """Returns the usual seconds between two checks, or 0 if that is unknown."""
        return (self.uncertainty or 0.0) - self.held_back

    @property
    def onset(self) -> float:
        """Returns how many seconds into the recovery time the outage began, or 0 if it began at once."""
        if self.time_to_recover_from_injected is None or self.recovered_at is None:
            return 0.0
        began = self.recovered_at - self.time_to_recover_from_injected - self.own_wait
        starts = (outage.start for outage in self.outages if outage.end is None or outage.end > began)
        late = min(starts, default=began) - began
        return (
            round(late, 6)
            if _SAME_MOMENT + self.interval < late < self.time_to_recover_from_injected
            else 0.0
        )

    @property
    def in_words(self) -> str:
        """Returns the recovery time as text, such as `11.0 s`, `≥ 11.0 s` or `Not recovered`."""
        took, measured = self.time_to_recover_from_injected, self.availability is not None
        if self.at_least:
            return f"≥ {text.seconds(self.at_least)}"
        if self.is_cut_short:
            return "Not measured"
        if self.in_doubt:
            return f"≤ {text.seconds(took)}" if took else "Can't tell"
        return text.recovery_time(
            took, broken=self.broken, measured=measured, has_wrong_data=self.work == WRONG
        )

    def cut_short(self) -> "Recovery":
        """Returns a copy marked as cut short if the outage had not ended, for an aborted or halted run."""
        is_open = self.broken and self.time_to_recover_from_injected is None
        return replace(self, is_cut_short=True) if is_open else self

    @property
    def out_of_tolerance(self) -> float:
        """Returns the seconds in all outages that ended. Where late answers make two overlap, it counts once."""
        total, until = 0.0, float("-inf")
        for outage in self.outages:
            if outage.end is not None and outage.end > until:
                total += outage.end - max(outage.start, until)
                until = outage.end
        return round(total, 6)


@dataclass(frozen=True)
class Users(JsonObject):
    """What users met from each injection until its rollback, or until their errors ended. Null if not measured."""

    source: Annotated[
        str, "what stands for users: `journeys`, the `workload`, or the checks of the `entry` or the `target`"
    ]
    probes: Annotated[
        tuple[str, ...], "the names of these journeys or probes; with a workload, the probes beside it"
    ]
    recovery: Annotated[
        Recovery, "of the one that took longest: the recovery time and availability of the run"
    ]
    requests: Annotated[int, "passes or checks"] = 0
    failed: Annotated[int, "those with an error, and those in `timed_out`"] = 0
    error_time: Annotated[float, "how long requests failed in either way, without `own_wait`"] = 0.0
    p99: Annotated[
        float | None, "of successful requests, the highest of any fault and probe; null with fewer than 20"
    ] = None
    usual_p99: Annotated[float | None, "of the same probe before the first fault"] = None
    slowdown: Annotated[float | None, "slow requests took this many times as long; null unless slower"] = None
    usual_p50: Annotated[float | None, "the median before the first fault, which `slowdown` multiplies"] = (
        None
    )
    slow_share: Annotated[float, "share of slow requests, from 0 to 1"] = 0.0
    faults: Annotated[tuple[str, ...], "ids of the faults behind the impact, the worst first"] = ()
    samples: Annotated[int, "number of passes or checks behind the availability"] = 0
    estimated: Annotated[
        bool, "true for an older run without its files: the figures come from its events"
    ] = False
    slow_time: Annotated[float, "how long requests were slower"] = 0.0
    timed_out: Annotated[int, "requests for which chaosboard stopped waiting; they got no error"] = 0
    timeout: Annotated[float | None, "how long it waited for each of them"] = None
    errors_lasted: Annotated[float, "how long the application returned errors or reset connections"] = 0.0
    failures_lasted: Annotated[float, "how long requests got errors or timed out, with `own_wait`"] = 0.0
    p99_wait: Annotated[
        float | None, "as `p99`, of any number of requests and with slow failures. `users_p99` limits it"
    ] = None

    @property
    def errors(self) -> int:
        """Returns how many requests got an error or a reset, without those that timed out."""
        return self.failed - self.timed_out

    @property
    def failed_share(self) -> float | None:
        return self.failed / self.requests if self.requests else None
