"""The texts in the events of a fault."""

from engine.faults import Selection
from engine.formats.text import group_by_text, seconds
from engine.judge.result import lateness
from engine.run.injection.window import FaultWindow
from engine.target.topology import list_links
from engine.undo import UndoRecord


def describe_active(window: FaultWindow) -> str:
    """Describes a fault that has just become active: its links, the notes of its injection, and how late it was."""
    injected = [record for future in window.work if isinstance(record := future.result(), UndoRecord)]
    parts = [window.line, *_blocked_links_text(window.selection), *distinct_texts(injected)]
    if late := lateness((window.due or 0) / 1e9, (window.injected_at or 0) / 1e9):
        parts.append(f"{seconds(late)} late{', waited for an earlier fault' if window.delay else ''}")
    if window.missed:
        parts.append(window.why_missed)
    return "; ".join(parts)


def distinct_texts(records: list[UndoRecord]) -> list[str]:
    """Returns each distinct text of these records, with the names of its nodes if there are several records."""
    texts = [(r.node_name, r.text) for r in records if r.text]
    return group_by_text(texts) if len(records) > 1 else [text for _, text in texts]


def _blocked_links_text(selection: Selection) -> list[str]:
    """Returns a list with one text for all blocked links, such as `n1 ↔ n2, n1 → n3`, or an empty list."""
    links = [f"{a} {'↔' if both else '→'} {b}" for a, b, both in list_links(frozenset(selection.links))]
    return [", ".join(links)] if links else []
