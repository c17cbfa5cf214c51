"""Finds the calls of a journey's passes, and those that go on without any request. Times are monotonic ns."""

import asyncio
import re
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import count
from statistics import median

from engine.journeys import templates
from engine.journeys.call_tries import Call
from engine.proxy.call_tracing import Exchange, smtp
from engine.run.injection.call_sweep import ownership
from engine.run.injection.call_sweep.arrows import Arrow, exchanges_since
from engine.run.injection.call_sweep.ownership import Idle, Key
from engine.run.injection.call_sweep.visitor import POLL_INTERVAL, Visit, Visitor
from engine.runtime.clock import NS, now_ns
from engine.target.disturbances import CALL_FAULTS, REQUEST_LOST, RESPONSE_CUT, RESPONSE_LOST, SERVER_ERROR

TRACES, MAX_PASSES = 3, 10
MAX_CALLS = 500  # of one journey; later ones are not listed
QUIET = 0.25  # seconds without a call that end a trace
MAX_AFTERMATH = 3.0  # seconds that a trace waits for such a pause
IDLE = 2.0  # seconds for which background calls are watched
MIN_PERIOD = 0.2  # seconds between two background calls that are not of one burst

_ids = count()


@dataclass
class Traced:
    """A call, with what is needed to aim at it."""

    call: Call
    arrow: Arrow
    visitor: Visitor | None  # None for a background call
    name: str
    skip: int = 0
    marked: bool = False
    usual: int = 1  # calls of this name in a pass
    has_namesakes: bool = False  # calls of this name are made both for a journey and without one
    group: int = -1  # the id of the first call of its class; see `cells`
    follows_write: bool = False
    request: int = 0  # the number of the journey's step that makes it
    earlier_writes: "list[Traced]" = field(default_factory=list)  # of that step, to other services
    has_failed_pass: bool = False  # a fault on it has, so the journey's own requests make it
    was_tried: bool = False  # by an earlier run, whose faults this one skips
    misses: int = 0  # faults on it that may have hit other traffic

    @property
    def is_shared(self) -> bool:
        """Returns whether a fault on this call may hit the same call of other traffic."""
        return self.has_namesakes and not self.marked

    @property
    def may_write(self) -> bool:
        return self.call["writes"] or not self.call["protocol"]


async def watch_idle(arrows: Sequence[Arrow], seconds: float = IDLE) -> dict[Key, list[Exchange]]:
    """Waits without sending passes, and returns the calls seen meanwhile, by arrow and name."""
    began = now_ns()
    await asyncio.sleep(seconds)
    seen: dict[Key, list[Exchange]] = {}
    for arrow, exchange in await exchanges_since(arrows, began):
        seen.setdefault((arrow, exchange["name"]), []).append(exchange)
    return seen


def recurring_calls(seen: dict[Key, list[Exchange]]) -> dict[Key, Exchange]:
    return {key: own[0] for key, own in seen.items() if own[-1]["began"] - own[0]["began"] >= MIN_PERIOD * NS}


def note_shared(of_journeys: Sequence[Traced], background: Sequence[Traced], idle: Collection[Key]) -> None:
    """Marks the calls that are made both for a journey and without one, since a fault finds its call by name."""
    own = {(traced.arrow, traced.name) for traced in of_journeys}
    for traced in (*of_journeys, *background):
        key = traced.arrow, traced.name
        traced.has_namesakes = key in idle and key in own


def trace_background_call(key: Key, exchange: Exchange) -> Traced:
    """Returns a background call with the faults to try. Response faults are left out: only its loop matters."""
    arrow, name = key
    faults = [REQUEST_LOST, *[SERVER_ERROR] * exchange["refusable"]]
    shown = "Background call" if arrow.spec["hides_names"] or not name else name
    return Traced(_new_call(arrow, "", shown, exchange, faults), arrow, None, name)


def reset_as_call(arrow: Arrow, visitor: Visitor, name: str) -> Traced:
    """Returns a stand-in call for the reset of the arrow's open connections."""
    none = Exchange(
        name="", protocol="", writes=False, refusable=False, marked=False, began=0, ended=0, hit=0
    )
    return Traced(_new_call(arrow, visitor.journey.name, name, none, [REQUEST_LOST]), arrow, visitor, "")


async def trace(visitor: Visitor, arrows: Sequence[Arrow], idle: Idle) -> list[Traced]:
    """Returns the calls that each pass makes, in order. Notes the arrows on which the passes differ."""
    traces: list[tuple[Visit, list[tuple[Arrow, Exchange]]]] = []
    for _ in range(MAX_PASSES):
        if one := await _trace_one_pass(visitor, arrows, idle):
            traces = [*traces, one][-TRACES:]
            visitor.learn(one[0])
        if len(traces) == TRACES and not _arrows_that_differ(traces):
            break
    for arrow in _arrows_that_differ(traces) if len(traces) == TRACES else arrows:
        arrow.state["is_steady"] = False
    return list(_calls_in_every_pass(visitor, traces)) if len(traces) == TRACES else []


async def _trace_one_pass(
    visitor: Visitor, arrows: Sequence[Arrow], idle: Idle
) -> tuple[Visit, list[tuple[Arrow, Exchange]]] | None:
    """Sends a pass, and returns it with its calls, or None if it failed or its effects did not arrive."""
    visit = visitor.new()
    await asyncio.gather(*(arrow.aim(None, visit.mark) for arrow in arrows))
    if not (await visitor.send(visit)).outcome.ok or visit.trail.blame:
        return None
    await asyncio.sleep(visitor.delay)
    while True:
        await asyncio.sleep(2 * POLL_INTERVAL)
        own = ownership.calls_of_pass(
            await exchanges_since(arrows, visit.began), idle, visit.began, visit.ended
        )
        latest = max([visit.ended, *(each["began"] for _, each in own)])
        if now_ns() > min(latest + QUIET * NS, visit.ended + (visitor.delay + MAX_AFTERMATH) * NS):
            break
    if not await visitor.has_arrived([visit.number]):
        visitor.delay = min(2 * visitor.delay + QUIET, max(e.patience for e in visitor.journey.effects))
        await asyncio.sleep(visitor.delay)
        return None
    return visit, own


def _arrows_that_differ(traces: Sequence[tuple[Visit, list[tuple[Arrow, Exchange]]]]) -> set[Arrow]:
    """Returns the arrows whose calls differ between passes. Repeats of a named call are no difference."""
    counts = [Counter((arrow, each["name"]) for arrow, each in own) for _, own in traces]
    keys = {key for own in counts for key in own}
    return {key[0] for key in keys if len({min(own[key], 1) if key[1] else own[key] for own in counts}) > 1}


def _calls_in_every_pass(
    visitor: Visitor, traces: Sequence[tuple[Visit, list[tuple[Arrow, Exchange]]]]
) -> Iterator[Traced]:
    """Yields the calls that all traced passes make, in order. A loop of equal calls counts as its first and last."""
    samples: dict[tuple[Key, int], list[tuple[Visit, Exchange]]] = {}
    for visit, own in reversed(traces):
        numbers: Counter[Key] = Counter()
        for arrow, each in own:
            numbers[key := (arrow, each["name"])] += 1
            samples.setdefault((key, numbers[key]), []).append((visit, each))
    common = {place: own for place, own in samples.items() if len(own) == len(traces)}
    loops: dict[tuple[Key, object], list[int]] = {}  # by the call, and the different one before it
    before: dict[Arrow, tuple[str, str]] = {}
    for key, number in common:
        arrow, name = key
        earlier, latest = before.get(arrow, ("", ""))
        before[arrow] = (earlier, latest) if name == latest else (latest, name)
        loops.setdefault((key, before[arrow][0] if name else number), []).append(number)
    repeats = {(key, n): len(own) for (key, _), own in loops.items() for n in (own[0], own[-1])}
    values, took = _values_of(visitor), median((visit.ended - visit.began) / NS for visit, _ in traces)
    places: Counter[Arrow] = Counter()
    shown: Counter[Key] = Counter()
    groups: dict[tuple[object, ...], int] = {}
    last_write = None
    for (key, number), seen in [each for each in common.items() if each[0] in repeats][:MAX_CALLS]:
        (arrow, name), exchange = key, seen[0][1]
        places[arrow] += 1
        is_answered = all(each["ended"] for _, each in seen)
        unfit = [] if exchange["refusable"] else [SERVER_ERROR]
        if not is_answered:
            unfit += [RESPONSE_LOST, RESPONSE_CUT]
        if name == smtp.START:  # clients accept half of a 354, and so lose the mail's request
            unfit.append(RESPONSE_CUT)
        title = (
            _mask_values(name, values) if name and not arrow.spec["hides_names"] else f"Call {places[arrow]}"
        )
        call = _new_call(
            arrow, visitor.journey.name, title, exchange, [f for f in CALL_FAULTS if f not in unfit]
        )
        shown[arrow, title] += 1
        call["number"], call["repeats"], call["pass_took"] = shown[arrow, title], repeats[key, number], took
        call["at"] = median((each["began"] - visit.began) / NS for visit, each in seen)
        if is_answered:  # a median of the durations could end after the next call has begun
            call["took"] = median((each["ended"] - visit.began) / NS for visit, each in seen) - call["at"]
        if "deadline" in exchange:
            call["deadline"] = median(each["deadline"] for _, each in seen)
        is_marked = all(each["marked"] for n in range(1, number + 1) for _, each in common[key, n])
        usual = max(n for k, n in samples if k == key)
        traced = Traced(call, arrow, visitor, name, number - 1, is_marked, usual)
        request = sum(step.sent <= exchange["began"] for step in seen[0][0].trail.steps or ())
        group = groups.setdefault((request, arrow, last_write, traced.may_write), call["id"])
        traced.group = call["group"] = group
        traced.follows_write, traced.request = last_write is not None, request
        last_write = call["id"] if traced.may_write else last_write
        yield traced


def _new_call(arrow: Arrow, journey: str, name: str, exchange: Exchange, faults: list[str]) -> Call:
    return {
        "id": next(_ids),
        "arrow": arrow.state["id"],
        "journey": journey,
        "name": name,
        "number": 1,
        "repeats": 1,
        "protocol": exchange["protocol"],
        "writes": exchange["writes"],
        "at": 0.0,
        "took": None,
        "pass_took": 0.0,
        "faults": faults,
        "unread": exchange.get("unread", ""),
    }


def _values_of(visitor: Visitor) -> set[str]:
    """Returns the values that the journey and its user send, so that they can be masked in the calls' names."""
    player = visitor.track.player
    bodies = [(each.json, each.form) for each in visitor.journey.requests]
    return {
        *player.context.secrets(player.users[0], {}),
        *map(str, player.users[0].values.values()),
        *_texts_without_secrets(bodies),
    }


def _texts_without_secrets(value: object) -> Iterator[str]:
    if isinstance(value, str) and not templates.has_secret(value):
        yield value
    elif isinstance(value, dict):
        yield from _texts_without_secrets(list(value.values()))
    elif isinstance(value, list | tuple):
        for part in value:
            yield from _texts_without_secrets(part)


def _mask_values(name: str, values: set[str]) -> str:
    """Returns the call's name with `?` in place of each part that is one of the `values`."""
    return re.sub(
        r"(?<=[/:])[^/: ;]+|(?<= )[^/: ;]+(?=:)", lambda part: "?" if part[0] in values else part[0], name
    )
