"""Counts how often the pages of an HTML list show each mark.

A page repeats a mark in a link, a tooltip, a message or a sidebar. So a mark counts twice only where two rows
of the list with the most marks have it in the same place.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, field

from selectolax.lexbor import LexborHTMLParser, LexborNode

from engine.journeys.content import html_pages

_ROW_TAGS = ("tr", "li", "article")
_STRIPES = re.compile(r"odd|even|first|last|alt(ernate)?|row-?\d")

Mark = int | str  # the number of a pass, or an id
Column = tuple[str, str, int]  # the way to a list, the way within its rows, and its number among equal lists


@dataclass
class _Column:
    """One place in all children of `parent`."""

    parent: LexborNode
    tag: str
    rows: dict[tuple[int, int], tuple[set[Mark], set[str]]] = field(default_factory=dict)  # marks and classes

    def counts(self) -> Counter[Mark]:
        """Counts the rows with each mark. Is empty if a child has several marks, since that is not a row."""
        classes = defaultdict(list)
        for marks, names in self.rows.values():
            if len(marks) > 1:
                return Counter()
            classes[next(iter(marks))].append(names)
        return Counter({mark: _count_alike(rows) for mark, rows in classes.items()})

    def length(self) -> int:
        rows = [row for row in self.parent.iter() if row.tag == self.tag]
        return max(len(self.rows), sum(row.tag != "tr" or bool(row.css_first("td")) for row in rows))


class Rows:
    """One reading of a list. `marks_in` finds the marks in a text."""

    def __init__(self, marks_in: Callable[[str], Collection[Mark]]) -> None:
        self.marks: set[Mark] = set()
        self.length = 0  # rows in the main list of the latest page
        self._marks_in = marks_in
        self._columns: dict[Column, Counter[Mark]] = defaultdict(Counter)
        self._seen: set[tuple[Column, frozenset[Mark]]] = set()  # a sidebar is the same on each page
        self._are_rows: set[Column] = set()

    def add(self, page: LexborHTMLParser) -> None:
        equal, best = Counter[tuple[str, str]](), (0, False)
        self.length = 0
        for (_, inner), column in self._columns_of(page).items():
            if not (counts := column.counts()):
                continue
            ways = _way_to(column.parent), inner
            equal[ways] += 1
            key = (*ways, equal[ways])
            if column.tag in _ROW_TAGS:
                self._are_rows.add(key)
            if (key, frozenset(counts)) not in self._seen:
                self._seen.add((key, frozenset(counts)))
                self._columns[key] += counts
            if (rank := (len(counts), key in self._are_rows)) > best:
                best, self.length = rank, column.length()

    def counts(self) -> dict[Mark, int]:
        ranked: dict[Mark, list[tuple[int, bool, int]]] = defaultdict(list)
        for key, counts in self._columns.items():
            for mark, times in counts.items():
                if len(counts) > 1 or key in self._are_rows:
                    ranked[mark].append((-len(counts), key not in self._are_rows, times))
        return {mark: min(ranked[mark])[2] if mark in ranked else 1 for mark in self.marks}

    def _columns_of(self, page: LexborHTMLParser) -> dict[tuple[int, str], _Column]:
        columns: dict[tuple[int, str], _Column] = {}
        for node, inner, line, marks in self._places(page):
            self.marks |= marks
            row = node
            while (parent := row.parent) is not None:
                inner = f"{row.tag}>{inner}"
                column = columns.setdefault((parent.mem_id, inner), _Column(parent, row.tag or ""))
                place = row.mem_id, line if row is node else 0
                column.rows.setdefault(place, (set(), _classes(row)))[0].update(marks)
                row = parent
        return columns

    def _places(self, page: LexborHTMLParser) -> Iterator[tuple[LexborNode, str, int, set[Mark]]]:
        """Yields each attribute and each line of text that has marks."""
        for node in page.root.traverse(include_text=True) if page.root else ():
            if node.is_text_node:
                texts = [("", i, line) for i, line in enumerate((node.text_content or "").splitlines())]
            else:
                texts = [(name, 0, value or "") for name, value in node.attributes.items()]
            for name, line, text in texts:
                if len(text) > 9 and (marks := self._marks_in(text)):
                    yield node, name, line, set(marks)


def _classes(node: LexborNode) -> set[str]:
    names = html_pages.attribute(node, "class").split() if node.is_element_node else []
    return {name for name in names if not _STRIPES.fullmatch(name)}


def _count_alike(rows: list[set[str]]) -> int:
    """Returns the most rows that share a CSS class. That leaves out a message beside the rows."""
    return max(Counter(name for classes in rows for name in classes or {""}).values())


def _way_to(node: LexborNode | None) -> str:
    steps = []
    while node is not None and node.is_element_node and node.tag not in ("body", "html"):
        steps.append(f"{node.tag}#{html_pages.attribute(node, 'id')}.{html_pages.attribute(node, 'class')}")
        node = node.parent
    return "<".join(steps)
