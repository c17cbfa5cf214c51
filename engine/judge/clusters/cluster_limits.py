"""The limits on leaders and replicas: a new leader in time, few leader changes, replicas that catch up."""

from collections.abc import Sequence
from operator import attrgetter

from engine.experiment import Expect
from engine.formats import text
from engine.judge.clusters.leadership import leader_changes
from engine.judge.expectations import judge_duration, not_tested
from engine.judge.recording import Recording
from engine.judge.result import Fault, LeaderView
from engine.records.samples import LineTail
from engine.records.verdict import Judgement, Verdict

NEW_LEADER, LEADER_CHANGES, CATCH_UP = "new leader", "leader changes", "replica catch-up"
FAILOVER = "failover"  # needs no limit: see `analysis.requirements`
Lags = list[tuple[float, int]]  # of a replica: seconds of the run, and bytes behind its leader


def cluster_limits(run: Recording, expect: Expect) -> list[Judgement]:
    """Judges each limit that is set on a new leader, on leader changes and on replicas catching up."""
    events = (event for event in run.events if event.kind == "leader")
    views = sorted((LeaderView.from_dict({**e.data, "at": e.at}) for e in events), key=attrgetter("at"))
    judgements = []
    if expect.new_leader_within is not None:
        judgements.append(new_leader(views, run.faults_on(), expect.new_leader_within))
    if expect.leader_changes is not None:
        judgements.append(few_changes(views, expect.leader_changes))
    if expect.catch_up_within is not None:
        lags: dict[str, Lags] = {}
        for line in LineTail(run.directory / "lags.jsonl").read():
            lags.setdefault(line["node"], []).append((run.at(line["time"]), line["lag"]))
        judgements.append(catch_up(lags, views, run.faults, expect.catch_up_within, run.at(run.end)))
    return judgements


def new_leader(views: Sequence[LeaderView], faults: Sequence[Fault], limit: float) -> Judgement:
    """Judges whether another node led in time after each fault on the leader. The old one's return doesn't count."""
    judgements = [
        _judge_replacement(views, fault, old, limit)
        for fault in faults
        if (old := _leaders(views, fault.injected_at)) & set(fault.nodes)
    ]
    if not judgements:
        return not_tested(NEW_LEADER, "no fault hit the leader", _at_most(limit))
    return max(judgements, key=attrgetter("verdict"))


def _judge_replacement(views: Sequence[LeaderView], fault: Fault, old: set[str], limit: float) -> Judgement:
    leading = [view for view in views if view.at > fault.injected_at and view.sees == view.node]
    if new := next((view for view in leading if view.node not in old), None):
        return judge_duration(NEW_LEADER, "New leader after", new.at - fault.injected_at, limit)
    ends = [view.at for view in leading if view.node in fault.nodes] + [fault.healing_at or float("inf")]
    if (lasted := min(ends) - fault.injected_at) < limit:
        return not_tested(NEW_LEADER, f"the leader was back after {text.seconds(lasted)}", _at_most(limit))
    line = f"No new leader within {text.limit(limit, 'duration')}"
    return Judgement(NEW_LEADER, Verdict.VIOLATED, line, _at_most(limit), "none")


def _leaders(views: Sequence[LeaderView], at: float) -> set[str]:
    """Returns the nodes that took themselves for the leader at that time."""
    sees = {view.node: view.sees for view in views if view.at <= at}
    return {node for node, leader in sees.items() if node == leader}


def few_changes(views: Sequence[LeaderView], allowed: int) -> Judgement:
    """Judges whether the leader changed at most `allowed` times, as seen by most nodes."""
    expected = f"at most {allowed:,}"
    if not any(view.sees for view in views):
        return not_tested(LEADER_CHANGES, "no leader found", expected)
    changes = sum(change.to is not None for change in leader_changes(views))
    line = text.count(changes, "leader change")
    if changes <= allowed:
        return Judgement(LEADER_CHANGES, Verdict.HELD, line, expected, f"{changes:,}")
    return Judgement(
        LEADER_CHANGES, Verdict.VIOLATED, f"{line} (limit {allowed:,})", expected, f"{changes:,}"
    )


def catch_up(
    lags: dict[str, Lags], views: Sequence[LeaderView], faults: Sequence[Fault], limit: float, end: float
) -> Judgement:
    """Judges the time from the last rollback until each replica is as close to its leader as before.

    `end` is that of the run. A replica that has become the leader has nothing to catch up with.
    """
    began = min((fault.injected_at for fault in faults), default=0.0)
    since = max((fault.healing_at or end for fault in faults), default=end)
    promoted = _leaders(views, end) if len(_leaders(views, end)) == 1 else set()
    took: dict[str, float | None] = {}
    for node, samples in lags.items():
        before = [lag for at, lag in samples if at < began]
        if before and node not in promoted:
            usual = max(before)
            took[node] = next((at - since for at, lag in samples if at >= since and lag <= usual), None)
    if not took or since >= end:
        return not_tested(CATCH_UP, "no replica reported its position", _at_most(limit))
    if behind := [node for node, seconds in took.items() if seconds is None]:
        if end - since < limit:
            return not_tested(CATCH_UP, "the run ended too early", _at_most(limit))
        line = f"{text.join(behind)} not caught up within {text.limit(limit, 'duration')}"
        return Judgement(CATCH_UP, Verdict.VIOLATED, line, _at_most(limit), "not caught up")
    return judge_duration(
        CATCH_UP, "Replicas caught up after", max(filter(None, took.values()), default=0.0), limit
    )


def _at_most(limit: float) -> str:
    return f"≤ {text.limit(limit, 'duration')}"
