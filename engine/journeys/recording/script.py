"""A journey's document while a replay corrects it, and what one pass of it got."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from engine.exchange.journeys.draft import Draft
from engine.formats.json_object import Json
from engine.journeys import BUILT_IN, Journey, keeping
from engine.journeys.recording.answers.reply import REDIRECTS, Reply
from engine.journeys.sending import Sent
from engine.records.causes import Cause, cause_of

PARTS = ("setup", "steps")


class Script:
    def __init__(self, document: Json) -> None:
        self.rest = dict(document)
        self.setup, self.steps = ([*map(Draft.from_document, document.get(part, ()))] for part in PARTS)

    @property
    def drafts(self) -> list[Draft]:
        return [*self.setup, *self.steps]

    def part_of(self, draft: Draft) -> list[Draft]:
        return self.setup if draft in self.setup else self.steps

    def document(self) -> Json:
        known = [*BUILT_IN, *(name for draft in self.drafts for name in draft.keep)]
        parts = zip(PARTS, (self.setup, self.steps), strict=True)
        return self.rest | {
            part: [draft.document(known) for draft in drafts] for part, drafts in parts if drafts
        }


@dataclass(frozen=True)
class Seen:
    """`replies` are by the position of their request in `Script.drafts`. `failed` is that of the `error`."""

    replies: dict[int, Reply]
    failed: int | None = None
    error: str = ""
    mark: str = ""

    @property
    def cause(self) -> Cause:
        return cause_of(self.error)

    @property
    def refusal(self) -> Reply | None:
        return None if self.failed is None else self.replies.get(self.failed)

    def before(self, position: int) -> list[Reply]:
        return [reply for i, reply in self.replies.items() if i < position]

    @classmethod
    def of_sent(cls, journey: Journey, sent: Sequence[Sent], failed: int | None, error: str) -> "Seen":
        places = {id(request): i for i, request in enumerate(journey.requests)}
        replies = (
            (places[id(one.request)], Reply(answer.status, tuple(keeping.headers(answer.head)), answer.text))
            for one in sent
            if (answer := one.answer) and id(one.request) in places
        )
        return cls(_join_redirects(replies), failed, error, sent[-1].values["mark"] if sent else "")


def _join_redirects(replies: Iterable[tuple[int, Reply]]) -> dict[int, Reply]:
    """Returns the last answer to each request, with the redirects that led to it."""
    found: dict[int, Reply] = {}
    previous = None
    for i, reply in replies:
        earlier = found[i] if i == previous and found[i].status in REDIRECTS else None
        found[i] = replace(reply, before=(*earlier.before, replace(earlier, before=()))) if earlier else reply
        previous = i
    return found
