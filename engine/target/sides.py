"""The sides of a partition in one short line: `partition n1, n2 | n3 (halves)`."""

import random
from collections.abc import Callable, Sequence

from engine.target import Target
from engine.target.topology import BY_HAND, CLIENTS, KINDS, Cuts, Topology

MAX_LINE = 72  # characters, above which long groups are shortened
MAX_NAMES = 9  # in one group, and groups in one line
Names = Callable[[Sequence[str]], str]


def describe_partition(topology: Topology, cuts: Cuts, target: Target, dice: random.Random) -> str:
    """Returns the partition as one short line. `dice` must be as they were before `cuts` was drawn, to order a ring."""
    names = [node.name for node in target.nodes]
    if topology.kind == "majorities-ring":
        names = dice.sample(names, len(names))
    lines = (_format_line(topology.kind, cuts, names, most) for most in range(MAX_NAMES, 1, -1))
    return next(
        (text for text in lines if len(text) <= MAX_LINE), _format_line(topology.kind, cuts, names, 1)
    )


def _format_line(kind: str, cuts: Cuts, names: list[str], most: int) -> str:
    """Writes the sides of the partition with at most `most` names in each group."""

    def group(members: Sequence[str]) -> str:
        return _join_at_most(members, ", ", most)

    ends = [name for name in (CLIENTS, *names) if any(name in pair for pair in cuts)]
    if kind == BY_HAND:
        return f"block {_join_at_most(_describe_links(cuts, ends, group), '; ', max(2, most))}"
    title = KINDS[kind].title
    if kind == "one-way":
        return f"block {'; '.join(_describe_links(cuts, ends, group))} ({title})"
    if kind == "majorities-ring":
        return f"partition {_join_at_most(names, ' ~ ', max(2, most))} ({title})"
    if kind == "bridge":
        title += f" {group([name for name in names if name not in ends])}"
    sides = dict.fromkeys(tuple(b for b in ends if (a, b) not in cuts) for a in ends)
    return f"partition {_join_at_most([group(side) for side in sides], ' | ', max(2, most))} ({title})"


def _describe_links(cuts: Cuts, ends: list[str], group: Names) -> list[str]:
    """Returns the cut links, and groups the senders with the same receivers: `n1, n2 ↔ n3`, `n1 → n4`."""
    senders: dict[tuple[str, tuple[str, ...]], list[str]] = {}
    for i, sender in enumerate(ends):
        both = tuple(b for b in ends[i:] if (sender, b) in cuts and (b, sender) in cuts)
        one_way = tuple(b for b in ends if (sender, b) in cuts and (b, sender) not in cuts)
        for arrow, receivers in (("↔", both), ("→", one_way)):
            if receivers:
                senders.setdefault((arrow, receivers), []).append(sender)
    return [f"{group(left)} {arrow} {group(right)}" for (arrow, right), left in senders.items()]


def _join_at_most(items: Sequence[str], between: str, most: int) -> str:
    more = f" +{len(items) - most}" if len(items) > most else ""
    return between.join(items[:most]) + more
