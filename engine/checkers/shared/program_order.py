"""Sequential consistency of registers with unique values, by a graph of what must come before what.

In each process an operation comes before the next one, and a write comes before the reads of its value. A process
that first sees one value of a register and then another shows that the first was written earlier. A cycle of such
edges proves a violation. In general the problem is NP-complete, even if each read has only one possible write
(Gibbons and Korach, Testing shared memories, 1997). So without a cycle a total order of the writes is needed, too:
some likely ones are tried.
"""

from collections.abc import Sequence

import numpy as np

from engine.checkers.shared.graph import PROCESS, RW, VIA, WR, WW, Graph
from engine.checkers.shared.registers import Registers
from engine.history.columns import NEVER, NONE, Bools, Columns, Ints
from engine.records.samples import Outcome

INITIAL = -1  # the writer of initial values
NOBODY = -2


class ProgramOrder:
    """The graph of a history; its nodes are rows. `registers` must have no hard key."""

    def __init__(self, c: Columns, registers: Registers) -> None:
        self.c = c
        self.graph = Graph(len(c))
        self._new = registers.new
        self._old = registers.old
        self._index_writers(registers.rows)
        self._find_existing(registers.read)
        self.unwritten = self.readers[(self.source == NOBODY) | (self.source == self.readers)]
        if not len(self.unwritten):
            self._add_edges()

    def _index_writers(self, rows: Ints) -> None:
        pairs = self.c.key[rows] * len(self.c.values) + self._new[rows]
        order = np.argsort(pairs)
        self._pairs = pairs[order]
        self._writers = rows[order]

    def _writer(self, key: Ints, value: Ints) -> Ints:
        """Returns the row that wrote each value, or INITIAL or NOBODY."""
        writer = np.full(len(key), NOBODY, np.int64)
        if len(self._pairs):
            wanted = key * len(self.c.values) + value
            at = np.minimum(np.searchsorted(self._pairs, wanted), len(self._pairs) - 1)
            writer = np.where(self._pairs[at] == wanted, self._writers[at], NOBODY)
        return np.where(value == NONE, INITIAL, writer)

    def _find_existing(self, read: Bools) -> None:
        """Finds the operations that certainly took effect: those answered, and the sources of what they read.

        `readers` are those that read a value, each with its `source`; `writes` are those that wrote one.
        """
        c = self.c
        value = np.where(self._old >= 0, self._old, c.result)
        finds_value = read | (self._old >= 0)
        source = np.full(len(c), NOBODY, np.int64)
        source[finds_value] = self._writer(c.key[finds_value], value[finds_value])
        exists = read.copy()
        exists[self._writers[c.outcome[self._writers] == Outcome.OK]] = True
        fresh = exists & finds_value
        while fresh.any():
            sources = source[fresh]
            sources = sources[sources >= 0]
            sources = np.unique(sources[~exists[sources]])
            exists[sources] = True
            fresh = np.zeros(len(c), bool)
            fresh[sources[finds_value[sources]]] = True
        self.exists = exists
        self.readers = np.flatnonzero(exists & finds_value)
        self.source = source[self.readers]
        self.writes = self._writers[exists[self._writers]]

    # Edges

    def _add_edges(self) -> None:
        c, graph = self.c, self.graph
        rows = np.flatnonzero(self.exists)
        rows = rows[np.argsort(c.process[rows], kind="stable")]
        same_process = c.process[rows][1:] == c.process[rows][:-1]
        graph.add(rows[:-1][same_process], rows[1:][same_process], PROCESS)
        is_written = self.source >= 0
        graph.add(self.source[is_written], self.readers[is_written], WR, c.key[self.readers[is_written]])
        initial_readers = self.readers[~is_written]
        writes = self.writes[np.argsort(c.key[self.writes], kind="stable")]
        graph.before_all(initial_readers, c.key[initial_readers], RW, (writes, c.key[writes]))
        earlier, later = self._seen_in_order()
        graph.add(earlier, later, WW, c.key[later])
        self._add_reads_before(earlier, later)

    def _seen_in_order(self) -> tuple[Ints, Ints]:
        """Returns the pairs of writes to one key of which some process saw the first before the second."""
        c = self.c
        row = np.concatenate([self.readers, self.writes])
        version = np.concatenate([self.source, self.writes])
        is_write = np.repeat([0, 1], [len(self.readers), len(self.writes)])
        order = np.lexsort((is_write, row, c.key[row], c.process[row]))
        row = row[order]
        version = version[order]
        same = (c.process[row][1:] == c.process[row][:-1]) & (c.key[row][1:] == c.key[row][:-1])
        at = np.flatnonzero(same & (version[1:] != version[:-1]) & (version[1:] >= 0) & (version[:-1] >= 0))
        self._write_pairs, first = np.unique(version[at] * len(c) + version[at + 1], return_index=True)
        self._witnesses = (row[at[first]], row[at[first] + 1])
        return self._write_pairs // max(len(c), 1), self._write_pairs % max(len(c), 1)

    def witnesses(self, first: int, second: int) -> tuple[int, int] | None:
        """Returns two operations of one process that saw the write `first` and then `second`, or None."""
        wanted = first * len(self.c) + second
        at = int(np.searchsorted(self._write_pairs, wanted))
        if at == len(self._write_pairs) or self._write_pairs[at] != wanted:
            return None
        return int(self._witnesses[0][at]), int(self._witnesses[1][at])

    def source_of(self, row: int) -> int:
        """Returns the write whose value the row read, or a negative number for an initial value."""
        return int(self.source[np.searchsorted(self.readers, row)])

    def _add_reads_before(self, earlier: Ints, later: Ints) -> None:
        """Orders all reads of a value before each write that is known to overwrite it."""
        c, graph = self.c, self.graph
        is_cas = self._old[self.readers] >= 0
        is_plain = (self.source >= 0) & ~is_cas
        reads, source = self.readers[is_plain], self.source[is_plain]
        # by write: a node between the reads of its value and all later writes
        helper = np.full(len(c), -1, np.int64)
        overwritten = np.unique(earlier)
        helper[overwritten] = graph.new_helpers(len(overwritten))
        has_later = helper[source] >= 0
        graph.add(reads[has_later], helper[source[has_later]], RW, c.key[reads[has_later]])
        graph.add(helper[earlier], later, VIA)
        self._add_cas_before(self.readers[is_cas], self.source[is_cas], earlier, later)

    def _add_cas_before(self, cas: Ints, source: Ints, earlier: Ints, later: Ints) -> None:
        """Orders each cas before all later writes of its key, as it directly follows its old value."""
        key = self.c.key[cas]
        # the initial value of each key is a version of its own
        version = np.where(source >= 0, source, -2 - key)
        order = np.argsort(version, kind="stable")
        cas, source, version = cas[order], source[order], version[order]
        twice = np.flatnonzero(version[1:] == version[:-1])
        for a, b in ((cas[twice], cas[twice + 1]), (cas[twice + 1], cas[twice])):
            self.graph.add(a, b, RW, self.c.key[a])  # two cas of one version must each come first: a cycle
        cas_of = np.full(len(self.c), -1, np.int64)  # by write
        cas_of[source[source >= 0]] = cas[source >= 0]
        has_cas = cas_of[earlier] >= 0
        self.graph.add(cas_of[earlier[has_cas]], later[has_cas], RW, self.c.key[later[has_cas]])

    def sources(self, rows: Sequence[int]) -> list[int]:
        """Returns the writes whose values these rows read, directly or through other writes."""
        sources: set[int] = set()
        todo = [row for row in rows if self._is_reader(row)]
        while todo:
            source = self.source_of(todo.pop())
            if source >= 0 and source not in sources:
                sources.add(source)
                todo += [source] if self._is_reader(source) else []
        return sorted(sources)

    def _is_reader(self, row: int) -> bool:
        at = int(np.searchsorted(self.readers, row))
        return at < len(self.readers) and int(self.readers[at]) == row

    # Orders of the writes

    def explaining_hint(self) -> Ints | None:
        """Returns a sort key for each row that orders each key's writes without a cycle, or None.

        Tried are the times at which writes ended or were first read, ended, and began, then an order of the graph.
        The graph keeps the edges of the order.
        """
        c = self.c
        end = np.where(c.outcome == Outcome.OK, c.completed, NEVER)
        first_seen = end.copy()
        is_written = self.source >= 0
        np.minimum.at(first_seen, self.source[is_written], c.completed[self.readers[is_written]])
        for hint in (first_seen, end, c.invoked):
            if self.add_write_order(hint):
                return hint
        rows = self.graph.order(first_seen)
        if rows is None:
            return None
        place = np.zeros(len(c), np.int64)
        place[rows] = np.arange(len(rows))
        return place if self.add_write_order(place) else None

    def add_write_order(self, hint: Ints) -> bool:
        """Adds edges that order each key's writes by `hint`. On a cycle, undoes that and returns False."""
        c, graph = self.c, self.graph
        mark = graph.mark()
        writes = self.writes[np.lexsort((hint[self.writes], c.key[self.writes]))]
        same_key = c.key[writes][1:] == c.key[writes][:-1]
        before, after = writes[:-1][same_key], writes[1:][same_key]
        graph.add(before, after, WW, c.key[after])
        next_write = np.full(len(c), -1, np.int64)  # by write
        next_write[before] = after
        first_write = np.full(len(c.keys), -1, np.int64)  # by key
        is_first = np.append(True, ~same_key) if len(writes) else np.zeros(0, bool)
        first_write[c.key[writes[is_first]]] = writes[is_first]
        following = np.where(self.source >= 0, next_write[self.source], first_write[c.key[self.readers]])
        has_next = following >= 0
        graph.add(self.readers[has_next], following[has_next], RW, c.key[self.readers[has_next]])
        if graph.has_cycle():
            graph.back_to(mark)
            return False
        return True
