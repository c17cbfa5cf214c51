"""What became of the writes of a journey, in words for users. Pages, messages and findings all take them from here."""

import re
from collections.abc import Iterable, Iterator
from enum import Enum, auto
from typing import NamedTuple

from engine.formats import text
from engine.judge.result_parts.journey_result import EffectResult, JourneyResult
from engine.records.verdict import Verdict

__all__ = ["Fate", "Words", "Writes", "as_done", "describe_writes", "is_participle", "latest", "worst"]

MAX_IN_SECONDS = 120  # a longer delay is given in minutes
WRITE, STORED = "write", "stored"  # where the names give no noun, and no verb
_NOUN = re.compile(r"[a-z]*[^\Wsxyzh\d_]|[a-z]*[aeou]y")  # whose plural is made by an s
_PARTICIPLE = re.compile(r"[a-z]{2,}[^\We]ed|sent|paid|shown|written|kept|built|sold|taken|made|put|set")
_VERBS = frozenset(
    {"add", "book", "cast", "create", "make", "new", "place", "post", "publish", "save", "send", "submit"}
)
_NOT_NOUNS = frozenset(
    {"add", "api", "browse", "buy", "create", "default", "journey", "main", "pay", "save", "send", "submit"}
)


class Fate(Enum):
    """The worst comes first."""

    LOST = auto()
    STALLED = auto()  # from some moment on none arrived, so they are lost or still in a queue
    DUPLICATED = auto()
    PARTIAL = auto()
    OVERDUE = auto()  # still queued when the effect's own `within` was over
    LOST_WITHOUT_FAULT = auto()
    QUEUED = auto()
    NOT_COUNTED = auto()
    LATE = auto()
    INTACT = auto()

    @property
    def is_wrong(self) -> bool:
        """Returns whether writes are known to be missing, duplicated or partial."""
        return self not in (Fate.NOT_COUNTED, Fate.LATE, Fate.INTACT)


class Writes(NamedTuple):
    """`lost` of the `total` acknowledged writes are gone, as `sentence` says. It is None where that is not known."""

    fate: Fate
    clauses: tuple[str, ...]  # the worst first
    lost: int | None
    total: int
    noun: str  # in the singular
    missing: int = 0  # lost or still queued

    @property
    def sentence(self) -> str:
        return self.clauses[0]


def is_participle(effect: str) -> bool:
    """Returns whether a data check's name, such as `charged`, completes `the order was …`."""
    return bool(_PARTICIPLE.fullmatch(effect))


def as_done(effect: str) -> str:
    """Returns an effect's name as it follows `the order was`: `charged`, `stored in db`, `in ledger`."""
    return effect if is_participle(effect.partition(" in ")[0]) else f"in {effect}"


def _noun(journey: str, effect: str) -> str:
    """Returns the noun for a journey's writes: `order` for `Orders`, `place an order` or `POST /orders`."""
    words = [word for word in re.split(r"[\s/_-]+", journey.lower()) if word not in ("", "a", "an")]
    words = words[:-1] if len(words) > 1 and words[-1].isdecimal() else words
    names = words[-1:] if len(words) == 1 or (len(words) == 2 and words[0] in _VERBS) else []
    names += [effect] if effect.endswith("s") else []
    singulars = (name.removesuffix("s") for name in names if not name.endswith(("ies", "ses", "us", "is")))
    return next((name for name in singulars if _NOUN.fullmatch(name) and name not in _NOT_NOUNS), WRITE)


def _was(number: int) -> str:
    return "was" if number == 1 else "were"


def _how_late(effect: EffectResult) -> str:
    """Returns `up to 87 s late`, or `at least 80 s late` where the readings were far apart."""
    bound, delay = ("up to", round(effect.delay)) if effect.delay else ("at least", int(effect.longest_delay))
    return f"{bound} {f'{delay} s' if delay < MAX_IN_SECONDS else text.seconds(delay)} late"


class Words:
    """`2 of 58 orders were charged twice` where the names allow it; else `buy now: 2 of 58 writes were in ledger twice`.

    Without `names_journey`, the journey's name never stands in front.
    """

    def __init__(self, journey: str, effect: str, *, names_journey: bool = True) -> None:
        self.noun = _noun(journey, effect)
        self._prefix = f"{journey}: " if names_journey and self.noun == WRITE and journey != WRITE else ""
        self._done = STORED if effect == f"{self.noun}s" else as_done(effect)

    def _some(self, some: int, total: int) -> str:
        return f"{self._prefix}{some:,} of {text.count(total, self.noun)} {_was(some)}"

    def _all(self, rest: str) -> str:
        return f"{self._prefix}{self.noun}s {rest}" if self._prefix else f"{self.noun.capitalize()}s {rest}"

    def lost(self, lost: int, total: int) -> str:
        """Says how many writes were lost. An order that was stored, but never mailed, is not called lost."""
        is_stored = self._done.startswith((STORED, "saved", "in "))
        return f"{self._some(lost, total)} lost" if is_stored else self.missing(lost, total)

    def missing(self, lost: int, total: int) -> str:
        """Says how many writes never had the effect, in a form that a sentence can go on from."""
        return f"{self._some(lost, total)} {'not' if self._done.startswith('in ') else 'never'} {self._done}"

    def stalled(self, missing: int, total: int) -> str:
        return f"{self._some(missing, total)} lost or still queued"

    def queued(self, queued: int, total: int) -> str:
        return f"{self._some(queued, total)} still queued"

    def late(self, late: int, total: int, within: float) -> str:
        return f"{self._some(late, total)} not {self._done} within {text.limit(within, 'duration')}"

    def lost_without_fault(self) -> str:
        return self._all("were lost without any fault")

    def not_counted(self, why: str) -> str:
        verb = "" if self._done == STORED else f" as {self._done}"
        return self._all(f"could not be counted{verb}{f': {why}' if why else ''}")

    def delayed(self, effect: EffectResult) -> str:
        if effect.delay is None:
            some = f"{self._prefix}some" if self._prefix else "Some"
            return f"{some} {self.noun}s were {self._done} {_how_late(effect)}"
        return self._all(f"were {self._done} {_how_late(effect)}")

    def _twice(self, most: int) -> str:
        return f"{self._done} twice{' or more' if most > 2 else ''}"

    def duplicated(self, twice: int, total: int, most: int) -> str:
        return f"{self._some(twice, total)} {self._twice(most)}"

    def repeated(self, twice: int, most: int) -> str:
        """Says how many writes were repeated, without a total, since unacknowledged ones can be too."""
        return f"{self._prefix}{text.count(twice, self.noun)} {_was(twice)} {self._twice(most)}"

    def partial(self, failed: int, required: str) -> str:
        some = f"{self._prefix}{text.count(failed, f'failed {self.noun}')} {_was(failed)}"
        return f"{some} {self._done}, but not {as_done(required)}"

    def as_expected(self, total: int, times: str) -> str:
        return f"{self._some(total, total)} {self._done} {times.replace('-', ' ')}"


def describe_writes(journey: str, effect: EffectResult, *, names_journey: bool = False) -> Writes:
    """Returns what became of an effect's writes, in words. It works for the results of every release."""
    words = Words(journey, effect.name, names_journey=names_journey)
    fates, clauses = zip(
        *(list(_problems(words, effect)) or [_describe_arrived_writes(words, effect)]), strict=True
    )
    missing = effect.missing or effect.lost or 0
    return Writes(fates[0], clauses, effect.certainly_lost, effect.acknowledged, words.noun, missing)


def worst(journeys: Iterable[JourneyResult]) -> Writes | None:
    """Describes the writes of the worst effect, for a headline or a tile. Returns None without effects."""

    def rank(pair: tuple[EffectResult, Writes]) -> tuple[int, int, int, float]:
        effect, writes = pair
        return -list(Verdict).index(effect.verdict), writes.fate.value, -effect.wrong, -effect.longest_delay

    pairs = [
        (effect, describe_writes(journey.name, effect)) for journey in journeys for effect in journey.effects
    ]
    return min(pairs, key=rank)[1] if pairs else None


class Lateness(NamedTuple):
    sentence: str  # `Orders were stored up to 87 s late`
    amount: str  # `up to 87 s late`
    noun: str  # in the singular


def latest(journeys: Iterable[JourneyResult]) -> Lateness | None:
    """Words the longest delay, even if other writes were lost. Returns None if no write was late."""
    late = [
        (effect, journey.name)
        for journey in journeys
        for effect in journey.effects
        if effect.is_late or effect.backlog
    ]
    if not late:
        return None
    effect, journey = max(late, key=lambda pair: pair[0].backlog.excess if pair[0].backlog else 0.0)
    words = Words(journey, effect.name, names_journey=False)
    if effect.backlog and effect.backlog.is_open:
        amount = f"still missing after {text.seconds(effect.backlog.end - effect.backlog.start)}"
        return Lateness(f"Some {words.noun}s were {amount}", amount, words.noun)
    return Lateness(words.delayed(effect), _how_late(effect), words.noun)


def _problems(words: Words, effect: EffectResult) -> Iterator[tuple[Fate, str]]:
    total, missing = effect.acknowledged, effect.missing or effect.lost or 0
    is_violated = effect.verdict is Verdict.VIOLATED
    if effect.lost and not effect.still_arriving:
        if effect.stalled == effect.lost:
            yield Fate.STALLED, words.stalled(effect.lost, total)
        elif effect.stalled:
            certain = words.lost(effect.lost - effect.stalled, total)
            yield Fate.LOST, f"{certain}, and {effect.stalled:,} more may still be queued"
        elif early := effect.lost_without_fault:
            yield Fate.LOST, f"{words.lost(effect.lost, total)}, at least {early:,} without any fault"
        else:
            yield Fate.LOST, words.lost(effect.lost, total)
    if effect.duplicated:
        most = max((mark.found for mark in effect.marks), default=2)
        yield Fate.DUPLICATED, words.repeated(effect.duplicated, most)
    if effect.partial:
        yield Fate.PARTIAL, words.partial(effect.partial, effect.requires[0])
    if effect.still_arriving and effect.within and is_violated:
        yield Fate.OVERDUE, words.late(missing, total, effect.within)
    elif effect.found_later and effect.within:
        yield Fate.OVERDUE, words.late(missing + effect.found_later, total, effect.within)
    elif effect.lost_without_fault and effect.lost is None:
        yield Fate.LOST_WITHOUT_FAULT, words.lost_without_fault()
    elif effect.still_arriving and missing:
        yield Fate.QUEUED, words.queued(missing, total)
    elif effect.verdict is Verdict.UNKNOWN:
        yield Fate.NOT_COUNTED, words.not_counted(effect.why_not_counted)


def _describe_arrived_writes(words: Words, effect: EffectResult) -> tuple[Fate, str]:
    if not effect.is_late:
        return Fate.INTACT, words.as_expected(effect.acknowledged, effect.times)
    return Fate.LATE, words.delayed(effect) + (", and none was lost" if effect.lost == 0 else "")
