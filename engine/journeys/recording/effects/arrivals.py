"""Finds where the good passes of a replay have arrived, and joins those places with the journey's own effects."""

import re
from collections.abc import Sequence
from typing import NamedTuple
from urllib.parse import urljoin

from engine.errors import Problem
from engine.exchange.journeys import kept
from engine.exchange.journeys.draft import Draft
from engine.experiment import journeys
from engine.experiment.journey_reader import MAX_EFFECTS
from engine.formats.json_object import Json
from engine.journeys import MAX_NAME, templates
from engine.journeys.recording.answers.reply import Offer, Reply, looks_like_id
from engine.journeys.recording.effects import search as effect_search
from engine.journeys.recording.effects.search import source_of
from engine.journeys.recording.passes import Passes, Played
from engine.journeys.recording.script import Script

_OF_A_PAGE = ("get", "headers", "service", "ca", "verify")


class Arrivals(NamedTuple):
    """`document` keeps the ids that the `effects` need."""

    document: Json
    effects: list[Json]
    notes: list[Problem]

    @property
    def shows_marks(self) -> bool:
        return any("by" not in effect for effect in self.effects)


async def search(document: Json, sender: Passes, good: Sequence[Played]) -> Arrivals:
    """Finds where the good passes arrived, also on the pages their changes led to, and by the ids they made."""
    script, passes = Script(document), [dict(played.values) for played in good]
    writing = [draft for draft in script.steps if draft.writes]
    if not writing:
        return Arrivals(document, [], [])
    pages: list[str | Json] = [
        {key: effect[key] for key in _OF_A_PAGE if key in effect}
        for effect in document.get("effects", ())
        if "get" in effect
    ]
    last, name = writing[-1], ""
    replies = [played.seen.replies[script.drafts.index(last)] for played in good]
    made = [offer for reply in replies if (offer := _id_in(reply, passes))]
    is_own = len({offer.value for offer in made}) == len(good) and len({o.expression for o in made}) == 1
    if is_own and made[0].expression not in last.keep.values():
        name = kept.keep(last, "id", made[0].expression, script.drafts).strip("{}")
        for values, offer in zip(passes, made, strict=True):
            values[name] = offer.value
    pages += _redirect_paths(last, replies[0], passes[0])
    journey = journeys.read(script.document() | {"effects": []})
    effects, notes = await effect_search.search(journey, sender.services, passes, pages, sender.reader)
    is_needed = any(effect.get("by") == name or name in templates.names(effect) for effect in effects)
    return Arrivals(
        script.document() if is_needed else document, effects, [Problem("", note) for note in notes]
    )


def has_one_id(passes: Sequence[Played], position: int) -> bool:
    """Returns whether the request at `position` got the same id in its answer in every pass."""
    offers = [_id_in(played.seen.replies[position], [played.values]) for played in passes]
    return all(offers) and len(set(offers)) == 1


def _id_in(reply: Reply, passes: Sequence[templates.Values]) -> Offer | None:
    outer = {path: text for path, text in reply.fields.items() if "[" not in path}
    if path := kept.path_of("id", outer):
        return Offer("id", path, outer[path])
    marks = [values["mark"] for values in passes]
    in_url = (
        offer for offer in reply.offers if offer.expression.startswith("url:") and looks_like_id(offer.value)
    )
    return next((offer for offer in in_url if not any(mark in offer.value.lower() for mark in marks)), None)


def _redirect_paths(draft: Draft, reply: Reply, values: templates.Values) -> list[str]:
    """Returns the path in the last Location, with placeholders for the values of the pass."""
    if not reply.locations or draft.service or draft.to:
        return []
    path = re.sub(r"^\w+://[^/]*", "", urljoin(draft.path, reply.locations[-1]))
    for name in ("mark", *draft.keep):
        if text := str(values.get(name) or ""):
            path = re.sub(rf"(?i)(?<=[/=]){re.escape(text)}(?![\w-])", f"{{{name}}}", path)
    return [path]


def merge_effects(
    own: Sequence[Json], found: Sequence[Json], *, are_guesses: bool
) -> tuple[list[Json], list[Json]]:
    """Returns the journey's data checks that stay, and the `found` ones to add. Those replace guesses."""
    names = {source_of(effect): effect["name"] for effect in own}
    if not are_guesses:
        stay, new = [*own], [effect for effect in found if source_of(effect) not in names]
    else:
        unseen = [effect for effect in own if source_of(effect) not in map(source_of, found)]
        stay = [e for e in unseen if not found or "service" in e or not e.get("get", "").startswith("/")]
        new = [effect | {"name": names.get(source_of(effect), effect["name"])} for effect in found]
    taken = [effect["name"] for effect in stay]
    for i, effect in sorted(enumerate(new), key=lambda one: source_of(one[1]) not in names):
        ends = ["", *([f" in {effect['service']}"] if "service" in effect else [])]
        ends += [f" {number}" for number in range(2, 2 * MAX_EFFECTS + 2)]
        free = (name for end in ends if len(name := effect["name"] + end) <= MAX_NAME)
        taken.append(next(name for name in free if name not in taken))
        new[i] = effect | {"name": taken[-1]}
    return stay, new[: MAX_EFFECTS - len(stay)]
