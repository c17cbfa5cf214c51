"""The shape of an answer: which parts of a step's first answer it lacks, as the bits of one integer."""

from engine.journeys import Request, templates
from engine.journeys.answers.comparison import is_error
from engine.journeys.answers.content import Content, read, words_of
from engine.journeys.answers.signs import Place
from engine.wire.http_body import Response

ERROR, BLANK = 1, 2
_BITS = {"list": range(2, 18), "object": range(18, 28), "value": range(28, 63)}
LOSSES = {"error": ERROR, "body": BLANK} | {kind: sum(1 << i for i in bits) for kind, bits in _BITS.items()}


class Shapes:
    """Compares the answers to one step with its first."""

    def __init__(self, step: Request, first: Response) -> None:
        self._changes_data = step.changes_data
        self._stores = step.changes_data and not {"mark", "mark_number"}.isdisjoint(
            templates.names(step.sent)
        )
        self._status, self._first = first.status, read(first)
        free = {kind: iter(bits) for kind, bits in _BITS.items()}
        self._bits = {
            place: 1 << bit
            for place, kind in self._first.filled.items()
            if not (step.changes_data and place and words_of(place[-1])[-1] == "id")
            and (bit := next(free[kind], 0))
        }

    def of(self, answer: Response) -> int | None:
        """Returns the parts of the step's first answer that this one lacks, as bits.

        Returns None for a write that was queued: the later steps of its pass may not see it yet.
        """
        if (answer.body.strip(), answer.status) == (self._first.body, self._status):
            return 0
        first, now = self._first, read(answer)
        if is_error(now, first, writes=self._changes_data):
            return ERROR
        notices = now.notices - first.notices
        if self._changes_data and "queued" in notices:
            return None
        if "degraded" in notices:
            return 0
        if self._stores:  # its effects tell whether it worked
            return 0
        if not now.body:
            return BLANK if first.body else 0
        lost = sum(bit for place, bit in self._bits.items() if self._is_lost(place, now))
        return lost & LOSSES["list"] if "stale" in notices else lost

    def entries(self, answer: Response) -> int | None:
        """Counts the answer's lines or JSON list elements. None for a write, HTML or a stale or partial answer."""
        now = read(answer)
        if self._changes_data or now.tags or now.notices - self._first.notices:
            return None
        if now.data is None:
            return None if b"\0" in now.body or now.body[:1] in b"<{[" else now.body.count(b"\n") + 1
        parts = now.data.values() if isinstance(now.data, dict) else [now.data]
        return sum(len(part) for part in parts if isinstance(part, list))

    def looks_usual(self, answer: Response) -> bool:
        """Returns whether nothing in the answer tells the user of a problem."""
        now = read(answer)
        is_noted = now.notices - self._first.notices or is_error(now, self._first)
        return answer.status == self._status and not is_noted

    def _is_lost(self, place: Place, now: Content) -> bool:
        """Returns whether the answer has lost this part. One that is merely absent may have moved into an envelope."""
        if place in now.filled and now.lists[place] >= self._first.lists[place]:
            return False
        if self._first.tags is not None:
            return now.tags is not None and now.tags < self._first.tags
        if any(place[:depth] in now.empty for depth in range(len(place) + 1)):
            return True
        has_shrunk = 0 < len(now.filled) <= len(self._first.filled) and "list" not in now.filled.values()
        return self._first.filled[place] == "list" and has_shrunk
