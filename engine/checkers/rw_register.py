from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, ClassVar

import numpy as np

from engine.checkers.shared.graph import RW, WR, WW
from engine.checkers.shared.isolation import Analysis, Explanation, Transactional
from engine.checkers.shared.serial_order import Access, serial_order
from engine.checkers.shared.transactions import Transactions
from engine.history.columns import NEVER, NONE, Ints
from engine.records.samples import Outcome


@dataclass(frozen=True)
class RwRegister(Transactional):
    """Check register transactions for anomalies that the isolation level forbids.

    The order of versions is only known where a transaction read one and wrote the next. Otherwise the checker
    searches for an order that explains all reads.
    """

    judges: ClassVar[tuple[str, ...]] = ("rw-register",)
    NAME: ClassVar[str] = "rw-register"
    WRITES: ClassVar[str] = "w"
    LISTS: ClassVar[bool] = False

    def analyse(self, t: Transactions) -> Analysis:
        analysis = _RegisterAnalysis(t)
        analysis.run()
        return analysis

    def complete(self, analysis: Analysis) -> bool:
        """Returns whether the versions can be ordered without a cycle: by time, or else by a search."""
        assert isinstance(analysis, _RegisterAnalysis)
        t = analysis.t
        end = np.where(t.end == NEVER, t.start, t.end)
        if any(map(analysis.add_version_order, (end, t.start, t.start + (end - t.start) // 2))):
            return True
        return not analysis.graph.has_cycle() and any(
            map(analysis.add_version_order, analysis.searched_orders(self.level == "strict-serializable"))
        )


class _RegisterAnalysis(Analysis):
    """The inference of Elle (Kingsbury and Alvaro, 2020) for registers whose written values are unique.

    `writes` and `reads` are steps. `reads` has only external ones: the first of a transaction on a key, before any
    write of it. Of the writes of a transaction to a key only the final one makes a version.
    """

    def run(self) -> None:
        self.writes = np.flatnonzero(self.t.write)
        if not self._index_writes():
            return
        self._check_own_steps()
        self._match_reads()
        self._check_dirty_reads()
        self._find_versions()
        self._check_lost_updates()
        self._add_edges()

    def _index_writes(self) -> bool:
        """Sorts the writes by key and value. Returns False if a key gets null, or a value twice."""
        t = self.t
        pairs = t.pack_key_value(t.key[self.writes], t.value[self.writes])
        self.pair_order = np.argsort(pairs, kind="stable")
        self.pairs = pairs[self.pair_order]
        again = np.flatnonzero(self.pairs[1:] == self.pairs[:-1])
        null = np.flatnonzero(t.value[self.writes] == NONE)
        unfit = self.writes[self.pair_order[again[:1]]] if len(again) else self.writes[null[:1]]
        if len(unfit):
            key, value = t.keys.values[t.key[unfit[0]]], t.values.values[t.value[unfit[0]]]
            how = "more than once" if len(again) else "as if it were a value"
            self.unjudged = (
                f"{value!r} is written to {key!r} {how}; the checker needs unique values that are not null"
            )
        return not len(unfit)

    def _check_own_steps(self) -> None:
        """Checks that a read returns the value of its transaction's previous step on the same key."""
        t = self.t
        group = np.lexsort((np.arange(len(t.txn)), t.key, t.txn))  # steps of one transaction on one key
        txn, key, is_write = t.txn[group], t.key[group], t.write[group]
        is_later = np.zeros(len(group), bool)
        is_later[1:] = (txn[1:] == txn[:-1]) & (key[1:] == key[:-1])
        later_reads = np.flatnonzero(is_later & ~is_write)
        wrong = later_reads[t.value[group[later_reads]] != t.value[group[later_reads - 1]]]
        after_write = is_write[wrong - 1]
        internal, repeated = group[wrong[after_write]], group[wrong[~after_write]]
        self.note("internal", internal, lambda s: self._explain(s, "it does not read what it wrote"))
        self.note("non-repeatable read", repeated, lambda s: self._explain(s, "it reads another value again"))
        self.reads = np.sort(group[~is_later & ~is_write])
        writes = group[is_write]
        is_final = np.ones(len(writes), bool)
        is_final[:-1] = (t.txn[writes][1:] != t.txn[writes][:-1]) | (t.key[writes][1:] != t.key[writes][:-1])
        self.is_final = np.zeros(len(t.txn) + 1, bool)  # by step
        self.is_final[writes[is_final]] = True

    def _match_reads(self) -> None:
        """Sets `source`: the step that wrote the value of each read, -1 for initial, unwritten and own values."""
        t = self.t
        wanted = t.pack_key_value(t.key[self.reads], t.value[self.reads])
        self.source = np.full(len(self.reads), -1, np.int64)
        if len(self.pairs):
            at = np.minimum(np.searchsorted(self.pairs, wanted), len(self.pairs) - 1)
            self.source = np.where(self.pairs[at] == wanted, self.writes[self.pair_order[at]], -1)
        self.is_initial = t.value[self.reads] == NONE
        unwritten = self.reads[(self.source < 0) & ~self.is_initial]
        self.note("unwritten", unwritten, lambda s: self._explain(s, "no transaction wrote what it reads"))
        own = (self.source >= 0) & (t.txn[self.source] == t.txn[self.reads])
        self.note(
            "internal", self.reads[own], lambda s: self._explain(s, "it reads what it writes only later")
        )
        self.source[own] = -1

    def _explain(self, step: int, why: str) -> Explanation:
        txn, key = int(self.t.txn[step]), int(self.t.key[step])
        return f"T{self.t.index[txn]} on {self.t.keys.values[key]!r}: {why}", [txn], key

    def _check_dirty_reads(self) -> None:
        """Finds reads of failed transactions (G1a), and of values that their writer overwrote (G1b)."""
        t = self.t
        written = np.flatnonzero(self.source >= 0)
        writer = t.txn[self.source[written]]
        aborted = written[t.outcome[writer] == Outcome.FAIL]
        intermediate = written[~self.is_final[self.source[written]]]
        self.note("G1a", aborted, lambda i: self._explain_source(i, "its transaction certainly failed"))
        self.note(
            "G1b", intermediate, lambda i: self._explain_source(i, "its transaction wrote more to the key")
        )
        self.committed[writer[t.outcome[writer] == Outcome.INFO]] = True

    def _explain_source(self, i: int, why: str) -> Explanation:
        step = int(self.reads[i])
        value: Any = self.t.values.values[self.t.value[step]]
        reason, rows, key = self._explain(step, f"it reads {value!r}, and {why}")
        return reason, [*rows, int(self.t.txn[self.source[i]])], key

    def _find_versions(self) -> None:
        """Sets `versions`, the final committed writes, and `own`, each read's transaction's later one."""
        t = self.t
        versions = np.flatnonzero(self.is_final[:-1] & self.committed[t.txn])
        self.versions = versions[np.lexsort((t.txn[versions], t.key[versions]))]
        self.own = np.full(len(self.reads), -1, np.int64)
        if len(versions):
            pairs = t.pack_txn_key(t.txn[self.versions], t.key[self.versions])
            order = np.argsort(pairs)
            wanted = t.pack_txn_key(t.txn[self.reads], t.key[self.reads])
            at = order[np.minimum(np.searchsorted(pairs[order], wanted), len(pairs) - 1)]
            self.own = np.where(pairs[at] == wanted, self.versions[at], -1)

    def _check_lost_updates(self) -> None:
        """Finds two transactions that read the same version of a key and both write the next."""
        t = self.t
        is_known = (self.source >= 0) | self.is_initial
        updates = np.flatnonzero((self.own >= 0) & self.committed[t.txn[self.reads]] & is_known)
        version = t.pack_key_value(t.key[self.reads[updates]], t.value[self.reads[updates]])
        order = np.argsort(version, kind="stable")
        updates, version = updates[order], version[order]
        same = np.flatnonzero(version[1:] == version[:-1])

        def explain(i: int) -> Explanation:
            first, second = self.reads[updates[i]], self.reads[updates[i + 1]]
            rows = [int(t.txn[first]), int(t.txn[second])]
            both = " and ".join(f"T{t.index[row]}" for row in rows)
            return f"{both} read the same version and both write the next", rows, int(t.key[first])

        self.note("lost update", same, explain)

    def _add_edges(self) -> None:
        """Adds the dependencies between transactions that hold in every order of the versions."""
        t, graph = self.t, self.graph
        reads = np.flatnonzero(self.source >= 0)
        source, reader, key = self.source[reads], t.txn[self.reads[reads]], t.key[self.reads[reads]]
        graph.add(t.txn[source], reader, WR, key)
        updates = reads[self.own[reads] >= 0]
        graph.add(t.txn[self.source[updates]], t.txn[self.own[updates]], WW, t.key[self.reads[updates]])
        initial = self.reads[self.is_initial]
        versions = (t.txn[self.versions], t.key[self.versions])
        graph.before_all(t.txn[initial], t.key[initial], RW, versions)
        if not len(updates):
            return
        # All readers of a version come before the transaction that read it, too, and wrote the next one.
        by_source = updates[np.argsort(self.source[updates], kind="stable")]
        at = np.minimum(np.searchsorted(self.source[by_source], source), len(by_source) - 1)
        has_next = self.source[by_source[at]] == source
        graph.add(reader[has_next], t.txn[self.own[by_source[at[has_next]]]], RW, key[has_next])

    def searched_orders(self, only_real_time: bool) -> Iterator[Ints]:
        """Searches for serial orders, and yields the place of each transaction in each order found."""
        t = self.t
        rows = np.flatnonzero(self.committed)
        rows = rows[np.argsort(t.start[rows], kind="stable")]
        accesses = {row: Access(int(t.start[row]), int(t.end[row]), {}, {}) for row in rows.tolist()}
        keys, txns = t.key.tolist(), t.txn.tolist()
        versions = np.where(self.is_initial, ~t.key[self.reads], self.source)
        for step, version in zip(self.reads.tolist(), versions.tolist(), strict=True):
            accesses[txns[step]].reads[keys[step]] = version
        for step in self.versions.tolist():
            accesses[txns[step]].writes[keys[step]] = step
        for real_time in (True,) if only_real_time else (True, False):
            if order := serial_order(list(accesses.values()), self.deadline, real_time=real_time):
                place = np.full(len(t), len(t), np.int64)
                place[rows[order]] = np.arange(len(order))
                yield place

    def add_version_order(self, hint: Ints) -> bool:
        """Adds edges that order each key's versions, lower hints first. Returns False, and leaves the graph unchanged, if
        that makes a cycle.
        """
        t, graph = self.t, self.graph
        mark = graph.mark()
        order = graph.order(hint)
        if order is None:
            return False
        place = np.full(len(t), len(t), np.int64)  # by transaction
        place[order] = np.arange(len(order))
        versions = self.versions[np.lexsort((place[t.txn[self.versions]], t.key[self.versions]))]
        same_key = t.key[versions][1:] == t.key[versions][:-1]
        before, after = versions[:-1][same_key], versions[1:][same_key]
        graph.add(t.txn[before], t.txn[after], WW, t.key[before])
        next_version = np.full(len(t.txn) + 1, -1, np.int64)  # by step
        next_version[before] = after
        is_first = np.ones(len(versions), bool)
        is_first[1:] = ~same_key
        first_version = np.full(len(t.keys), -1, np.int64)  # by key
        first_version[t.key[versions[is_first]]] = versions[is_first]
        following = np.where(self.is_initial, first_version[t.key[self.reads]], next_version[self.source])
        has_next = (following >= 0) & ((self.source >= 0) | self.is_initial)
        graph.add(t.txn[self.reads[has_next]], t.txn[following[has_next]], RW, t.key[self.reads[has_next]])
        if graph.has_cycle():
            graph.back_to(mark)
            return False
        return True
