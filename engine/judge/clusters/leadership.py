"""Derives the changes of a cluster's leader from what each node reported."""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import combinations

from engine.judge.result import LeaderChange, LeaderView, SplitBrain

TERM_DELAY = 3.0  # seconds in which a new leader may still report the previous term


def leader_changes(views: Iterable[LeaderView]) -> list[LeaderChange]:
    """Returns the leader changes on which most answering nodes agreed. `views` are in order of time.

    A leader is lost when the first node that answers no longer sees it, and the next is elected when the
    first node sees that one. A node that only takes itself for the leader changes nothing. Changes before the
    baseline are left out.
    """
    views = list(views)
    if leader := _unnamed_leader(views):
        return _changes_by_claims(views, leader)
    seen: dict[str, str | None] = {}  # by node, of those that answer
    since: dict[str, float] = {}  # when each node's view became what it is
    current: str | None = None
    left: dict[str, float] = {}  # when each node ceased to see the current leader
    changes: list[LeaderChange] = []
    for view in views:
        if not view.reachable:
            seen.pop(view.node, None)
            left.pop(view.node, None)
            continue
        before = seen.get(view.node)
        seen[view.node], since[view.node] = view.sees, view.at
        if view.sees == current:
            left.pop(view.node, None)
        elif current is not None and before == current:
            # a node that never saw the current leader, such as an old leader, does not date its loss
            left.setdefault(view.node, view.at)
        agreed = _majority_leader(seen)
        if agreed is None or agreed == current:
            continue
        if current is not None and view.at >= 0:
            first = min(since[node] for node, leader in seen.items() if leader == agreed)
            changes.append(LeaderChange(min([first, *left.values()]), first, current, agreed))
        current, left = agreed, {}
    alone = [since[node] for node, leader in seen.items() if leader is None]
    if current is not None and len(alone) * 2 > len(seen):
        lost = min(left.values(), default=min(alone))
        changes.append(LeaderChange(lost, None, current, None))
    return changes


def elections(views: Sequence[LeaderView], since: float) -> int | None:
    """Counts the elections that a node won after that time. `views` are in order of time.

    The same node can win again, so each new term of a leader counts. A candidate's term does not. Where the system
    reports no terms, only the changes of the leader show. Returns None if such a leader only gave up its role for a time.
    """
    claims = [view for view in views if view.sees == view.node and view.term is not None]
    first = max((view.term or 0 for view in claims if view.at <= since), default=math.inf)
    terms = {view.term for view in claims if (view.term or 0) > first}
    changes = [change for change in leader_changes(views) if (change.elected_at or since) > since]
    former = leaders(views, since)
    has_resigned = any(v.at > since and v.node in former and v.reachable and v.sees != v.node for v in views)
    if has_resigned and not (claims or changes):
        return None
    return max(len(terms), len(changes))


def _unnamed_leader(views: Sequence[LeaderView]) -> str | None:
    """Returns the first leader if its followers never name one, as PostgreSQL's don't to an ordinary login."""
    first = leaders(views, 0)
    has_followers = any(view.at <= 0 and view.reachable and view.sees is None for view in views)
    is_unnamed = all(view.sees in (None, view.node) for view in views)
    return first[0] if len(first) == 1 and has_followers and is_unnamed else None


def _changes_by_claims(views: Sequence[LeaderView], current: str) -> list[LeaderChange]:
    """Returns a change for each time that another node became the only one to claim the leader's role."""
    claiming = {current: 0.0}  # since when, by node
    lost = 0.0
    changes = []
    for view in (view for view in views if view.at > 0):
        if view.reachable and view.sees:
            claiming.setdefault(view.node, view.at)
        elif claiming.pop(view.node, None) is not None and view.node == current:
            lost = view.at
        if len(claiming) == 1 and current not in claiming:
            [(successor, elected)] = claiming.items()
            changes.append(LeaderChange(min(lost, elected), elected, current, successor))
            current = successor
    return changes if claiming else [*changes, LeaderChange(lost, None, current, None)]


def _majority_leader(seen: dict[str, str | None]) -> str | None:
    """Returns the leader that more than half of the answering nodes see, or None."""
    votes = Counter(leader for leader in seen.values() if leader is not None)
    if not votes:
        return None
    name, count = votes.most_common(1)[0]
    return name if count * 2 > len(seen) else None


def leaders(views: Iterable[LeaderView], at: float) -> list[str]:
    """Returns the nodes that took themselves for the leader at that time. `views` are in order of time."""
    latest = {view.node: view for view in views if view.at <= at}
    return sorted(node for node, view in latest.items() if view.reachable and view.sees == node)


def strays(before: Iterable[LeaderView], views: Iterable[LeaderView]) -> list[str]:
    """Returns the nodes that followed a leader in the views `before`, and answer without one in the last `views`."""
    then, now = ({view.node: view for view in some} for some in (before, views))
    followers = (node for node, view in then.items() if view.sees not in (None, node))
    return sorted(node for node in followers if now[node].reachable and now[node].sees is None)


def split_brain(views: Iterable[LeaderView]) -> list[SplitBrain]:
    """Returns the times at which two nodes each took themselves for the leader.

    Two leaders of one term are `sure`: that must never be. Where the system tells no terms, one of the two
    may be a leader whom nobody follows any more. Of different terms, the older leader has only not heard of
    the newer yet: that is no split. Neither is a view that its node did not confirm after the other node led.
    """
    terms: dict[str, int | None] = {}  # by node that takes itself for the leader
    open_: dict[tuple[str, str], int] = {}  # by pair: its place among the splits
    splits: list[SplitBrain] = []
    for view in _with_late_terms(views):
        terms.pop(view.node, None)
        if view.reachable and view.sees == view.node:
            terms[view.node] = view.term
        pairs = {(a, b): terms[a] for a, b in combinations(sorted(terms), 2) if terms[a] == terms[b]}
        for pair in open_.keys() - pairs.keys():
            place = open_.pop(pair)
            splits[place] = replace(splits[place], to=view.at if view.confirmed is None else view.confirmed)
        for pair, term in pairs.items():
            if pair not in open_:
                open_[pair] = len(splits)
                splits.append(SplitBrain(view.at, None, pair, term, sure=term is not None))
    return [split for split in splits if split.to is None or split.to >= split.from_]


def _with_late_terms(views: Iterable[LeaderView]) -> list[LeaderView]:
    """Returns the views with each leader's term taken from its next report, as etcd reports it late."""
    corrected = list(views)
    following: dict[str, LeaderView] = {}  # by node
    for place, view in reversed(list(enumerate(corrected))):
        later = following.get(view.node)
        if later and view.sees == later.sees == view.node and later.at - view.at < TERM_DELAY:
            corrected[place] = replace(view, term=later.term)
        following[view.node] = corrected[place]
    return corrected
