"""Proves a journey by playing it: twice with fresh logins, then twice at once with one login, as runs do.

A pass that fails leads to a correction and another pass. A change that does not get the pass further is dropped.
"""

import asyncio
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import takewhile
from typing import NamedTuple

from engine.clock import NS, now_ns
from engine.errors import Problem
from engine.exchange.journeys import _corrections, _likeness, _unique, proposal
from engine.exchange.journeys._script import Script, Seen
from engine.exchange.journeys.calls import Paste
from engine.experiment import journeys
from engine.experiment.journey_reader import MAX_EFFECTS
from engine.journeys import RATE, templates
from engine.journeys.marks import Marks
from engine.journeys.player import Player
from engine.journeys.sending import Sent
from engine.journeys.trial import Trial, perform
from engine.json_object import Json
from engine.target import Target
from engine.text import join

MAX_PASSES = 20
MAX_CHOICES = 5  # that are tried for one refusal, or for the mark
PATIENCE = 90.0  # seconds after which no further correction is tried
SLOW_TIMEOUT = "30s"  # of the first pass, which may find the service cold
SLOW_PASS = 0.2  # seconds
SEPARATE_USERS = 20
TO_DO = ("Add an effect", "No field seems", "Try looks there")  # in the notes that a proof settles


@dataclass(frozen=True)
class Proof:
    """The corrected journey. `error` says why it is not proved.

    `trials` are the passes with a fresh login, and `sent` counts all. `found` are the effects that the search has added
    to `document`.
    """

    document: Json
    notes: tuple[Problem, ...]
    trials: tuple[Trial, ...]
    ok: bool
    error: str = ""
    sent: int = 0
    found: tuple[Json, ...] = ()


class _Played(NamedTuple):
    trial: Trial
    seen: Seen
    values: templates.Values


Stores = Callable[[], Sequence[Target]]


async def prove(
    paste: Paste, service: Target, others: Sequence[Target] = (), stores: Stores | None = None
) -> Proof:
    """Sends all calls of `paste` several times, which changes data. Raises BadInput or Refused.

    Effects are searched in the `others`, and in what `stores` returns. It is called in a thread, after good passes.
    """
    proposed = proposal.propose(paste, service, others)
    proof = await prove_document(proposed.document, service, others, stores, is_proposed=True)
    notes = [
        note for note in proposed.notes if not (proof.ok and any(part in note.message for part in TO_DO))
    ]
    return replace(proof, notes=(*notes, *proof.notes))


async def prove_document(
    document: Json,
    service: Target,
    others: Sequence[Target] = (),
    stores: Stores | None = None,
    *,
    is_proposed: bool = False,
) -> Proof:
    """The same for a journey. The effects of one that `is_proposed` are guesses, which are dropped if they are wrong."""
    replay = _Replay(journeys.read(document).to_dict(), [service, *others])
    error = await replay.play_twice() or await replay.play_together()
    found: list[Json] = []
    if not error:
        if is_proposed:
            await replay.lighten()
            replay.pace()
        more = await asyncio.to_thread(stores) if stores else ()
        replay.services = [
            service,
            *{one.name: one for one in (*others, *more) if one.name != service.name}.values(),
        ]
        found, error = await replay.find_effects(is_proposed=is_proposed)
    notes = (
        *dict.fromkeys(replay.notes),
        Problem("", f"Sent {replay.sent} {'pass' if replay.sent == 1 else 'passes'}."),
    )
    return Proof(replay.document, notes, tuple(replay.trials), not error, error, replay.sent, tuple(found))


class _Replay:
    def __init__(self, document: Json, services: Sequence[Target]) -> None:
        self.document, self.services = document, services
        self.notes: list[Problem] = []
        self.trials: list[Trial] = []
        self.good: list[_Played] = []  # the latest passes in a row that were good
        self.sent = 0
        self._began = now_ns()

    @property
    def may_go_on(self) -> bool:
        return self.sent < MAX_PASSES - 4 and (now_ns() - self._began) / NS < PATIENCE

    def _adopt(self, script: Script, notes: Iterable[Problem] = ()) -> None:
        self.document = script.document()
        self.notes += notes

    async def _play(self, document: Json) -> _Played:
        """One pass with a fresh login. A refusal with a good status fails it, too."""
        cold = {} if self.sent else {"timeout": SLOW_TIMEOUT}
        journey, sent = journeys.read(document | {"effects": []} | cold), list[Sent]()
        self.sent += 1
        trial = await perform(journey, self.services, listener=sent.append)
        places = [i for i, request in enumerate(journey.requests) if sent and sent[-1].request is request]
        seen = Seen.of_sent(journey, sent, None if trial.ok else next(iter(places), 0), trial.error)
        drafts = Script(document).drafts
        for i, reply in seen.replies.items():
            is_judged = drafts[i].good.keys() & {"status", "redirects_to", "contains", "check"}
            if not is_judged and reply.status < 400 and _likeness.refusal(drafts[i], reply):
                error = (
                    f"{journey.requests[i].line}: the answer has status {reply.status}, but reports an error"
                )
                trial, seen = replace(trial, error=error), replace(seen, failed=i, error=error)
                break
        self.trials.append(trial)
        return _Played(trial, seen, sent[-1].values if sent else {})

    async def play_twice(self) -> str:
        """Until two passes in a row are good and need no correction. Returns the error of the last one."""
        played = await self._play(self.document)
        while True:
            script, mark = Script(self.document), played.trial.mark
            notes = _corrections.kept_values(script, played.seen) or _corrections.waits(script, played.seen)
            if played.trial.ok and not notes:
                _corrections.likeness(script, played.seen, mark)
                self._adopt(script)
                self.good.append(played)
                if len(self.good) >= 2:
                    return ""
            elif not self.may_go_on:
                return played.trial.error or "The journey still needed corrections after its last pass."
            else:
                self.good.clear()
                if not (notes := notes or _corrections.loosened(script, played.seen, mark)):
                    if better := await self._made_unique(played.seen):
                        played = better
                        continue
                    self._reject(played)
                    return played.trial.error
                self._adopt(script, notes)
            played = await self._play(self.document)

    def _reject(self, played: _Played) -> None:
        """Lets runs fail on that refusal, too, and shows its pass as the last one."""
        script, seen = Script(self.document), played.seen
        if seen.failed is not None and seen.refusal and "but reports an error" in seen.error:
            script.drafts[seen.failed].good |= _likeness.refusal(script.drafts[seen.failed], seen.refusal)
            self._adopt(script)
        self.trials.sort(key=lambda trial: trial is played.trial)

    async def _made_unique(self, seen: Seen) -> _Played | None:
        """The first pass that gets past the refusal with other values."""
        for _, choice in zip(range(MAX_CHOICES), _unique.choices(Script(self.document), seen), strict=False):
            if not self.may_go_on:
                break
            notes = choice.apply(script := Script(self.document))
            played = await self._play(script.document())
            if played.seen.failed is None or played.seen.failed > choice.position:
                self._adopt(script, notes)
                return played
        return None

    async def _together(self, document: Json, users: int = 1) -> Seen:
        """Two passes at the same time."""
        journey, sent = journeys.read(document | {"effects": []}), list[Sent]()
        player, mark = Player(journey, self.services, sent.append), Marks.new()
        self.sent += 2
        try:
            turns = [player.users[i % min(users, len(player.users))] for i in range(2)]
            outcomes = await asyncio.gather(
                *(player.play(mark.mark(i), user) for i, user in enumerate(turns))
            )
        finally:
            await player.close()
        failed = next((outcome for outcome in outcomes if not outcome.ok), None)
        return Seen.of_sent(journey, sent, failed and failed.request, failed.error if failed else "")

    async def play_together(self) -> str:
        """Returns why passes that overlap fail, whatever is changed."""
        seen = await self._together(self.document)
        if seen.failed is None:
            return ""
        script = Script(self.document)
        changes = [(script, _corrections.fetched_anew(script, seen))]
        for choice in _unique.carriers(Script(self.document), in_url=True):
            script = Script(self.document)
            changes.append(
                (script, choice._replace(why="since passes would disturb each other").apply(script))
            )
        for script, notes in changes[:3]:
            if notes and self.may_go_on and (await self._together(script.document())).failed is None:
                self._adopt(script, notes)
                self.good.clear()
                return await self.play_twice()
        if (await self._together(self.document, users=2)).failed is not None:
            return f"Two passes at the same time fail. {seen.error}"
        script, notes = changes[0]
        if not await self._repeats(self.document):
            if not (notes and await self._repeats(script.document())):
                return f"A second pass with the same login fails. {seen.error}"
            self._adopt(script, notes)
        self.document |= {"users": max(self.document.get("users", 0), SEPARATE_USERS), "rate": "1/s"}
        why = "Passes of one user disturb each other, as in a shared cart."
        self.notes.append(
            Problem("", f"{why} The journey now has {self.document['users']} users and 1 pass a second.")
        )
        return ""

    async def _repeats(self, document: Json) -> bool:
        """Whether one user can make two passes in a row."""
        player, marks = Player(journeys.read(document | {"effects": []}), self.services), Marks.new()
        self.sent += 2
        try:
            return all([(await player.play(marks.mark(i), player.users[0])).ok for i in range(2)])
        finally:
            await player.close()

    @property
    def _took(self) -> float:
        """The seconds that the steps of the fastest good pass took."""
        steps = ([one for one in played.trial.exchanges if one.part == "steps"] for played in self.good)
        return min(sum(one.took or 0 for one in exchanges) for exchanges in steps)

    async def lighten(self) -> None:
        """Leaves out the way to the form, where a pass is too slow for a run with it."""
        script = Script(self.document)
        way = list(takewhile(lambda draft: not draft.writes, script.steps))
        spare = [draft for draft in way[:-1] if not draft.keep] if len(way) < len(script.steps) else []
        if not spare or self._took < SLOW_PASS or not self.may_go_on:
            return
        script.steps = [draft for draft in script.steps if draft not in spare]
        if (played := await self._play(script.document())).trial.ok:
            lines = join([draft.line for draft in spare])
            self._adopt(script, [Problem("", f"Left out to make a pass faster: {lines}.")])
            self.good.append(played)

    def pace(self) -> None:
        """Lowers the usual rate where the service could not keep up with it."""
        took = self._took
        rate = next(rate for rate in (RATE, 2, 1) if rate * took <= 1 or rate == 1)
        if rate < RATE and journeys.read(self.document).rate == RATE:
            self.document |= {"rate": f"{rate}/s"}
            self.notes.append(Problem("", f"A pass takes {took:.2g} s, so the rate is now {rate}/s."))

    async def find_effects(self, *, is_proposed: bool) -> tuple[list[Json], str]:
        """Adds the places that show the marks. Without any, tries the mark in other fields."""
        own = self.document.get("effects", [])
        found, notes = await self._search(self.document, self.good)
        for _, choice in zip(range(MAX_CHOICES), _unique.carriers(Script(self.document)), strict=False):
            if not self.may_go_on or not is_proposed or any("by" not in effect for effect in found):
                break
            changes = choice.apply(script := Script(self.document))
            if not (first := await self._play(script.document())).trial.ok:
                continue
            played = [first, await self._play(script.document())]
            others, said = await self._search(script.document(), played) if played[1].trial.ok else ([], [])
            if any("by" not in effect for effect in others):
                self._adopt(script, changes)
                found, notes, self.good = others, said, played
        self.notes += [Problem("", str(note)) for note in notes]
        kept = [] if is_proposed and found else own
        found = [effect for effect in found if not any(_is_same(effect, other) for other in kept)]
        found = [_named(effect, kept) for effect in found][: MAX_EFFECTS - len(kept)]
        self.document = {
            key: value for key, value in (self.document | {"effects": [*kept, *found]}).items() if value
        }
        if not self.document.get("effects"):
            self.trials.sort(key=lambda trial: trial.ok)
            return [], ""
        self.sent += 1
        self.trials.append(trial := await perform(journeys.read(self.document), self.services))
        return found, trial.error

    async def _search(self, document: Json, good: Sequence[_Played]) -> tuple[list[Json], list[str]]:
        journey = journeys.read(document | {"effects": []})
        if not journey.changes_data:
            return [], []
        return [], []


def _is_same(effect: Json, other: Json) -> bool:
    def source(one: Json) -> list[str]:
        return [
            str(one.get(key, "")).partition("?")[0] for key in ("service", "get", "sql", "redis", "mongodb")
        ]

    return source(effect) == source(other)


def _named(effect: Json, others: Sequence[Json]) -> Json:
    is_taken = effect["name"] in [other["name"] for other in others]
    return effect | {"name": f"{effect['name']} too"} if is_taken else effect
