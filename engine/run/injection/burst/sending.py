"""One journey's burst, in the journey generator."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path

import orjson

from engine.journeys.passes import burst_log
from engine.journeys.player import Pass
from engine.journeys.sending import Failure
from engine.run.watchers.effect_watch import EffectWatch
from engine.runtime.clock import NS, now_ns

SENDERS = 4  # passes at once
INTERVAL = 0.02  # seconds between two samples, and at least between two passes of one sender
MAX_PASSES = 400
ENOUGH_PASSES = 100  # after which no backlog is to be expected
MAX_BACKLOG = 32  # jobs
READ_TIMEOUT = 2.0  # seconds


class Backlog:
    """The acknowledged passes that one effect does not list yet."""

    def __init__(self) -> None:
        self.waiting: set[int] = set()
        self.done: set[int] = set()
        self.is_in_progress = False

    def note(self, acknowledged: set[int], listed: set[int]) -> None:
        """Updates which jobs wait. Work counts as in progress if some waiting jobs finished, but not all."""
        if self.waiting & listed:
            self.is_in_progress = bool(self.waiting - listed)
        self.waiting, self.done = acknowledged - listed, acknowledged & listed

    def has_room(self, sent: int) -> bool:
        """Returns whether another job may be sent. The limit grows with each finished one, to spare a slow worker."""
        return sent - len(self.done) < min(SENDERS + len(self.done), MAX_BACKLOG)


class Burst:
    """`send` performs one pass, and returns its number and outcome. Without `effects`, it only keeps requests open."""

    def __init__(
        self,
        journey: str,
        send: Callable[[], Awaitable[tuple[int, Pass]]],
        effects: dict[str, EffectWatch],
        directory: Path,
    ) -> None:
        self._journey, self._send, self._effects = journey, send, effects
        self._file = directory / burst_log.FILE
        self._backlogs = {name: Backlog() for name in effects}
        self._acknowledged: set[int] = set()
        self._sent = self._ended = 0
        self._is_on = True
        self.task = asyncio.gather(self._keep_sampling(), *map(self._keep_sending, range(SENDERS)))

    def stop(self) -> None:
        self._is_on = False

    async def _keep_sending(self, sender: int) -> None:
        """Sends passes until the burst ends or one fails, so that it adds no load to a service in trouble."""
        await asyncio.sleep(sender * INTERVAL / SENDERS)  # the senders take turns
        while self._is_on and self._sent < MAX_PASSES:
            began = now_ns()
            if all(backlog.has_room(self._sent) for backlog in self._backlogs.values()):
                self._sent += 1
                number, outcome = await self._send()
                self._ended += 1
                if not outcome.ok:
                    return
                self._acknowledged.add(number)
            await asyncio.sleep(INTERVAL - (now_ns() - began) / NS)  # limits the rate

    async def _keep_sampling(self) -> None:
        """Keeps writing samples of the work in progress. Reading the effects takes at most half of the time."""
        took = 0.0
        while self._is_on:
            ended_before = self._ended
            await asyncio.sleep(max(INTERVAL, took))  # nothing announces an effect
            began = now_ns()
            with suppress(Failure, OSError):  # without a sample, the run proves less
                await asyncio.wait_for(self._read_effects(), READ_TIMEOUT)
                with self._file.open("ab") as file:
                    file.write(orjson.dumps(self._sample(self._sent - ended_before)) + b"\n")
            took = (now_ns() - began) / NS

    async def _read_effects(self) -> None:
        for name, backlog in self._backlogs.items():
            acknowledged = set(self._acknowledged)
            backlog.note(acknowledged, await self._effects[name].look_for(acknowledged - backlog.done))

    def _sample(self, requests: int) -> burst_log.Sample:
        in_progress = [name for name, backlog in self._backlogs.items() if backlog.is_in_progress]
        enough = ENOUGH_PASSES if self._effects else SENDERS
        return {
            "at": now_ns(),
            "journey": self._journey,
            "requests": requests,
            "waiting": [name for name, backlog in self._backlogs.items() if backlog.waiting],
            "in_progress": in_progress,
            "is_ready": bool(in_progress) or self._ended >= enough,
        }
