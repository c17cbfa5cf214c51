"""The faults on single calls, and the order in which they are tried.

Calls are of one class if they have the same request, the same dependency and the same write before them. Code mostly
handles their errors in one place, so each class gets one fault before any call gets a second.
"""

from collections.abc import Sequence
from itertools import zip_longest
from typing import NamedTuple

from engine.journeys.call_tries import Try, checks, entry_of
from engine.proxy.call_tracing import grpc
from engine.run.injection.call_sweep.tracing import Traced
from engine.target.disturbances import REQUEST_LOST, RESPONSE_CUT, RESPONSE_LOST, SERVER_ERROR

ORDER = (RESPONSE_LOST, REQUEST_LOST, SERVER_ERROR, RESPONSE_CUT)  # the most telling first


class Cell(NamedTuple):
    traced: Traced
    fault: str
    status: int
    tries: list[Try]

    @property
    def entry(self) -> str:
        call = self.traced.call
        return entry_of(call["journey"], call["name"], call["number"], self.fault)

    @property
    def is_last(self) -> bool:
        return self.entry in self.traced.arrow.last

    def signs(self, tried: Try) -> set[tuple[object, ...]]:
        """Returns the problems that this try showed. A dropped connection or an outage counts as a possible crash."""
        arrow = self.traced.arrow
        found = checks.problems(
            tried, self.traced.call, is_optional=arrow.spec["is_optional"], is_final=False
        )
        is_down = tried["first"] and (tried["first"]["dropped"] or tried["outage"])
        return {(arrow, each.kind, each.is_risk) for each in found} | (
            {(arrow, checks.CRASH)} if is_down else set()
        )

    @property
    def agreed(self) -> set[tuple[object, ...]]:
        """Returns the signs that all tries of this cell have shown."""
        return set.intersection(*map(self.signs, self.tries)) if self.tries else set()

    def is_like(self, other: "Cell") -> bool:
        """Returns whether both cells have the same fault on calls of one class."""
        return (self.traced.group, self.fault) == (other.traced.group, other.fault)


def list_cells(calls: Sequence[Traced]) -> list[Cell]:
    """Returns a cell for each fault and status on each call: writes first, and then the most telling faults."""
    return sorted(
        (
            Cell(traced, fault, status, [])
            for traced in calls
            for fault in traced.call["faults"]
            for status in _statuses(traced, fault)
        ),
        key=_rank,
    )


def _statuses(traced: Traced, fault: str) -> tuple[int, ...]:
    """Returns the error statuses to try for a fault. For gRPC, the proxy sends the code that stands for each."""
    return (
        (503, 429) if fault == SERVER_ERROR and traced.call["protocol"] in ("http", grpc.PROTOCOL) else (0,)
    )


def order_cells(journeys: Sequence[Sequence[Traced]]) -> tuple[list[Cell], list[Cell]]:
    """Returns the faults to try in two lists: one fault for each untried class of calls, and then the rest.

    Journeys take turns. In the second list, faults on the calls of the first list come first. An arrow's `last` entries
    come last in both lists, and its `avoided` ones are in neither.
    """
    cells = sorted(
        (cell for row in zip_longest(*map(list_cells, journeys)) for cell in row if cell), key=_rank
    )
    cells = [cell for cell in cells if cell.entry not in cell.traced.arrow.avoided]
    tried = {traced.group for calls in journeys for traced in calls if traced.was_tried}
    known = {cell.traced.group for cell in cells if cell.is_last}
    leading: dict[int, Cell] = {}
    for cell in sorted(cells, key=lambda cell: (cell.is_last, cell.traced.call["at"])):
        leading.setdefault(cell.traced.group, cell)
    firsts = [cell for group, cell in leading.items() if group not in tried]
    firsts.sort(key=lambda cell: (cell.traced.group in known, *_rank_of_class(cell)))
    others = [
        cell
        for cell in cells
        if cell.traced.group in tried or cell is not leading[cell.traced.group]
        if not cell.traced.arrow.spec["one_per_group"]
    ]
    others.sort(key=lambda cell: (cell.is_last, cell.traced is not leading[cell.traced.group].traced))
    return firsts, others


def _rank(cell: Cell) -> tuple[bool, int]:
    return not cell.traced.may_write, ORDER.index(cell.fault)


def _rank_of_class(cell: Cell) -> tuple[bool, bool, bool]:
    """Returns a sort key: commits come first, then other writes, then the calls after a write."""
    traced = cell.traced
    return not traced.name.startswith("COMMIT"), not traced.may_write, not traced.follows_write
