"""Decides which call fails next, and what is tried again. Times are monotonic ns."""

from collections.abc import Sequence
from pathlib import Path

from engine.journeys.call_tries import OPEN_CONNECTIONS, checks, recording
from engine.judge.result_parts import traced_calls
from engine.run.child_processes.journey_track import Track
from engine.run.injection.call_sweep import left_writes, tracing
from engine.run.injection.call_sweep.arrows import Arrow, ArrowSpec, Recorder
from engine.run.injection.call_sweep.cells import Cell, order_cells
from engine.run.injection.call_sweep.cells import list_cells as cells_of
from engine.run.injection.call_sweep.ownership import Key
from engine.run.injection.call_sweep.relay import RelayClient
from engine.run.injection.call_sweep.tracing import Traced
from engine.run.injection.call_sweep.trying import Trier
from engine.run.injection.call_sweep.visitor import OutOfTime, Stop, Visitor
from engine.runtime.clock import NS, now_ns
from engine.target.disturbances import REQUEST_LOST

SHARE = 0.25  # of the fault's duration, for first tries. The rest is for repeats, and for waiting on a broken service
CLASSES_SHARE = 0.75  # the same, while a class of calls has had no fault
BACKGROUND_SHARE = 0.08
LAST_MOMENT = 6 * NS  # before the fault's end, from which on nothing begins
SHARED_TRIES = 3  # to hit a call that other traffic makes too
MAX_MISSES = 6  # faults on such a call that no own request has felt, after which other users are spared
GOOD_PASSES = 3  # after the reset, so that the stale connections of a pool are used up


class Sweep:
    def __init__(
        self,
        tracks: Sequence[Track],
        directory: Path,
        state: Path,
        *,
        is_slowed: bool,
        relay: int | None = None,
    ) -> None:
        self._relay = None if relay is None else RelayClient(relay)
        self._visitors = [Visitor(track, is_slowed=is_slowed) for track in tracks]
        self._state, self._recorder = state, Recorder(directory)
        self._arrows: list[Arrow] = []
        self._trier = Trier(self._arrows, self._recorder)
        self._confirmed: set[tuple[object, ...]] = set()

    async def connect(self, spec: ArrowSpec) -> None:
        """Adds the calls to one dependency, and checks that the application works after their connections' reset."""
        self._arrows.append(arrow := Arrow(spec, self._state, self._relay))
        self._recorder.write("arrow", arrow.state)
        self._trier.end.not_after(spec["ends"] - LAST_MOMENT)
        try:
            if why := await arrow.why_not_traced():
                raise Stop(why)
            for visitor in self._visitors:
                traced = tracing.reset_as_call(arrow, visitor, OPEN_CONNECTIONS)
                tried = self._trier.new_try(traced, REQUEST_LOST)
                tried["began"], tried["is_hit"] = spec["began"], True
                for left in reversed(range(GOOD_PASSES)):
                    try:
                        await self._trier.check_health(visitor, tried, with_effects=not left)
                    finally:
                        if tried["broken"] or (tried.get("is_cut_short") and self._trier.end.reason):
                            self._recorder.write("call", traced.call)
                    if tried["broken"]:
                        tried["ended"] = now_ns()
                        self._recorder.write("try", tried)
                        raise Stop(_describe_broken_journey(traced))
        except Stop as stop:
            self._record_stop(stop)

    def stop(self, reason: str) -> None:
        """Ends the tries, as when a service has exited for good."""
        self._trier.end.stop(reason)

    async def run(self, redelivery: float) -> None:
        self._trier.redelivery = redelivery
        try:
            await self._run()
        except Stop as stop:
            await self._trier.settle(is_broken=True)
            self._record_stop(stop)

    def _record_stop(self, stop: Stop) -> None:
        for arrow in self._arrows:
            arrow.state["stopped"] = str(stop)
            arrow.state["is_out_of_time"] = isinstance(stop, OutOfTime)
            self._recorder.write("arrow", arrow.state)

    async def _run(self) -> None:
        """Traces the calls of each journey and of the background, and then tries the faults on each."""
        arrows, planned = self._arrows, min(arrow.spec["planned"] for arrow in self._arrows)
        only = {entry for arrow in arrows for entry in arrow.spec["only"]}
        is_brief = only and not any(entry.startswith(f"{recording.BACKGROUND}: ") for entry in only)
        idle = await tracing.watch_idle(arrows, tracing.IDLE / 2 if is_brief else tracing.IDLE)
        calls = [await tracing.trace(visitor, arrows, idle) for visitor in self._visitors]
        regular = tracing.recurring_calls(idle)
        background = [tracing.trace_background_call(key, exchange) for key, exchange in regular.items()]
        of_journeys = [traced for own in calls for traced in own]
        tracing.note_shared(of_journeys, background, idle)
        for own in calls:
            left_writes.note_earlier_writes(own)
        self._trier.left_writes.usual = {*idle, *((traced.arrow, traced.name) for traced in of_journeys)}
        every = [*of_journeys, *background]
        if is_narrowed := bool(only) and only <= {cell.entry for cell in cells_of(every)}:
            for traced in every:
                traced.call["faults"] = list({c.fault: None for c in cells_of([traced]) if c.entry in only})
        for traced in every:
            traced.was_tried = _leave_out_skipped(traced)
        shortened = {traced.arrow for traced in every if traced.was_tried}
        for traced in (*of_journeys, *(traced for traced in background if not traced.has_namesakes)):
            self._recorder.write("call", traced.call)
        for arrow in arrows:
            arrow.state["is_traced"], arrow.state["is_narrowed"] = True, is_narrowed or arrow in shortened
            self._recorder.write("arrow", arrow.state)
        await self._try_journey_calls(*order_cells(calls), planned)
        # Other users make the same calls as the journeys.
        of_users = {
            (traced.arrow, traced.name) for traced in of_journeys if traced.marked or traced.has_failed_pass
        }
        background = [traced for traced in background if (traced.arrow, traced.name) not in of_users]
        for traced in (traced for traced in background if traced.has_namesakes):
            self._recorder.write("call", traced.call)
        if cells := cells_of([traced for traced in background if not traced.arrow.spec["one_per_group"]]):
            await self._try_background_calls(
                cells, regular.keys() - of_users, now_ns() + int(BACKGROUND_SHARE * planned * NS)
            )

    async def _try_journey_calls(self, firsts: list[Cell], others: list[Cell], planned: float) -> None:
        """Tries each cell within the time limit. The first sign of each weakness is confirmed at once, even beyond it.

        After a sign, the other calls of that class get the same fault as soon as each class has had one.
        """
        limit, limit_of_classes = (now_ns() + int(share * planned * NS) for share in (SHARE, CLASSES_SHARE))
        cells = [*firsts, *others]
        while (waiting := firsts or others) and now_ns() < max(limit, limit_of_classes if firsts else 0):
            await self._try_cell(cell := waiting.pop(0))
            began = now_ns()
            await self._confirm(cell, 0)
            limit += now_ns() - began
            if cell.agreed:
                others.sort(key=lambda other: not other.is_like(cell))
        for _ in range(2):  # the first settling may show a late duplicate
            for cell in cells:
                await self._confirm(cell, limit)
            await self._trier.settle()
        await self._trier.send_refused_again()
        await self._trier.settle()

    async def _confirm(self, cell: Cell, limit: int) -> None:
        """Repeats a cell that showed a sign until enough tries agree. A known sign is repeated only before `limit`."""
        is_new = bool(cell.agreed - self._confirmed)
        if not cell.agreed or not (is_new or now_ns() < limit):
            return
        if cell.tries[0]["repeated"] and checks.is_in_doubt(cell.traced.call, cell.fault):
            cell.tries[:] = [tried for tried in cell.tries if tried["times"] > 1]
            times = checks.ENDLESS
        else:
            times = 1
        while len(cell.tries) < checks.TRIES and (cell.agreed or not cell.tries):
            if not await self._try_cell(cell, times, isolated=is_new and len(cell.tries) == checks.TRIES - 1):
                return
        self._confirmed |= cell.agreed

    async def _try_cell(self, cell: Cell, times: int = 1, *, isolated: bool = False) -> bool:
        """Returns whether the fault hit its call. A pass may miss the call once, as on a new connection.

        Other traffic may take the fault, so a try that shows nothing for that reason is repeated too.
        """
        for _ in range(SHARED_TRIES if cell.traced.is_shared else 2):
            if self._trier.end.is_over:
                raise self._trier.end.error("The fault's time ran out.")
            tried = self._trier.new_try(cell.traced, cell.fault, cell.status, times)
            if cell.traced.misses >= MAX_MISSES and not (cell.traced.has_failed_pass or cell.tries):
                tried["unverified"] = traced_calls.OTHER_TRAFFIC
                self._recorder.write("try", tried)
                return False
            await self._trier.try_in_pass(cell.traced, tried, isolated=isolated)
            if tried["broken"]:
                raise Stop(_describe_broken_journey(cell.traced))
            may_have_missed = tried.get("unverified") == traced_calls.OTHER_TRAFFIC and not cell.signs(tried)
            cell.traced.misses += may_have_missed
            if tried["is_hit"] and not may_have_missed:
                cell.tries.append(tried)
                return True
        return False

    async def _try_background_calls(self, cells: list[Cell], regular: set[Key], limit: int) -> None:
        """Tries the faults on the background calls that still recur. The others were only the rest of earlier work."""
        regular &= tracing.recurring_calls(await tracing.watch_idle(self._arrows)).keys()
        for cell in cells:
            tried = self._trier.new_try(cell.traced, cell.fault, cell.status)
            if (cell.traced.arrow, cell.traced.name) not in regular:
                self._recorder.write("try", tried)
            elif now_ns() < limit and not self._trier.end.is_over:
                await self._trier.try_in_background(cell.traced, tried, regular)
            if tried["broken"]:
                raise Stop(f"The background calls of {cell.traced.arrow.spec['service']} had stopped.")


def _leave_out_skipped(traced: Traced) -> bool:
    """Removes the call's faults that its arrow's `skip` list names. Returns whether it removed any."""
    call, skip = traced.call, traced.arrow.skip
    entries = {cell.fault: cell.entry for cell in cells_of([traced])}
    before = len(call["faults"])
    call["faults"] = [
        fault
        for fault in call["faults"]
        if skip.isdisjoint((entries[fault], entries[fault].removesuffix(f" {fault}")))
    ]
    return len(call["faults"]) < before


def _describe_broken_journey(traced: Traced) -> str:
    return f"Journey {traced.call['journey']} stayed broken after a fault on calls to {traced.arrow.spec['dependency']}."
