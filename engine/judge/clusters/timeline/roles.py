"""The role of each node over time, from what the nodes said about their leader. Pure."""

from collections.abc import Iterable, Sequence
from dataclasses import replace

from engine.judge.clusters.leadership import leaders
from engine.judge.result import LeaderView, Result
from engine.judge.result_parts.timeline_result import Period

MAX_SILENCE = 0.5  # seconds without an answer, after which a node's role is unknown


def roles(views: Sequence[LeaderView], end: float) -> dict[str, list[Period]]:
    """Returns each node's periods as `leader`, `old leader`, `follower`, `no leader` or `down`, up to `end`.

    In a group that never had a leader, a node that answers is `up`.
    """
    views = _without_reconnects([view for view in views if view.at < end])
    has_leader = any(view.sees for view in views)
    latest: dict[str, LeaderView] = {}
    found: dict[str, list[Period]] = {view.node: [] for view in views}
    for view in views:
        latest[view.node] = view
        is_late = view.confirmed is not None and view.at - view.confirmed > MAX_SILENCE
        for node, own in latest.items():
            role, periods = _role(own, latest.values(), has_leader), found[node]
            if periods and periods[-1].state == role:
                continue
            if periods:
                was_silent = own is view and is_late and periods[-1].state != "down"
                periods[-1] = replace(periods[-1], end=(view.confirmed or 0.0) if was_silent else view.at)
            periods.append(Period(role, max(view.at, 0.0), end))
    return {node: [one for one in periods if one.start < one.end] for node, periods in found.items()}


def _without_reconnects(views: Sequence[LeaderView]) -> list[LeaderView]:
    """Drops single failed questions, which are no outage: Sentinel closes connections of a node it changes."""
    following: dict[str, LeaderView] = {}
    kept = []
    for view in reversed(views):
        after = following.get(view.node)
        is_single = (
            after and after.confirmed and after.confirmed < view.at and after.at - view.at < MAX_SILENCE
        )
        if view.reachable or not is_single:
            kept.append(view)
        following[view.node] = view
    return kept[::-1]


def _role(view: LeaderView, others: Iterable[LeaderView], has_leader: bool) -> str:
    if not view.reachable:
        return "down"
    if view.sees is None:
        return "no leader" if has_leader else "up"
    if view.sees != view.node:
        return "follower"
    newest_term = max(other.term or 0 for other in others if other.sees == other.node)
    return "old leader" if view.term is not None and view.term < newest_term else "leader"


def two_leaders(result: Result, end: float) -> list[Period]:
    """Returns the periods with two leaders, or none if several led from the start, as in a Redis Cluster."""
    if len(leaders(result.leadership, 0.0)) > 1:
        return []
    periods = (
        Period(
            "two leaders", max(split.from_, 0.0), end if split.to is None else min(split.to, end), split.nodes
        )
        for split in result.split_brain
    )
    return [period for period in periods if period.start < period.end]
