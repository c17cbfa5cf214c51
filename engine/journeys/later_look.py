"""Looks for the missing test IDs of a finished run again, and adds those that have arrived to its files."""

import time
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, TypedDict

import numpy as np

from engine import state as files
from engine.errors import EngineError
from engine.journeys import Journey, recorded
from engine.journeys.content.server_ids import is_distinct
from engine.journeys.effects import EffectReader
from engine.journeys.marks import Marks
from engine.journeys.player import Player
from engine.journeys.recorded import EffectState, JourneyState, Numbers
from engine.journeys.sending import Failure
from engine.records import samples
from engine.runtime.clock import NS, now_ns
from engine.target import Target, TargetDocument

FILE = "later-look.json"
Ids = Mapping[str, Mapping[str, Any]]  # what each pass has kept, by its test ID


class _Saved(TypedDict):
    """What a later look needs beside the other files of the run."""

    services: list[TargetDocument]
    ids: list[Ids]  # for each journey
    epoch: float  # Unix time of the monotonic clock's zero. That clock begins anew when the host restarts


def missing_passes(directory: Path, journey: int, effect: int, state: JourneyState) -> Numbers:
    """Returns the acknowledged passes that a data check last lacked. Empty if unread or capped in size."""
    own = state["effects"][effect]
    if not own.get("read") or own.get("capped"):
        return np.zeros(0, np.int64)
    marks = Marks(state["prefix"], state["origin"])
    acknowledged = recorded.acknowledged_passes(samples.load(directory / recorded.PASSES), journey, marks)
    return np.setdiff1d(acknowledged, np.fromfile(recorded.effect_file(directory, journey, effect), "<i8"))


def prepare(directory: Path, services: Sequence[Target], players: Sequence[Player]) -> None:
    """Saves the services of the run, and the IDs by which its data checks find a pass. It saves no secrets."""
    ids: list[Ids] = []
    for player in players:
        names = {name for effect in player.journey.effects for name in player.journey.ids_of(effect)}
        plain = {"mark", *(name for name in names if not player.keeps_secret(name))}
        passes = player.remember(()).items()
        ids.append({mark: {name: kept[name] for name in plain & kept.keys()} for mark, kept in passes})
    documents = [service.to_dict() for service in services]
    files.write(directory / FILE, _Saved(services=documents, ids=ids, epoch=time.time() - now_ns() / NS))


def is_pending(directory: Path) -> bool:
    return (directory / FILE).exists()


async def look_again(directory: Path, journeys: Sequence[Journey], *, is_last: bool) -> bool:
    """Reads a finished run's data checks again for missing test IDs. Returns whether to analyze the run again.

    What the last look does not find is lost. Test IDs that the run had found stay found, since the application may have
    deleted them in the meantime.
    """
    saved: _Saved = files.read(directory / FILE)
    services = [Target.from_dict(document) for document in saved["services"]]
    ahead = round((time.time() - saved["epoch"]) * NS) - now_ns()  # by which the run's clock is ahead
    states, has_changed, is_open = recorded.states(directory), False, False
    for i, (journey, state) in enumerate(zip(journeys, states, strict=True)):
        for j, effect in enumerate(journey.effects):
            if effect.may_be_lost or not len(missing := missing_passes(directory, i, j, state)):
                continue
            began, found = now_ns() + ahead, None
            with suppress(Failure, EngineError):  # the next look tries again
                marks = Marks(state["prefix"], state["origin"] - ahead)
                found = await _read(
                    replace(journey, effects=(effect,)), services, marks, saved["ids"][i], missing
                )
            is_open |= found is None or len(found) < len(missing)
            if found is not None:
                _add_to_files(directory, i, j, found, state["effects"][j].get("read_at", 0), now_ns() + ahead)
                has_changed |= _note_look(state["effects"][j], len(found), began, is_last=is_last)
    files.write(directory / recorded.JOURNEYS, states)
    if is_last or not is_open:
        files.remove(directory / FILE)
    return has_changed


async def _read(
    journey: Journey, services: Sequence[Target], marks: Marks, ids: Ids, missing: Numbers
) -> Counter[int]:
    """Returns how often the journey's only data check lists each of the missing passes. Raises Failure."""
    (effect,), wanted = journey.effects, set(missing.tolist())
    player = Player(journey, services)
    try:
        if any(map(player.keeps_secret, journey.ids_of(effect))):
            raise Failure("it needs a secret that the run did not store")
        if effect.by and not all(
            is_distinct(str(kept[effect.by])) for kept in ids.values() if effect.by in kept
        ):
            raise Failure("a server that has lost data may give such short IDs to other entries")
        reader = EffectReader(effect, player, marks)
        reader.awaited = wanted
        player.remember(()).update({mark: dict(kept) for mark, kept in ids.items()})
        found = Counter(number for number in await reader.read(among=wanted) if number in wanted)
        if found.total() > len(found):  # pages shift while entries are added, which shows one twice
            found = found & Counter(await reader.read(among=wanted)) | Counter(found.keys())
        return found
    finally:
        await player.close()


def _add_to_files(
    directory: Path, journey: int, effect: int, found: Counter[int], absent_at: int, listed_at: int
) -> None:
    file = recorded.effect_file(directory, journey, effect)
    np.sort(np.array([*np.fromfile(file, "<i8"), *found.elements()], "<i8")).tofile(file)
    known = recorded.arrivals(directory, journey, effect)
    new = np.array([(number, absent_at, listed_at) for number in found], recorded.ARRIVAL)
    new = new[~np.isin(new["number"], known["number"])]
    np.concatenate((known, new)).tofile(recorded.arrivals_file(directory, journey, effect))


def _note_look(state: EffectState, found: int, began: int, *, is_last: bool) -> bool:
    """Records a later reading in the data check's state, and returns whether it changed what is known."""
    has_drained = bool(state.get("arriving")) and not found
    if has_drained:
        state.update({"arriving": False, "in_time": True, "error": ""})
    state["read_at"], state["given_up"] = began, is_last
    state["found_later"] = state.get("found_later", 0) + found
    state["held"] = max(state.get("held", 0) - found, 0)
    return bool(found) or has_drained or is_last
