"""Proves a journey by playing it: twice in a row, then twice at once with one login, as runs do.

A pass that fails leads to a correction and another pass. Other values are adopted only if they get the pass further.
"""

import asyncio
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain, islice, takewhile

from engine import kinds
from engine.errors import Problem
from engine.exchange.journeys import marking, proposal
from engine.exchange.journeys.calls import Paste
from engine.experiment import journeys
from engine.formats.json_object import Json
from engine.formats.text import count, join
from engine.journeys import RATE, TIMEOUT
from engine.journeys.passes import timeouts
from engine.journeys.recording.answers import likeness
from engine.journeys.recording.corrections import by_answers, referers, token_sources, unique
from engine.journeys.recording.effects import arrivals as arriving
from engine.journeys.recording.passes import Passes, Played
from engine.journeys.recording.script import Script, Seen
from engine.journeys.trial import Trial
from engine.records.causes import Cause, Reason, cause_of
from engine.target import Target

MAX_CHOICES = 5  # of values, that are tried for one refusal
MAX_CARRIERS = 3  # further fields in which the mark is tried
MAX_FIELDS = 10  # the same, after a field has refused it
MAX_KEYS = 2  # fixed IDs that are varied where no data is found
SLOW_PASS = 0.2  # seconds
SEPARATE_USERS = 20
Stores = Callable[[], Sequence[Target]]


@dataclass(frozen=True)
class Proof:
    """The corrected journey. `error` says why it is not proved.

    `trials` are the single passes, the deciding one last, and `sent` counts all passes.
    `found` are the effects that the search has added to `document`.
    """

    document: Json
    notes: tuple[Problem, ...]
    trials: tuple[Trial, ...]
    ok: bool
    error: str = ""
    sent: int = 0
    found: tuple[Json, ...] = ()


async def prove(
    paste: Paste, service: Target, others: Sequence[Target] = (), stores: Stores | None = None
) -> Proof:
    """Sends all calls of `paste` several times, which changes data. Raises BadInput or Refused.

    Effects are searched in the `others`, and in what `stores` returns. It is called in a thread, after good passes.
    """
    proposed = proposal.propose(paste, service, others)
    unmarked = partial(
        unique.propose_without_mark, paste, lambda one: proposal.propose(one, service, others).document
    )
    proof = await prove_document(
        proposed.document,
        service,
        others,
        stores,
        is_proposed=True,
        unmarked=unmarked,
        pages=referers.referers_of_reads(paste.calls),
    )
    return with_notes(proof, proposed.notes)


def with_notes(proof: Proof, of_proposal: Iterable[Problem]) -> Proof:
    """Returns the proof with the proposal's notes, except the to-dos that a successful replay settled."""
    notes = [note for note in of_proposal if not (proof.ok and cause_of(note.message) is Cause.UNPROVED)]
    return replace(proof, notes=(*notes, *proof.notes))


async def prove_document(
    document: Json,
    service: Target,
    others: Sequence[Target] = (),
    stores: Stores | None = None,
    *,
    is_proposed: bool = False,
    unmarked: Callable[[], Json] | None = None,
    pages: Mapping[str, str] = {},
) -> Proof:
    """Plays and corrects a journey until it works. If it `is_proposed`, its effects, mark and rate may change too.

    `unmarked` returns the journey with its recorded values, for a service that refuses the mark.
    `pages` has the recorded Referers that the journey leaves out.
    """
    passes = Passes([service, *others])
    replay = _Replay(journeys.read(document).to_dict(), passes, is_proposed, pages)
    error = await replay.play_twice()
    if error and unmarked and await replay.move_mark(unmarked):
        error = ""
    error = error or await replay.play_together()
    replay.fit_timeout()
    if not error:
        if is_proposed:
            await replay.renew_keys()
            await replay.lighten()
            replay.pace()
        more = await asyncio.to_thread(stores) if stores else ()
        passes.services = [service, *{s.name: s for s in (*others, *more) if s.name != service.name}.values()]
        error = await replay.find_effects()
        passes.hand_over_logins(replay.document)
    notes = (*dict.fromkeys(replay.notes), Problem("", sent_note(passes.sent)))
    return Proof(
        replay.document, notes, tuple(passes.trials), not error, error, passes.sent, tuple(replay.found)
    )


def sent_note(passes: int) -> Reason:
    return Reason(f"Sent the journey {count(passes, 'time')}.", Cause.PASSES_SENT)


class _Replay:
    def __init__(self, document: Json, passes: Passes, is_proposed: bool, pages: Mapping[str, str]) -> None:
        self.document, self._passes, self._is_proposed = document, passes, is_proposed
        self._pages = pages
        self.notes: list[Problem] = []
        self.found: list[Json] = []
        self._good: list[Played] = []  # the latest two passes, if they were good
        self._latest: Played | None = None  # of `play_twice`

    def _adopt(self, script: Script, notes: Iterable[Problem] = ()) -> None:
        self.document = script.document()
        self.notes += notes

    def _make_deciding_trial(self, played: Played) -> None:
        self._passes.trials.sort(key=lambda trial: trial is played.trial)

    async def play_twice(self) -> str:
        """Plays and corrects until two passes in a row are good. Returns the last error, or ""."""
        self._good, played = [], await self._passes.one(self.document)
        while True:
            self._latest = played
            script, seen, mark = Script(self.document), played.seen, played.trial.mark
            notes = by_answers.correct_kept_values(script, seen) or by_answers.add_polling(script, seen)
            if played.trial.ok and not notes:
                by_answers.require_likeness(script, seen, mark)
                self._adopt(script)
                self._good.append(played)
                if len(self._good) == 2:
                    return ""
            elif not self._passes.may_go_on:
                return played.trial.error or "The journey still needed corrections after the last attempt."
            elif notes := notes or by_answers.loosen_conditions(script, seen, mark):
                self._good.clear()
                self._adopt(script, notes)
            elif better := await self._with_other_values(seen):
                self._good, played = [], better
                continue
            else:
                self._reject(played)
                return played.trial.error
            played = await self._passes.one(self.document)

    def _reject(self, played: Played) -> None:
        """Makes this failed pass the deciding one, and adds conditions that catch a refusal with a good status."""
        script, seen = Script(self.document), played.seen
        if seen.failed is not None and seen.refusal and seen.cause is Cause.HIDDEN_ERROR:
            script.drafts[seen.failed].good |= likeness.refusal(
                script.drafts[seen.failed], seen.refusal, seen.before(seen.failed)
            )
            self._adopt(script)
        self._make_deciding_trial(played)

    async def _with_other_values(self, seen: Seen) -> Played | None:
        """Tries a Referer, unique values and earlier answers' values, and returns the first pass past the refusal."""
        script = Script(self.document)
        choices: Iterable[referers.Choice | unique.Choice | token_sources.Source] = chain(
            referers.choices(script, seen, self._pages),
            islice(unique.choices(script, seen), MAX_CHOICES),
            islice(token_sources.choices(script, seen), MAX_CHOICES),
        )
        for choice in choices:
            if not self._passes.may_go_on:
                break
            notes = choice.apply(script := Script(self.document))
            played = await self._passes.one(script.document())
            if played.seen.failed is None or played.seen.failed > choice.position:
                self._adopt(script, notes)
                return played
        return None

    async def move_mark(self, unmarked: Callable[[], Json]) -> bool:
        """Moves or drops a refused mark, and returns whether the journey works then."""
        refused, document, notes = self._latest, self.document, self.notes
        if not refused or not (draft := unique.refused_with_mark(Script(document), refused.seen)):
            return False
        if (recorded := journeys.read(unmarked()).to_dict()) == document:
            return False
        self._passes.begin_anew()
        self.document, self.notes = (
            recorded,
            [
                Problem(
                    draft.line, "The service refuses the test ID in the field that chaosboard chose first."
                )
            ],
        )
        if await self.play_twice():
            self.document, self.notes = document, notes
            self._make_deciding_trial(refused)
            return False
        for choice in islice(unique.carriers(Script(self.document)), MAX_FIELDS):
            if journeys.read(self.document).sends("mark"):
                break
            moved = choice.apply(script := Script(self.document))
            if good := await self._two_good(script.document()):
                self._adopt(script, moved)
                self._good = good
        return True

    def fit_timeout(self) -> None:
        """Raises the default timeout where a request took half of it."""
        took = self._passes.slowest
        if 2 * took > TIMEOUT and journeys.read(self.document).timeout == TIMEOUT:
            self.document |= {"timeout": f"{(seconds := timeouts.timeout_for(took))}s"}
            self.notes.append(
                Problem("", f"A request takes {took:.2g} s, so the timeout is now {seconds} s.")
            )

    async def play_together(self) -> str:
        """Plays two passes at once and corrects their conflicts. Returns why they still fail, or ""."""
        if (seen := await self._passes.two(self.document)).failed is None:
            return ""
        script = Script(self.document)
        changes = [(script, by_answers.refetch_token_each_pass(script, seen))]
        for choice in islice(unique.carriers(Script(self.document), in_url=True), 2):
            script = Script(self.document)
            changes.append(
                (
                    script,
                    choice._replace(why="since simultaneous requests would conflict with each other").apply(
                        script
                    ),
                )
            )
        if await self._adopt_if_overlap_works(changes):
            return await self.play_twice()
        if (await self._passes.two(self.document, users=2)).failed is not None:
            # A later step may free a unique value, as by renaming, so that only passes that overlap are refused.
            choices = islice(unique.choices(Script(self.document), seen), 2)
            scripts = ((Script(self.document), choice) for choice in choices)
            if await self._adopt_if_overlap_works([(own, choice.apply(own)) for own, choice in scripts]):
                return await self.play_twice()
            return f"The journey fails when it is sent twice at once. {seen.error}"
        if (await self._passes.two(self.document, at_once=False)).failed is not None:
            script, notes = changes[0]
            if not notes or (await self._passes.two(script.document(), at_once=False)).failed is not None:
                return f"The journey fails when it is repeated with the same login. {seen.error}"
            self._adopt(script, notes)
            if error := await self.play_twice():
                return error
        users = max(self.document.get("users", 0), SEPARATE_USERS)
        self.document |= {"users": users, "rate": "1/s"}
        why = "The journey conflicts with itself when one user sends it twice at once, as with a shared cart."
        self.notes.append(Problem("", f"{why} The journey now has {users} users and a rate of 1/s."))
        return ""

    async def _adopt_if_overlap_works(self, changes: list[tuple[Script, list[Problem]]]) -> bool:
        for script, notes in changes:
            if notes and (await self._passes.two(script.document())).failed is None:
                self._adopt(script, notes)
                return True
        return False

    @property
    def _took(self) -> float:
        """Returns the seconds that the steps of the faster good pass took."""
        steps = ([one for one in played.trial.exchanges if one.part == "steps"] for played in self._good)
        return min(sum(one.took or 0 for one in exchanges) for exchanges in steps)

    async def _two_good(self, document: Json) -> list[Played]:
        """Plays two passes in a row, and returns them if both are good, or else none."""
        if not self._passes.may_go_on or not (first := await self._passes.one(document)).trial.ok:
            return []
        return [first, second] if (second := await self._passes.one(document)).trial.ok else []

    async def renew_keys(self) -> None:
        """Makes a fixed key in a request unique if the service took the second pass for a repeat of the first."""
        for choice in islice(unique.keys(Script(self.document)), MAX_CARRIERS):
            if arriving.has_one_id(self._good, choice.position):
                notes = choice.apply(script := Script(self.document))
                good = await self._two_good(script.document())
                if good and not arriving.has_one_id(good, choice.position):
                    self._adopt(script, notes)
                    self._good = good
                else:
                    line = script.drafts[choice.position].line
                    self.notes.append(
                        Problem(
                            line, "Two requests got the same ID. Check that each request stores new data."
                        )
                    )

    async def lighten(self) -> None:
        """Drops the pages read before the first write if a pass is slow and works without them."""
        script = Script(self.document)
        way = list(takewhile(lambda draft: not draft.writes, script.steps))
        spare = [draft for draft in way[:-1] if not draft.keep] if len(way) < len(script.steps) else []
        script.steps = [draft for draft in script.steps if draft not in spare]
        if spare and self._took >= SLOW_PASS and (good := await self._two_good(script.document())):
            lines = join([draft.line for draft in spare])
            self._adopt(script, [Problem("", f"Left out to make the journey faster: {lines}.")])
            self._good = good

    def pace(self) -> None:
        """Lowers the usual rate where the service could not keep up with it."""
        rate = next(rate for rate in (RATE, 2, 1) if rate * self._took <= 1 or rate == 1)
        if rate < RATE and journeys.read(self.document).rate == RATE:
            self.document |= {"rate": f"{rate}/s"}
            self.notes.append(
                Problem("", f"The journey takes {self._took:.2g} s, so the rate is now {rate}/s.")
            )

    async def _search(self) -> arriving.Arrivals:
        """Searches where the passes' data arrived. If no place shows the mark, tries it in other fields."""
        arrivals = await arriving.search(self.document, self._passes, self._good)
        if any(cause_of(note.message) is Cause.CUT_OFF for note in arrivals.notes) and (
            good := await self._two_good(self.document)
        ):
            arrivals = await arriving.search(self.document, self._passes, good)
            self._good = good
        script = Script(self.document)
        keys = islice(unique.keys(script), MAX_KEYS) if not arrivals.effects else ()
        for choice in (*keys, *islice(unique.carriers(script), MAX_CARRIERS)) if self._is_proposed else ():
            if arrivals.shows_marks:
                break
            notes = choice.apply(script := Script(self.document))
            if good := await self._two_good(script.document()):
                other = await arriving.search(script.document(), self._passes, good)
                if other.shows_marks:
                    arrivals, self._good = other._replace(notes=[*notes, *other.notes]), good
        return arrivals

    async def _renew_own_ids(self) -> None:
        """Makes IDs such as `event_id` unique, since no data check would show that repeats are dropped."""
        for choice in islice(unique.keys(Script(self.document)), MAX_KEYS):
            script, (value,) = Script(self.document), choice.values
            draft = script.drafts[choice.position]
            if not unique.is_own_id(value, draft):
                continue
            if not self._is_proposed:
                advice = f"If it must be unique, replace its value with {marking.unique(value)}."
                self.notes.append(Problem(draft.line, f"{value.name} is the same in every request. {advice}"))
                continue
            notes = choice.apply(script)
            if good := await self._two_good(script.document()):
                self._adopt(script, notes)
                self._good = good

    def _why_no_effect(self) -> str:
        if stores := [each.name for each in self._passes.services if kinds.facts_of(each.kind).stores]:
            return (
                f"No data check was added: the test data was not found in {join(stores)}. "
                "Check that the application stores these requests."
            )
        return "No data check was added. A data check needs a database with its login, or a request that lists the results."

    async def find_effects(self) -> str:
        """Adds a data check for each place that shows the passes, and tests them all. Returns the error, or ""."""
        document, found, notes = await self._search()
        own, self.found = arriving.merge_effects(
            document.pop("effects", []), found, are_guesses=self._is_proposed
        )
        self.document, self.notes = document, [*self.notes, *notes]
        if not own and not self.found:
            await self._renew_own_ids()
            self._make_deciding_trial(self._good[-1])
            if any(draft.writes for draft in Script(document).steps):
                self.notes.append(Problem("", self._why_no_effect()))
            return ""
        whole = document | {"effects": [*own, *self.found]}
        trial = (await self._passes.one(whole, effects=True, again=not self._is_proposed)).trial
        errors = {seen.name: seen.error for seen in trial.effects if seen.error}
        doubtful = [effect["name"] for effect in (*own * self._is_proposed, *self.found)]
        if errors and errors.keys() <= {*doubtful} and len(errors) < len(trial.effects):
            self.notes += [
                Problem(f"Data check {name}", f"Left out: {error}.") for name, error in errors.items()
            ]
            own, self.found = (
                [e for e in effects if e["name"] not in errors] for effects in (own, self.found)
            )
            trial = replace(trial, effects=tuple(seen for seen in trial.effects if not seen.error), error="")
            self._passes.trials[-1] = trial
        self.document = document | {"effects": [*own, *self.found]}
        return trial.error
