"""One journey in the journey generator."""

import asyncio
import math
from collections.abc import Sequence
from pathlib import Path

from engine.journeys import Journey, recorded
from engine.journeys.effects import EffectReader
from engine.journeys.marks import Marks
from engine.journeys.passes import answer_log, effect_requirements, first_failures, logins, obtained_secrets
from engine.journeys.player import Player
from engine.journeys.recorded import JourneyState, Numbers, RequestCost
from engine.journeys.sending import User
from engine.run.watchers.effect_watch import EffectWatch
from engine.runtime.clock import now_ns
from engine.target import Target


class Track:
    """One journey with its users, its marks and its effects. With `state`, their logins are kept there."""

    def __init__(
        self,
        number: int,
        journey: Journey,
        services: Sequence[Target],
        directory: Path,
        secrets_pipe: int | None = None,
        state: Path | None = None,
    ) -> None:
        def report(secret: str, user: User) -> None:
            if secrets_pipe is not None:
                obtained_secrets.report(secrets_pipe, secret, of_login=user.is_visitor)

        self.number = number
        self.player = Player(journey, services, on_secret=report)
        self.logins = logins.KeptLogins(self.player, state)
        self.marks = Marks.new()
        self.failures = first_failures.FirstFailures(number, self.player, directory)
        self.answers = answer_log.AnswerLog(number, journey, self.failures, directory)
        self.readers = [EffectReader(effect, self.player, self.marks) for effect in journey.effects]
        self.effects = [
            EffectWatch(reader, recorded.effect_file(directory, number, i))
            for i, reader in enumerate(self.readers)
        ]
        required = effect_requirements.required_effects(
            journey, self.player.context.service, self.player.sites
        )
        for effect, others in zip(self.effects, required, strict=True):
            if others:
                effect.state["requires"] = others
        self.quickest = math.inf  # seconds, of its good passes before the schedule
        self.costs: list[RequestCost] = []  # of the steps of that pass
        self._latest = 0
        self._directory = directory
        self._following: list[asyncio.Task[None]] = []

    def unique_now(self) -> int:
        """Returns a time that no earlier call returned, since two passes in one microsecond would share a mark."""
        self._latest = max(now_ns(), self._latest + 1000)
        return self._latest

    def follow_effects(self, *, with_requests: bool) -> None:
        """Starts timing when each effect's data arrives. Effects read by request need `with_requests`."""
        journey = self.player.journey
        self._following = [
            asyncio.create_task(
                watch.follow(self._arrivals_file(i), has_own_pages=journey.has_own_pages(effect))
            )
            for i, (effect, watch) in enumerate(zip(journey.effects, self.effects, strict=True))
            if with_requests or not effect.request
        ]

    def _arrivals_file(self, effect: int) -> Path:
        return recorded.arrivals_file(self._directory, self.number, effect)

    async def read_effects(self, acknowledged: Numbers, rolled_back: int) -> None:
        """Reads the effects after the last pass. One more, unrecorded pass tells a capped list from lost data."""
        for task in self._following:
            task.cancel()
        await asyncio.gather(*(effect.read_at_end(acknowledged, rolled_back) for effect in self.effects))
        for i, effect in enumerate(self.effects):
            effect.arrivals.save(self._arrivals_file(i))
        if doubtful := [effect for effect in self.effects if effect.may_be_capped(acknowledged)]:
            number = self.marks.number(self.unique_now())
            await self.player.play(self.marks.mark(number))
            await asyncio.gather(*(effect.rule_out_cap(number) for effect in doubtful))

    async def settle_effects(self, failed: Numbers, since: int) -> None:
        for effect in self.effects:
            if required := [self.effects[i] for i in effect.state.get("requires", ())]:
                await effect.settle(required, failed, since)

    def state(self) -> JourneyState:
        effects = [effect.state for effect in self.effects]
        return {
            "prefix": self.marks.prefix,
            "origin": self.marks.origin,
            "effects": effects,
            "traced": self.player.traces,
            "blames": True,
        }
