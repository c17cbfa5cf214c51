"""Fails one call of one pass, and notes what the user and the effects show. Times are monotonic ns."""

import asyncio
from collections.abc import Collection, Sequence
from itertools import count

from engine.journeys.call_tries import Try, checks
from engine.journeys.player import is_past_redirect
from engine.judge.calls.call_table import blind_spots
from engine.judge.result_parts import traced_calls
from engine.proxy import cuts
from engine.proxy.call_tracing import ENCRYPTED, Aim
from engine.run.injection.call_sweep.arrows import Arrow, Recorder, exchanges_since
from engine.run.injection.call_sweep.left_writes import LeftWrites
from engine.run.injection.call_sweep.ownership import Key
from engine.run.injection.call_sweep.tracing import Traced
from engine.run.injection.call_sweep.visitor import PATIENCE, POLL_INTERVAL, Deadline, Stop, Visit, Visitor
from engine.runtime.clock import NS, now_ns
from engine.target.disturbances import RESPONSE_CUT

ISOLATION = 0.35  # seconds, which is longer than the logs are polled
RETRY_PAUSES = (0.0, 0.1, 0.5)  # seconds before a failed pass is sent again
NEXT_HIT = 5.0  # seconds for a caller to repeat a call, or for a background call to come


class Trier:
    """No try goes on beyond `end`."""

    def __init__(self, arrows: Sequence[Arrow], recorder: Recorder) -> None:
        self.end = Deadline()
        self.redelivery = 0.0
        self._arrows, self._recorder = arrows, recorder
        self.left_writes = LeftWrites(arrows)
        self._ids = count(1)
        self._open: dict[Visitor, list[tuple[Try, Visit]]] = {}

    def new_try(self, traced: Traced, fault: str, status: int = 0, times: int = 1) -> Try:
        steps = traced.visitor.journey.steps if traced.visitor else ()
        return {
            "id": next(self._ids),
            "call": traced.call["id"],
            "fault": fault,
            "status": status,
            "times": times,
            "mark": "",
            "began": now_ns(),
            "ended": now_ns(),
            "is_hit": False,
            "is_isolated": False,
            "has_key": any("idempotency" in name.lower() for step in steps for name in step.headers),
            "has_effects": False,
            "first": None,
            "again": None,
            "present": [],
            "missing": [],
            "repeated": {},
            "alone": {},
            "is_settled": True,
            "outage": 0.0,
            "broken": "",
        }

    async def try_in_pass(self, traced: Traced, tried: Try, *, isolated: bool) -> None:
        """Fails one call of a new pass, and records the answer and the effects. Raises Stop if the time runs out."""
        visitor = traced.visitor
        assert visitor
        visit = visitor.new()
        if isolated:
            self._recorder.write("border", now_ns() + int(ISOLATION * NS))
            await asyncio.sleep(ISOLATION)
        await visitor.wait_for_turn()
        tried["mark"], tried["began"], tried["is_isolated"] = visit.mark, now_ns(), isolated
        await traced.arrow.aim(_build_aim(traced, tried), visit.mark)
        had_proxy = not traced.arrow.lacks_proxy
        await visitor.send(visit)
        is_late = (
            bool(visitor.delay) or traced.call["at"] + (traced.call["took"] or 0) > traced.call["pass_took"]
        )
        await self._wait_for_hits(
            traced, tried, 2 * (visitor.delay + traced.call["at"]) + 1 if is_late else 0.2
        )
        if had_proxy and traced.arrow.lacks_proxy and not visit.outcome.ok:
            # The caller has exited during this pass, and its proxy's record of the hit has gone with it.
            last_sent = len(visit.trail.steps or ()) + 1  # the trail lists only the answered steps
            tried["is_hit"] |= last_sent >= traced.request
        tried["first"] = first = visitor.reply(visit)
        as_answered = first["loss"], first["request"]
        if traced.marked and not tried["is_hit"]:  # a long body may bring the mark too late
            own = [each for each in await traced.arrow.since(tried["began"]) if each["name"] == traced.name]
            traced.marked = not own or any(each["marked"] for each in own)
        if tried["fault"] == RESPONSE_CUT:
            await self._check_cut(traced, tried, visit, is_late=is_late)
        if traced.is_shared and first["ok"] and not first["loss"]:
            tried["unverified"] = traced_calls.OTHER_TRAFFIC
        if tried["is_hit"]:
            self._open.setdefault(visitor, []).append((tried, visit))
            traced.has_failed_pass |= not first["ok"]
            if not first["ok"] and not first["acknowledged"]:
                await self.left_writes.note(traced, tried)
                await self._send_again(visitor, tried, visit)
                _note_shortened(visitor, tried, visit)  # the repeat may get the part that was stored
        is_shortened = first["loss"] == blind_spots.SHORTENED
        if is_late or visitor.delay or is_shortened or not (tried["again"] and tried["again"]["ok"]):
            await self.check_health(visitor, tried)
            first["blame"] = first["blame"] or visitor.blame
            if first["loss"] == checks.ENTRIES:  # the next pass may be as short without a fault
                first["loss"] = visitor.reply(visit)["loss"]
            elif is_shortened and visitor.is_short_without_fault():
                first["loss"], first["request"] = as_answered
        if isolated:
            await asyncio.sleep(ISOLATION)
            self._recorder.write("border", now_ns())
        tried["ended"] = now_ns()
        await self.read(visitor)
        self._recorder.write("try", tried)

    async def _check_cut(self, traced: Traced, tried: Try, visit: Visit, *, is_late: bool) -> None:
        """Marks a try with a truncated response as unverified if its effect is unclear.

        For example, a caller that succeeds with a part of a stream may have stored that part.
        """
        assert traced.visitor
        cut, is_repeated = await _wait_for_cut(traced, tried, NEXT_HIT * is_late)
        is_silent = traced.visitor.hides_a_problem(visit)
        _note_shortened(traced.visitor, tried, visit)
        if cut == cuts.NO_BODY:
            tried["unverified"] = blind_spots.NO_BODY
        elif _may_cut_the_head(traced):
            tried["unverified"] = traced_calls.ENCRYPTED
        elif cut == cuts.STREAM and is_silent and not is_repeated:
            tried["unverified"] = traced_calls.PART_USED

    async def check_health(self, visitor: Visitor, tried: Try, *, with_effects: bool = False) -> None:
        with_effects = bool(visitor.journey.effects) and (with_effects or bool(visitor.delay))
        try:
            tried["outage"], tried["broken"] = await visitor.recover(self.end, with_effects=with_effects)
        except Stop:
            self._cut_short(tried)
            raise
        if tried["outage"] and tried["again"] and not tried["again"]["ok"]:
            tried["again"] = None  # every pass failed then, so this one was not singled out
        if tried["broken"] == "requests" and visitor.failed:
            tried["again"] = visitor.reply(visitor.failed)

    def _cut_short(self, tried: Try) -> None:
        """Records a try whose time ran out, since an exit during it explains the wait."""
        tried["ended"], tried["is_cut_short"], tried["again"] = now_ns(), True, None
        self._recorder.write("try", tried)

    async def _wait_for_hits(self, traced: Traced, tried: Try, patience: float) -> None:
        hits, end = 0, now_ns() + int(patience * NS)
        while True:
            if len(seen := [each for each in await traced.arrow.since(tried["began"]) if each["hit"]]) > hits:
                hits, end = len(seen), now_ns() + int(NEXT_HIT * NS)
                tried["sent_status"] = seen[0].get("status", tried["status"])
            if hits >= tried["times"] or now_ns() > end:
                break
            await asyncio.sleep(POLL_INTERVAL)
        await traced.arrow.aim(None, tried["mark"])
        tried["is_hit"] = hits > 0

    async def _send_again(self, visitor: Visitor, tried: Try, visit: Visit) -> None:
        """Sends a failed pass again, as its user would, unless that would hide a half-done request.

        A write that was stored is sent with the same form, whose token may be its key. Others get a new form.
        """
        if is_past_redirect(visitor.journey, visit.outcome, visit.trail):
            return
        failed = visit.outcome.request - len(visitor.journey.setup)
        has_form = failed > visit.progress.steps and visitor.journey.steps[failed].changes_data
        if has_form:
            await asyncio.sleep(2 * visitor.delay)  # nothing announces an effect
        if has_form or any(effect.state.get("requires") for effect in visitor.track.effects):
            await self.read(visitor)
        if has_form and tried["present"] and not tried["missing"]:
            visit.progress.steps = failed
        for pause in () if tried["alone"] else RETRY_PAUSES:
            await asyncio.sleep(pause)
            tried["again"] = visitor.reply(await visitor.send(visit), compares=False)
            if tried["first"] and visit.outcome.ok:
                tried["first"]["blame"] = tried["first"]["blame"] or visit.trail.blame
            if visit.outcome.acknowledged or 0 < visit.status < 500:
                return

    async def send_refused_again(self) -> None:
        """Sends the passes once more whose retry was refused, since a lock on the first request may have expired."""
        for visitor, own in self._open.items():
            for tried, visit in own:
                is_refused = tried["again"] and not tried["again"]["acknowledged"] and not tried["broken"]
                if is_refused and not self.end.is_over and (await visitor.send(visit)).outcome.acknowledged:
                    tried["again"], tried["ended"] = visitor.reply(visit, compares=False), now_ns()
                    self._recorder.write("try", tried)

    async def read(self, visitor: Visitor, *, all_pages: bool = False) -> None:
        """Reads the journey's effects, and updates all of the visitor's tries with them."""
        own, began = self._open.get(visitor, []), now_ns()
        if not visitor.journey.effects:
            return
        is_read = await visitor.read([visit.number for _, visit in own[-1:]], all_pages=all_pages)
        redelivery = self.redelivery if visitor.delay else 0.0
        patience = max(redelivery, *(effect.patience for effect in visitor.journey.effects))
        for tried, visit in own if is_read else own[-1:]:
            before = dict(tried)
            if is_read:
                _count_effects(visitor, tried, visit)
            tried["is_settled"] = is_read and (
                not _awaits_effects(tried) or began > tried["ended"] + patience * NS
            )
            if tried != before:
                self._recorder.write("try", tried)

    async def settle(self, *, is_broken: bool = False) -> None:
        """Waits for the effects that may still arrive or be reversed. A broken worker would never deliver them."""
        for visitor, own in self._open.items():
            await asyncio.sleep(min(2 * visitor.delay, 2.0))  # for late duplicates
            while not (is_broken and visitor.delay) and not self.end.is_over:
                await self.read(visitor, all_pages=True)
                if all(tried["is_settled"] for tried, _ in own):
                    break
                await asyncio.sleep(0.5)

    async def try_in_background(self, traced: Traced, tried: Try, regular: Collection[Key]) -> None:
        """Fails one background call, and notes a stopped loop if a regular call no longer comes. Raises Stop."""
        await traced.arrow.aim(_build_aim(traced, tried))
        await self._wait_for_hits(traced, tried, NEXT_HIT)
        if traced.is_shared:
            tried["unverified"] = traced_calls.OTHER_TRAFFIC
        since, awaited = now_ns(), {key for key in regular if key[0] is traced.arrow}
        while tried["is_hit"] and awaited:
            await asyncio.sleep(2 * POLL_INTERVAL)
            awaited -= {(arrow, each["name"]) for arrow, each in await exchanges_since(self._arrows, since)}
            tried["outage"] = (now_ns() - since) / NS
            if awaited and tried["outage"] >= PATIENCE:
                tried["broken"] = "background"
                break
            if awaited and self.end.is_over:
                self._cut_short(tried)
                raise self.end.error(
                    f"The time ran out while waiting for the background calls of {traced.arrow.spec['service']} to resume."
                )
        tried["ended"] = now_ns()
        self._recorder.write("try", tried)


def _may_cut_the_head(traced: Traced) -> bool:
    """Returns whether TLS hides if the cut fell in the response's headers. A verification ignores that."""
    arrow = traced.arrow
    return (
        traced.call.get("unread") == ENCRYPTED and arrow.spec["may_stream"] and not arrow.state["is_narrowed"]
    )


def _note_shortened(visitor: Visitor, tried: Try, visit: Visit) -> None:
    is_cut = tried["fault"] == RESPONSE_CUT and tried["is_hit"]
    if (
        is_cut
        and tried["first"]
        and visitor.hides_a_problem(visit)
        and (request := visitor.first_shortened_answer(visit))
    ):
        tried["first"]["loss"], tried["first"]["request"] = blind_spots.SHORTENED, request


async def _wait_for_cut(traced: Traced, tried: Try, patience: float) -> tuple[str, bool]:
    """Waits until the response is cut. Returns the kind of cut, and whether the caller repeated the call.

    A worker gets `patience` seconds for that.
    """
    end = now_ns() + int((patience + cuts.PATIENCE) * NS)
    while True:
        own = [each for each in await traced.arrow.since(tried["began"]) if each["name"] == traced.name]
        if traced.marked and traced.has_namesakes:
            own = [each for each in own if each["marked"]]
        cut, is_repeated = next(filter(None, (each.get("cut") for each in own)), ""), len(own) > traced.usual
        if cut:
            wait = patience if cut == cuts.STREAM else 0.0
            end = min(end, now_ns() + int(wait * NS))
        if is_repeated or not tried["is_hit"] or now_ns() >= end:
            return cut, is_repeated
        await asyncio.sleep(POLL_INTERVAL)


def _build_aim(traced: Traced, tried: Try) -> Aim:
    return {
        "name": traced.name,
        "how": tried["fault"],
        "status": tried["status"],
        "skip": traced.skip,
        "times": tried["times"],
        "marked": traced.marked,
    }


def _count_effects(visitor: Visitor, tried: Try, visit: Visit) -> None:
    """Notes in the try which effects are present, missing, repeated, or present without one that they require."""
    journey, track = visitor.journey, visitor.track
    is_done = any(reply and reply["acknowledged"] for reply in (tried["first"], tried["again"]))
    counts = {
        i: visitor.counts[i][visit.number]
        for i, effect in enumerate(journey.effects)
        if is_done or not (journey.ids_of(effect) or track.readers[i].by)
    }
    effects, may_lack = journey.effects, not visitor.is_whole and bool(visitor.delay)
    tried["has_effects"] = bool(journey.effects)
    tried["present"] = [effects[i].name for i, n in counts.items() if n]
    tried["missing"] = [
        effects[i].name for i, n in counts.items() if not (n or effects[i].may_be_lost or may_lack)
    ]
    tried["repeated"] = {effects[i].name: n for i, n in counts.items() if n > 1 and not effects[i].may_repeat}
    required = {i: track.effects[i].state.get("requires", []) for i, n in counts.items() if n and not is_done}
    tried["alone"] = {
        effects[i].name: effects[others[0]].name
        for i, others in required.items()
        if others and all(counts.get(other) == 0 for other in others)
    }


def _awaits_effects(tried: Try) -> bool:
    is_awaited = tried["again"] or (tried["first"] and tried["first"]["acknowledged"])
    return bool(tried["alone"] or (is_awaited and tried["missing"]))
