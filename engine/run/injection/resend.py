"""After a run of an assessment, sends a few passes that failed under each fault again, as their users would."""

import asyncio
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import orjson

from engine.journeys import recorded
from engine.journeys.call_tries import checks
from engine.journeys.passes import rate_limits, trails
from engine.journeys.player import Pass, Progress, is_past_redirect
from engine.journeys.sending import Failure
from engine.run.child_processes.journey_track import Track

MAX_GROUPS = 24
POLL_INTERVAL = 0.25  # seconds


class _Failed(NamedTuple):
    began: int  # monotonic ns
    progress: Progress


class Resender:
    """`speed` multiplies the rate of the journey."""

    def __init__(self, track: Track, directory: Path, speed: float = 1.0) -> None:
        self._speed = speed
        self._track, self._file = track, directory / recorded.SENT_AGAIN
        self._groups: dict[int, list[_Failed]] = {}  # by the time of an injection or a rollback

    def faults_changed(self, times: list[int]) -> None:
        for time in sorted(times)[: MAX_GROUPS - len(self._groups)]:
            self._groups.setdefault(time, [])

    def add(self, began: int, outcome: Pass, trail: trails.Trail, progress: Progress) -> None:
        """Keeps a failed pass to send again, unless it made a change that later passes may have used, like a cart."""
        journey, since = (
            self._track.player.journey,
            max((time for time in self._groups if time <= began), default=0),
        )
        is_fit = not (outcome.acknowledged or progress.steps or is_past_redirect(journey, outcome, trail))
        if since and is_fit and progress.user and len(self._groups[since]) < checks.TRIES:
            self._groups[since].append(_Failed(began, progress))

    async def run(self) -> None:
        """Sends each fault's failed passes again until one is accepted, and records those that are refused."""
        refused: list[_Failed] = []
        for group in self._groups.values():
            for failed in group:
                if (outcome := await self._play(*failed)).acknowledged:
                    self._write(failed, "")
                    break
                refused += [] if rate_limits.is_limited(outcome.error) else [failed]
        if refused and (await self._play(control := self._track.unique_now(), Progress())).ok:
            with suppress(Failure):
                await self._note_missing(refused, control)

    async def _play(self, began: int, progress: Progress) -> Pass:
        marks, player = self._track.marks, self._track.player
        await asyncio.sleep(1 / player.journey.rate / self._speed)
        return await player.play(marks.mark(marks.number(began)), progress.user, progress=progress)

    async def _note_missing(self, refused: list[_Failed], control: int) -> None:
        """Records for each refused pass which effect lacks it. Only effects that list the `control` pass count."""
        track, journey, missing = (
            self._track,
            self._track.player.journey,
            dict.fromkeys(each.began for each in refused),
        )
        for reader, watch in zip(track.readers, track.effects, strict=True):
            effect, reader.awaited = (
                reader.effect,
                [track.marks.number(began) for began in (control, *missing)],
            )
            if effect.may_be_lost or journey.ids_of(effect) or reader.by or watch.state.get("capped"):
                continue
            with suppress(TimeoutError):
                async with asyncio.timeout(effect.patience):
                    while track.marks.number(control) not in (listed := await reader.read()):
                        await asyncio.sleep(POLL_INTERVAL)  # nothing announces an effect
                missing |= {
                    began: effect.name for began in missing if track.marks.number(began) not in listed
                }
        for failed in refused:
            self._write(failed, missing[failed.began] or "")

    def _write(self, failed: _Failed, never_done: str) -> None:
        row = recorded.SentAgain(journey=self._track.number, began=failed.began, never_done=never_done)
        with suppress(OSError), self._file.open("ab") as file:
            file.write(orjson.dumps(row) + b"\n")
