"""The timeline of a report as SVG paths: a strip for users, each service and its nodes, on one time axis."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from math import inf, isclose
from typing import NamedTuple

from apps import axis
from apps.reports.page import alerts, statuses
from apps.reports.page.callers import paths_to_callers
from apps.reports.page.cluster_rows import ClusterRows, cluster_rows
from apps.reports.page.lock_rows import lock_rows
from apps.reports.page.outage_parts import PartsRow, parts_row
from apps.reports.page.state_strip import StateStrip
from apps.reports.page.statuses import DOWN, PARTLY, UP, Span
from apps.reports.page.tracks import Scale, fault_end_time
from apps.reports.traces import Point, downsample, step_path
from engine.formats import text
from engine.formats.json_object import Json
from engine.judge.journey_outcomes import journey_words
from engine.judge.result import Fault, Recovery, Result
from engine.judge.result_parts.fault_result import join_parts
from engine.judge.result_parts.recovery_result import LATE
from engine.judge.users import UNMEASURED, impact_label, recovery_note, severity, users_note
from engine.records.events import Interval
from engine.records.verdict import Verdict

BARS = {UP: (7, 16), PARTLY: (6, 18), DOWN: (4, 22)}  # top and height: the status shows without color too
LINE_TOP, LINE_BOTTOM = 8, 74
HEADROOM = 1.03  # a timeout of 5.01 s fits on a scale of 5 s
MAX_TICKS = 6
MIN_DELAY_SCALE = 2.0  # seconds, so that the noise of the readings stays flat
SAME_MOMENT = 1.0  # seconds
MOSTLY = 0.5  # share of a time from which a status describes all of it


class Row(NamedTuple):
    kind: str  # users, service, node or alerts
    name: str
    spans: list[Span]
    recovery: Recovery | None
    service: str = ""  # of a node; empty for the target


class Strip(NamedTuple):
    kind: str
    name: str
    note: str
    paths: dict[str, str]  # by status


class Line(NamedTuple):
    path: str
    top: str  # the end of its scale


class Label(NamedTuple):
    x: str
    text: str


@dataclass(frozen=True)
class Timeline:
    """`windows`, `rollbacks`, `latency` and `recovered` are paths. `end` is in seconds."""

    end: float
    strips: list[Strip]
    cluster: ClusterRows | None
    labels: list[Label]
    windows: str
    rollbacks: str
    recovered: str
    latency: str
    top: str
    ticks: list[axis.Tick]
    locks: list[StateStrip]
    parts: PartsRow | None
    delay: Line | None


def timeline(result: Result, summary: Json, intervals: Sequence[Interval]) -> Timeline | None:
    """Builds the run's timeline, or returns None if nothing was measured. `summary` is its first event."""
    if not intervals:
        return None
    last = intervals[-1]["t"] + intervals[-1]["width"]
    end = max([last, *(fault.healed_at or fault.injected_at for fault in result.faults)])
    scale, cluster = Scale(end), cluster_rows(result, summary, intervals, end)

    def strip(row: Row) -> Strip:
        paths = {
            status: "".join(
                scale.box(span.start, span.end, *bar) for span in row.spans if span.status == status
            )
            for status, bar in BARS.items()
        }
        return Strip(row.kind, row.name, _row_note(row, result), paths)

    users = result.users.probes if result.users else tuple(intervals[0]["probes"])
    users = () if result.impact_basis in UNMEASURED or result.is_about_cluster else users
    rows = [row for row in _status_rows(result, summary, intervals, users) if row.spans]
    if cluster and cluster.nodes:
        rows = _rows_beside_roles(rows, result)
    if result.outage_parts and result.has_application:
        rows = [row for row in rows if row.kind != "service" or row.name not in _store_and_proxies(summary)]
    if result.alerting:
        rows.append(Row("alerts", "Alerts", alerts.spans(result.alerting, end), None))
    points = _latency_of_clients(intervals) if users and _are_clients(result) else _latency(intervals, users)
    top = axis.nice(max([0.001, *(value or 0.0 for _, value in points)]) / HEADROOM)
    recovered_at = (
        None
        if result.user_recovery.in_doubt or result.is_about_cluster
        else result.user_recovery.recovered_at
    )
    return Timeline(
        end=end,
        strips=list(map(strip, rows)),
        cluster=cluster,
        labels=list(_fault_labels(join_parts(result.faults), end)),
        windows=scale.windows(join_parts(result.faults), end),
        rollbacks=scale.rollbacks(join_parts(result.faults), end),
        recovered="" if recovered_at is None or recovered_at > end else f"M{scale.x(recovered_at)} 0v30",
        latency=_line_path(points, scale, top),
        top=f"{top:g} s" if top > 0.9 else f"{top * 1e3:g} ms",
        ticks=list(_ticks(end)),
        locks=lock_rows(result.locks, scale) if result.locks else [],
        parts=parts_row(result.outage_parts, scale),
        delay=_delay_line(result, scale),
    )


def _line_path(points: Sequence[Point], scale: Scale, top: float) -> str:
    return step_path(points, scale.x, lambda y: round(LINE_BOTTOM - y / top * (LINE_BOTTOM - LINE_TOP), 1))


def _delay_line(result: Result, scale: Scale) -> Line | None:
    """Draws the delays of the slowest data check, by the time at which each write was sent."""
    effects = [e for journey in result.journeys for e in journey.effects if e.delay is not None or e.is_late]
    slowest = max(effects, key=lambda effect: (effect.is_late, effect.longest_delay), default=None)
    if not (slowest and slowest.delays):
        return None
    top = axis.nice(max(MIN_DELAY_SCALE, slowest.longest_delay))
    points = [(point.at, point.delay) for point in slowest.delays if point.at < scale.end]
    return Line(_line_path(points, scale, top), f"{top:g} s")


def _rows_beside_roles(rows: list[Row], result: Result) -> list[Row]:
    """Removes the target's node rows, which the roles replace.

    A cluster on its own keeps its health checks only if they may explain the verdict.
    """
    rows = [row for row in rows if row.kind != "node" or row.service]
    has_lost_writes = result.operations and result.operations.lost
    may_explain = result.recovery.broken and result.verdict is Verdict.VIOLATED and not has_lost_writes
    return [] if result.is_about_cluster and len(rows) == 1 and not may_explain else rows


def _store_and_proxies(summary: Json) -> set[str]:
    """Returns the services whose checks end at the store's leader. The parts of the outage replace their rows."""
    probe_kinds = {probe.get("service", ""): probe["kind"] for probe in reversed(summary["probes"])}
    callers = (each["name"] for each in summary.get("watched", ()) if summary["target"] in each["depends_on"])
    electors = (each["name"] for each in summary.get("watched", ()) if each.get("elects"))
    return {
        summary["target"],
        *electors,
        *(name for name in callers if probe_kinds.get(name) == probe_kinds.get("")),
    }


def _services_in_order(result: Result, summary: Json) -> list[str]:
    """Returns the target's callers with the most distant first, the target as "", and then the others."""
    callers = list(paths_to_callers(result.target, result.target, summary))[:0:-1]
    watched = [service["name"] for service in summary.get("watched", ())]
    return list(dict.fromkeys([*callers, "", *watched, *(own.service for own in result.services)]))


def _status_rows(
    result: Result, summary: Json, intervals: Sequence[Interval], users: Sequence[str]
) -> Iterator[Row]:
    """Yields the timeline's rows: users, and then each service with its nodes."""
    injected_at = min((fault.injected_at for fault in result.faults), default=inf)
    end = intervals[-1]["t"] + intervals[-1]["width"]
    if users and _are_clients(result):
        status = PARTLY if result.impact in ("slower", "errors") else DOWN
        spans = [
            Span(UP, 0.0, end),
            *(Span(status, o.start, o.end or end) for o in result.user_recovery.outages),
        ]
    else:
        spans = statuses.spans_of_probes(intervals, users, injected_at)
    late = [Span(PARTLY, each.start, min(each.end, end)) for each in result.backlogs if each.start < end]
    yield Row("users", "Users", [*spans, *late] if spans else [], result.user_recovery)
    for service in _services_in_order(result, summary):
        own = [p for p in result.probes or result.services or [result.recovery] if p.service == service]
        checks = [probe for probe in own if not probe.journey]
        spans = statuses.spans_of_probes(intervals, [probe.probe for probe in checks], injected_at)
        worst = max(checks, key=severity, default=None)
        yield Row("service", service or result.target, spans, worst)
        nodes = {node.node: node for node in result.nodes if node.service == service and node.node}
        if service:  # intervals have only the nodes of the target
            had_fault = any(fault.service == service for fault in result.faults)
            checked = {name: [Span(UP, 0.0, end)] for name in nodes if had_fault}
            if len(nodes) == 1 and worst and all(_has_same_outages(node, worst) for node in nodes.values()):
                continue  # its strip would repeat that of the service
        else:
            names = summary.get("nodes", ())
            checked = {name: statuses.spans_of_node(intervals, name) for name in names if len(names) > 1}
        is_only_slow = not (worst and worst.broken) and result.impact == "slower"
        if is_only_slow and not any(node.outages for node in nodes.values()):
            continue  # the strip of a node knows no latency, and would call a slow node up
        for name, spans in checked.items():
            outages = nodes[name].outages if name in nodes else ()
            down = [Span(DOWN, outage.start, outage.end or end) for outage in outages]
            yield Row("node", name, [*spans, *down], nodes.get(name), service)


def _has_same_outages(node: Recovery, service: Recovery) -> bool:
    ends = [[(each.start, each.end or inf) for each in one.outages] for one in (node, service)]
    return len(ends[0]) == len(ends[1]) and all(
        isclose(own, other, abs_tol=SAME_MOMENT)
        for pair in zip(*ends, strict=True)
        for own, other in zip(*pair, strict=True)
    )


def _row_note(row: Row, result: Result) -> str:
    """Returns the few words beside a row, which sum up how it fared."""
    if row.kind == "alerts":
        return alerts.note(result)
    if row.kind == "users" and (note := _note_on_work(result)):
        return note
    if row.recovery and row.recovery.broken:
        is_down = any(span.status == DOWN for span in row.spans)
        if row.kind == "users" and result.users_outage_parts and row.recovery.recovered_at:
            return f"{'down' if result.impact == 'down' else 'degraded'} {row.recovery.in_words}"
        if row.kind == "service" and result.outage_parts:  # users may have been out for much longer
            return recovery_note(row.recovery, "checks failed")
        state = "down" if is_down else "degraded"
        if row.kind == "users" and result.users:
            return users_note(result.users, state)
        return recovery_note(row.recovery, state)
    if row.kind == "users" and result.impact:
        label = (
            impact_label(result.impact, result.impact_basis)
            if result.impact_basis
            else text.display_word(result.impact)
        )
        return result.slower_for or label.lower()
    if any(_share_not_up(row.spans, fault) >= MOSTLY for fault in result.faults):
        if any(span.status == DOWN for span in row.spans):
            return "failed checks"
        nodes = (node for node in result.nodes if (node.service or result.target) == row.name)
        return "partly down" if row.kind == "service" and any(node.outages for node in nodes) else "slower"
    if any(span.status != UP for span in row.spans):
        return "briefly degraded"
    has_harm = result.impact in ("errors", "down") or result.user_recovery.work
    return "checks stayed up" if has_harm else "no outage"


def _note_on_work(result: Result) -> str:
    """Returns a note on lost, missing or late writes, or "" if there are none or failed requests matter more."""
    writes, late = journey_words.worst(result.journeys), journey_words.latest(result.journeys)
    if result.user_recovery.work != LATE and (result.user_recovery.broken or result.impact != "unaffected"):
        return ""
    if writes and writes.lost:
        return f"{text.count(writes.lost, writes.noun)} lost"
    if writes and writes.missing:
        return f"{text.count(writes.missing, writes.noun)} missing"
    return late.amount if late else ""


def _share_not_up(spans: Sequence[Span], fault: Fault) -> float:
    start, end = fault.injected_at, fault.healed_at or spans[-1].end
    seconds = sum(max(min(s.end, end) - max(s.start, start), 0.0) for s in spans if s.status != UP)
    return seconds / (end - start) if end > start else 0.0


def _latency(intervals: Sequence[Interval], users: Sequence[str]) -> tuple[Point, ...]:
    def slowest(interval: Interval) -> float | None:
        own = (checks for probe, checks in interval["probes"].items() if probe in users)
        values = (value for checks in own for value in (checks["p99"], checks.get("failed_after")))
        return max(filter(None, values), default=None)

    return downsample(intervals, slowest, max)


def _are_clients(result: Result) -> bool:
    """Returns whether the clients of a workload stand for the users."""
    return bool(result.users and result.users.source == "workload")


def _latency_of_clients(intervals: Sequence[Interval]) -> tuple[Point, ...]:
    return downsample(intervals, lambda interval: ops["p99"] if (ops := interval.get("ops")) else None, max)


def _fault_labels(faults: Sequence[Fault], end: float) -> Iterator[Label]:
    """Yields a label for each fault. A repeated fault is labeled at its first injection."""
    steps: dict[str, list[Fault]] = {}
    for fault in faults:
        steps.setdefault(fault.id.partition(".")[0], []).append(fault)
    for first, *others in steps.values():
        lasted = (
            text.seconds(over - first.injected_at) if (over := fault_end_time(first)) else "not rolled back"
        )
        how_long = f"{len(others) + 1} times" if others else lasted
        yield Label(axis.percent(first.injected_at / end * 100), f"{first.summary or first.line}, {how_long}")


def _ticks(end: float) -> Iterator[axis.Tick]:
    step = axis.nice(end / MAX_TICKS)
    for i in range(int(end / step) + 1):
        x = i * step / end * 100
        yield axis.Tick(axis.percent(x), f"{i * step:g} s", axis.anchor(x, 1, 96))
