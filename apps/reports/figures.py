"""Every value of a result as a row, for exports and *All metrics*. The engine words the key figures. Pure."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import product

from apps.reports.spread import spread
from apps.reports.templatetags.evidence import evidence_rows
from apps.reports.templatetags.figures import (
    NOTHING,
    count,
    judged,
    label,
    moment,
    only_service_differs,
    percent,
    seconds,
)
from apps.runs.models import Origin
from engine.experiment.objectives import Objectives
from engine.formats.text import display_word
from engine.judge.result import Fault, Load, Operations, PhaseFigures, Recovery, Result
from engine.judge.result_parts.call_result import CallsUnderFault
from engine.judge.result_parts.journey_result import JourneyResult
from engine.judge.users import impact_label, request_tiles, tiles

DELAYS = {"delay": "longest delay", "least_delay": "certain part of the delay", "usual_delay": "usual delay"}
TIMES = (
    "time_to_detect",
    "time_to_recover_from_injected",
    "time_to_recover_from_healed",
    "worst_outage",
    "uncertainty",
)
_NAMES = {  # of keys that don't read as words
    "time_to_recover_from_injected": "Recovery time",
    "time_to_recover_from_healed": "Recovery after rollback",
    "worst_outage": "Longest outage",
    "uncertainty": "Time between checks",
    "out_of_tolerance_at": "Outage began at",
    "steady_again_at": "Recovered at",
    "lasted": "Outage lasted",
    "healed_at": "Rolled back at",
}
Value = str | int | float | bool | None


@dataclass(frozen=True)
class Figure:
    """`value` is as it was stored (times in seconds, shares from 0 to 1); `text` is how people read it."""

    key: str
    name: str
    value: Value
    text: str


def figures(result: Result) -> list[Figure]:
    return [
        *_verdict(result),
        *_users(result),
        *_objectives(result),
        *_cluster(result),
        *_judged(result),
        *_evidence(result),
        *_recovery(result.recovery, "recovery", _slowest(result)),
        *_alert(result),
        *_services(result),
        *_journeys(result.journeys),
        *_calls(result.calls),
        *_phases(result.phases_measured),
        *_faults(result.faults),
        *_operations(result.operations),
        *_load(result.load),
    ]


def with_origin(result: Result, origin: Origin) -> list[Figure]:
    """Returns the figures of a result, and then who and what started its run."""
    schedule = f"Schedule {origin.schedule}" if origin.schedule else "No"
    return [
        *figures(result),
        Figure("requested_by", "Requester", origin.requested_by or None, origin.requested_by or NOTHING),
        Figure("approved_by", "Approver", origin.approved_by or None, origin.approved_by or NOTHING),
        Figure("schedule", "Started by a schedule", origin.schedule, schedule),
    ]


def _name(key: str) -> str:
    return _NAMES.get(key) or label(key)


def _alert(result: Result) -> Iterator[Figure]:
    if (after := result.time_to_alert) is not None:
        yield Figure("time_to_alert", "Time to alert", after, seconds(after))
    if result.alerting and (after := result.alerting.sent_after) is not None:
        yield Figure("alerting.sent_after", "Time to notification", after, seconds(after))
    if result.alerting and (after := result.alerting.resolved_after) is not None:
        yield Figure("alerting.resolved_after", "Time to resolve alert", after, seconds(after))


def _verdict(result: Result) -> Iterator[Figure]:
    for key in ("verdict", "headline", "ending"):
        value = str(getattr(result, key))
        yield Figure(key, _name(key), value, display_word(value) if key == "verdict" else value)
    yield Figure("duration", "Duration", result.duration, seconds(result.duration))
    clean = {True: "yes", False: "no"}.get(result.clean, "unknown")
    clean = "yes, but the service is not as before" if only_service_differs(result) else clean
    yield Figure("clean", "Rollback verified", result.clean, clean)


def _users(result: Result) -> Iterator[Figure]:
    if not result.impact or not (users := result.users):
        return
    words = (
        impact_label(result.impact, result.impact_basis)
        if result.impact_basis
        else display_word(result.impact)
    )
    yield Figure("impact", "Impact on users", result.impact, words)
    yield from _recovery(users.recovery, "users.recovery", "Users: ")
    for key, name, show in (
        ("requests", "Requests from the fault until recovery", count),
        ("failed", "Requests with an error or no answer", count),
        ("timed_out", "Requests without an answer in time", count),
        ("usual_p99", "Usual latency, p99", seconds),
    ):
        yield Figure(f"users.{key}", name, getattr(users, key), show(getattr(users, key)))
    yield Figure("users.p99", "Latency during faults, p99", users.p99, request_tiles(result)["latency"].value)


def _objectives(result: Result) -> Iterator[Figure]:
    """Yields what the RPO and the RTO ask about, and the limits that the run was judged by."""
    if result.lost_for is not None:
        yield Figure(
            "lost_for", "Data loss, first to last lost write", result.lost_for, seconds(result.lost_for)
        )
    if result.needed_rollback:
        yield Figure("needed_rollback", "Recovery needed the rollback", True, "yes")
    limits = result.limits or Objectives()
    for key, name in (("rto", "Limit on the recovery time"), ("rpo", "Limit on the data loss")):
        if (limit := getattr(limits, key)) is not None:
            yield Figure(f"limits.{key}", name, limit, seconds(limit))
    if (most := limits.max_lost_writes) is not None:
        yield Figure("limits.max_lost_writes", "Limit on lost writes", most, count(most))


def _cluster(result: Result) -> Iterator[Figure]:
    if not (cluster := result.cluster):
        return
    if result.faults:
        pause = cluster.pause.duration if cluster.pause else 0.0
        words = tiles(result)["writes"].value if result.is_about_cluster else seconds(pause)
        yield Figure("cluster.pause.duration", "Writes unavailable", pause, words)
    for i, takeover in enumerate(cluster.takeovers, 1):
        key, name = f"cluster.takeover.{i}", f"Successor of {takeover.from_}"
        yield Figure(f"{key}.to", name, takeover.to, takeover.to or NOTHING)
        yield Figure(f"{key}.after", f"{name}: elected after", takeover.after, seconds(takeover.after))
    if cluster.stale_for:
        yield Figure("cluster.stale_for", "Stalest read", cluster.stale_for, seconds(cluster.stale_for))
    for replica in cluster.replicas:
        key, name = f"cluster.replica.{replica.node}", f"Replica {replica.node}"
        yield Figure(f"{key}.state", f"{name}: data", replica.state, replica.state)
        if replica.missing:
            yield Figure(f"{key}.missing", f"{name}: missing writes", replica.missing, count(replica.missing))


def _judged(result: Result) -> Iterator[Figure]:
    for i, row in enumerate(judged(result), 1):
        name = row.title
        yield Figure(f"judged.{i}.verdict", f"{name}: verdict", row.verdict, display_word(row.verdict))
        measured = row.measured or row.headline
        yield Figure(f"judged.{i}.measured", f"{name}: measured", measured, measured)


def _evidence(result: Result) -> Iterator[Figure]:
    for row in evidence_rows(result):
        yield Figure(
            f"evidence.{row.name}.verdict", f"{row.label}: verdict", row.verdict, display_word(row.verdict)
        )
        yield Figure(f"evidence.{row.name}.measured", f"{row.label}: measured", row.measured, row.measured)


def _slowest(result: Result) -> str:
    """Begins the names of `result.recovery` where it is not that of users."""
    return "" if result.recovery.probe == result.user_recovery.probe else "Slowest service: "


def _recovery(recovery: Recovery, path: str, whose: str) -> Iterator[Figure]:
    for key in TIMES:
        value = getattr(recovery, key)
        yield Figure(f"{path}.{key}", whose + _name(key), value, seconds(value))
    share = recovery.availability
    yield Figure(f"{path}.availability", f"{whose}Availability", share, percent(share))
    outages = len(recovery.outages)
    yield Figure(f"{path}.outages", f"{whose}Outages", outages, count(outages))


def _services(result: Result) -> Iterator[Figure]:
    for row in spread(result):
        for key, value, text in (
            ("out_of_tolerance_at", row.out_at, moment(row.out_at)),
            ("steady_again_at", row.steady_at, moment(row.steady_at)),
            ("lasted", row.lasted, seconds(row.lasted)),
            ("availability", row.availability, percent(row.availability)),
        ):
            yield Figure(f"service.{row.service}.{key}", f"{row.service}: {_name(key).lower()}", value, text)


def _journeys(journeys: Iterable[JourneyResult]) -> Iterator[Figure]:
    for journey in journeys:
        key, name, share = f"journey.{journey.name}", f"Journey {journey.name}", journey.availability
        yield Figure(f"{key}.passes", f"{name}: requests", journey.passes, count(journey.passes))
        yield Figure(f"{key}.availability", f"{name}: availability", share, percent(share))
        for measure, value in (("p50", journey.usual_p50), ("p99", journey.usual_p99)):
            yield Figure(f"{key}.usual_{measure}", f"{name}: usual {measure}", value, seconds(value))
        for effect, word in product(journey.effects, ("acknowledged", "lost", "missing", "duplicated")):
            marks = effect.certainly_lost if word == "lost" else getattr(effect, word)
            yield Figure(f"{key}.{effect.name}.{word}", f"{name}, {effect.name}: {word}", marks, count(marks))
        for effect, (field, words) in product(journey.effects, DELAYS.items()):
            took = getattr(effect, field)
            yield Figure(
                f"{key}.{effect.name}.{field}", f"{name}, {effect.name}: {words}", took, seconds(took)
            )


def _calls(calls: Iterable[CallsUnderFault]) -> Iterator[Figure]:
    for i, row in enumerate(calls, 1):
        for key, words, show in (
            ("calls", "number", count),
            ("calls_per_pass", "per journey", _ratio),
            ("usual_calls_per_pass", "usual per journey", _ratio),
            ("retry_pause", "pause before a retry", seconds),
            ("gave_up_after", "gave up after", seconds),
            ("longest_wait", "longest wait", seconds),
        ):
            yield Figure(
                f"calls.{i}.{key}", f"Calls to {row.to}: {words}", getattr(row, key), show(getattr(row, key))
            )


def _ratio(value: float | None) -> str:
    return NOTHING if value is None else f"{value:,.1f}"


def _phases(phases: Iterable[PhaseFigures]) -> Iterator[Figure]:
    for part in phases:
        key, name = f"phase.{part.phase}", label(part.phase)
        yield Figure(
            f"{key}.availability", f"{name}: availability", part.availability, percent(part.availability)
        )
        for measure in ("p50", "p99", "max"):
            value = getattr(part, measure)
            yield Figure(f"{key}.{measure}", f"{name}: {measure}", value, seconds(value))
        yield Figure(f"{key}.samples", f"{name}: checks", part.samples, count(part.samples))


def _faults(faults: Iterable[Fault]) -> Iterator[Figure]:
    for i, fault in enumerate(faults, 1):
        for key in ("due_at", "injected_at", "healed_at"):
            at = getattr(fault, key)
            text = NOTHING if at is None else f"{at:.3f} s"
            yield Figure(f"fault.{i}.{key}", f"{fault.line}: {_name(key).lower()}", at, text)
        yield Figure(f"fault.{i}.state", f"{fault.line}: state", fault.state, display_word(fault.state))


def _operations(operations: Operations | None) -> Iterator[Figure]:
    for key, value in (operations.to_dict() if operations else {}).items():
        words = (value or NOTHING) if isinstance(value, str) else count(value)
        yield Figure(f"operations.{key}", f"Operations: {_name(key).lower()}", value, words)


def _load(load: Load | None) -> Iterator[Figure]:
    if load is None:
        return
    for row in load.nodes:
        for part in ("before", "during", "after"):
            value = getattr(row, part)
            yield Figure(f"load.{row.node}.{part}", f"{row.node}: responses {part}", value, count(value))
    for i, gone in enumerate(load.while_gone, 1):
        name = f"{gone.node}: responses while down"
        yield Figure(f"while_gone.{i}", name, gone.answers, count(gone.answers))
