"""The nodes that a run could not start again. It ends them no more."""

from collections.abc import Callable
from contextlib import suppress

from engine import undo
from engine.drivers import driver_for
from engine.errors import EngineError
from engine.faults import Selection
from engine.judge.result import FailedStart
from engine.run.injection.window import FaultWindow
from engine.undo import UndoRecord, revival
from engine.undo.restarts import exited_nodes


class FailedStarts:
    def __init__(self) -> None:
        self.report: Callable[[FailedStart], None] = lambda start: None
        self._by_node: dict[tuple[str, str], FailedStart] = {}

    def add(self, service: str, node: str, after: str) -> None:
        """Notes and reports, once, that the node could not be started. `after` names what had ended it."""
        if (service, node) not in self._by_node:
            start = FailedStart(service, node, f"chaosboard could not bring {node} back after {after}.")
            self._by_node[service, node] = start
            self.report(start)

    def add_of(self, service: str, window: FaultWindow) -> None:
        """Adds the nodes that the rollback of a window has left down, or that its injection could not start."""
        failed = window.not_clean - window.unanswered
        for record in window.records:
            if record.id in window.not_started or (record.id in failed and _has_ended_node(record)):
                self.add(service, record.node_name, f"“{record.line}”")

    def nodes_of(self, service: str) -> set[str]:
        return {node for own, node in self._by_node if own == service}

    def ended_by(self, service: str, selection: Selection) -> list[str]:
        """Returns the nodes with a failed start that the selected fault would end."""
        return [
            piece.node.name
            for piece in selection.pieces
            if (service, piece.node.name) in self._by_node
            and piece.fault._may_end(driver_for(piece.node, piece.fault.required())[1], piece.node)
        ]


def _has_ended_node(record: UndoRecord) -> bool:
    """Returns whether the record's fault ended its node, also by accident, as a lack of memory does."""
    with suppress(EngineError):
        if "life" in record.captured:
            return exited_nodes.is_down(undo.read_node(record.node))
    return revival.record_ends_node(record)
