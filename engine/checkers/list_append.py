from dataclasses import dataclass
from typing import ClassVar

import numpy as np

from engine.checkers.shared.graph import RW, WR, WW
from engine.checkers.shared.isolation import Analysis, Explanation, Transactional
from engine.checkers.shared.transactions import Transactions
from engine.history.columns import Bools, Ints
from engine.records.samples import Outcome


@dataclass(frozen=True)
class ListAppend(Transactional):
    """Check list-append transactions for anomalies that the isolation level forbids."""

    judges: ClassVar[tuple[str, ...]] = ("list-append",)
    NAME: ClassVar[str] = "list-append"
    WRITES: ClassVar[str] = "append"
    LISTS: ClassVar[bool] = True

    def analyse(self, t: Transactions) -> Analysis:
        analysis = _ListAnalysis(t)
        analysis.run()
        return analysis

    def complete(self, analysis: Analysis) -> bool:
        return True  # a list shows the order of its versions


class _ListAnalysis(Analysis):
    """The inference of Elle (Kingsbury and Alvaro, 2020): the elements of a list show the order of its appends.

    `appends` and `reads` are steps of the transactions. Appends and reads are numbered by their position in these,
    and append -1 is none.
    """

    def run(self) -> None:
        t = self.t
        self.appends = np.flatnonzero(t.write)
        self.reads = np.flatnonzero(~t.write)
        self.append_txn = t.txn[self.appends]
        self.append_key = t.key[self.appends]
        self.writer = np.append(self.append_txn, -1)  # so that append -1 has writer -1
        if not self._index_appends():
            return
        self._match_elements()
        self._order_versions()
        read_txn = self.append_txn[self.element[self.element >= 0]]
        self.committed[read_txn] |= t.outcome[read_txn] == Outcome.INFO
        self._check_aborted_reads()
        self._check_own_steps()
        self._check_intermediate_reads()
        self._check_lost_updates()
        self._add_edges()

    def _index_appends(self) -> bool:
        """Sorts the appends by key and value. Returns False if a key gets the same value twice."""
        t = self.t
        pairs = t.pack_key_value(self.append_key, t.value[self.appends])
        self.pair_order = np.argsort(pairs, kind="stable")
        self.pairs = pairs[self.pair_order]
        again = np.flatnonzero(self.pairs[1:] == self.pairs[:-1])
        if len(again):
            step = self.appends[self.pair_order[again[0]]]
            key, value = t.keys.values[t.key[step]], t.values.values[t.value[step]]
            self.unjudged = (
                f"{value!r} is appended to {key!r} more than once; the checker needs unique values"
            )
        return not len(again)

    def _match_elements(self) -> None:
        """Finds, for each element that was read, its read step, its place in the list and its append."""
        t = self.t
        lengths = t.length[t.given]
        begins = np.cumsum(lengths) - lengths
        self.read_step = np.repeat(t.given, lengths)
        self.place = np.arange(len(self.read_step)) - np.repeat(begins, lengths)
        wanted = t.pack_key_value(t.key[self.read_step], t.elements)
        self.element = np.full(len(wanted), -1, np.int64)
        if len(self.pairs):
            at = np.minimum(np.searchsorted(self.pairs, wanted), len(self.pairs) - 1)
            is_appended = self.pairs[at] == wanted
            self.element[is_appended] = self.pair_order[at[is_appended]]
        unwritten = np.flatnonzero(self.element < 0)
        self.note("unwritten", unwritten, lambda i: self._explain_element(i, "no transaction appended it"))
        self._match_last_elements(begins)

    def _match_last_elements(self, begins: Ints) -> None:
        """Sets `last`: for each read, the append that wrote the last element of its list, or -1."""
        t = self.t
        begin = np.full(len(t.txn), -1, np.int64)  # by step: where its list begins in `t.elements`
        begin[t.given] = begins
        read_begin = begin[self.reads]
        read_begin = np.where(read_begin < 0, begin[t.longest[t.key[self.reads]]], read_begin)
        lengths = t.length[self.reads]
        filled = np.flatnonzero(lengths > 0)
        self.last = np.full(len(self.reads), -1, np.int64)
        self.last[filled] = self.element[read_begin[filled] + lengths[filled] - 1]

    def _explain_element(self, i: int, why: str) -> Explanation:
        step = self.read_step[i]
        value = self.t.values.values[self.t.elements[i]]
        return f"{value!r} was read, and {why}", [int(self.t.txn[step])], int(self.t.key[step])

    def _order_versions(self) -> None:
        """Sets `order`: the place of each append in the longest list of its key, -1 for appends that it lacks.

        All other lists must be prefixes of the longest one.
        """
        t = self.t
        in_longest = t.longest[t.key[self.read_step]] == self.read_step
        is_appended = self.element >= 0
        chosen = in_longest & is_appended
        self.order = np.full(len(self.appends) + 1, -1, np.int64)
        self.order[self.element[chosen]] = self.place[chosen]
        misplaced = is_appended & (self.order[self.element] != self.place)
        self.broken = np.zeros(len(t.keys), bool)  # by key: has it no order of versions?
        self.broken[t.key[self.read_step[misplaced | ~is_appended]]] = True
        duplicates = np.flatnonzero(misplaced & in_longest)
        self.note("duplicate", duplicates, lambda i: self._explain_element(i, "it is in the list twice"))
        incompatible = np.flatnonzero(misplaced & ~in_longest)
        _, first = np.unique(self.read_step[incompatible], return_index=True)

        def explain(i: int) -> Explanation:
            why, rows, key = self._explain_element(i, "at another place than in a longer list that was read")
            return why, [*rows, int(t.txn[t.longest[key]])], key

        self.note("incompatible order", incompatible[first], explain)

    def _check_aborted_reads(self) -> None:
        appended = np.flatnonzero(self.element >= 0)
        aborted = appended[self.t.outcome[self.append_txn[self.element[appended]]] == Outcome.FAIL]

        def explain(i: int) -> Explanation:
            why, rows, key = self._explain_element(i, "its transaction certainly failed")
            return why, [*rows, int(self.append_txn[self.element[i]])], key

        self.note("G1a", aborted, explain)

    def _check_own_steps(self) -> None:
        """Checks that each read agrees with the earlier reads and appends of its own transaction.

        The steps are put into groups of one transaction and one key; `group` has their order, and all other arrays
        here are by position in it. `number` is the number of the append or read.
        """
        t = self.t
        group = np.argsort(t.pack_txn_key(t.txn, t.key), kind="stable")
        self.updates = group[:0]
        if not len(group):
            return
        txn, key, is_append = t.txn[group], t.key[group], t.write[group]
        is_first = np.ones(len(group), bool)
        is_first[1:] = (txn[1:] != txn[:-1]) | (key[1:] != key[:-1])
        number = np.full(len(t.txn), -1, np.int64)
        number[self.appends] = np.arange(len(self.appends))
        number[self.reads] = np.arange(len(self.reads))
        number = number[group]
        later_reads = np.flatnonzero(~is_append & ~is_first)
        follows_append = is_append[later_reads - 1]
        # A read after an append must end with it.
        own = later_reads[follows_append]
        wrong = self.last[number[own]] != number[own - 1]
        place = self.order[number[own - 1]]
        is_in_list = (place >= 0) & (place < t.length[self.reads[number[own]]])
        self._note_wrong_reads("internal", group[own[wrong & ~is_in_list]], "lacks its own append")
        self._note_wrong_reads(
            "non-repeatable read", group[own[wrong & is_in_list]], "has more behind its own append"
        )
        # A read after a read must give the same list.
        again = later_reads[~follows_append]
        a, b = number[again], number[again - 1]
        changed = (self.last[a] != self.last[b]) | (t.length[self.reads[a]] != t.length[self.reads[b]])
        self._note_wrong_reads("non-repeatable read", group[again[changed]], "has changed")
        self._check_growth(group, is_first, is_append, number, own[~wrong])
        self._check_own_order(group, is_first, is_append, number)

    def _check_growth(
        self, group: Ints, is_first: Bools, is_append: Bools, number: Ints, after_append: Ints
    ) -> None:
        """Checks that after a read and n appends, the transaction's next read is n elements longer."""
        t = self.t
        position = np.arange(len(group))
        group_begin = np.maximum.accumulate(np.where(is_first, position, 0))
        latest_read = np.maximum.accumulate(np.where(is_append, -1, position))
        before = latest_read[after_append - 1]
        has_before = before >= group_begin[after_append]
        after, before = after_append[has_before], before[has_before]
        growth = t.length[self.reads[number[after]]] - t.length[self.reads[number[before]]]
        wrong = after[growth != after - before - 1]
        self._note_wrong_reads("non-repeatable read", group[wrong], "has more than its own appends besides")

    def _check_own_order(self, group: Ints, is_first: Bools, is_append: Bools, number: Ints) -> None:
        """Checks that a transaction's appends to a key are listed in order, and not in its earlier reads."""
        second = np.flatnonzero(is_append[1:] & is_append[:-1] & ~is_first[1:]) + 1
        a, b = self.order[number[second - 1]], self.order[number[second]]
        wrong = second[(b >= 0) & ((a < 0) | (a > b))]
        self._note_wrong_reads(
            "internal", group[wrong], "has its appends in another order, or not all of them"
        )
        position = np.arange(len(group))
        is_last = np.append(is_first[1:], True)
        next_append = np.minimum.accumulate(np.where(is_append, position, len(group))[::-1])[::-1]
        group_end = np.minimum.accumulate(np.where(is_last, position, len(group))[::-1])[::-1]
        reads = np.flatnonzero(~is_append & (next_append <= group_end))  # that an append of the group follows
        self.updates = number[reads[is_first[reads]]]
        place = self.order[number[next_append[reads]]]
        early = reads[(place >= 0) & (place < self.t.length[self.reads[number[reads]]])]
        self._note_wrong_reads("internal", group[early], "has what it appends only later")

    def _note_wrong_reads(self, kind: str, steps: Ints, why: str) -> None:
        t = self.t

        def explain(step: int) -> Explanation:
            txn, key = int(t.txn[step]), int(t.key[step])
            return f"T{t.index[txn]} on {t.keys.values[key]!r}: what it reads {why}", [txn], key

        self.note(kind, steps, explain)

    def _check_intermediate_reads(self) -> None:
        """Finds reads of a list that ends before another transaction's last append to it (G1b)."""
        t = self.t
        is_final = np.ones(len(self.appends) + 1, bool)
        if len(self.appends):
            order = np.argsort(t.pack_txn_key(self.append_txn, self.append_key), kind="stable")
            txn, key = self.append_txn[order], self.append_key[order]
            is_final[order[:-1]] = (txn[1:] != txn[:-1]) | (key[1:] != key[:-1])
        reader = t.txn[self.reads]
        wrong = (self.last >= 0) & ~is_final[self.last] & (self.writer[self.last] != reader)

        def explain(i: int) -> Explanation:
            writer = int(self.append_txn[self.last[i]])
            why = f"T{t.index[writer]} appended more to the key than was read"
            return why, [int(reader[i]), writer], int(t.key[self.reads[i]])

        self.note("G1b", np.flatnonzero(wrong), explain)

    def _check_lost_updates(self) -> None:
        """Finds two transactions that read the same version of a key and both append to it."""
        t = self.t
        txn, key = t.txn[self.reads], t.key[self.reads]
        updates = self.updates  # the first reads of transactions that append to the key later
        updates = updates[self.committed[txn[updates]]]
        updates = updates[~self.broken[key[updates]] & (self.writer[self.last[updates]] != txn[updates])]
        version = key[updates] * (len(self.appends) + 1) + self.last[updates] + 1
        order = np.argsort(version)
        same = np.flatnonzero(version[order][1:] == version[order][:-1])

        def explain(i: int) -> Explanation:
            first, second = updates[order[i]], updates[order[i + 1]]
            rows = [int(txn[first]), int(txn[second])]
            both = " and ".join(f"T{t.index[row]}" for row in rows)
            return f"{both} read the same version and both append to it", rows, int(key[first])

        self.note("lost update", same, explain)

    def _add_edges(self) -> None:
        """Adds the ww, wr and rw dependencies of each key whose order of versions is intact."""
        t, graph = self.t, self.graph
        txn, key = self.append_txn, self.append_key
        place = self.order[:-1]
        ordered = np.flatnonzero((place >= 0) & ~self.broken[key] & self.committed[txn])
        ordered = ordered[np.argsort(key[ordered] * (len(place) + 1) + place[ordered], kind="stable")]
        same_key = key[ordered][1:] == key[ordered][:-1]
        next_append = np.full(len(self.appends) + 1, -1, np.int64)
        next_append[ordered[:-1][same_key]] = ordered[1:][same_key]
        is_first = np.ones(len(ordered), bool)
        is_first[1:] = ~same_key
        first_append = np.full(len(t.keys), -1, np.int64)  # by key
        first_append[key[ordered[is_first]]] = ordered[is_first]
        overwritten = np.flatnonzero(next_append >= 0)
        graph.add(txn[overwritten], txn[next_append[overwritten]], WW, key[overwritten])
        reads = np.flatnonzero(~self.broken[t.key[self.reads]])
        last, reader, read_key = self.last[reads], t.txn[self.reads[reads]], t.key[self.reads[reads]]
        filled = last >= 0
        graph.add(txn[last[filled]], reader[filled], WR, read_key[filled])
        following = np.where(filled, next_append[last], first_append[read_key])
        has_next = following >= 0
        graph.add(reader[has_next], txn[following[has_next]], RW, read_key[has_next])
        self._add_unread(reader[~has_next], read_key[~has_next], ordered[next_append[ordered] < 0])

    def _add_unread(self, reader: Ints, key: Ints, last: Ints) -> None:
        """Adds edges to each append that no read shows, from its key's `last` read append and `reader`s."""
        is_unread = (self.order[:-1] < 0) & self.committed[self.append_txn] & ~self.broken[self.append_key]
        pairs = np.unique(np.stack([self.append_key[is_unread], self.append_txn[is_unread]]), axis=1)
        later = (pairs[1], pairs[0])
        self.graph.before_all(reader, key, RW, later)
        self.graph.before_all(self.append_txn[last], self.append_key[last], WW, later)
