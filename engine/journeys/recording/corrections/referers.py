"""Gives a request that only reads its recorded Referer back, if it is refused without one."""

from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from engine.errors import Problem
from engine.exchange.journeys.calls import Call
from engine.exchange.journeys.draft import Draft, page_headers
from engine.journeys.recording.script import Script, Seen

REFUSALS = (401, 403)


class Choice(NamedTuple):
    position: int
    referer: str

    def apply(self, script: Script) -> list[Problem]:
        draft = script.drafts[self.position]
        draft.headers["Referer"] = self.referer
        return [
            Problem(
                draft.line,
                "This request now sends its Referer header, because the service refuses it otherwise.",
            )
        ]


def referers_of_reads(calls: Iterable[Call]) -> dict[str, str]:
    """Returns the recorded Referer of each reading request as a journey sends it, by the request's path."""
    return {
        Draft(call).resource: text
        for call in calls
        if not call.changes_data
        for name, text in page_headers(call).items()
        if name.lower() == "referer"
    }


def choices(script: Script, seen: Seen, recorded: Mapping[str, str]) -> Iterator[Choice]:
    """Yields a Referer to try for a refused read. A path that now has a placeholder gets the latest one."""
    if recorded and seen.failed is not None and seen.refusal and seen.refusal.status in REFUSALS:
        draft = script.drafts[seen.failed]
        if not draft.call.changes_data and "referer" not in map(str.lower, draft.headers):
            yield Choice(seen.failed, recorded.get(draft.resource) or [*recorded.values()][-1])
