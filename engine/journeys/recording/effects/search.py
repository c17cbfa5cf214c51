"""Finds where the passes of a journey have arrived, and proposes each lasting place as an effect. It only reads."""

import asyncio
import re
from collections.abc import AsyncIterator, Sequence
from dataclasses import replace

from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.journeys import (
    AT_LEAST_ONCE,
    MAX_EFFECTS,
    MAX_NAME,
    ONCE,
    Effect,
    Journey,
    Request,
    store_labels,
    templates,
)
from engine.journeys.effects import EffectReader
from engine.journeys.marks import Marks, as_integer
from engine.journeys.player import Player
from engine.journeys.recording.effects.in_pages import PageSearch
from engine.journeys.recording.effects.paging_search import without_numbers
from engine.journeys.recording.effects.parts import Place, Trace, traces
from engine.journeys.sending import Failure, User
from engine.journeys.templates import Values
from engine.records.causes import with_same_cause
from engine.stores import load_part
from engine.target import Target
from engine.target.clients import refuse_forbidden

SEARCH_TIMEOUT = 25.0  # seconds for the pages, and meanwhile for each store
VERIFY_TIMEOUT = 12.0  # seconds for reading each place as an effect
SETTLING = 1.5  # seconds in which a worker takes its job, or a late entry arrives


async def search(
    journey: Journey,
    services: Sequence[Target],
    passes: Sequence[Values],
    pages: Sequence[str | Json] = (),
    user: User | None = None,
) -> tuple[list[Json], list[str]]:
    """Returns the documents of effects that list each of the `passes`, and notes on the places that were left out.

    A pass is given by its values: `mark` and what its steps kept. `pages` are further URLs or requests to look at.
    All stores among the `services` are searched. The journey's own effects are not proposed again.
    Pages are read as `user`, who may be logged in already.
    """
    if not passes or not (looked_for := traces(journey, passes)):
        return [], []
    try:
        player = Player(journey, services)
    except EngineError as error:
        return [], [f"Can't search for test data. {error.message}"]
    player.users[0] = user or player.users[0]
    values = [{**one, "mark_number": as_integer(one["mark"])} for one in passes]
    player.remember(()).update({one["mark"]: one for one in values})
    try:
        return await _Search(player, values, looked_for).run(_requests(journey, pages))
    finally:
        await player.close()


class _Search:
    def __init__(self, player: Player, passes: Sequence[Values], looked_for: Sequence[Trace]) -> None:
        self._player, self._journey, self._passes, self._traces = player, player.journey, passes, looked_for
        self._notes: list[str] = []

    async def run(self, pages: Sequence[Request]) -> tuple[list[Json], list[str]]:
        await asyncio.sleep(SETTLING)
        services = self._player.sites.services.values()
        fronts = {service.entry for service in services if service.entry}  # they show the data of their store
        sources = {
            f"service {service.name}": in_store
            for service in services
            if service.entry or fronts.isdisjoint(node.address for node in service.nodes)
            if (in_store := self._in_store(service))
        }
        sources["the pages"] = PageSearch(self._player, self._passes, self._traces).places(pages)
        found = await asyncio.gather(*(self._collect(*source) for source in sources.items()))
        places = [place for some in found for place in some]
        if any("service" in place.effect for place in places):
            await asyncio.sleep(SETTLING)
        verified = [place for place in await asyncio.gather(*map(self._verify_place, places)) if place]
        return self._documents(verified), self._notes

    def _in_store(self, service: Target) -> AsyncIterator[Place] | None:
        """Starts the search in a store. Short ids are left out, since each table has the numbers 1, 2 and 3."""
        store = load_part(service.kind, "data_search")
        distinct = [trace for trace in self._traces if trace.is_distinct]
        if not (store and distinct):
            return None
        try:
            refuse_forbidden(service.nodes)
        except EngineError:
            return None
        places: AsyncIterator[Place] = store.places(service, distinct)
        return places

    async def _collect(self, source: str, places: AsyncIterator[Place]) -> list[Place]:
        found = []
        try:
            async with asyncio.timeout(SEARCH_TIMEOUT):
                async for place in places:
                    found.append(place)
        except TimeoutError:
            self._notes.append(f"The search for test data in {source} ended after {SEARCH_TIMEOUT:g} s.")
        except (Failure, EngineError) as error:
            why = error.message if isinstance(error, EngineError) else str(error)
            self._notes.append(f"Can't search {source} for test data: {why.rstrip('.')}.")
        return found

    async def _verify_place(self, place: Place) -> Place | None:
        """Reads the place as a run would. Returns it with its `times`, or with the reason to leave it out."""
        if place.why_not:
            return place
        try:
            counts = await asyncio.wait_for(self._counts(place.effect), VERIFY_TIMEOUT)
        except TimeoutError:
            self._notes.append(
                f"Reading {place.label} takes more than {VERIFY_TIMEOUT:g} s, too long for a data check."
            )
            return None
        except (Failure, EngineError):
            return None
        if not all(counts):
            return replace(place, why_not="it does not keep every request") if any(counts) else None
        times = ONCE if place.shows_duplicates and max(counts) == 1 else AT_LEAST_ONCE
        return replace(place, effect=place.effect | {"times": times})

    async def _counts(self, document: Json) -> list[int]:
        """Returns how often the effect lists each pass."""
        effect = _effect(document)
        marks = [str(values["mark"]) for values in self._passes]
        listed = {
            prefix: await EffectReader(effect, self._player, Marks(prefix, 0)).read()
            for prefix in dict.fromkeys(mark[:10] for mark in marks)
        }
        return [listed[mark[:10]].count(int(mark[10:], 16)) for mark in marks]

    def _documents(self, places: Sequence[Place]) -> list[Json]:
        """Chooses and names the effects to propose, those that show duplicates first, and notes the others."""
        own = [effect.to_dict() for effect in self._journey.effects]
        good = [place for place in places if not place.why_not]
        good.sort(key=lambda place: (place.is_last_resort, place.effect["times"] != ONCE))
        firsts_of_lists = {_list_of(place): place for place in reversed(good)}
        good = [place for place in good if firsts_of_lists[_list_of(place)] is place]
        sure = [place for place in good if not place.is_last_resort and _is_own(place)]
        resorts = [place for place in good if place.is_last_resort and _is_own(place)]
        # A list may turn out to be cut off, and the page of a pass shows no duplicate: one of each is proposed.
        firsts = {place.shows_duplicates: place for place in reversed(resorts) if not sure}
        spare = [place for place in resorts if place not in firsts.values()]
        chosen = [
            place
            for place in good
            if place not in spare and source_of(place.effect) not in map(source_of, own)
        ]
        room = MAX_EFFECTS - len(own)
        self._notes += [
            with_same_cause(
                p.why_not, f"The test data is also in {p.label}. That place is not checked: {p.why_not}."
            )
            for p in places
            if p.why_not
        ]
        self._notes += [
            f"The test data is also in {p.label}. The data check reads {chosen[0].label} instead."
            for p in spare
            if chosen
        ]
        self._notes += [
            f"The test data is also in {p.label}. That place is not checked, because the journey can't have more data checks."
            for p in chosen[room:]
        ]
        taken, found = {effect["name"] for effect in own}, []
        has_one_store = sum("get" not in place.effect for place in chosen[:room]) == 1
        for place in chosen[:room]:
            name = " ".join(place.name.replace(":", " ").split())[: MAX_NAME - 3] or "found"
            names = [*(["stored"] if has_one_store and "get" not in place.effect else []), name]
            names += [f"{name} {number}" for number in range(2, MAX_EFFECTS + 2)]
            found.append({"name": next(name for name in names if name not in taken), **place.effect})
            taken.add(found[-1]["name"])
        return found


def _list_of(place: Place) -> tuple[str, ...]:
    """Returns a key that is the same for one list with pages of different sizes."""
    effect = place.effect
    return (without_numbers(effect["get"]), *source_of(effect)) if "get" in effect else (str(effect),)


def _is_own(place: Place) -> bool:
    """Returns whether the place is a store, or a page of the journey's service."""
    effect = place.effect
    return "get" not in effect or (effect["get"].startswith("/") and "service" not in effect)


def source_of(effect: Json) -> tuple[str, ...]:
    """Returns a key that is the same for two effects that read one place."""
    keys = ("service", *store_labels())
    return str(effect.get("get", "")).partition("?")[0], *(str(effect.get(key, "")) for key in keys)


def _request(page: Json) -> Request:
    headers = {str(name): str(value) for name, value in page.get("headers", {}).items()}
    others = {key: page[key] for key in ("service", "ca", "verify") if key in page}
    return Request("GET", str(page["get"]), headers, **others)


def _effect(document: Json) -> Effect:
    store = next((key for key in store_labels() if key in document and key not in ("sql", "redis")), "")
    return Effect(
        "found",
        request=_request(document) if "get" in document else None,
        redis=tuple(document.get("redis", ())),
        store=store,
        query=document.get(store, ""),
        **{
            key: document[key]
            for key in ("sql", "service", "database", "find", "next", "by")
            if key in document
        },
    )


def _requests(journey: Journey, pages: Sequence[str | Json]) -> list[Request]:
    """Returns the pages as requests, without those that read a secret which the journey may not read."""
    documents = [{"get": page} if isinstance(page, str) else page for page in pages]
    allowed = {*templates.references([request.sent for request in journey.requests])}
    requests = (_request(document) for document in documents if "get" in document)
    return [
        request
        for request in requests
        if re.fullmatch(r"(/|https?://)\S*", request.url)
        and allowed.issuperset(templates.references(request.sent))
    ]
