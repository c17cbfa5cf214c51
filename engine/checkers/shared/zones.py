"""Linearizability of registers whose written values are unique: near-linear, and for all keys at once.

The algorithm of Gibbons and Korach (Testing shared memories, 1997). A write and all reads of its value form a
cluster, which must stand together in every linearization. The zone of a cluster lies between its first end and its
last start. A zone is forward if the first end comes before the last start, else backward. There is a linearization
if and only if no two forward zones overlap and no forward zone contains a backward one.

An extension for compare-and-set: a successful cas comes right behind the cluster of its old value. So clusters that
cas operations connect form one block, which is treated like a cluster.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np

from engine.checkers.shared.registers import Registers, Words, registers, scaled_times
from engine.history.columns import NONE, Columns, Ints
from engine.records.samples import Outcome

MAX_EXPLAINED = 16  # violated keys for which rows are given


@dataclass
class Zones:
    """The verdict on each key: `hard`, violated, or else held."""

    hard: Ints  # codes of the keys that only a search can judge
    # code of the key -> rows that have no linearization
    violated: dict[int, Ints] = field(default_factory=dict)
    others: int = 0  # violated keys beyond MAX_EXPLAINED


class _Clusters(NamedTuple):
    """One element per cluster or block; times are those of `scaled_times`."""

    key: Ints
    first_end: Ints
    last_start: Ints
    row: Ints  # the row that wrote the value, -1 for the initial value of a key


def zones(c: Columns, words: Words) -> Zones:
    return _ZoneCheck(c, registers(c, words)).result()


class _ZoneCheck:
    """Clusters have the numbers of `rows`, which wrote their values; behind them comes one for the null of each key."""

    def __init__(self, c: Columns, registers: Registers) -> None:
        self.c = c
        self.hard = registers.hard
        self.start, self.end, self.time_span = scaled_times(c, len(c) if (registers.old >= 0).any() else 0)
        self.violated: dict[int, Ints] = {}
        self.violated_keys: set[int] = set()  # also those beyond MAX_EXPLAINED
        rows, read = registers.rows, registers.read
        if self.hard.any():
            rows = rows[~self.hard[c.key[rows]]]
            read = read & ~self.hard[c.key]
        self.rows = rows
        self.new = registers.new[rows]
        self.old = registers.old[rows]
        self._index_writers()
        self.reads = np.flatnonzero(read)
        self.cluster = self._cluster_of(c.key[self.reads], c.result[self.reads])  # of each read
        self.block_of: Ints | None = None  # by cluster, where there are cas operations

    def _index_writers(self) -> None:
        """Builds the index with which `_cluster_of` finds the write of a value."""
        self.values_are_shared = len(self.new) > 0 and bool(np.bincount(self.new).max() > 1)
        if self.values_are_shared:
            pairs = self.c.key[self.rows] * len(self.c.values) + self.new
            self.pair_order = np.argsort(pairs)
            self.pairs = pairs[self.pair_order]
        else:
            self.writer = np.full(len(self.c.values), -1, np.int64)
            self.writer[self.new] = np.arange(len(self.new))

    def _cluster_of(self, key: Ints, value: Ints) -> Ints:
        """Returns the cluster of each value, or -1 where no client wrote it."""
        if not len(self.rows):
            cluster = np.full(len(key), -1, np.int64)
        elif self.values_are_shared:
            wanted = key * len(self.c.values) + value
            place = np.minimum(np.searchsorted(self.pairs, wanted), len(self.pairs) - 1)
            cluster = np.where(self.pairs[place] == wanted, self.pair_order[place], -1)
        else:
            cluster = self.writer[value]
            if len(self.c.keys) > 2:
                cluster = np.where(self.c.key[self.rows][cluster] == key, cluster, -1)
        return np.where(value == NONE, len(self.rows) + key, cluster)

    def result(self) -> Zones:
        if not (written := self.cluster >= 0).all():
            unwritten = self.reads[~written]
            self._note_violations(unwritten, lambda i: unwritten[[i]])
            self.reads = self.reads[written]
            self.cluster = self.cluster[written]
        clusters = self._clusters()
        self._check_early_reads(clusters)
        if (self.old >= 0).any():
            self._check_overlaps(*self._connect_by_cas(clusters))
        else:  # a pending write that nobody read has no end, so its zone contains no other
            self._check_overlaps(clusters, None)
        return Zones(np.flatnonzero(self.hard), self.violated, len(self.violated_keys) - len(self.violated))

    def _clusters(self) -> _Clusters:
        rows = len(self.rows)
        keys = len(self.c.keys)
        first_end = np.ones(rows + keys, np.int64)
        first_end[:rows] = self.end[self.rows]
        np.minimum.at(first_end, self.cluster, self.end[self.reads])
        last_start = np.zeros(rows + keys, np.int64)
        last_start[:rows] = self.start[self.rows]
        np.maximum.at(last_start, self.cluster, self.start[self.reads])
        key = np.concatenate([self.c.key[self.rows], np.arange(keys)])
        return _Clusters(key, first_end, last_start, np.concatenate([self.rows, np.full(keys, -1)]))

    def _check_early_reads(self, clusters: _Clusters) -> None:
        """Finds reads that ended before the write of their value began."""
        start = self.start[self.rows]
        if (clusters.first_end[: len(start)] >= start).all():
            return
        start = np.concatenate([start, np.zeros(len(self.c.keys), np.int64)])
        early = np.flatnonzero(self.end[self.reads] < start[self.cluster])
        self._note_violations(
            self.reads[early],
            lambda i: np.array([self.rows[self.cluster[early[i]]], self.reads[early[i]]]),
        )

    def _note_violations(self, rows: Ints, core: Callable[[int], Ints]) -> None:
        """Notes the key of each row as violated; `core(i)` gives the rows that explain the violation of `rows[i]`."""
        for i, key in enumerate(self.c.key[rows].tolist()):
            if self._add_violated(key):
                self.violated[key] = core(i)

    def _add_violated(self, key: int) -> bool:
        """Notes a violated key, and returns whether to explain it: once a key, and only for a few keys."""
        if key in self.violated_keys:
            return False
        self.violated_keys.add(key)
        return len(self.violated) < MAX_EXPLAINED

    # Chains of cas operations

    def _connect_by_cas(self, clusters: _Clusters) -> tuple[_Clusters, Ints]:
        """Joins the clusters that certainly exist into blocks along their cas, and returns those with their numbers.

        The parent of a cluster that a cas wrote is the cluster of the old value.
        """
        parent = np.full(len(clusters.key), -1, np.int64)
        cas = np.flatnonzero(self.old >= 0)
        parent[cas] = self._cluster_of(clusters.key[cas], self.old[cas])
        exists = np.zeros(len(clusters.key), bool)  # acknowledged, read, or an ancestor of such a cluster
        exists[self.cluster] = True
        exists[: len(self.rows)] |= self.c.outcome[self.rows] == Outcome.OK
        fresh = exists.copy()
        while fresh.any():
            parents = parent[np.flatnonzero(fresh)]
            fresh[:] = False
            fresh[parents[parents >= 0]] = True
            fresh &= ~exists
            exists |= fresh
        cas = cas[exists[cas]]
        self._check_cas(cas, parent)
        root, depth = roots(np.where(exists, parent, -1))
        loops = np.flatnonzero(root < 0)
        self._note_violations(clusters.row[loops], lambda i: self._evidence(loops[[i]], cas, parent))
        chosen = np.flatnonzero(exists & (root >= 0))
        chosen = chosen[np.lexsort((depth[chosen], root[chosen]))]
        return self._blocks(clusters, chosen, root[chosen])

    def _check_cas(self, cas: Ints, parent: Ints) -> None:
        """Finds each cas whose old value was never written, and any two cas with the same old value."""
        orphans = cas[parent[cas] < 0]
        self._note_violations(self.rows[orphans], lambda i: self._evidence(orphans[[i]], cas, parent))
        order = cas[np.argsort(parent[cas], kind="stable")]
        twice = np.flatnonzero((parent[order][1:] == parent[order][:-1]) & (parent[order][1:] >= 0))
        self._note_violations(
            self.rows[order[twice]],
            lambda i: self._evidence(order[[twice[i], twice[i] + 1]], cas, parent),
        )

    def _evidence(self, clusters: Ints, cas: Ints, parent: Ints) -> Ints:
        """Returns the rows of these clusters, of their ancestors, and of descendants that prove they exist."""
        chosen: list[int] = []
        for cluster in clusters.tolist():
            ancestor = cluster
            while ancestor >= 0 and ancestor not in chosen:
                chosen.append(ancestor)
                ancestor = int(parent[ancestor])
            while not self._is_observed(cluster):
                cluster = int(cas[parent[cas] == cluster][0])
                if cluster in chosen:
                    break
                chosen.append(cluster)
        return self._members(np.array(chosen, np.int64))

    def _is_observed(self, cluster: int) -> bool:
        """Returns whether the cluster's write was acknowledged, or its value was read."""
        acknowledged = self.c.outcome[self.rows[cluster]] == Outcome.OK
        return bool(acknowledged or (self.cluster == cluster).any())

    def _blocks(self, clusters: _Clusters, chosen: Ints, root: Ints) -> tuple[_Clusters, Ints]:
        """Merges the `chosen` clusters, sorted by block and then by cas, and notes those out of time order."""
        is_first = np.ones(len(chosen), bool)
        is_first[1:] = root[1:] != root[:-1]
        first_end = clusters.first_end[chosen]
        last_start = clusters.last_start[chosen]
        key = clusters.key[chosen]
        block = np.cumsum(is_first) - 1
        # A cluster must not end before an earlier one of its block began.
        latest = np.maximum.accumulate(block * self.time_span + last_start) - block * self.time_span
        late = np.flatnonzero((first_end[1:] < latest[:-1]) & ~is_first[1:]) + 1
        self._note_violations(
            clusters.row[chosen[late]], lambda i: self._members(chosen[block == block[late[i]]])
        )
        self.block_of = np.full(len(clusters.key), -1, np.int64)
        self.block_of[chosen] = block
        firsts = np.flatnonzero(is_first)
        if not len(firsts):
            return _Clusters(key, first_end, last_start, clusters.row[chosen]), chosen
        blocks = _Clusters(
            key=key[firsts],
            first_end=np.minimum.reduceat(first_end, firsts),
            last_start=np.maximum.reduceat(last_start, firsts),
            row=clusters.row[chosen[firsts]],
        )
        return blocks, np.arange(len(firsts))

    def _members(self, clusters: Ints) -> Ints:
        """Returns the writes of these clusters, and for each the first read to end and the last to start."""
        members = [self.rows[clusters[clusters < len(self.rows)]]]
        for cluster in clusters:
            reads = self.reads[self.cluster == cluster]
            if len(reads):
                members.append(reads[[np.argmin(self.end[reads]), np.argmax(self.start[reads])]])
        return np.unique(np.concatenate(members))

    # Zones

    def _check_overlaps(self, clusters: _Clusters, number: Ints | None) -> None:
        """Finds forward zones that overlap each other, or that contain a backward zone.

        `number` has the number of each cluster or block, or is None if that is its position.
        """
        low, high = clusters.first_end, clusters.last_start
        many_keys = len(self.c.keys) > 2
        if many_keys:  # one time axis for all keys, one behind the other
            offset = clusters.key * self.time_span
            low = low + offset
            high = high + offset
        is_forward = low < high
        forward = np.flatnonzero(is_forward)
        backward = np.flatnonzero(~is_forward)
        begins = low[forward]
        order = np.argsort(begins)
        forward = forward[order]
        begins = begins[order]
        ends = high[forward]
        overlapping = np.flatnonzero(begins[1:] < ends[:-1])
        self._note_violated_pairs(clusters, number, forward[overlapping], forward[overlapping + 1])
        if not len(forward) or not len(backward):
            return
        wanted = high[backward]
        if many_keys:  # a search for sorted numbers uses the cache; those of one key are nearly sorted
            order = np.argsort(wanted)
            backward = backward[order]
            wanted = wanted[order]
        container = np.searchsorted(begins, wanted) - 1
        is_inside = (container >= 0) & (ends[container] > low[backward])
        self._note_violated_pairs(clusters, number, forward[container[is_inside]], backward[is_inside])

    def _note_violated_pairs(
        self, clusters: _Clusters, number: Ints | None, first: Ints, second: Ints
    ) -> None:
        """Notes the keys of pairs of clusters or blocks that cannot be ordered."""
        for a, b in zip(first.tolist(), second.tolist(), strict=True):
            key = int(clusters.key[a])
            if self._add_violated(key):
                pair = np.array([a, b]) if number is None else number[[a, b]]
                if self.block_of is not None:
                    pair = np.flatnonzero(np.isin(self.block_of, pair))
                self.violated[key] = self._members(pair)


def roots(parent: Ints) -> tuple[Ints, Ints]:
    """Returns each node's root (-1 in a loop) and depth, by pointer doubling. `parent` is -1 for roots."""
    ancestor = np.where(parent >= 0, parent, np.arange(len(parent)))
    depth = (parent >= 0).astype(np.int64)
    for _ in range(len(parent).bit_length() + 1):
        depth = depth + depth[ancestor]
        ancestor = ancestor[ancestor]
    return np.where(parent[ancestor] >= 0, -1, ancestor), depth
