"""Stores the first failed requests of a journey after each injection and each rollback."""

import contextlib
from collections import deque
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import orjson

from engine.journeys import recorded
from engine.journeys.passes.trails import Trail
from engine.journeys.player import Pass, Player
from engine.journeys.sites import Origin
from engine.records.causes import Cause, cause_of, with_same_cause
from engine.wire.words import MAX_READ

MIN_OPEN = 10**7  # ns
MAX_BROKEN = 1000  # requests that are stored after each change
RECENT = 256  # failed passes that stay in memory, because the runner reports a change after it has happened


class _Failed(NamedTuple):
    began: int
    ended: int
    outcome: Pass
    trail: Trail


class FirstFailures:
    """For each change, stores the first failed pass that ended after it and the first that began after it.

    Only these are decoded and masked. Times are monotonic ns.
    """

    def __init__(self, journey: int, player: Player, directory: Path) -> None:
        self._journey = journey
        self._player = player
        self._file = directory / recorded.FAILURES
        self._recent: deque[_Failed] = deque(maxlen=RECENT)
        self._broken = self._blamed = 0
        self._changes: set[int] = set()
        self._wanted: set[tuple[int, int]] = set()  # the earliest start and end of each pass to be stored

    def faults_changed(self, times: Iterable[int]) -> None:
        new = set(times) - self._changes
        self._changes |= new
        self._broken = self._blamed = 0
        self._wanted |= {(began, time) for time in new for began in (0, time)}
        for failed in self._recent:
            self._store_if_first(failed)

    def add(self, began: int, ended: int, outcome: Pass, trail: Trail) -> None:
        trail.request = trail.request[:MAX_READ]
        if trail.answer and len(trail.answer.body) > MAX_READ:
            trail.answer = replace(trail.answer, body=trail.answer.body[:MAX_READ])
        self._recent.append(_Failed(began, ended, outcome, trail))
        self._store_if_first(self._recent[-1])
        self._store_if_broken(self._recent[-1])

    def note_blame(self, began: int, ended: int, outcome: Pass, trail: Trail) -> None:
        """Records a pass that blamed the user, except a 404 after a write, which may just be lost or waiting."""
        is_explained = outcome.acknowledged and trail.answer and trail.answer.status == 404
        if trail.blame and not is_explained and self._blamed < MAX_BROKEN:
            self._blamed += 1
            row = recorded.BlamedPass(journey=self._journey, ended=ended, blame=trail.blame)
            if self._blamed == 1 and trail.blamed:
                line, error, refused = trail.blamed
                row["request"] = self._row(began, ended, refused, line, error)
            elif self._blamed == 1:
                row["request"] = self.shown(began, ended, outcome, trail)
            with contextlib.suppress(OSError), self._file.with_name(recorded.BLAMED).open("ab") as file:
                file.write(orjson.dumps(row) + b"\n")

    def _store_if_broken(self, failed: _Failed) -> None:
        """Stores a request that got a 5xx or a close. A reset doesn't count: the request was never read."""
        sent, status = failed.trail.sent, failed.trail.answer.status if failed.trail.answer else 0
        is_broken = status >= 500 if status else cause_of(failed.outcome.error) is Cause.CLOSED
        if is_broken and sent and failed.ended - sent >= MIN_OPEN and self._broken < MAX_BROKEN:
            self._broken += 1
            row = recorded.BrokenRequest(journey=self._journey, sent=sent, ended=failed.ended, status=status)
            with contextlib.suppress(OSError), self._file.with_name(recorded.BROKEN).open("ab") as file:
                file.write(orjson.dumps(row) + b"\n")

    def _store_if_first(self, failed: _Failed) -> None:
        met = {
            (began, ended) for began, ended in self._wanted if failed.began >= began and failed.ended >= ended
        }
        if not met:
            return
        self._wanted -= met
        self._store(self.shown(*failed))

    def store_answer(self, began: int, ended: int, step: int, trail: Trail) -> None:
        """Stores a good answer that has lost content, masked as a failed one is."""
        row = self.shown_answer(began, ended, step, trail)
        row["step"] = step
        self._store(row)

    def shown(self, began: int, ended: int, outcome: Pass, trail: Trail) -> recorded.FailedPass:
        """Returns the latest request of a pass with its answer, masked."""
        journey = self._player.journey
        line = (journey.steps[-1] if outcome.ok else journey.requests[outcome.request]).line
        error = with_same_cause(outcome.error, outcome.error.removeprefix(f"{line}: "))
        return self._row(began, ended, trail, line, error)

    def shown_answer(self, began: int, ended: int, step: int, trail: Trail) -> recorded.FailedPass:
        return self._row(began, ended, trail, self._player.journey.steps[step].line, "")

    def _row(self, began: int, ended: int, trail: Trail, line: str, error: str) -> recorded.FailedPass:
        player = self._player
        secrets = (secret for user in player.users for secret in player.context.secrets(user, {}))
        return {
            "journey": self._journey,
            "began": began,
            "ended": ended,
            "node": self._node_at(trail.origin) if trail.origin else "",
            "text": trail.text(line, error, secrets) if player.sites.quotable else trail.outline(line, error),
            "trace_id": trail.sent_trace_id,
        }

    def _store(self, row: recorded.FailedPass) -> None:
        with contextlib.suppress(OSError), self._file.open("ab") as file:  # a verdict does not need it
            file.write(orjson.dumps(row) + b"\n")

    def _node_at(self, origin: Origin) -> str:
        services = self._player.sites.services.values()
        nodes = (node for service in services for node in service.nodes if node.address)
        names = (node.name for node in nodes if (node.host.lower(), node.port) == (origin.host, origin.port))
        return next(names, origin.authority)
