"""The kinds of follower that a cluster can have, and the fixed order in which faults choose among followers."""

from collections.abc import Mapping
from enum import StrEnum
from typing import NamedTuple

from engine.formats import text

__all__ = ["ANY_NAME", "Follower", "FollowerKind", "in_order", "quorum", "voters"]

ANY_NAME = "*"


class FollowerKind(StrEnum):
    """The kinds whose failure is most likely to stop writes come first."""

    SYNCHRONOUS = "synchronous"
    ORDINARY = "ordinary"
    UNKNOWN = "unknown"  # the node gave no answer, or the user may not see what tells the kinds apart
    PRIORITY_ZERO = "priority-0"
    HIDDEN = "hidden"
    DELAYED = "delayed"
    ARBITER = "arbiter"
    NON_VOTING = "non-voting"
    LEARNER = "learner"
    OBSERVER = "observer"
    OTHER_SHARD = "other-shard"


class Follower(NamedTuple):
    """What a node reports about its part in replication."""

    kind: FollowerKind = FollowerKind.ORDINARY
    votes: bool = True  # the node counts toward a majority
    delay: float = 0.0  # seconds for which the node waits on purpose before it applies a change
    # In PostgreSQL, only the primary knows which standbys are synchronous.
    names: frozenset[str] = frozenset()  # by which the leader may know this node
    waits_for: frozenset[str] = frozenset()  # the names of the leader's synchronous followers, or ANY_NAME

    @property
    def lateness(self) -> str:
        """Returns words such as `applies changes with a delay of 5 s`, to follow the node's name."""
        return f"applies changes with a delay of {text.limit(self.delay, 'duration')}"


def in_order(followers: Mapping[str, Follower]) -> list[str]:
    """Returns the followers' names sorted by kind, with voters first within a kind. Ties keep their order."""
    kinds = list(FollowerKind)
    return sorted(followers, key=lambda name: (kinds.index(followers[name].kind), not followers[name].votes))


def voters(followers: Mapping[str, Follower]) -> list[str]:
    return [name for name in in_order(followers) if followers[name].votes]


def quorum(followers: Mapping[str, Follower]) -> list[str]:
    """Returns the followers that, with the leader, make up a majority of both the voters and all nodes."""
    voting = voters(followers)
    needed = voting[: (len(voting) + 1) // 2]
    without_vote = [name for name in in_order(followers) if name not in voting]
    return [*needed, *without_vote][: (len(followers) + 1) // 2]
