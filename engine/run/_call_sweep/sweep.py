"""Decides which call fails next, and what is tried again. Times are monotonic ns."""

from collections.abc import Sequence
from itertools import zip_longest
from pathlib import Path
from typing import NamedTuple

from engine.clock import NS, now_ns
from engine.journeys._call_tries import OPEN_CONNECTIONS, Try, checks, entry_of, recording
from engine.judge._call_table import traced_calls
from engine.run._call_sweep import tracing
from engine.run._call_sweep.arrows import Arrow, ArrowSpec, Recorder
from engine.run._call_sweep.tracing import Key, Traced
from engine.run._call_sweep.trying import Trier
from engine.run._call_sweep.visitor import OutOfTime, Stop, Visitor
from engine.run._track import Track
from engine.target.disturbances import REQUEST_LOST, RESPONSE_CUT, RESPONSE_LOST, SERVER_ERROR

ORDER = (RESPONSE_LOST, REQUEST_LOST, SERVER_ERROR, RESPONSE_CUT)  # the most telling first
SHARE = 0.25  # of the fault's duration, for first tries. The rest is for repeats, and for waiting on a broken service
BACKGROUND_SHARE = 0.08
LAST_MOMENT = 6 * NS  # before the fault's end, from which on nothing begins
SHARED_TRIES = 3  # to hit a call that other traffic makes too
GOOD_PASSES = 3  # after the reset, so that the stale connections of a pool are used up


class _Cell(NamedTuple):
    traced: Traced
    fault: str
    status: int
    tries: list[Try]

    @property
    def entry(self) -> str:
        call = self.traced.call
        return entry_of(call["journey"], call["name"], call["number"], self.fault)

    def signs(self, tried: Try) -> set[tuple[object, ...]]:
        """What makes a try worth repeating. A dropped connection or failing passes may be a crash."""
        arrow = self.traced.arrow
        found = checks.problems(
            tried, self.traced.call, is_optional=arrow.spec["is_optional"], is_final=False
        )
        is_down = tried["first"] and (tried["first"]["dropped"] or tried["outage"])
        return {(arrow, each.kind, each.is_risk) for each in found} | (
            {(arrow, checks.CRASH)} if is_down else set()
        )

    @property
    def agreed(self) -> set[tuple[object, ...]]:
        return set.intersection(*map(self.signs, self.tries)) if self.tries else set()


class Sweep:
    def __init__(self, tracks: Sequence[Track], directory: Path, state: Path, *, is_slowed: bool) -> None:
        self._visitors = [Visitor(track, is_slowed=is_slowed) for track in tracks]
        self._state, self._recorder = state, Recorder(directory)
        self._arrows: list[Arrow] = []
        self._trier = Trier(self._arrows, self._recorder)
        self._confirmed: set[tuple[object, ...]] = set()

    async def connect(self, spec: ArrowSpec) -> None:
        """Checks that the application works after the reset of these connections."""
        self._arrows.append(arrow := Arrow(spec, self._state))
        self._recorder.write("arrow", arrow.state)
        self._trier.end = min(each.spec["ends"] for each in self._arrows) - LAST_MOMENT
        try:
            for visitor in self._visitors:
                traced = tracing.reset_of(arrow, visitor, OPEN_CONNECTIONS)
                tried = self._trier.blank(traced, REQUEST_LOST)
                tried["began"], tried["is_hit"] = spec["began"], True
                for left in reversed(range(GOOD_PASSES)):
                    await self._trier.check_health(visitor, tried, with_effects=not left)
                    if tried["broken"]:
                        tried["ended"] = now_ns()
                        self._recorder.write("call", traced.call)
                        self._recorder.write("try", tried)
                        raise Stop(_broken(traced))
        except Stop as stop:
            self._close(stop)

    async def run(self, redelivery: float) -> None:
        self._trier.redelivery = redelivery
        try:
            await self._run()
        except Stop as stop:
            await self._trier.settle(is_broken=True)
            self._close(stop)

    def _close(self, stop: Stop) -> None:
        for arrow in self._arrows:
            arrow.state["stopped"] = str(stop)
            arrow.state["is_out_of_time"] = isinstance(stop, OutOfTime)
            self._recorder.write("arrow", arrow.state)

    async def _run(self) -> None:
        arrows, planned = self._arrows, min(arrow.spec["planned"] for arrow in self._arrows)
        only = {entry for arrow in arrows for entry in arrow.spec["only"]}
        is_brief = only and not any(entry.startswith(f"{recording.BACKGROUND}: ") for entry in only)
        idle = await tracing.watch_idle(arrows, tracing.IDLE / 2 if is_brief else tracing.IDLE)
        calls = [await tracing.trace(visitor, arrows, set(idle)) for visitor in self._visitors]
        regular = tracing.regular(idle)
        background = [tracing.in_background(key, exchange) for key, exchange in regular.items()]
        of_journeys = [traced for own in calls for traced in own]
        tracing.note_shared(of_journeys, background, idle)
        every = [*of_journeys, *background]
        if is_narrowed := bool(only) and only <= {cell.entry for cell in _cells(every)}:
            for traced in every:
                traced.call["faults"] = list({c.fault: None for c in _cells([traced]) if c.entry in only})
        for traced in every:
            self._recorder.write("call", traced.call)
        for arrow in arrows:
            arrow.state["is_traced"], arrow.state["is_narrowed"] = True, is_narrowed
            self._recorder.write("arrow", arrow.state)
        in_turn = [cell for row in zip_longest(*map(_cells, calls)) for cell in row if cell]
        await self._of_passes(sorted(in_turn, key=_rank), int(SHARE * planned * NS))
        if cells := _cells(background):
            await self._of_background(cells, set(regular), now_ns() + int(BACKGROUND_SHARE * planned * NS))

    async def _of_passes(self, cells: list[_Cell], allowed: int) -> None:
        """The first sign of each weakness is confirmed at once, beyond the time limit. Others wait for their turn."""
        limit = now_ns() + allowed
        for cell in cells:
            if now_ns() < limit:
                await self._try(cell)
                began = now_ns()
                await self._confirm(cell, 0)
                limit += now_ns() - began
        for _ in range(2):  # the first settling may show a late duplicate
            for cell in cells:
                await self._confirm(cell, limit)
            await self._trier.settle()
        await self._trier.send_refused_again()
        await self._trier.settle()

    async def _confirm(self, cell: _Cell, limit: int) -> None:
        is_new = bool(cell.agreed - self._confirmed)
        if not cell.agreed or not (is_new or now_ns() < limit):
            return
        if cell.tries[0]["repeated"] and checks.is_in_doubt(cell.traced.call, cell.fault):
            cell.tries[:] = [tried for tried in cell.tries if tried["times"] > 1]
            times = checks.ENDLESS
        else:
            times = 1
        while len(cell.tries) < checks.TRIES and (cell.agreed or not cell.tries):
            if not await self._try(cell, times, isolated=is_new and len(cell.tries) == checks.TRIES - 1):
                return
        self._confirmed |= cell.agreed

    async def _try(self, cell: _Cell, times: int = 1, *, isolated: bool = False) -> bool:
        """Returns whether the fault hit its call. A pass may miss the call once, as on a new connection.

        Other traffic may take the fault, so a try that shows nothing for that reason is repeated too.
        """
        for _ in range(SHARED_TRIES if cell.traced.is_shared else 2):
            if now_ns() > self._trier.end:
                raise OutOfTime("The fault's time ran out.")
            tried = self._trier.blank(cell.traced, cell.fault, cell.status, times)
            await self._trier.of_pass(cell.traced, tried, isolated=isolated)
            if tried["broken"]:
                raise Stop(_broken(cell.traced))
            may_have_missed = tried.get("unverified") == traced_calls.OTHER_TRAFFIC and not cell.signs(tried)
            if tried["is_hit"] and not may_have_missed:
                cell.tries.append(tried)
                return True
        return False

    async def _of_background(self, cells: list[_Cell], regular: set[Key], limit: int) -> None:
        """Calls that have ended since the first watch were only the rest of earlier work."""
        regular &= tracing.regular(await tracing.watch_idle(self._arrows)).keys()
        for cell in cells:
            tried = self._trier.blank(cell.traced, cell.fault, cell.status)
            if (cell.traced.arrow, cell.traced.name) not in regular:
                self._recorder.write("try", tried)
            elif now_ns() < min(limit, self._trier.end):
                await self._trier.of_background(cell.traced, tried, regular)
            if tried["broken"]:
                raise Stop(f"The background calls of {cell.traced.arrow.spec['service']} had stopped.")


def _cells(calls: Sequence[Traced]) -> list[_Cell]:
    return sorted(
        (
            _Cell(traced, fault, status, [])
            for traced in calls
            for fault in traced.call["faults"]
            for status in ((503, 429) if (fault, traced.call["protocol"]) == (SERVER_ERROR, "http") else (0,))
        ),
        key=_rank,
    )


def _rank(cell: _Cell) -> tuple[bool, int]:
    """Writes come first. A call without a name may be one."""
    call = cell.traced.call
    return not (call["writes"] or not call["protocol"]), ORDER.index(cell.fault)


def _broken(traced: Traced) -> str:
    return f"Journey {traced.call['journey']} stayed broken after a fault on calls to {traced.arrow.spec['dependency']}."
