"""The first violation in the history of a run, reported while the run goes on."""

from collections.abc import Iterable
from pathlib import Path

from engine.checkers import Checker
from engine.formats.json_object import Json
from engine.history.arrow_writer import Tail
from engine.history.online import EventFeed
from engine.records.verdict import Finding


class LiveChecks:
    """Feeds the growing history to all checkers that can judge it before it is complete."""

    def __init__(self, checkers: dict[str, Checker], path: Path) -> None:
        self._tail = Tail(path)
        online = {name: live for name, checker in checkers.items() if (live := checker.live())}
        self._feeds = {name: EventFeed(live) for name, live in online.items()}

    def first_violation(self, *, final: bool = False) -> tuple[str, Finding] | None:
        """Returns the first finding and its checker's name once, and else None. `final` says that the history ended."""
        if not self._feeds:
            return None
        try:
            events = list(self._tail.read())
            violations = [
                (name, finding)
                for name, feed in self._feeds.items()
                for finding in _feed_events(feed, events, final)
            ]
        except Exception:  # the run goes on without live checks; the judge reports the error at the end
            self._feeds = {}
            return None
        if not violations:
            return None
        self._feeds = {}
        return min(violations, key=lambda violation: time_of_proof(violation[1]))


def _feed_events(feed: EventFeed, events: Iterable[Json], final: bool) -> list[Finding]:
    return [*feed.feed(events), *(feed.close() if final else [])]


def time_of_proof(finding: Finding) -> int:
    """Returns when the violation's last operation ended, in monotonic ns. From then on it is certain."""
    ends: list[int] = [op["completed"] or op["invoked"] for op in finding["operations"]]
    return max(ends)
