"""Where a refused token may come from, if no answer has one of its name: a live value of the same form."""

import re
from collections.abc import Iterator
from typing import NamedTuple

from engine.errors import Problem
from engine.exchange.journeys import kept
from engine.exchange.journeys.draft import Value, normalize_spelling
from engine.journeys.recording import logins
from engine.journeys.recording.answers.reply import Offer, Reply, is_random
from engine.journeys.recording.corrections import stale
from engine.journeys.recording.script import Script, Seen

MAX_IN_TEXT = 20  # values of one answer that have no name


class Source(NamedTuple):
    """The request at `position` takes its `value` from the answer to the one at `giver`."""

    position: int
    value: Value
    giver: int
    offer: Offer

    def apply(self, script: Script) -> list[Problem]:
        return [stale.use_offer(script, self.position, self.value, self.giver, self.offer)]


def choices(script: Script, seen: Seen) -> Iterator[Source]:
    """Yields live values to try in place of a refused token, those with a word of its name first.

    No value of one host is tried on another, except a login's.
    """
    if seen.failed is None or not seen.refusal:
        return
    draft = script.drafts[seen.failed]
    givers = [
        i
        for i in sorted(seen.replies, reverse=True)
        if i < seen.failed
        if (one := script.drafts[i]).to + one.service == draft.to + draft.service
        or logins.asks_for_token(one)
    ]
    found = [
        Source(seen.failed, value, i, offer)
        for value, text in stale.pasted_values(draft)
        if is_random(text) and not any(text in seen.replies[i].text for i in givers)
        for i in givers
        for offer in _offers_of_same_form(text, value.name, seen.replies[i])
        if not stale.is_typed_in(seen.replies[i], offer)
    ]
    # A login gets one try, since more could lock the account.
    yield from sorted(found, key=_rank)[: 1 if logins.is_login(draft) else None]


def _offers_of_same_form(text: str, name: str, reply: Reply) -> Iterator[Offer]:
    """Yields the answer's random values that look like the text. Signed tokens differ a little in length."""
    named = [
        o for o in reply.offers if is_random(o.value) and abs(len(o.value) - len(text)) <= len(text) // 50
    ]
    yield from named
    letters = r"[\w-]" if re.fullmatch(r"[\w-]+", text) else r"[\w+/=.-]"
    texts = dict.fromkeys(re.findall(rf"(?<!{letters}){letters}{{{len(text)}}}(?!{letters})", reply.text))
    unnamed = [one for one in texts if is_random(one) and all(offer.value != one for offer in named)]
    for one in unnamed[:MAX_IN_TEXT]:
        if expression := reply.pattern_of(one):
            yield Offer(name, expression, one)


def _rank(source: Source) -> tuple[bool, bool]:
    words = {word for word in normalize_spelling(source.value.name).split() if len(word) > 2}
    place = source.offer.expression.lower()
    return not any(word in place for word in words) and not kept.CSRF.search(place), place.startswith(
        "cookie:"
    )
