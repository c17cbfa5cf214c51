"""The rows that a cluster adds to the timeline, on the live page and in the report: writes, reads and roles."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from apps import axis
from apps.reports.page.node_notes import node_note
from apps.reports.page.state_strip import StateStrip, state_strip
from apps.reports.page.tracks import Scale
from apps.reports.page.write_dots import Dots, write_dots
from engine.formats import text
from engine.formats.json_object import Json
from engine.judge.clusters import timeline
from engine.judge.clusters.single_leader import AT_ONCE
from engine.judge.result import Result
from engine.judge.result_parts.timeline_result import Period, WorkloadTimeline
from engine.judge.users import AT_THE_STOP
from engine.records.events import Interval
from engine.records.verdict import Verdict

NOW = {"acknowledged": "Writes are acknowledged", "stopped": "Writes have stopped"}


class Bracket(NamedTuple):
    path: str
    label: axis.Tick
    is_failure: bool


@dataclass(frozen=True)
class ClusterRows:
    """`windows` and `rollbacks` are paths. `now` is the headline of an active run."""

    flows: list[StateStrip]
    nodes: list[StateStrip]
    two_leaders: Bracket | None
    dots: Dots | None
    windows: str
    rollbacks: str
    is_estimated: bool  # the run had a workload, but its result has no timeline
    now: str


def cluster_rows(
    result: Result, summary: Json, intervals: Sequence[Interval], end: float
) -> ClusterRows | None:
    """Returns the timeline's rows for a cluster up to `end`, or None without several nodes and a leader or workload."""
    names, scale = summary.get("nodes", ()), Scale(end)
    if len(names) < 2 or not intervals:
        return None
    now = min(_measured_until(result, intervals), end)
    workload = result.timeline or timeline.from_events(result, intervals)
    if not (workload.writes or any(view.sees for view in result.leadership)):
        return None
    roles, nodes = timeline.roles(result.leadership, now), []
    for name in filter(roles.get, names):
        periods = roles[name]
        if any(period.state == "up" for period in periods):
            periods = [*periods, *(period for period in workload.writable if name in period.nodes)]
        nodes.append(state_strip(name, node_note(result, name, roles[name]), periods, scale))
    return ClusterRows(
        flows=list(_write_and_read_strips(result, workload, scale)),
        nodes=nodes,
        two_leaders=_two_leaders_bracket(result, timeline.two_leaders(result, now), scale),
        dots=write_dots(workload.samples, scale),
        windows=scale.windows(result.faults, now),
        rollbacks=scale.rollbacks(result.faults, now),
        is_estimated=bool(workload.writes and not result.timeline),
        now=NOW[workload.writes[-1].state] if workload.writes and not result.ending else "",
    )


def _measured_until(result: Result, intervals: Sequence[Interval]) -> float:
    """Returns when the run's measurements end: at the start of its analysis, as cleaning up may change the leader."""
    last = max([intervals[-1]["t"] + intervals[-1]["width"], *(fault.injected_at for fault in result.faults)])
    return next((phase.start for phase in result.phases if phase.name == "judging"), last)


def _write_and_read_strips(result: Result, workload: WorkloadTimeline, scale: Scale) -> Iterator[StateStrip]:
    if writes := _mark_doubtful_pauses(workload.writes, in_doubt=result.user_recovery.in_doubt):
        lost = result.operations and result.operations.lost
        note = f"{lost:,} lost" if lost else _pause_note(result, writes)
        yield state_strip("Writes" if workload.samples else "Operations", note, writes, scale)
    if reads := _mark_doubtful_pauses(workload.reads, in_doubt=bool(result.doubt)):
        if result.cluster and result.cluster.stale_for:
            note = f"up to {text.seconds(result.cluster.stale_for)} stale"
        elif examples := _anomaly_periods(result):
            note, reads = "inconsistent", [*reads, *examples]
        elif result.outage_parts and result.has_application:
            return  # these reads go to the nodes directly, so they may work while users get errors
        else:
            note = _pause_note(result, reads)
        yield state_strip("Reads", note, reads, scale)


def _mark_doubtful_pauses(periods: Sequence[Period], *, in_doubt: bool) -> list[Period]:
    """Turns pauses into `uncertain` periods if an overloaded host may explain them."""
    return [
        replace(one, state="uncertain") if in_doubt and one.state == "stopped" else one for one in periods
    ]


def _anomaly_periods(result: Result) -> list[Period]:
    wrong = (check for check in result.checks if any(found["kind"] != "lost" for found in check.findings))
    times = (max(story.end, 0.0) for check in wrong for story in check.stories if story.kind != "lost")
    return [Period("inconsistent", at, at) for at in times]


def _pause_note(result: Result, periods: Sequence[Period]) -> str:
    last = max(periods, key=lambda period: period.end).state
    if not result.ending:
        return last
    if any(period.state == "uncertain" for period in periods):
        return "uncertain"
    if last == "stopped":
        return f"paused {AT_THE_STOP}" if result.was_stopped else "stopped at the end"
    if not result.timeline:  # intervals are too coarse for a figure
        return ""
    longest = max((one.end - one.start for one in periods if one.state == "stopped"), default=0.0)
    return f"stopped for {text.seconds(longest)}" if longest else "no pause"


def _two_leaders_bracket(result: Result, periods: Sequence[Period], scale: Scale) -> Bracket | None:
    """Marks each time with two leaders, and labels the longest."""
    if not periods:
        return None
    longest = max(periods, key=lambda period: period.end - period.start)
    took = text.seconds(longest.end - longest.start)
    words = f"two leaders for up to {took}" if periods[1:] else f"two leaders for {took}"
    middle = (longest.start + longest.end) / 2
    anchor = axis.anchor(middle / scale.end * 100, 25, 75)
    at = {"start": longest.start, "middle": middle, "end": longest.end}[anchor]
    return Bracket(
        "".join(f"M{scale.x(period.start)} 1v6H{scale.x(period.end)}v-6" for period in periods),
        axis.Tick(scale.percent(at), words, anchor),
        any(one.name == AT_ONCE and one.verdict is Verdict.VIOLATED for one in result.expectations),
    )
