"""The order in which transactions must come, as columns of edges.

Nodes below `count` are transactions. The others are helpers: they stand for many edges, such as "before all later
writes of a key" or "before all that began after a moment", so that the number of edges stays linear.
"""

import heapq
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np
import scipy  # loads `sparse` at its first use, which would take a third of the start of every command
from numpy.typing import NDArray

from engine.history.columns import NEVER, Ints

Nodes = NDArray[np.int32]
# VIA leads on from a helper, and continues the edge that leads to it
WW, WR, RW, TIME, VIA, PROCESS = range(6)
KINDS = ("ww", "wr", "rw", "real time", "", "process")


class Edge(NamedTuple):
    source: int
    target: int
    kind: int
    key: int  # its code, -1 where the edge is about no key


class EdgeColumns(NamedTuple):
    source: Ints
    target: Ints
    kind: Ints
    key: Ints  # -1 where the edge is about no key


class _Part(NamedTuple):
    """Edges of one kind."""

    source: Nodes
    target: Nodes
    kind: int
    key: Ints | None

    def within(self, label: Nodes) -> EdgeColumns:
        source_label = label[self.source]
        inside = np.flatnonzero((source_label >= 0) & (source_label == label[self.target]))
        return EdgeColumns(
            source=self.source[inside].astype(np.int64),
            target=self.target[inside].astype(np.int64),
            kind=np.full(len(inside), self.kind, np.int64),
            key=np.full(len(inside), -1, np.int64) if self.key is None else self.key[inside],
        )


@dataclass
class Graph:
    count: int  # transactions
    nodes: int = 0  # with helpers
    _parts: list[_Part] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.nodes = self.count

    def add(self, source: Ints, target: Ints, kind: int, key: Ints | None = None) -> None:
        """Adds edges, except those from a node to itself."""
        if not (differs := source != target).all():
            source = source[differs]
            target = target[differs]
            key = None if key is None else key[differs]
        self._parts.append(_Part(source.astype(np.int32), target.astype(np.int32), kind, key))

    def mark(self) -> int:
        """Returns a mark with which `back_to` removes the edges that are added from now on."""
        return len(self._parts)

    def back_to(self, mark: int) -> None:
        del self._parts[mark:]

    def new_helpers(self, number: int) -> Ints:
        self.nodes += number
        return np.arange(self.nodes - number, self.nodes)

    def ends(self) -> tuple[Nodes, Nodes]:
        """Returns the sources and the targets of all edges."""
        nothing = np.zeros(0, np.int32)
        source = np.concatenate([nothing, *(part.source for part in self._parts)])
        target = np.concatenate([nothing, *(part.target for part in self._parts)])
        return source, target

    def has_cycle(self) -> bool:
        return bool((components(self.nodes, *self.ends()) >= 0).any())

    def within(self, label: Nodes) -> EdgeColumns:
        """Returns the edges between nodes with the same label. A label below 0 equals no other."""
        parts = [part.within(label) for part in self._parts]
        return EdgeColumns(*(np.concatenate(columns) for columns in zip(*parts, strict=True)))

    def before_all(self, source: Ints, key: Ints, kind: int, later: tuple[Ints, Ints]) -> None:
        """Puts each source before all transactions in `later` with its key, except itself.

        `later` has transactions and their keys, sorted by key. Each transaction in it gets two helpers: one leads to
        it and all earlier ones of its key, one to it and all following ones.
        """
        target, target_key = later
        if not len(target) or not len(source):
            return
        continues = np.zeros(len(target_key) + 1, bool)  # has the target before the same key?
        continues[1:-1] = target_key[1:] == target_key[:-1]
        inner = continues[1:-1]
        backward = self.new_helpers(len(target_key))
        forward = self.new_helpers(len(target_key))
        for chain in (backward, forward):
            self.add(chain, target, VIA)
        self.add(backward[1:][inner], backward[:-1][inner], VIA)
        self.add(forward[:-1][inner], forward[1:][inner], VIA)
        last = np.searchsorted(target_key, key, side="right") - 1
        has_later = (last >= 0) & (target_key[np.maximum(last, 0)] == key)
        source, key, last = source[has_later], key[has_later], last[has_later]
        pairs = target_key * self.nodes + target
        order = np.argsort(pairs)
        wanted = key * self.nodes + source
        own = order[np.minimum(np.searchsorted(pairs[order], wanted), len(pairs) - 1)]
        is_target = pairs[own] == wanted  # is the source itself in `later`?
        self.add(source[~is_target], backward[last[~is_target]], kind, key[~is_target])
        source, key, own = source[is_target], key[is_target], own[is_target]
        has_before = continues[own]
        self.add(source[has_before], backward[own[has_before] - 1], kind, key[has_before])
        has_after = continues[own + 1]
        self.add(source[has_after], forward[(own + 1)[has_after]], kind, key[has_after])

    def real_time(self, start: Ints, end: Ints) -> None:
        """Puts each transaction that ended before all that began later; the helpers are moments, in a chain."""
        ended = np.flatnonzero(end != NEVER)
        if not len(ended):
            return
        ended = ended[np.argsort(end[ended], kind="stable")]
        moments = self.new_helpers(len(ended))
        self.add(moments[:-1], moments[1:], VIA)
        self.add(ended, moments, TIME)
        last_before = np.searchsorted(end[ended], start, side="left") - 1
        later = np.flatnonzero(last_before >= 0)
        self.add(moments[last_before[later]], later, VIA)

    def order(self, hint: Ints) -> Ints | None:
        """Returns the transactions in topological order, lower hints first, or None if there is a cycle."""
        source, target = self.ends()
        degree = np.bincount(target, minlength=self.nodes).tolist()
        following = Following(self.nodes, source, target)
        hints = [*hint.tolist(), *[-NEVER] * (self.nodes - self.count)]
        ready = [(hints[node], node) for node in range(self.nodes) if not degree[node]]
        heapq.heapify(ready)
        order = []
        visited = 0
        while ready:
            _, node = heapq.heappop(ready)
            visited += 1
            if node < self.count:
                order.append(node)
            for _, other in following.edges_from(node):
                degree[other] -= 1
                if not degree[other]:
                    heapq.heappush(ready, (hints[other], other))
        return np.array(order, np.int64) if visited == self.nodes else None


class Following:
    """The edges from each node."""

    def __init__(self, nodes: int, source: Nodes, target: Nodes) -> None:
        self._order = np.argsort(source, kind="stable")
        self._target = target
        self._first = np.searchsorted(source[self._order], np.arange(nodes + 1, dtype=source.dtype))
        self._known: dict[int, list[tuple[int, int]]] = {}

    def edges_from(self, node: int) -> list[tuple[int, int]]:
        """Returns the number and the target of each edge that leaves the node."""
        if node not in self._known:
            edges = self._order[self._first[node] : self._first[node + 1]]
            self._known[node] = list(zip(edges.tolist(), self._target[edges].tolist(), strict=True))
        return self._known[node]


def components(nodes: int, source: Nodes, target: Nodes) -> Nodes:
    """Returns the strongly connected component of each node, or -1 for a node in no cycle."""
    if not len(source):
        return np.full(nodes, -1, np.int32)
    matrix = scipy.sparse.csr_array((np.ones(len(source)), (source, target)), shape=(nodes, nodes))
    number, label = scipy.sparse.csgraph.connected_components(matrix, directed=True, connection="strong")
    if number == nodes:
        return np.full(nodes, -1, np.int32)
    return np.where(np.bincount(label)[label] > 1, label, -1).astype(np.int32)
