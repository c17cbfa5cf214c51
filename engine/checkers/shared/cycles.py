"""Cycles in the order of transactions, named by the anomalies of Adya (1999) and Elle (Kingsbury and Alvaro, 2020)."""

from collections import deque
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np
import scipy

from engine.checkers.shared.graph import (
    RW,
    TIME,
    VIA,
    WR,
    WW,
    Edge,
    EdgeColumns,
    Following,
    Graph,
    Nodes,
    components,
)
from engine.history.columns import NEVER, Bools, Ints

MAX_FIRST_EDGES = 400  # from which cycles of one name are searched
MAX_CYCLES = 8  # of one name
MAX_TRIED = 4  # first edges of which `any_cycle` takes the shortest cycle
WITH_SEVERAL_RW = ("G-nonadjacent", "G2-item")


class NamedCycle(NamedTuple):
    """A cycle: each edge begins at the transaction where the one before ends.

    Without edges: too many first edges, so that a cycle of this name may have been missed.
    """

    name: str
    edges: list[Edge]


def find_cycles(graph: Graph) -> Iterator[NamedCycle]:
    """Yields up to MAX_CYCLES cycles for each anomaly, each the shortest from its first edge."""
    label = components(graph.nodes, *graph.ends())
    if (label >= 0).any():
        yield from _CycleSearch(graph.within(label), graph.count).all()


def any_cycle(graph: Graph, moment: Ints) -> list[Edge]:
    """Returns a short cycle, or an empty list. `moment` has a time for each transaction.

    The search begins with the edges that lead furthest back in time: each cycle has an edge that leads back.
    """
    label = components(graph.nodes, *graph.ends())
    if not (label >= 0).any():
        return []
    return _CycleSearch(graph.within(label), graph.count).any(moment)


class _CycleSearch:
    """Works on the edges within strongly connected components; their nodes are numbered anew."""

    def __init__(self, edges: EdgeColumns, count: int) -> None:
        self.original, numbers = np.unique(np.concatenate([edges.source, edges.target]), return_inverse=True)
        source, target = np.split(numbers, 2)
        self.source: Nodes = source.astype(np.int32)
        self.target: Nodes = target.astype(np.int32)
        self.kind = edges.kind
        self.key = edges.key
        self.count = count  # original nodes below it are transactions

    def any(self, moment: Ints) -> list[Edge]:
        """Returns the shortest of the cycles through the few edges that lead furthest back in time."""
        nodes = len(self.original)
        is_transaction = self.original < self.count
        time = np.full(nodes, NEVER, np.int64)  # of a helper: the earliest of the nodes after it
        time[is_transaction] = moment[self.original[is_transaction]]
        from_transaction = is_transaction[self.source]
        np.minimum.at(time, self.source, np.where(from_transaction, NEVER, time[self.target]))
        back = np.where(from_transaction, time[self.source] - time[self.target], -NEVER)
        pairs = self.source.astype(np.int64) * nodes + self.target
        _, edges = np.unique(pairs, return_index=True)  # one of several between the same nodes
        matrix = scipy.sparse.csr_array(
            (edges + 1, (self.source[edges], self.target[edges])), shape=(nodes, nodes)
        )
        candidates = []
        for first in np.argsort(-back, kind="stable")[:MAX_TRIED].tolist():
            node, start = int(self.source[first]), int(self.target[first])
            _, predecessor = scipy.sparse.csgraph.breadth_first_order(matrix, start)
            path: list[int] = []
            while node != start:
                path.append(int(matrix[predecessor[node], node]) - 1)
                node = int(predecessor[node])
            candidates.append(self._transaction_edges([first, *path[::-1]]))
        return min(candidates, key=len)

    def all(self) -> Iterator[NamedCycle]:
        """Yields the cycles of each anomaly, which is defined by the kinds of edges in its cycle."""
        seen: set[frozenset[int]] = set()
        every_edge = np.ones(len(self.kind), bool)
        for suffix, allowed in (("", self.kind != TIME), (" in real time", every_edge)):
            without_rw = allowed & (self.kind != RW)
            writes_only = without_rw & (self.kind != WR)
            for name, first_kind, paths in (
                ("G0", WW, self._paths(writes_only)),
                ("G1c", WR, self._paths(without_rw)),
                ("G-single", RW, self._paths(without_rw, allowed)),
                ("G-nonadjacent", RW, self._paths_without_adjacent_rw(allowed)),
                ("G2-item", RW, self._paths(allowed)),
            ):
                yield from self._find_named_cycles(name, suffix, first_kind, paths, seen)

    def _paths(self, allowed: Bools, with_first: Bools | None = None) -> "_Paths":
        """Returns the paths over `allowed` edges. `with_first` also marks edges that may open a cycle."""
        edges = np.flatnonzero(allowed)
        cycle_edges = np.flatnonzero(allowed if with_first is None else with_first)
        component = components(len(self.original), self.source[cycle_edges], self.target[cycle_edges])
        return _Paths(edges, self.source[edges], self.target[edges], component)

    def _paths_without_adjacent_rw(self, allowed: Bools) -> "_Paths":
        """Returns paths on which no rw edge follows another. Each node gets a copy as the end of an rw."""
        nodes = len(self.original)
        rw = allowed & (self.kind == RW)
        via = allowed & (self.kind == VIA)
        other = allowed & ~rw & ~via
        # An rw leads from a first to a second node; a VIA continues the edge before it; all others lead to a first one.
        copies = [(rw, 0, nodes), (via, 0, 0), (via, nodes, nodes), (other, 0, 0), (other, nodes, 0)]
        edges = [np.flatnonzero(chosen) for chosen, _, _ in copies]
        source = np.concatenate([self.source[e] + at for e, (_, at, _) in zip(edges, copies, strict=True)])
        target = np.concatenate([self.target[e] + at for e, (_, _, at) in zip(edges, copies, strict=True)])
        component = components(2 * nodes, source, target)
        return _Paths(np.concatenate(edges), source, target, component, entry=nodes)

    def _find_named_cycles(
        self, name: str, suffix: str, first_kind: int, paths: "_Paths", seen: set[frozenset[int]]
    ) -> Iterator[NamedCycle]:
        """Yields cycles that start with an edge of `first_kind`. With a suffix, they must use real time."""
        number = 0
        tried = 0
        for first in np.flatnonzero(self.kind == first_kind).tolist():
            goal = int(self.source[first])
            start = int(self.target[first]) + paths.entry
            if not paths.may_lead(start, goal):
                continue
            tried += 1
            if number >= MAX_CYCLES:
                return
            if tried > MAX_FIRST_EDGES:
                yield NamedCycle(name + suffix, [])
                return
            path = paths.shortest(start, goal)
            if path is None:
                continue
            cycle = [first, *path]
            if frozenset(cycle) in seen or (suffix and not (self.kind[cycle] == TIME).any()):
                continue
            seen.add(frozenset(cycle))
            edges = self._transaction_edges(cycle)
            if name in WITH_SEVERAL_RW and sum(edge.kind == RW for edge in edges) < 2:
                continue
            number += 1
            # Every G2-item without adjacent rw edges has the more exact name.
            is_nonadjacent = name == "G2-item" and not _has_adjacent_rw(edges)
            yield NamedCycle(("G-nonadjacent" if is_nonadjacent else name) + suffix, edges)

    def _transaction_edges(self, cycle: list[int]) -> list[Edge]:
        """Returns a cycle as edges between transactions, without the helper nodes between them."""
        edges: list[Edge] = []
        for i in cycle:
            source, target = int(self.original[self.source[i]]), int(self.original[self.target[i]])
            if source < self.count:
                edges.append(Edge(source, target, int(self.kind[i]), int(self.key[i])))
        following = [*edges[1:], edges[0]]
        return [edge._replace(target=after.source) for edge, after in zip(edges, following, strict=True)]


def _has_adjacent_rw(cycle: list[Edge]) -> bool:
    return any(a.kind == b.kind == RW for a, b in zip(cycle, [*cycle[1:], cycle[0]], strict=True))


class _Paths:
    """Paths of some edges, given by their numbers. A path after a first edge begins at its target + `entry`."""

    def __init__(self, edges: Ints, source: Nodes, target: Nodes, component: Nodes, entry: int = 0) -> None:
        inside = np.flatnonzero((component[source] == component[target]) & (component[source] >= 0))
        self.entry = entry
        self._edges = edges[inside]
        self._component = component
        self._following = Following(len(component), source[inside], target[inside])

    def may_lead(self, start: int, goal: int) -> bool:
        return bool(self._component[start] == self._component[goal] >= 0)

    def shortest(self, start: int, goal: int) -> list[int] | None:
        """Returns the edge numbers of the shortest path, found by breadth-first search, or None."""
        reached_by: dict[int, tuple[int, int]] = {start: (-1, -1)}  # the node before, and the edge
        queue = deque([start])
        while queue:
            node = queue.popleft()
            if node == goal:
                path = []
                while node != start:
                    node, edge = reached_by[node]
                    path.append(edge)
                edges: list[int] = self._edges[path[::-1]].tolist()
                return edges
            for edge, other in self._following.edges_from(node):
                if other not in reached_by:
                    reached_by[other] = (node, edge)
                    queue.append(other)
        return None
